//! What `status` reports. It comes from the memory of one process, so it needs no quorum and no disk.

use std::collections::BTreeMap;
use std::fmt;
use std::time::{SystemTime, UNIX_EPOCH};

use proposer::ClusterStats;
use serde::{Deserialize, Serialize};
use store_core::internal::offline::{self, UnknownFields};
use store_core::{Problem, ProblemKind, Schema, Store};

use crate::Result;
use crate::format::{LISTED_MAX, describe_unknown};
use crate::place::Place;

/// Times are in seconds since 1970. IDs and epochs are text, because many JSON programs round large numbers.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Status {
    has_state: bool,
    version: u64,
    epoch: String,
    state_bytes: Option<u64>,
    quota: Option<u64>,
    problems: Vec<String>,
    log: Option<Log>,
    cluster: Option<Cluster>,
    /// A program that opens its log by itself sends none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) place: Option<Place>,
    /// Release 0.2 sends none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    program: Option<Program>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    unknown_fields: UnknownFields,
}

/// The build of a member, and the format of each of its tables.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Program {
    /// `None` for release 0.2.
    build: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_canary: bool,
    formats: BTreeMap<String, u32>,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Log {
    bytes: u64,
    last_checkpoint: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    why_no_repair: Option<String>,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Cluster {
    id: Option<String>,
    member: String,
    term: u64,
    certificate_expiry: Option<u64>,
    members: Vec<Member>,
    /// Whether the members are instances that share one log.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_instances: bool,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
struct Member {
    id: String,
    address: String,
    is_voter: bool,
    is_leader: bool,
    is_in_contact: bool,
    is_flush_overdue: bool,
    lag: u64,
    /// `None` until the member has said it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    program: Option<Program>,
}

/// Returns what operators call this process.
pub(super) fn noun<S: Schema>(store: &Store<S>) -> &'static str {
    let instances = store.cluster().and_then(proposer::Cluster::as_instances);
    instances.map_or("member", |_| "instance")
}

/// Fails on a follower, and names the leader. `does` says what only the leader does.
pub(super) fn check_leader<S: Schema>(store: &Store<S>, does: &str) -> Result {
    let Some(cluster) = store.cluster().filter(|it| it.leading_term().is_none()) else {
        return Ok(());
    };
    let (stats, noun) = (cluster.stats(), noun(store));
    let mut others = stats.members.iter().filter(|it| it.id != stats.id);
    let why = match others.find(|it| it.is_leader) {
        Some(leader) => format!(
            "run the command on {noun} {} at {}",
            leader.id, leader.address
        ),
        None => format!("this {noun} knows none, and `status` shows why"),
    };
    Err(format!("only the leader {does}; {why}").into())
}

impl Status {
    /// `advice` replaces the usual one for a member without a state.
    pub(super) fn of<S: Schema>(
        store: &Store<S>,
        place: Option<&Place>,
        advice: Option<&str>,
    ) -> Self {
        let (view, stats, log) = (store.view(), store.stats(), store.log_stats());
        let cluster = store.cluster().map(proposer::Cluster::stats);
        let instances = store.cluster().and_then(proposer::Cluster::as_instances);
        let line = |problem: &Problem| match (problem.kind, advice) {
            (ProblemKind::NoState, Some(advice)) => advice.to_owned(),
            _ => problem.to_string(),
        };
        let (build, formats) = offline::program(store);
        let own = Program::of(Some(build), &formats);
        let others = store
            .cluster()
            .map_or_default(proposer::Cluster::other_programs);
        let program_of =
            |stats: &ClusterStats, member: u64| match others.iter().find(|it| it.id == member) {
                Some(other) if !other.formats.is_empty() => {
                    Some(Program::of(other.build, &other.formats))
                }
                _ => (member == stats.id).then(|| own.clone()),
            };
        Self {
            has_state: view.has_state(),
            version: view.version().get(),
            epoch: view.epoch().to_string(),
            state_bytes: stats.state_bytes,
            quota: stats.quota,
            problems: store.health().iter().map(line).collect(),
            log: log.map(|log| Log {
                bytes: log.bytes,
                last_checkpoint: log.last_checkpoint.map(seconds),
                why_no_repair: log.why_no_repair,
            }),
            cluster: cluster.map(|stats| {
                Cluster::of(&stats, instances.is_some(), |member| {
                    program_of(&stats, member)
                })
            }),
            place: place.cloned(),
            unknown_fields: offline::unknown_fields(&view)
                .into_iter()
                .take(LISTED_MAX)
                .collect(),
            program: Some(own),
        }
    }

    /// Returns the ID of an instance on PostgreSQL.
    #[cfg(feature = "postgres")]
    pub(crate) fn instance(&self) -> Option<i64> {
        self.cluster.as_ref()?.member.parse().ok()
    }

    pub(crate) const fn is_replicated(&self) -> bool {
        self.cluster.is_some()
    }

    /// Whether this is a member whose cluster has one of these addresses, or which has no cluster yet.
    pub(crate) fn may_have_member_among<'a>(
        &self,
        mut addresses: impl Iterator<Item = &'a str>,
    ) -> bool {
        self.cluster
            .as_ref()
            .is_some_and(|Cluster { members, .. }| {
                members.is_empty() || addresses.any(|at| members.iter().any(|it| it.address == at))
            })
    }
}

impl Program {
    fn of(build: Option<u64>, formats: &[u8]) -> Self {
        let formats = offline::parse_formats(formats)
            .unwrap_or_default()
            .into_iter();
        let (build, is_canary) = build.map(offline::split_canary).unzip();
        Self {
            build: build.map(|build| format!("{build:012x}")),
            is_canary: is_canary == Some(true),
            formats: formats
                .map(|(table, format)| (table.to_owned(), format))
                .collect(),
        }
    }

    fn build(&self) -> &str {
        self.build.as_deref().unwrap_or("release 0.2")
    }

    /// Lists the tables with their formats.
    fn formats(&self) -> String {
        let formats = self
            .formats
            .iter()
            .map(|(table, format)| format!("{table} {format}"));
        Vec::from_iter(formats).join(", ")
    }
}

impl Cluster {
    fn of(
        stats: &ClusterStats,
        has_instances: bool,
        program_of: impl Fn(u64) -> Option<Program>,
    ) -> Self {
        let members = stats.members.iter().map(|member| Member {
            id: member.id.to_string(),
            address: member.address.clone(),
            is_voter: member.is_voter,
            is_leader: member.is_leader,
            is_in_contact: member.is_in_contact,
            is_flush_overdue: member.is_flush_overdue,
            lag: member.lag,
            program: program_of(member.id),
        });
        Self {
            id: stats.cluster_id.clone(),
            member: stats.id.to_string(),
            term: stats.term.get(),
            certificate_expiry: stats.certificate_expiry.map(seconds),
            members: members.collect(),
            has_instances,
        }
    }
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let now = seconds(SystemTime::now());
        let mut line = |name: &str, value: String| writeln!(f, "{name:<12} {value}");
        if let Some(cluster) = &self.cluster {
            let [one, all] = if cluster.has_instances {
                ["instance", "service"]
            } else {
                ["member", "cluster"]
            };
            line(one, cluster.member.clone())?;
            line(all, cluster.id.as_deref().unwrap_or("not known").to_owned())?;
            line("term", cluster.term.to_string())?;
            if let Some(left) = cluster
                .certificate_expiry
                .and_then(|end| end.checked_sub(now))
            {
                line("certificate", format!("expires in {}", span(left)))?;
            }
        }
        line("version", self.version.to_string())?;
        line("epoch", self.epoch.clone())?;
        if let Some(bytes) = self.state_bytes {
            let quota = self.quota.map_or("no quota".to_owned(), |quota| {
                format!("quota {quota} bytes")
            });
            line("state", format!("{bytes} bytes, {quota}"))?;
        }
        if let Some(log) = &self.log {
            let age = log
                .last_checkpoint
                .map(|time| format!("{} ago", span(now.saturating_sub(time))));
            line("log", format!("{} bytes", log.bytes))?;
            line(
                "checkpoint",
                age.unwrap_or_else(|| "none since the start".to_owned()),
            )?;
            if let Some(why) = &log.why_no_repair {
                line(
                    "repair",
                    format!("not available, so a failover that loses writes halts the log: {why}"),
                )?;
            }
        }
        if let Some(place) = &self.place {
            line("place", place.to_string())?;
        }
        if let Some(program) = &self.program {
            line("build", program.build().to_owned())?;
            if program.is_canary {
                line(
                    "canary",
                    "makes no first write of a table or a format".to_owned(),
                )?;
            }
            line("formats", program.formats())?;
        }
        for problem in &self.problems {
            line("problem", problem.clone())?;
        }
        if let Some(cluster) = self.cluster.as_ref().filter(|it| !it.members.is_empty()) {
            write_members(f, cluster)?;
            write_other_programs(f, cluster, self.program.as_ref())?;
        }
        f.write_str(&describe_unknown(&self.unknown_fields))
    }
}

/// Lists the canaries, and the formats of each member that has other ones than `own`.
fn write_other_programs(
    f: &mut fmt::Formatter<'_>,
    cluster: &Cluster,
    own: Option<&Program>,
) -> fmt::Result {
    for Member { id, program, .. } in &cluster.members {
        if program.as_ref().is_some_and(|it| it.is_canary) {
            writeln!(f, "{id} is a canary")?;
        }
        if let Some(other) = program
            .as_ref()
            .filter(|it| own.is_some_and(|own| own.formats != it.formats))
        {
            writeln!(f, "{id} has other formats: {}", other.formats())?;
        }
    }
    Ok(())
}

fn write_members(f: &mut fmt::Formatter<'_>, cluster: &Cluster) -> fmt::Result {
    let members = &cluster.members;
    let last = if cluster.has_instances {
        "NAME"
    } else {
        "ADDRESS"
    };
    let width = members
        .iter()
        .map(|member| member.id.len())
        .fold("ID".len(), usize::max);
    writeln!(
        f,
        "\n{:width$}  ROLE      HEALTH      LAG     BUILD         {last}",
        "ID"
    )?;
    for member in members {
        let role = match (member.is_leader, member.is_voter) {
            (true, _) => "leader",
            (false, true) => "follower",
            (false, false) => "no vote",
        };
        let health = match (member.is_in_contact, member.is_flush_overdue) {
            (false, _) => "silent",
            (true, true) => "disk hangs",
            (true, false) => "in contact",
        };
        let Member {
            id, address, lag, ..
        } = member;
        let build = member.program.as_ref().map_or("not known", Program::build);
        writeln!(
            f,
            "{id:width$}  {role:8}  {health:10}  {lag:<6}  {build:12}  {address}"
        )?;
    }
    Ok(())
}

fn seconds(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH)
        .map_or(0, |since| since.as_secs())
}

/// Rounds a number of seconds down to a unit of which it has at least two.
fn span(seconds: u64) -> String {
    let units = [(86_400, "days"), (3_600, "hours"), (60, "minutes")];
    let (size, unit) = units
        .into_iter()
        .find(|(size, _)| seconds >= 2 * size)
        .unwrap_or((1, "s"));
    format!("{} {unit}", seconds / size)
}
