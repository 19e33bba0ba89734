//! A transaction from its beginning until the log has it. It holds the writer lock all that time.

use std::sync::Arc;

use proposer::{
    AbortReason, Accepted, Caller, Epoch, Limits, Outcome, Payload, Proposal, ProposalId, Proposer,
    Rejected, Replica as _, Turn, Version,
};

use crate::commit::draft::{Draft, Setting};
use crate::commit::first_write::Leader;
use crate::commit::pipeline::{Base, Role};
use crate::commit::store_state::{Locked, StoreState};
use crate::commit::timer::{Operation, Timer};
use crate::commit::trace;
use crate::commit::write::WriteTx;
use crate::commit::writer_lock::WriterGuard;
use crate::schema::Schema;
use crate::schema::records::Records;
use crate::wait::pending::Pending;
use crate::wait::ticket::Ticket;

/// An open transaction. The lock is the first field, so that replaced states are freed after its release.
pub(crate) struct OpenTransaction<'a> {
    _writer_lock: WriterGuard<'a>,
    _timer: Option<Timer<'a>>,
    shared: &'a StoreState,
    proposer: &'a dyn Proposer,
    is_durable: bool,
    base: Base,
    /// The epoch that the transaction begins, if any.
    new_epoch: Option<Epoch>,
    pub(crate) draft: Draft,
}

impl<'a> OpenTransaction<'a> {
    /// Begins a transaction on the tip.
    pub(crate) fn begin(
        shared: &'a StoreState,
        proposer: &'a dyn Proposer,
        log: &Limits,
        (writer_lock, mut pipeline): Locked<'a>,
    ) -> Self {
        let (base, usage) = (pipeline.begin(), pipeline.usage());
        drop(pipeline);
        let known_limits = [log.payload_bytes_max, base.refused_above];
        let bytes_max = known_limits.into_iter().flatten().min();
        let setting = Setting {
            version: base.root.position.version.next(),
            epoch: base.root.position.epoch,
            now: (shared.options.clock)(),
            limits: shared.options.limits(bytes_max),
            usage,
            links: shared.schema.links(),
        };
        let records = Records::new(log.encodes_payloads);
        Self {
            _writer_lock: writer_lock,
            _timer: shared.options.timer(Operation::Transaction),
            shared,
            proposer,
            is_durable: log.encodes_payloads,
            draft: Draft::new(base.root.tables.clone(), setting, records),
            base,
            new_epoch: None,
        }
    }

    /// Lets the transaction begin an epoch that is newer than the current one and than `other`.
    pub(crate) fn begin_epoch(&mut self, other: Epoch) {
        let newest = other.max(self.base.root.position.epoch);
        self.new_epoch = Some(self.shared.options.epoch_after(newest));
    }

    /// Gives the transaction a version that a lost history has not used, although it went on after `known`. Returns false if there is none.
    pub(crate) fn leap(&mut self, known: Version) -> bool {
        debug_assert!(
            self.draft.changes.is_empty(),
            "no object has the old version"
        );
        let current = self.base.root.position.version;
        let Some(version) = self.shared.options.leap(current, known) else {
            return false;
        };
        self.draft.setting.version = version;
        true
    }

    /// Runs a closure, and finishes the transaction with its result.
    pub(crate) fn run<S: Schema, T, E>(
        mut self,
        caller: Caller,
        transaction: impl FnOnce(&mut WriteTx<'_, S>) -> Result<T, E>,
    ) -> Pending<T, E> {
        let result = transaction(&mut WriteTx::of(&mut self.draft));
        let pending = match result {
            Ok(_) => self.finish(caller),
            Err(_) => self.discard(),
        };
        pending.returning(result)
    }

    /// Submits the changes to the log, if there are any.
    pub(crate) fn finish(self, caller: Caller) -> Pending<(), ()> {
        if self.draft.changes.is_empty() {
            return self.discard();
        }
        self.propose(caller)
    }

    /// Ends the transaction without its changes. It succeeds once the state that it read is known to be committed and current.
    pub(crate) fn discard(self) -> Pending<(), ()> {
        let quorum = match (self.proposer.cluster(), self.base.role.term()) {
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

    /// Submits the transaction to the log, even if it has no changes.
    pub(crate) fn propose(self, caller: Caller) -> Pending<(), ()> {
        match self.submit(caller) {
            Err(reason) => Pending::aborted(reason),
            Ok((pending, turn)) => {
                // The writer lock is free now, so the next transactions run while this thread waits for the disk.
                if let Some(turn) = turn {
                    turn.run();
                }
                pending
            }
        }
    }

    /// Keeps the writer lock to the end, so that proposals reach the log in version order.
    fn submit(mut self, caller: Caller) -> Result<(Pending<(), ()>, Option<Turn>), AbortReason> {
        let (shared, Setting { version, usage, .. }) = (self.shared, self.draft.setting);
        let base = &self.base.root.tables;
        if self.base.role.term().is_ok() {
            let leader = Leader {
                program: &shared.program,
                cluster: self.proposer.cluster(),
                is_durable: self.is_durable,
            };
            leader.check_formats(&self.draft, base)?;
            leader.list_build(&mut self.draft, base);
        }
        let removed = self.draft.removed;
        let (tables, mut payload) = self.draft.into_parts(base);
        // Measuring visits the old objects, so it comes before the pipeline is locked.
        let (changes, added) = (&mut payload.content.changes, payload.content.added);
        let growth = match added.zip(removed) {
            Some((added, removed)) => Some(added - changes.note_removed(removed)),
            None => shared.size.measure(changes, added),
        };
        let over_quota = usage.and_then(|usage| usage.refusal(changes, growth?));
        let observer = trace::observer(version, changes, self.new_epoch.is_some());
        let ticket = Arc::new(Ticket::observed_by(observer));

        let mut pipeline = shared.pipeline();
        let id = pipeline.next_id(&self.base.root)?;
        if self.base.role != Role::Leader(id.term) {
            // The closure may have checked the term, so it must run again after an election.
            return Err(AbortReason::Superseded);
        }
        let max = shared.options.transaction_changes_max;
        if changes.len() > max && self.new_epoch.is_none() {
            let changes = changes.len();
            return Err(AbortReason::TooManyChanges { changes, max });
        }
        if let Some(reason) = over_quota {
            return Err(reason);
        }
        // The point of no return: later transactions build on this one, and only an outcome of the log ends it.
        let id = ProposalId { version, ..id };
        let position =
            pipeline.sequence(id, self.new_epoch, tables, changes.clone(), growth, &ticket);
        drop(pipeline);

        let drop_on_panic = DropOnPanic { shared, id };
        let is_large = changes.are_large();
        let proposal = Proposal {
            id,
            epoch: position.epoch,
            payload: Arc::new(payload) as Arc<dyn Payload>,
        };
        let answer = match self.new_epoch {
            None => self.proposer.propose(proposal, caller),
            Some(_) => propose_new_epoch(self.proposer, proposal, is_large, caller),
        };
        std::mem::forget(drop_on_panic);

        let accepted = answer.unwrap_or_else(|Rejected { reason, .. }| {
            shared.settle(Outcome::Aborted { from: id, reason });
            Accepted::default()
        });
        if accepted.joins_previous {
            shared.pipeline().join_previous(id);
        }
        Ok((Pending::in_flight(position.into(), ticket), accepted.turn))
    }
}

/// Proposes a transaction that begins an epoch. No watch resumes across it, so tombstones may stand for the objects that it deletes. Those
/// then take no memory, and do not count towards the log's limit.
fn propose_new_epoch(
    proposer: &dyn Proposer,
    mut proposal: Proposal,
    is_large: bool,
    caller: Caller,
) -> Result<Accepted, Rejected> {
    if is_large && let Some(payload) = proposal.payload.shortened() {
        proposal.payload = payload;
    }
    proposer.propose(proposal, caller).or_else(|rejected| {
        if !matches!(rejected.reason, AbortReason::TooLarge { .. }) {
            return Err(rejected);
        }
        let Some(payload) = rejected.proposal.payload.shortened() else {
            return Err(rejected);
        };
        let shorter = Proposal {
            payload,
            ..rejected.proposal
        };
        proposer.propose(shorter, caller)
    })
}

/// Drops a proposal from the pipeline if the proposer panics in `propose`. The outcome is then unknown.
struct DropOnPanic<'a> {
    shared: &'a StoreState,
    id: ProposalId,
}

impl Drop for DropOnPanic<'_> {
    fn drop(&mut self) {
        self.shared.settle(Outcome::Unknown {
            from: self.id,
            reason: AbortReason::Failed("the log panicked".to_owned()),
        });
    }
}
