//! A transaction from its beginning until the log has it. It holds the writer lock all that time.

use std::sync::Arc;

use proposer::{
    AbortReason, Epoch, LogPosition, Outcome, Payload as _, Proposal, ProposalId, Proposer,
    Replica as _, Version,
};

use crate::commit::pipeline::{Base, Role};
use crate::commit::store_state::{Locked, StoreState};
use crate::commit::timer::{Operation, Timer};
use crate::commit::write::WriteTx;
use crate::commit::writer_lock::WriterGuard;
use crate::object::codec::kept;
use crate::schema::Schema;
use crate::schema::changes::Changes;
use crate::wait::pending::Pending;
use crate::wait::ticket::Ticket;

/// An open transaction. The lock is the first field, so that replaced states are freed after its release.
pub(crate) struct OpenTransaction<'a, S: Schema> {
    _writer_lock: WriterGuard<'a>,
    _timer: Option<Timer<'a>>,
    shared: &'a StoreState<S>,
    proposer: &'a dyn Proposer<Changes<S>>,
    base: Base<S>,
    /// The epoch that the transaction begins, if any.
    epoch: Option<Epoch>,
    pub(crate) tx: WriteTx<'a, S>,
    /// `None` if the log needs no bytes. Counting the bytes of a small object is much faster than keeping them.
    kept: Option<kept::Scope>,
}

impl<'a, S: Schema> OpenTransaction<'a, S> {
    /// Begins a transaction on the tip.
    #[inline(never)]
    pub(crate) fn begin(
        shared: &'a StoreState<S>,
        proposer: &'a dyn Proposer<Changes<S>>,
        (writer_lock, mut pipeline): Locked<'a, S>,
    ) -> Self {
        let (base, usage) = (pipeline.begin(), pipeline.usage());
        drop(pipeline);
        let known_limits = [proposer.payload_bytes_max(), base.refused_above];
        let tx = WriteTx::new(
            base.root.tables.clone(),
            base.root.position.version.next(),
            base.root.position.epoch,
            (shared.options.clock)(),
            shared
                .options
                .limits(known_limits.into_iter().flatten().min()),
            shared.integrity.as_ref(),
            usage,
        );
        Self {
            _writer_lock: writer_lock,
            _timer: shared.options.timer(Operation::Transaction),
            shared,
            proposer,
            base,
            epoch: None,
            tx,
            kept: proposer.encodes_payloads().then(kept::Scope::open),
        }
    }

    /// Lets the transaction begin an epoch that is newer than the current one and than `other`.
    pub(crate) fn begin_epoch(&mut self, other: Epoch) {
        let newest = other.max(self.base.root.position.epoch);
        self.epoch = Some(self.shared.options.epoch_after(newest));
    }

    /// Gives the transaction a version that a lost history has not used, although it went on after `known`. Returns false if there is none.
    pub(crate) fn leap(&mut self, known: Version) -> bool {
        let version = self
            .shared
            .options
            .leap(self.base.root.position.version, known);
        version
            .map(|version| self.tx.set_version(version))
            .is_some()
    }

    /// Runs a closure, and finishes the transaction with its result.
    pub(crate) fn run<T, E>(
        mut self,
        transaction: impl FnOnce(&mut WriteTx<'_, S>) -> Result<T, E>,
    ) -> Pending<T, E> {
        let result = transaction(&mut self.tx);
        self.finish(result)
    }

    /// Submits the changes to the log, if there are any and the result is no error.
    pub(crate) fn finish<T, E>(self, result: Result<T, E>) -> Pending<T, E> {
        if result.is_err() || self.tx.changes().is_empty() {
            self.confirm().returning(result)
        } else {
            self.propose().returning(result)
        }
    }

    /// Ends a transaction without changes. It succeeds once the state that it read is known to be committed and current.
    #[inline(never)]
    fn confirm(self) -> Pending<(), ()> {
        let quorum = match (self.proposer.quorum(), self.base.role.term()) {
            (Some(quorum), Ok(term)) => Some((quorum, term)),
            (None, Ok(_)) => None,
            // No other replica can take over, so the leader's last state stays the newest.
            (None, Err(_)) if self.base.has_ended_as_leader => None,
            (_, Err(reason)) => return Pending::aborted(reason),
        };
        let position = self.base.root.position.into();
        let mut abandoned = Vec::new();
        let pending = if self.base.is_committed {
            Pending::settled(position)
        } else {
            let ticket = Arc::new(Ticket::default());
            let mut pipeline = self.shared.pipeline();
            match pipeline.wait_for(&self.base.root, &ticket, &mut abandoned) {
                Ok(true) => Pending::in_flight(position, ticket),
                Ok(false) => Pending::settled(position),
                Err(reason) => return Pending::aborted(reason),
            }
        };
        // Before `abandoned`, which contains wakers: they are user code.
        drop(self);
        // The commit of the base proves nothing here: a majority may have stored it before it elected another leader.
        match quorum {
            Some((quorum, term)) => pending.confirmed_by(quorum, term),
            None => pending,
        }
    }

    /// Submits the transaction to the log. Keeps the writer lock to the end, so that proposals are submitted in version order.
    #[inline(never)]
    pub(crate) fn propose(self) -> Pending<(), ()> {
        let (shared, version, usage) = (self.shared, self.tx.version(), self.tx.usage);
        let (tables, mut changes) = self.tx.into_parts();
        // Here, because this thread has kept the bytes of the objects.
        if self.kept.is_some() {
            changes.encode_now();
        }
        let growth = shared.size.measure(&mut changes);
        let over_quota = usage.and_then(|usage| usage.refusal(&changes, growth?));
        let ticket = Arc::new(Ticket::default());
        let mut pipeline = shared.pipeline();
        let id = match pipeline.next_id(&self.base.root) {
            // The closure may have checked the term, so it must run again after an election.
            Ok(id) if self.base.role != Role::Leader(id.term) => {
                return Pending::aborted(AbortReason::Superseded);
            }
            Ok(id) => ProposalId { version, ..id },
            Err(reason) => return Pending::aborted(reason),
        };
        let max = shared.options.transaction_changes_max;
        if changes.len() > max && self.epoch.is_none() {
            return Pending::aborted(AbortReason::TooManyChanges {
                changes: changes.len(),
                max,
            });
        }
        if let Some(reason) = over_quota {
            return Pending::aborted(reason);
        }
        let mut proposal = pipeline.sequence(id, self.epoch, tables, changes, growth, &ticket);
        drop(pipeline);
        let position = LogPosition::of(&proposal);
        let drop_on_panic = DropOnPanic { shared, id };
        // The objects that a restore deletes need not take memory, or count towards its limit. No watch resumes across it.
        if self.epoch.is_some()
            && proposal.payload.are_large()
            && let Some(payload) = proposal.payload.shortened()
        {
            proposal.payload = payload;
        }
        let mut taken = self.proposer.propose(proposal);
        if let Err(refused) = &taken
            && matches!(refused.reason, AbortReason::TooLarge { .. })
            && let Some(epoch) = self.epoch
            && let Some(payload) = refused.proposal.payload.shortened()
        {
            taken = self.proposer.propose(Proposal { id, epoch, payload });
        }
        std::mem::forget(drop_on_panic);
        if let Err(refused) = taken {
            shared.settle(Outcome::Aborted {
                from: id,
                reason: refused.reason,
            });
        } else if self.proposer.joins_previous(id) {
            shared.pipeline().join_previous(id);
        }
        Pending::in_flight(position.into(), ticket)
    }
}

/// Drops a proposal from the pipeline if the proposer panics in `propose`. The outcome is then unknown.
struct DropOnPanic<'a, S: Schema> {
    shared: &'a StoreState<S>,
    id: ProposalId,
}

impl<S: Schema> Drop for DropOnPanic<'_, S> {
    fn drop(&mut self) {
        self.shared.settle(Outcome::Unknown {
            from: self.id,
            reason: AbortReason::Failed("the log panicked".to_owned()),
        });
    }
}
