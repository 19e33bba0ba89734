//! Decides which problems follow from the facts about a store. It asks nobody, has no clock, and knows no schema.

use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};

use proposer::{AbortReason, ClusterStats, LogStats, MemberStats};

use crate::store::problem::{Problem, ProblemKind};

/// A problem names this many fields at most. `status` has a longer list.
const FIELDS_MAX: usize = 10;

/// What a store and its log report at one moment.
pub(super) struct Facts {
    pub(super) now: SystemTime,
    pub(super) failure: Option<AbortReason>,
    pub(super) is_wedged: bool,
    pub(super) overdue_flush: Option<Duration>,
    pub(super) has_state: bool,
    pub(super) state_bytes: Option<u64>,
    pub(super) quota: Option<u64>,
    /// The stored fields that this build does not know.
    pub(super) unexpected_fields: BTreeSet<String>,
    /// The tables that this member refuses to write, if it leads as a canary.
    pub(super) refused_tables: Vec<&'static str>,
    pub(super) log: Option<LogStats>,
    pub(super) cluster: Option<ClusterStats>,
    /// Why commands through this instance fail. `None` unless the members are instances that share one log.
    pub(super) instance_problems: Option<Vec<String>>,
    /// What the users of the store have reported.
    pub(super) reported: Vec<Problem>,
}

/// Returns the problems in the order of [`ProblemKind::ALL`].
pub(super) fn diagnose(facts: &Facts) -> Vec<Problem> {
    let mut found = Findings(facts.reported.clone());
    found.check_store(facts);
    if let Some(log) = &facts.log {
        found.check_log(log);
    }
    if let Some(cluster) = &facts.cluster {
        found.check_cluster(cluster, facts);
    }
    // The sort is stable, so the problems of one kind keep the order of the members.
    found.0.sort_by_key(|problem| problem.kind as usize);
    found.0
}

struct Findings(Vec<Problem>);

impl Findings {
    fn add(&mut self, kind: ProblemKind, details: impl Into<String>) {
        let details = details.into();
        self.0.push(Problem { kind, details });
    }

    /// Adds a problem whose public text says everything.
    fn add_plain(&mut self, kind: ProblemKind) {
        self.add(kind, kind.public_text());
    }

    fn check_store(&mut self, facts: &Facts) {
        if let Some(reason) = &facts.failure {
            self.0.push(Problem::of_failure(reason));
        }
        // A restart does not help a thread that may be waiting for its disk.
        if let Some(stood) = facts.log.as_ref().and_then(|log| log.standstill)
            && facts.overdue_flush.is_none()
        {
            let seconds = stood.as_secs();
            let details = format!(
                "the thread of this member's log has stood still for {seconds} s, for example in a watch's filter, or in a write to the program's output"
            );
            self.add(ProblemKind::LogFailed, details);
        }
        if facts.is_wedged {
            self.add_plain(ProblemKind::Wedged);
        }
        if let Some(waited) = facts.overdue_flush {
            let seconds = waited.as_secs();
            let details = format!("the disk hangs: a flush is overdue, and has taken {seconds} s");
            self.add(ProblemKind::DiskHangs, details);
        }
        if !facts.has_state {
            self.add_plain(ProblemKind::NoState);
        }
        if let (Some(size), Some(quota)) = (facts.state_bytes, facts.quota)
            && size > quota
        {
            let details =
                format!("the state is above its quota of {quota} bytes, and has {size} bytes");
            self.add(ProblemKind::OverQuota, details);
        }
        if !facts.refused_tables.is_empty() {
            let tables = facts.refused_tables.join(", ");
            let details = format!("this canary leads, and refuses to write these tables: {tables}");
            self.add(ProblemKind::CanaryLeads, details);
        }
        if !facts.unexpected_fields.is_empty() {
            let fields = facts.unexpected_fields.iter().take(FIELDS_MAX);
            let fields = Vec::from_iter(fields.map(String::as_str)).join(", ");
            let details =
                format!("this build does not know these stored fields, and keeps them: {fields}");
            self.add(ProblemKind::UnknownFields, details);
        }
    }

    fn check_log(&mut self, log: &LogStats) {
        if log.is_halted {
            self.add_plain(ProblemKind::LogHalted);
        }
        for version in &log.rescued_versions {
            let details = format!(
                "the database has lost writes, and keeps a rescued state of version {version}"
            );
            self.add(ProblemKind::StateRescued, details);
        }
        if let Some(dir) = &log.full_disk {
            let details = format!("the disk of {dir} is full, so the state cannot grow there");
            self.add(ProblemKind::DiskFull, details);
        }
        if let Some(why) = &log.checkpoint_error {
            let details = format!("no checkpoint can be saved, so the log keeps growing: {why}");
            self.add(ProblemKind::CheckpointFailing, details);
        }
    }

    fn check_cluster(&mut self, cluster: &ClusterStats, facts: &Facts) {
        let has_expired = cluster.certificate_expiry.is_some_and(|at| at < facts.now);
        if has_expired {
            self.add_plain(ProblemKind::CertificateExpired);
        }
        for member in &cluster.members {
            self.check_comparison(member);
        }

        let has_leader = cluster.members.iter().any(|member| member.is_leader);
        if let Some(causes) = &facts.instance_problems {
            if !has_leader {
                self.add_plain(ProblemKind::NoLeadingInstance);
            }
            for cause in causes {
                self.add(ProblemKind::CommandsFail, cause);
            }
            // Instances need no quorum. An instance that is silent has gone, which is no problem.
            return;
        }

        if !has_leader {
            self.add(ProblemKind::NoLeader, "this member knows no leader");
        }
        let is_own = |member: &MemberStats| member.id == cluster.id;
        let has_vote = cluster.members.iter().any(|it| is_own(it) && it.is_voter);
        // A member without a state cannot have a vote yet, and has its own advice.
        if facts.has_state && !has_vote {
            self.add_plain(ProblemKind::NoVote);
        }
        for other in cluster.members.iter().filter(|member| !is_own(member)) {
            self.check_other_member(other);
        }
    }

    fn check_other_member(&mut self, member: &MemberStats) {
        if !member.is_voter {
            let details = format!("{} has no vote", name(member));
            self.add(ProblemKind::MemberWithoutVote, details);
        } else if !member.is_in_contact {
            let details = format!("{} has a vote, but is silent", name(member));
            self.add(ProblemKind::MemberSilent, details);
        }
        if member.is_flush_overdue {
            let details = format!("the disk of {} hangs", name(member));
            self.add(ProblemKind::MemberDiskHangs, details);
        }
    }

    fn check_comparison(&mut self, member: &MemberStats) {
        let tables = member.differing_tables.as_deref().unwrap_or_default();
        if tables.is_empty() {
            return;
        }
        let (member, tables) = (name(member), tables.join(", "));
        let details = format!("{member} differs from the others in these tables: {tables}");
        self.add(ProblemKind::MemberDiffers, details);
    }
}

fn name(member: &MemberStats) -> String {
    format!("member {} at {}", member.id, member.address)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A probe answers with the first problem, so that must be the worst.
    #[test]
    fn the_worst_problem_comes_first() {
        assert!(ProblemKind::ALL.is_sorted_by(|one, next| one.severity() >= next.severity()));
        let facts = Facts {
            now: SystemTime::UNIX_EPOCH,
            failure: None,
            is_wedged: true,
            overdue_flush: None,
            has_state: false,
            state_bytes: Some(2),
            quota: Some(1),
            unexpected_fields: BTreeSet::new(),
            refused_tables: Vec::new(),
            log: None,
            cluster: Some(ClusterStats::default()),
            instance_problems: None,
            reported: Vec::new(),
        };
        let kinds: Vec<_> = diagnose(&facts).iter().map(|it| it.kind.name()).collect();
        assert_eq!(kinds, ["wedged", "no_state", "no_leader", "over_quota"]);
    }
}
