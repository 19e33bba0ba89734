//! The commit pipeline: decides what happens to transactions, from the closure's end until the log has settled them.
//!
//! The *tip* is the newest state, on which the next transaction is built. The *committed* state is the newest replicated one,
//! which readers see. The transactions between them are in flight.
//!
//! Transactions that the log ends together form a *run*. Only the last transaction of a run keeps its state, so that the pages of the
//! earlier states are reused while they are in the processor's cache.
//!
//! The pipeline only decides, and records the effects in [`Effects`]. It takes no lock, wakes nobody and frees nothing. `store_state.rs`
//! publishes the new state, and `effects.rs` does the rest once all locks are released.
//!
//! Invariants:
//! 1. The version of each transaction in flight follows the one before. The first follows the committed version.
//! 2. The last transaction in flight has its state, which is the tip. If there is none, the tip is the committed state.
//! 3. A dropped state never becomes the tip again. So a transaction can tell that its base was dropped by comparing it with the
//!    tip.

use std::collections::VecDeque;
use std::mem;
use std::sync::Arc;

use proposer::{
    AbortReason, Epoch, Incarnation, LogPosition, Outcome, Peer, Proposal, ProposalId, Term,
    Version,
};

use crate::commit::applied_run::{AppliedRun, CHANGES_MAX};
use crate::commit::effects::{Effects, News};
use crate::commit::history::History;
use crate::commit::options::StoreOptions;
use crate::commit::quota::{Quota, Usage};
use crate::commit::retired::{Backlog, Replaced, Retired, SmallList};
use crate::commit::room::Room;
use crate::commit::state_size::StateSize;
use crate::commit::unread::UNREAD_BYTES_MAX;
use crate::schema::changes::Changes;
use crate::schema::event::Event;
use crate::schema::growth::Growth;
use crate::schema::tables::Tables;
use crate::view::snapshot::Root;
use crate::wait::ticket::{Ticket, Verdict};
use crate::wait::waiters::Waiters;

pub(crate) struct Pipeline {
    role: Role,
    /// Whether the last role before the end of the log, or the current one, is that of the leader.
    has_led_last: bool,
    /// The committed version when the leadership began, or after the last leap within it.
    led_from: Version,
    /// Whether this replica has led, or has received a transaction or a checkpoint.
    has_state: bool,
    /// The lowest limit that the log has named in a refusal during this leadership.
    refused_above: Option<usize>,
    /// The number of proposals that the log has refused because its disk was full.
    pub(crate) refused_for_space: u64,
    incarnation: Incarnation,
    /// The epoch to use if this replica makes the very first transaction.
    first_epoch: Epoch,
    committed: Arc<Root>,
    /// The transactions that led to the committed state.
    pub(crate) history: History,
    in_flight: VecDeque<InFlight>,
    bytes: usize,
    /// By how many bytes the transactions in flight grow the part of the state that counts towards the quota.
    growth: i64,
    /// The size of the committed state. The log reads it without locking the pipeline.
    pub(crate) size: Arc<StateSize>,
    pub(crate) quota: Option<Quota>,
    /// The limit for what watchers have not read. It applies only with a quota.
    pub(crate) unread_bytes_max: usize,
    /// The number of transactions committed here since the store was opened.
    transactions: u64,
    /// Replaced states, which the next transactions free.
    retired: Backlog,
    /// Transactions whose state was dropped, because the log applied another proposal first. They wait for the log to report
    /// their outcome.
    unsettled: Vec<(ProposalId, Waiters)>,
    pub(crate) room: Room,
}

/// A leadership, and an attempt within it.
pub(crate) type Attempt = (Role, Incarnation);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Leader(Term),
    Follower(Option<Peer>),
    /// The log has ended for good.
    Ended(AbortReason),
}

impl Role {
    /// Returns the term that this replica leads, or why it accepts no transactions.
    #[inline]
    pub(crate) fn term(&self) -> Result<Term, AbortReason> {
        match self {
            Self::Leader(term) => Ok(*term),
            Self::Follower(leader) => Err(AbortReason::NotLeader {
                leader: leader.clone(),
            }),
            Self::Ended(reason) => Err(reason.clone()),
        }
    }
}

/// A sequenced transaction that is not committed yet.
struct InFlight {
    id: ProposalId,
    /// `None` unless this transaction ends its run.
    root: Option<Arc<Root>>,
    changes: Changes,
    /// The number of changes in its run so far, including its own.
    run_changes: usize,
    bytes: usize,
    /// By how many bytes it grows the state, if that was measured.
    growth: Option<Growth>,
    begins_epoch: bool,
    waiters: Waiters,
}

impl InFlight {
    fn growth_in_quota(&self) -> i64 {
        self.growth.unwrap_or_default().in_quota
    }

    /// Frees its state and its changes. Returns what remains.
    fn retire(self, effects: &mut Effects) -> (ProposalId, Waiters) {
        effects.frees_restore |= self.begins_epoch;
        effects.free.push(Replaced {
            root: self.root,
            forgotten: [self.changes].into(),
        });
        (self.id, self.waiters)
    }
}

/// What to do with a committed proposal.
pub(crate) enum Decision {
    Accepted,
    /// It is committed together with the next proposal.
    Joined,
    Skipped,
    /// This replica does not have the resulting state. Apply the changes to this state, and call [`Pipeline::commit_run`].
    ApplyTo(Arc<Root>),
}

/// The beginning of a transaction.
pub(crate) struct Base {
    pub(crate) root: Arc<Root>,
    pub(crate) is_committed: bool,
    pub(crate) role: Role,
    /// Whether the log has ended while this replica led.
    pub(crate) has_ended_as_leader: bool,
    /// The size of a payload above which the log has refused one.
    pub(crate) refused_above: Option<usize>,
    /// Replaced states that the transaction frees.
    _retired: Retired,
}

impl Pipeline {
    pub(crate) fn new(root: Arc<Root>, options: &StoreOptions) -> Self {
        Self {
            role: Role::Follower(None),
            has_led_last: false,
            led_from: Version::ZERO,
            has_state: false,
            refused_above: None,
            refused_for_space: 0,
            incarnation: Incarnation::ZERO,
            first_epoch: options.first_epoch(),
            committed: root,
            history: History::new(options.history_changes_max, options.history_bytes_max),
            in_flight: VecDeque::new(),
            bytes: 0,
            growth: 0,
            size: Arc::default(),
            quota: None,
            unread_bytes_max: UNREAD_BYTES_MAX,
            transactions: 0,
            retired: Backlog::new(),
            unsettled: Vec::new(),
            room: Room::new(options),
        }
    }

    pub(crate) fn depth(&self) -> usize {
        self.in_flight.len()
    }

    pub(crate) const fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) const fn transactions(&self) -> u64 {
        self.transactions
    }

    pub(crate) const fn has_state(&self) -> bool {
        self.has_state
    }

    /// Returns the fencing token of this replica, if it leads.
    pub(crate) const fn fencing_token(&self) -> Option<Term> {
        match self.role {
            Role::Leader(term) => Some(term.fencing_token(self.led_from)),
            Role::Follower(_) | Role::Ended(_) => None,
        }
    }

    fn tip(&self) -> &Arc<Root> {
        let newest = self.in_flight.back();
        let root = newest.map_or(Some(&self.committed), |newest| newest.root.as_ref());
        root.expect("a state because the log drops only whole runs")
    }

    /// Returns how much of the quota the tip uses, if there is a quota.
    pub(crate) fn usage(&self) -> Option<Usage> {
        let quota = self.quota?;
        let bytes = self
            .size
            .bytes_in_quota()?
            .saturating_add_signed(self.growth);
        Some(Usage { quota, bytes })
    }

    /// Measures the transactions that were in flight before the size of the state was counted.
    pub(crate) fn measure_in_flight(&mut self) {
        for transaction in &mut self.in_flight {
            if transaction.growth.is_none() {
                transaction.growth = self.size.measure(&mut transaction.changes, None);
                self.growth += transaction.growth_in_quota();
            }
        }
    }

    /// Whether another transaction may begin.
    pub(crate) fn has_room(&self) -> bool {
        self.room.is_left_by(self.depth(), self.bytes)
    }

    /// Wakes the first task that waits for room, if there is room.
    pub(crate) fn admit_task(&mut self, effects: &mut Effects) {
        if !self.room.tasks.is_empty()
            && self.has_room()
            && let Some(ticket) = self.room.take_first()
        {
            effects.complete.push((ticket, Verdict::Committed));
        }
    }

    /// Returns the current attempt. It changes whenever proposals are dropped.
    pub(crate) fn attempt(&self) -> Attempt {
        (self.role.clone(), self.incarnation)
    }
}

/// Steps of a writer.
impl Pipeline {
    /// Begins a transaction on the tip.
    pub(crate) fn begin(&mut self) -> Base {
        Base {
            root: Arc::clone(self.tip()),
            is_committed: self.in_flight.is_empty(),
            role: self.role.clone(),
            has_ended_as_leader: self.has_led_last && matches!(self.role, Role::Ended(_)),
            refused_above: self.refused_above,
            _retired: self.retired.take_next(),
        }
    }

    /// Adds a ticket that waits until a transaction's base is committed. Returns false if it already is.
    ///
    /// Moves abandoned tickets to `abandoned`. Drop them after releasing all locks.
    ///
    /// # Errors
    /// If the base was dropped meanwhile.
    pub(crate) fn wait_for(
        &mut self,
        base: &Arc<Root>,
        ticket: &Arc<Ticket>,
        abandoned: &mut Vec<Arc<Ticket>>,
    ) -> Result<bool, AbortReason> {
        self.refuse_dropped(base)?;
        let Some(last) = self.in_flight.back_mut() else {
            return Ok(false);
        };
        last.waiters.add_reader(ticket, abandoned);
        Ok(true)
    }

    /// Returns the ID of the proposal that follows a transaction's base.
    ///
    /// # Errors
    /// If the base was dropped meanwhile, this replica does not lead, or the log has ended.
    pub(crate) fn next_id(&self, base: &Arc<Root>) -> Result<ProposalId, AbortReason> {
        let term = self.role.term()?;
        self.refuse_dropped(base)?;
        Ok(ProposalId {
            term,
            incarnation: self.incarnation,
            version: self.tip().position.version.next(),
        })
    }

    fn refuse_dropped(&self, base: &Arc<Root>) -> Result<(), AbortReason> {
        if Arc::ptr_eq(self.tip(), base) {
            Ok(())
        } else {
            Err(AbortReason::Superseded)
        }
    }

    /// Adds a transaction with the ID that [`next_id`](Self::next_id) has just returned. Returns its position.
    ///
    /// If `new_epoch` is given, the transaction begins a new history.
    pub(crate) fn sequence(
        &mut self,
        id: ProposalId,
        new_epoch: Option<Epoch>,
        tables: Tables,
        mut changes: Changes,
        growth: Option<Growth>,
        author: &Arc<Ticket>,
    ) -> LogPosition {
        debug_assert!(
            id.version.follows(self.tip().position.version),
            "invariant 1: each version follows the one before"
        );
        let position = LogPosition {
            version: id.version,
            epoch: new_epoch.unwrap_or_else(|| self.epoch()),
            term: id.term,
            incarnation: id.incarnation,
        };
        let bytes = changes.encoded_len();
        self.bytes += bytes;
        // Counting may have begun just now.
        let growth = growth.or_else(|| self.size.measure(&mut changes, None));
        self.growth += growth.unwrap_or_default().in_quota;
        self.in_flight.push_back(InFlight {
            id,
            root: Some(Arc::new(Root { position, tables })),
            run_changes: changes.len(),
            changes,
            bytes,
            growth,
            begins_epoch: new_epoch.is_some(),
            waiters: Waiters::of(author),
        });
        position
    }

    /// Adds the newest transaction to the run of its predecessor, because the log ends both together. Call it while holding the base of the
    /// transaction, so that no state is freed here.
    pub(crate) fn join_previous(&mut self, id: ProposalId) {
        let epoch = self.tip().position.epoch;
        let mut newest = self.in_flight.iter_mut().rev();
        if let (Some(last), Some(previous)) = (newest.next(), newest.next())
            // The log may have ended both meanwhile.
            && last.id == id
            && previous.run_changes < CHANGES_MAX
            && previous
                .root
                .take_if(|root| root.position.epoch == epoch)
                .is_some()
        {
            last.run_changes += previous.run_changes;
        }
    }

    /// Returns the epoch of the next transaction.
    fn epoch(&self) -> Epoch {
        match self.tip().position {
            LogPosition {
                version: Version::ZERO,
                ..
            } => self.first_epoch,
            LogPosition { epoch, .. } => epoch,
        }
    }
}

/// Steps of the log.
impl Pipeline {
    /// Decides about a committed proposal. `joined` says how many proposals right before it were [`Decision::Joined`].
    ///
    /// All replicas skip the same proposals, so the rule also applies to a replica's own ones.
    pub(crate) fn apply(
        &mut self,
        id: ProposalId,
        joined: usize,
        effects: &mut Effects,
    ) -> Decision {
        if joined == 0 && !self.committed.position.is_continued_by(id) {
            self.skip(id, effects);
            return Decision::Skipped;
        }
        let Some(own) = self.in_flight.get_mut(joined).filter(|own| own.id == id) else {
            return Decision::ApplyTo(Arc::clone(&self.committed));
        };
        let Some(root) = own.root.take() else {
            debug_assert!(
                joined + 1 < self.in_flight.len(),
                "invariant 2: the last transaction in flight has its state"
            );
            return Decision::Joined;
        };
        let mut forgotten = SmallList::new();
        self.history.fit(&root.tables);
        while let Some(own) = self
            .in_flight
            .pop_front_if(|own| own.id.version <= id.version)
        {
            self.bytes -= own.bytes;
            self.growth -= own.growth_in_quota();
            self.size.count(own.growth);
            self.transactions += 1;
            let (version, epoch) = (own.id.version, root.position.epoch);
            effects.news.push(News::of(version, &own.changes));
            self.history
                .push(version, epoch, own.changes, &mut forgotten);
            effects.complete(own.waiters, Verdict::Committed);
        }
        self.publish(root, forgotten, effects);
        Decision::Accepted
    }

    /// Commits proposals that this replica has applied itself. Returns them if their base is no longer the committed state.
    pub(crate) fn commit_run(
        &mut self,
        run: AppliedRun,
        effects: &mut Effects,
    ) -> Option<AppliedRun> {
        if !Arc::ptr_eq(&run.base, &self.committed) {
            return Some(run);
        }
        let mut forgotten = SmallList::new();
        self.has_state |= !run.transactions.is_empty();
        // First, because the run may contain some of the transactions in flight.
        self.drop_in_flight(effects);
        self.history.fit(&run.tables);
        for Proposal { id, epoch, payload } in run.transactions {
            let changes = payload.changes;
            self.transactions += 1;
            effects.news.push(News::of(id.version, &changes));
            self.history
                .push(id.version, epoch, changes, &mut forgotten);
            self.settle_one(id, Verdict::Committed, effects);
        }
        let root = Arc::new(Root {
            position: run.position,
            tables: run.tables,
        });
        self.publish(root, forgotten, effects);
        self.supersede(effects);
        None
    }

    fn publish(&mut self, root: Arc<Root>, forgotten: SmallList<Changes>, effects: &mut Effects) {
        debug_assert!(
            !Arc::ptr_eq(&root, &self.committed),
            "invariant 3: each state is published once, so a transaction recognizes its base"
        );
        let (before, after) = (self.committed.position, root.position);
        if after.epoch != before.epoch && after.version != before.version.next() {
            (self.led_from, effects.announce) = (after.version, true);
        }
        effects.publish = Some(Arc::clone(&root));
        self.retired.add(Replaced {
            root: Some(mem::replace(&mut self.committed, root)),
            forgotten,
        });
    }

    /// Skips a proposal. The new position rejects everything that was built on it; it is part of the state, so every replica does
    /// the same, even after a restore.
    fn skip(&mut self, id: ProposalId, effects: &mut Effects) {
        let position = self.committed.position.having_skipped(id);
        if position != self.committed.position {
            let tables = self.committed.tables.clone();
            let root = Arc::new(Root { position, tables });
            self.publish(root, SmallList::new(), effects);
            let attempt = (position.term, position.incarnation);
            let is_barred = |first: &InFlight| (first.id.term, first.id.incarnation) < attempt;
            if self.in_flight.front().is_none_or(is_barred) {
                self.supersede(effects);
            }
        }
        // All replicas skip it, so it is aborted.
        let verdict = Verdict::Aborted(AbortReason::Superseded);
        self.settle_one(id, verdict, effects);
    }

    /// Continues from the committed state, because the log applied something else than the transactions in flight.
    fn supersede(&mut self, effects: &mut Effects) {
        self.free_replaced(effects);
        self.drop_in_flight(effects);
    }

    /// Drops all transactions in flight. They wait for their outcome in `unsettled`.
    fn drop_in_flight(&mut self, effects: &mut Effects) {
        if !self.in_flight.is_empty() {
            self.incarnation = self.incarnation.next();
        }
        while let Some(transaction) = self.in_flight.pop_front() {
            self.unsettled.push(transaction.retire(effects));
        }
        (self.bytes, self.growth) = (0, 0);
    }

    /// Completes a dropped transaction that waits for its outcome, if there is one with this ID.
    fn settle_one(&mut self, id: ProposalId, verdict: Verdict, effects: &mut Effects) {
        let mut unsettled = self.unsettled.iter();
        if let Some(at) = unsettled.position(|(unsettled, _)| *unsettled == id) {
            effects.complete(self.unsettled.remove(at).1, verdict);
        }
    }

    /// Drops the transactions of an outcome.
    pub(crate) fn settle(&mut self, outcome: &Outcome, effects: &mut Effects) {
        if let Outcome::Aborted {
            reason: AbortReason::TooLarge { max, .. },
            ..
        } = *outcome
        {
            self.refused_above = Some(self.refused_above.map_or(max, |known| known.min(max)));
        }
        if let Outcome::Aborted {
            reason: AbortReason::NoSpace { .. },
            ..
        } = outcome
        {
            self.refused_for_space += 1;
        }
        let from = outcome.from();
        let mut dropped = take_affected(&mut self.unsettled, from);
        let mut in_flight = self.in_flight.iter();
        if let Some(first) = in_flight.position(|transaction| affects(from, transaction.id)) {
            let mut affected = self.in_flight.split_off(first);
            while let Some(transaction) = affected.pop_front() {
                self.bytes -= transaction.bytes;
                self.growth -= transaction.growth_in_quota();
                dropped.push(transaction.retire(effects).1);
            }
            self.incarnation = self.incarnation.next();
        }
        let mut verdict = match outcome {
            Outcome::Unknown { reason, .. } => Verdict::Unknown(reason.clone()),
            Outcome::Aborted { reason, .. } => Verdict::Aborted(reason.clone()),
            other => unreachable!("{other:?} is an outcome that this release does not know"),
        };
        for waiters in dropped {
            effects.complete(waiters, verdict.clone());
            // The reason applies to the first transaction. The others were built on it.
            if let Verdict::Aborted(reason) = &mut verdict {
                *reason = AbortReason::Superseded;
            }
        }
    }

    /// Replaces the whole state with a checkpoint. `difference` has the changes that lead there, whose objects have `bytes`.
    ///
    /// They are not a transaction, so a watch cannot resume from before them.
    pub(crate) fn restore(
        &mut self,
        root: Arc<Root>,
        difference: Vec<Event>,
        bytes: usize,
        effects: &mut Effects,
    ) {
        let LogPosition { version, epoch, .. } = root.position;
        self.has_state = true;
        let forgotten = self.history.begin(version, epoch);
        // Tell the watchers even if nothing differs: changes in between may have cancelled out.
        let before = self.committed.position.version;
        if version > before {
            self.history.epochs().install(before, version);
            effects.news.push(News {
                version,
                events: difference.into(),
                bytes,
                is_installed: true,
            });
        }
        self.publish(root, forgotten, effects);
        self.supersede(effects);
    }

    /// Replaces the tables of the committed state without a transaction. Nothing is in flight.
    pub(crate) fn alter_tables(&mut self, tables: Tables, effects: &mut Effects) {
        let position = self.committed.position;
        let root = Arc::new(Root { position, tables });
        self.publish(root, SmallList::new(), effects);
        self.supersede(effects);
    }

    /// Frees the base of a run, so that the run need not copy what it changes. Nobody may read the committed state until the run is committed.
    pub(crate) fn give_up_base(&mut self, run: &mut AppliedRun, effects: &mut Effects) {
        if Arc::ptr_eq(&run.base, &self.committed) {
            self.alter_tables(Tables::new(&[]), effects);
            run.base = Arc::clone(&self.committed);
        }
    }

    pub(crate) fn lead(&mut self, term: Term, effects: &mut Effects) {
        self.set_role(Role::Leader(term), effects);
        self.led_from = self.committed.position.version;
        (self.has_state, self.refused_above) = (true, None);
        self.incarnation = Incarnation::ZERO;
    }

    pub(crate) fn follow(&mut self, leader: Option<Peer>, effects: &mut Effects) {
        self.set_role(Role::Follower(leader), effects);
    }

    fn set_role(&mut self, role: Role, effects: &mut Effects) {
        self.has_led_last = matches!(role, Role::Leader(_));
        self.role = role;
        effects.announce = true;
        self.supersede(effects);
    }

    /// Ends the pipeline: no transaction starts or commits any more. If called again, keeps the first reason.
    pub(crate) fn end(&mut self, reason: AbortReason, effects: &mut Effects) {
        if !matches!(self.role, Role::Ended(_)) {
            self.role = Role::Ended(reason.clone());
        }
        self.supersede(effects);
        for (_, waiters) in self.unsettled.drain(..) {
            effects.complete(waiters, Verdict::Unknown(reason.clone()));
        }
        effects.end = Some(reason);
    }

    /// Frees all replaced states now, instead of during the next transactions.
    pub(crate) fn free_replaced(&mut self, effects: &mut Effects) {
        self.retired.take_all(&mut effects.free);
    }

    /// Checks the invariants of this module.
    ///
    /// # Panics
    /// If one is violated.
    pub(crate) fn check(&self) {
        let mut version = self.committed.position.version;
        for transaction in &self.in_flight {
            assert!(
                transaction.id.version.follows(version),
                "versions in flight follow the committed one"
            );
            version = transaction.id.version;
        }
        let growth = self.in_flight.iter().map(InFlight::growth_in_quota);
        assert!(
            self.growth == growth.sum::<i64>(),
            "the quota counts the transactions in flight"
        );
        assert!(
            self.tip().position.version == version,
            "the tip is the newest state"
        );
    }
}

/// Whether an outcome that begins at `from` applies to a proposal.
fn affects(from: ProposalId, id: ProposalId) -> bool {
    (id.term, id.incarnation) == (from.term, from.incarnation) && id.version >= from.version
}

fn take_affected(unsettled: &mut Vec<(ProposalId, Waiters)>, from: ProposalId) -> Vec<Waiters> {
    let affected = unsettled.extract_if(.., |(id, _)| affects(from, *id));
    affected.map(|(_, waiters)| waiters).collect()
}

#[cfg(test)]
mod tests;
