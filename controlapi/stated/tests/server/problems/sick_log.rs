//! A log in memory that reports the symptoms which a test has chosen.

use std::future::pending;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use proposer::{
    AbortReason, Accepted, Caller, Change, Cluster, ClusterFuture, ClusterStats, Confirmation,
    ForwardError, Handler, HistoryError, Instances, Key, Limits, LogHealth, LogStats, Loopback,
    MemberStats, Proposal, Proposer, Quorum, Rejected, Replica, RequestError, StartError, Term,
    Version,
};

/// What the log reports.
pub(super) struct Symptoms {
    pub(super) overdue_flush: Option<Duration>,
    pub(super) has_state: bool,
    pub(super) log: LogStats,
    pub(super) cluster: ClusterStats,
    /// `None` unless the members are instances.
    pub(super) instance_problems: Option<Vec<String>>,
}

impl Symptoms {
    /// Describes the healthy leader of the members 1 and 2, which both have this address.
    pub(super) fn none(address: &str) -> Self {
        let mut cluster = ClusterStats::default();
        cluster.id = 1;
        for id in [1, 2] {
            let mut member = MemberStats::default();
            member.id = id;
            address.clone_into(&mut member.address);
            member.is_voter = true;
            member.is_leader = id == cluster.id;
            member.is_in_contact = true;
            // A comparison that has found no difference.
            member.differing_tables = Some(Vec::new());
            cluster.members.push(member);
        }
        Self {
            overdue_flush: None,
            has_state: true,
            log: LogStats::default(),
            cluster,
            instance_problems: None,
        }
    }

    /// Turns the members into instances that share one log.
    pub(super) fn make_instance(&mut self) -> &mut Self {
        self.instance_problems = Some(Vec::new());
        // An instance that is silent has gone, which must not count as a further problem.
        self.other().is_in_contact = false;
        self
    }

    pub(super) fn own(&mut self) -> &mut MemberStats {
        &mut self.cluster.members[0]
    }

    pub(super) fn other(&mut self) -> &mut MemberStats {
        &mut self.cluster.members[1]
    }
}

pub(super) struct SickLog {
    inner: Loopback,
    replica: OnceLock<Weak<dyn Replica>>,
    symptoms: Symptoms,
}

impl SickLog {
    pub(super) fn new(symptoms: Symptoms) -> Self {
        Self {
            inner: Loopback::new(),
            replica: OnceLock::new(),
            symptoms,
        }
    }

    /// Tells the store that the log has failed.
    pub(super) fn fail(&self, cause: &str) {
        let replica = self.replica.get().and_then(Weak::upgrade).unwrap();
        replica.end(AbortReason::Failed(cause.to_owned()));
    }
}

impl Proposer for SickLog {
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        self.replica.get_or_init(|| Arc::downgrade(&replica));
        self.inner.start(replica)
    }

    fn propose(&self, proposal: Proposal, caller: Caller) -> Result<Accepted, Rejected> {
        self.inner.propose(proposal, caller)
    }

    fn history(
        &self,
        after: Version,
        through: Version,
        bytes_max: usize,
    ) -> Result<Vec<Change>, HistoryError> {
        self.inner.history(after, through, bytes_max)
    }

    fn limits(&self) -> Limits {
        self.inner.limits()
    }

    fn health(&self) -> LogHealth {
        LogHealth {
            overdue_flush: self.symptoms.overdue_flush,
            stats: Some(self.symptoms.log.clone()),
        }
    }

    fn key(&self) -> Option<Key> {
        self.inner.key()
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        Some(self)
    }

    fn stop(&self) {
        self.inner.stop();
    }
}

impl Quorum for SickLog {
    fn confirm(&self, _: Term, confirmation: Confirmation) {
        confirmation.answer(Ok(()));
    }

    fn raise_term(&self, _: Term, confirmation: Confirmation) {
        confirmation.answer(Ok(()));
    }
}

impl Cluster for SickLog {
    /// Without a term, the server starts none of a leader's duties, which would write.
    fn leading_term(&self) -> Option<Term> {
        None
    }

    fn has_state(&self) -> bool {
        self.symptoms.has_state
    }

    fn changed(&self) -> ClusterFuture<()> {
        Box::pin(pending())
    }

    fn forward(&self, _: Vec<u8>) -> ClusterFuture<Result<Vec<u8>, ForwardError>> {
        Box::pin(pending())
    }

    fn serve(&self, _: Weak<dyn Handler>) -> bool {
        true
    }

    fn stats(&self) -> ClusterStats {
        self.symptoms.cluster.clone()
    }

    fn as_instances(&self) -> Option<&dyn Instances> {
        self.symptoms.instance_problems.as_ref()?;
        Some(self)
    }
}

impl Instances for SickLog {
    fn hand_over(&self) -> Result<bool, RequestError> {
        Ok(false)
    }

    fn problems(&self) -> Vec<String> {
        self.symptoms.instance_problems.clone().unwrap_or_default()
    }
}
