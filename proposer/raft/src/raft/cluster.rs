//! A member as a [`Cluster`]: what commands, the leader's work and metrics need.

use std::sync::{Arc, Weak};

use proposer::kit::STATE_BYTES_MAX;
use proposer::{
    AbortReason, Cluster, ClusterFuture, ClusterStats, Comparer, Confirmation, ForwardError,
    Handler, MemberProgram, MemberStats, Quorum, Term,
};

use crate::base::sync::lock;
use crate::member::protocol::comparison;
use crate::raft::Raft;

impl Quorum for Raft {
    fn confirm(&self, term: Term, confirmation: Confirmation) {
        self.shared.confirm(term, confirmation);
    }

    fn catch_up(&self, leads: Result<Term, AbortReason>, confirmation: Confirmation) {
        self.shared.catch_up(leads, confirmation);
    }

    fn raise_term(&self, passed: Term, confirmation: Confirmation) {
        self.shared.raise_term(passed, confirmation);
    }
}

impl Cluster for Raft {
    fn leading_term(&self) -> Option<Term> {
        Self::leading_term(self)
    }

    fn has_state(&self) -> bool {
        *self.shared.has_state.borrow()
    }

    fn changed(&self) -> ClusterFuture<()> {
        let (mut leadership, mut has_state) =
            (self.leadership(), self.shared.has_state.subscribe());
        Box::pin(async move {
            tokio::select! {
                biased;
                _ = leadership.changed() => {}
                _ = has_state.changed() => {}
            }
        })
    }

    fn forward(&self, request: Vec<u8>) -> ClusterFuture<Result<Vec<u8>, ForwardError>> {
        if let Err(reason) = self.process.check() {
            return Box::pin(async move { Err(ForwardError::Undelivered(reason.to_string())) });
        }
        // Not through the queue: a request that ends with the member's thread has an unknown outcome.
        if self.shared.is_removed() {
            let refused = ForwardError::Undelivered(AbortReason::Removed.to_string());
            return Box::pin(async { Err(refused) });
        }
        self.shared.calls.forward(request)
    }

    fn serve(&self, handler: Weak<dyn Handler>) -> bool {
        self.shared.calls.handler.set(handler)
    }

    fn serve_comparer(&self, comparer: Weak<dyn Comparer>) -> bool {
        self.shared.calls.comparer.set(comparer)
    }

    fn ask_comparer(&self, member: u64, request: Vec<u8>) -> ClusterFuture<Option<Vec<u8>>> {
        let asked = self.request(async move |own| Ok(comparison::ask(&own, member, request).await));
        Box::pin(async { asked.await.ok()? })
    }

    fn forward_bytes_max(&self) -> Option<usize> {
        Some(crate::shared::calls::REQUEST_BYTES_MAX)
    }

    fn restore_bytes_max(&self) -> Option<usize> {
        Some(STATE_BYTES_MAX)
    }

    fn check_room(&self, entry_bytes: usize, state_bytes: u64) -> Result<(), AbortReason> {
        // A follower refuses the restore anyway, and names the leader.
        let states =
            Self::leading_term(self).and(self.ask(|member| Arc::clone(&member.storage.states)));
        if states.is_none_or(|states| states.has_room(entry_bytes as u64, state_bytes)) {
            return Ok(());
        }
        let mut reason = lock(&self.shared.intake).no_space(entry_bytes);
        self.shared.locate_disk(&mut reason);
        Err(reason)
    }

    fn other_programs(&self) -> Vec<MemberProgram> {
        if !self.process.is_current() {
            return Vec::new();
        }
        self.shared.peers.programs()
    }

    fn stats(&self) -> ClusterStats {
        let mut stats = ClusterStats::default();
        stats.id = self.shared.id;
        if !self.process.is_current() {
            return stats;
        }
        stats.cluster_id = self.cluster_id().map(|id| id.to_string());
        stats.term = self.term();
        stats.elections = lock(&self.shared.elections).count;
        stats.certificate_expiry = self
            .ask(|member| member.dialer.transport.certificate_expiry())
            .flatten();
        // Members pass these positions on, so followers know the lag, too.
        let stored = self.shared.peers.stored.positions();
        let newest = stored.values().map(|entry| entry.index).max().unwrap_or(0);
        let comparer = self.shared.calls.comparer.get();
        for status in self.members() {
            let mut member = MemberStats::default();
            member.id = status.id.get();
            member.address = status.address;
            member.is_voter = status.is_voter;
            member.is_leader = status.is_leader;
            member.is_in_contact = status.is_in_contact;
            member.is_flush_overdue = status.is_flush_overdue;
            member.lag = newest - stored.get(&member.id).map_or(0, |entry| entry.index);
            member.differing_tables = comparer
                .as_ref()
                .and_then(|it| it.differing_tables(member.id));
            stats.members.push(member);
        }
        stats
    }
}
