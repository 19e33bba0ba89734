//! The state of a store, as the log drives it: the committed state, the transactions in flight, and the watchers.
//!
//! The [pipeline](crate::commit::pipeline) decides, and this module carries out its decisions, for every event of the log in the same way:
//!
//! # Order of effects
//! 1. Readers see the new state. The pipeline is still locked, so a transaction that is no longer in flight is readable, and each
//!    version that readers see is in the history.
//! 2. Threads that wait for room are woken. Tasks that do are woken in step 4.
//! 3. Watchers receive the events. So a watcher that has received an event can read at least its version.
//! 4. After all locks are released: the tasks of watchers are woken, then those that wait for the version, then those that wait for
//!    the transaction. A group of commits notifies the last two only once. If the log has ended, all watches end.
//! 5. Memory is freed.
//!
//! # Lock order
//! Writer lock, `committing`, `pipeline`. Separately: `turn`, `pipeline`; never while holding the writer lock. The lock of the queue
//! is taken alone or under `committing`. The proposer is called under the writer lock only.

use std::iter::{self, Peekable};
use std::ops::Add;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use proposer::{
    AbortReason, Applied, Change, FirstState, LogPosition, Outcome, Peer, Proposal, Replica,
    RestoreError, Term, Version,
};
use watch_queue::{Position, PublishError, Queue};

use crate::commit::applied_run::AppliedRun;
use crate::commit::effects::{AfterStep, Effects, News};
use crate::commit::encoded;
use crate::commit::integrity::Integrity;
use crate::commit::options::StoreOptions;
use crate::commit::pipeline::{Decision, Pipeline};
use crate::commit::standing::Standing;
use crate::commit::state_size::StateSize;
use crate::commit::writer_lock::{WriterGuard, WriterLock};
use crate::saved;
use crate::saved::loaded::Keep;
use crate::saved::unchecked::Unchecked;
use crate::schema::Schema;
use crate::schema::changes::Changes;
use crate::schema::codec::Record;
use crate::schema::event::Event;
use crate::schema::read_back::only_reorders;
use crate::schema::tables::Tables;
use crate::view::snapshot::{Root, Snapshot};
use crate::wait::fair_lock::Claim;
use crate::wait::panics::catch;
use crate::wait::position::Epochs;
use crate::wait::predicate::{self, Running};
use crate::wait::published::Published;
use crate::wait::sync::atomic::{AtomicBool, Ordering};
use crate::wait::sync::{Condvar, Mutex, MutexGuard, lock, wait};
use crate::wait::ticket::{Relay, Ticket};
use crate::wait::wait_for::Versions;

/// Waiters are notified once per this many commits, because that is cheaper. A commit is a transaction, or a run of them. Committing
/// 64 single transactions of this replica takes less time than the flush before.
const NOTIFY_EVERY: usize = 64;

/// Committed proposals, in order.
type Group<'a, S> = dyn Iterator<Item = Proposal<Changes<S>>> + 'a;

/// The locks under which a transaction begins.
pub(crate) type Locked<'a, S> = (WriterGuard<'a>, MutexGuard<'a, Pipeline<S>>);

/// The state that all handles of a store share with the log.
pub(crate) struct StoreState<S: Schema> {
    pub(crate) options: StoreOptions,
    /// `None` if the schema has no references.
    pub(crate) integrity: Option<Integrity>,
    pub(crate) writer_lock: WriterLock,
    /// The committed state of the pipeline, for readers. Written only while the pipeline is locked.
    committed: Published<Root<S>>,
    pipeline: Mutex<Pipeline<S>>,
    /// Notified when transactions leave the pipeline.
    room: Condvar,
    /// Held by the first of the writers that wait for room, so that each commit wakes only one.
    turn: Mutex<()>,
    /// Held while the committed state changes and watchers receive the events, so that they receive them in order.
    committing: Mutex<()>,
    pub(crate) versions: Arc<Versions>,
    pub(crate) standing: Standing,
    /// The epochs that the history covers. Watches read them without locking the pipeline.
    pub(crate) epochs: Arc<Epochs>,
    pub(crate) watchers: Queue<Event<S>>,
    relay: Arc<Relay>,
    /// Changed only under `committing`.
    pub(crate) size: Arc<StateSize>,
    pub(crate) unchecked: Unchecked,
    /// Cleared under `committing`.
    is_opening: AtomicBool,
    /// Whether the log has yet to deliver what others had committed before its start. Cleared under `committing`.
    is_catching_up: AtomicBool,
}

impl<S: Schema> StoreState<S> {
    pub(crate) fn new(options: StoreOptions) -> Self {
        let root = Arc::new(Root {
            position: LogPosition::default(),
            tables: Tables::new(),
        });
        let pipeline = Pipeline::new(Arc::clone(&root), &options);
        let unchecked = Unchecked::default();
        unchecked.pass(Version::ZERO);
        Self {
            integrity: Integrity::of::<S>(),
            writer_lock: WriterLock::new(options.wedge_timeout),
            epochs: Arc::clone(pipeline.history.epochs()),
            size: Arc::clone(&pipeline.size),
            pipeline: Mutex::new(pipeline),
            committed: Published::new(root),
            room: Condvar::new(),
            turn: Mutex::new(()),
            committing: Mutex::new(()),
            versions: Arc::default(),
            standing: Standing::default(),
            watchers: Queue::new(),
            relay: Arc::default(),
            unchecked,
            is_opening: AtomicBool::new(true),
            is_catching_up: AtomicBool::new(false),
            options,
        }
    }

    pub(crate) fn snapshot(&self) -> Snapshot<S> {
        Snapshot::new(self.committed.load())
    }

    /// Panics if a predicate of this store's watches is running on this thread.
    pub(crate) fn refuse_in_predicate(&self, what: &str) {
        predicate::refuse(&*self.versions, what);
    }

    pub(crate) fn pipeline(&self) -> MutexGuard<'_, Pipeline<S>> {
        lock(&self.pipeline)
    }

    /// Collects the effects of steps that must wait until all locks are released. Declare it before them.
    fn after_step(&self) -> AfterStep<'_, S> {
        AfterStep::new(
            &self.committed,
            &self.versions,
            &self.standing,
            &self.watchers,
            &self.relay,
        )
    }

    /// Takes the writer lock and locks the pipeline, once it has room for another transaction.
    ///
    /// Waits for room without the writer lock, because the time that the lock is held shows how long transactions take.
    pub(crate) fn lock_writer(&self) -> Locked<'_, S> {
        self.refuse_in_predicate("changed");
        loop {
            let writer_lock = self.writer_lock.take();
            let pipeline = self.pipeline();
            if pipeline.has_room() {
                return (writer_lock, pipeline);
            }
            drop(pipeline);
            drop(writer_lock);
            // After the release, so that the statistics never show a writer that both waits for room and holds the lock.
            self.pipeline().room.threads += 1;
            // Only one writer waits on `room` at a time. Otherwise each commit would wake all of them.
            let _turn = lock(&self.turn);
            let mut pipeline = self.pipeline();
            while !pipeline.has_room() {
                pipeline = wait(&self.room, pipeline);
            }
            pipeline.room.threads -= 1;
        }
    }

    /// Changes the indexes of tables, but not their objects. Waits until nothing is in flight.
    pub(crate) fn alter_tables<E>(
        &self,
        alter_tables: impl FnOnce(&mut Tables<S>) -> Result<(), E>,
    ) -> Result<(), E> {
        self.refuse_in_predicate("changed");
        let mut after = self.after_step();
        // Under the writer lock, so that no transaction is open. Waiting with it would count as a slow transaction.
        let writer_lock = self.writer_lock.take();
        self.pipeline().room.draining += 1;
        drop(writer_lock);
        let mut pipeline = self.pipeline();
        pipeline.room.threads += 1;
        while pipeline.depth() > 0 {
            pipeline = wait(&self.room, pipeline);
        }
        pipeline.room.threads -= 1;
        drop(pipeline);
        let _writer_lock = self.writer_lock.take();
        let serial = lock(&self.committing);
        self.step(&serial, &mut after, |pipeline, _| {
            pipeline.room.draining -= 1;
        });
        let mut tables = self.committed.load_shared().tables.clone();
        alter_tables(&mut tables)?;
        self.step(&serial, &mut after, |pipeline, effects| {
            pipeline.alter_tables(tables, effects);
        });
        Ok(())
    }

    /// Whether the log delivers past states, which may violate a unique index that a later release has added. Such an index is then
    /// *relaxed*: it accepts duplicates.
    fn is_recovering(&self) -> bool {
        self.is_opening.load(Ordering::Relaxed) || self.is_catching_up.load(Ordering::Relaxed)
    }

    /// Records that the log has started.
    pub(crate) fn end_opening(&self) -> Result<(), String> {
        self.end_phase(&self.is_opening)
    }

    /// Ends a phase of the recovery, during which nothing is in flight. After the last one, a duplicate is an error.
    fn end_phase(&self, phase: &AtomicBool) -> Result<(), String> {
        let mut after = self.after_step();
        let serial = lock(&self.committing);
        if !phase.swap(false, Ordering::Relaxed) || self.is_recovering() {
            return Ok(());
        }
        let mut tables = self.committed.load_shared().tables.clone();
        tables.enforce_unique()?;
        // Even if no index has changed, so that a run that is under way begins again.
        self.step(&serial, &mut after, |pipeline, effects| {
            pipeline.alter_tables(tables, effects);
        });
        Ok(())
    }

    /// Runs a step of the pipeline and its effects. The module's documentation describes their order.
    fn step<T>(
        &self,
        _serial: &MutexGuard<'_, ()>,
        after: &mut AfterStep<'_, S>,
        decide: impl FnOnce(&mut Pipeline<S>, &mut Effects<S>) -> T,
    ) -> T {
        let mut pipeline = self.pipeline();
        let decision = decide(&mut pipeline, &mut after.effects);
        pipeline.admit_task(&mut after.effects);
        if let Some(root) = after.effects.publish.take() {
            self.committed.store(root);
            after.has_replaced_state = true;
        }
        after.effects.announce |= pipeline.has_state() && self.standing.note_state();
        let has_waiting_writers = pipeline.room.threads > 0;
        drop(pipeline);
        if has_waiting_writers {
            self.room.notify_all();
        }
        self.tell_watchers(after);
        decision
    }

    /// Runs a single step of the pipeline, with all its effects.
    fn run(&self, decide: impl FnOnce(&mut Pipeline<S>, &mut Effects<S>)) {
        let mut after = self.after_step();
        self.step(&lock(&self.committing), &mut after, decide);
    }

    /// Delivers the news of a step. Leaves waking the tasks of watchers to `after`.
    fn tell_watchers(&self, after: &mut AfterStep<'_, S>) {
        let _running = Running::of(&*self.versions);
        for news in after.effects.news.drain(..) {
            let (News::Transaction(version, _) | News::Installed(version, _)) = &news;
            after.reached = Some(*version);
            let at = Position::new(version.get());
            let delivered = match news {
                News::Transaction(_, events) => self.watchers.deliver(at, events),
                News::Installed(_, events) => self.watchers.deliver_to_all(at, events),
            };
            match delivered {
                Ok(delivery) => after.deliveries.push(delivery),
                // A closed store has no watchers.
                Err(PublishError::Closed) => {}
                Err(error) => unreachable!("versions ascend: {error}"),
            }
        }
    }

    /// Applies proposals until one is not accepted. Leaves the last notifications in `after`.
    fn apply_all<'a>(&'a self, group: &mut Group<'_, S>, after: &mut AfterStep<'a, S>) -> Applied {
        let mut group = group.fuse().peekable();
        let (mut steps, mut joined) = (0, 0);
        while let Some(id) = group.peek().map(|next| next.id) {
            let decision = self.step(&lock(&self.committing), after, |pipeline, effects| {
                pipeline.apply(id, joined, effects)
            });
            let applied = match decision {
                Decision::Accepted => {
                    joined = 0;
                    group.next();
                    Applied::Accepted
                }
                Decision::Joined => {
                    joined += 1;
                    group.next();
                    continue;
                }
                Decision::ApplyTo(_) if joined > 0 => break,
                Decision::Skipped => Applied::Skipped,
                Decision::ApplyTo(base) => self.apply_run(base, &mut group, after),
            };
            // Wake watchers now. Otherwise, applying the next transaction could wait for a reader that has not been woken yet.
            after.run_all_but_tickets();
            if applied != Applied::Accepted {
                return applied;
            }
            steps += 1;
            if steps % NOTIFY_EVERY == 0 {
                *after = self.after_step();
            }
        }
        if joined > 0 {
            return Applied::Diverged(
                "the log has separated proposals that it had joined".to_owned(),
            );
        }
        Applied::Accepted
    }

    /// Applies the next proposals of a group to one copy of the tables, and commits them.
    fn apply_run<'a>(
        &'a self,
        base: Arc<Root<S>>,
        group: &mut Peekable<impl Iterator<Item = Proposal<Changes<S>>>>,
        after: &mut AfterStep<'a, S>,
    ) -> Applied {
        let recovering = self.is_recovering();
        let mut run = AppliedRun::on(base);
        while !run.is_full()
            && let Some(next) = group.next_if(|next| run.is_continued_by(next))
        {
            if !next.payload.are_checked {
                self.unchecked.arrive(next.id.version);
            }
            if let Err(what) = run.add(next, recovering) {
                // The tables may hold a part of the refused proposal, so apply the earlier proposals again.
                return match self.apply_all(&mut run.into_proposals(), after) {
                    Applied::Accepted => Applied::Diverged(what),
                    other => other,
                };
            }
        }
        let is_large = run.transactions.iter().any(|next| next.payload.are_large());
        let serial = lock(&self.committing);
        let growth = run
            .transactions
            .iter()
            .filter_map(|next| self.size.measure(&next.payload))
            .reduce(Add::add);
        let outdated = self.step(&serial, after, |pipeline, effects| {
            let outdated = pipeline.commit_run(run, effects);
            self.size.count(growth.filter(|_| outdated.is_none()));
            outdated
        });
        drop(serial);
        if let Some(run) = outdated {
            // An index was added or removed meanwhile.
            return self.apply_all(&mut run.into_proposals(), after);
        }
        if is_large {
            // Later transactions would free the replaced objects only a few at a time.
            after.run_all_but_tickets();
            catch(|| self.collect());
        }
        Applied::Accepted
    }
}

/// The turn of a task that wants to begin a transaction. Dropping it leaves the lines for the writer lock and for room, and wakes the next
/// writers.
pub(crate) struct Turn<'a, S: Schema> {
    state: &'a StoreState<S>,
    claim: Claim<'a>,
    /// `None` until the task has to wait for room.
    place: Option<u64>,
    /// Completed when there is room.
    room: Option<Arc<Ticket>>,
}

impl<'a, S: Schema> Turn<'a, S> {
    pub(crate) const fn new(state: &'a StoreState<S>) -> Self {
        Self {
            state,
            claim: state.writer_lock.claim(),
            place: None,
            room: None,
        }
    }

    /// Like [`StoreState::lock_writer`], but does not block.
    pub(crate) fn poll_lock_writer(&mut self, context: &Context<'_>) -> Poll<Locked<'a, S>> {
        self.state.refuse_in_predicate("changed");
        loop {
            if let Some(room) = &self.room {
                ready!(room.poll(context));
                self.room = None;
            }
            let writer_lock = ready!(self.state.writer_lock.poll_take(&mut self.claim, context));
            let mut pipeline = self.state.pipeline();
            let is_next = self.place.is_some() || pipeline.room.tasks.is_empty();
            if is_next && pipeline.has_room() {
                return Poll::Ready((writer_lock, pipeline));
            }
            self.room = Some(pipeline.room.queue(&mut self.place));
        }
    }
}

impl<S: Schema> Drop for Turn<'_, S> {
    fn drop(&mut self) {
        let Some(place) = self.place else { return };
        let mut after = self.state.after_step();
        let mut pipeline = self.state.pipeline();
        let cancelled = pipeline.room.tasks.remove(&place);
        pipeline.admit_task(&mut after.effects);
        drop(pipeline);
        // It contains a waker, which is user code.
        drop(cancelled);
    }
}

impl<S: Schema> Replica<Changes<S>> for StoreState<S> {
    fn apply(&self, proposal: Proposal<Changes<S>>) -> Applied {
        self.apply_group(&mut iter::once(proposal))
    }

    fn apply_group(&self, group: &mut Group<'_, S>) -> Applied {
        self.apply_all(group, &mut self.after_step())
    }

    fn replay(&self, encoded: &[Proposal<&[u8]>]) -> usize {
        let take_evicted = || {
            self.pipeline()
                .history
                .evicted
                .replace(Vec::new())
                .unwrap_or_default()
        };
        encoded::decode::<S>(encoded, take_evicted, |decoded| {
            let (mut decoded, mut prefetched) = (decoded.into_iter(), 0);
            let mut group = iter::from_fn(|| {
                if prefetched == 0 {
                    prefetched = decoded.len().min(encoded::READ_AHEAD);
                    let tables = &self.committed.load_shared().tables;
                    encoded::read_ahead(tables, &decoded.as_slice()[..prefetched]);
                }
                prefetched = prefetched.checked_sub(1)?;
                decoded.next()
            });
            self.apply_group(&mut group) == Applied::Accepted
        });
        let evicted = self.pipeline().history.evicted.take();
        catch(|| drop(evicted));
        let reached = self.committed_version();
        encoded.partition_point(|proposal| proposal.id.version <= reached)
    }

    fn begin_catch_up(&self) {
        self.is_catching_up.store(true, Ordering::Relaxed);
    }

    fn end_catch_up(&self) -> Result<(), String> {
        self.end_phase(&self.is_catching_up)
    }

    fn settle(&self, outcome: Outcome) {
        self.run(|pipeline, effects| pipeline.settle(&outcome, effects));
    }

    fn lead(&self, term: Term) {
        self.run(|pipeline, effects| pipeline.lead(term, effects));
    }

    fn follow(&self, leader: Option<Peer>) {
        self.run(|pipeline, effects| pipeline.follow(leader, effects));
    }

    fn end(&self, reason: AbortReason) {
        self.run(|pipeline, effects| pipeline.end(reason, effects));
    }

    fn log_position(&self) -> LogPosition {
        self.committed.load_shared().position
    }

    fn save(&self, out: &mut dyn std::io::Write) -> std::io::Result<LogPosition> {
        saved::save(&self.snapshot(), &self.unchecked, out, &mut |_| {})
    }

    fn state_bytes(&self) -> Option<u64> {
        self.size.bytes().or_else(|| {
            self.count_size();
            self.size.bytes()
        })
    }

    fn restore(&self, from: &mut dyn std::io::Read) -> Result<LogPosition, RestoreError> {
        self.restore_inspected(from, &|_, _| {})
    }

    fn new_epoch_after(&self, last: LogPosition) -> Option<Change<Changes<S>>> {
        Some(Change {
            version: self.options.leap(last.version, Version::ZERO)?,
            epoch: self.options.epoch_after(last.epoch),
            payload: Vec::new().into(),
        })
    }

    fn read_backup(&self, from: &mut dyn std::io::Read) -> Result<FirstState, RestoreError> {
        let (origin, tables) =
            saved::load::<S>(from, &mut |_| {}, &|it, _| Ok(it), Tables::filled)?;
        let passed = self.options.passed_term(origin);
        let passed = passed.ok_or_else(|| saved::too_large(origin.version))?;
        let position = LogPosition {
            // The position has no term yet, so the version carries it into a backup of this state.
            version: Version::new(passed.get()),
            epoch: self.options.epoch_after(origin.epoch),
            ..LogPosition::default()
        };
        let state = Snapshot::new(Arc::new(Root { position, tables }));
        let first = FirstState::new(origin, move |out| {
            saved::save(&state, &Unchecked::default(), out, &mut |_| {}).map(drop)
        });
        Ok(first.after_term(passed))
    }
}

impl<S: Schema> StoreState<S> {
    pub(crate) fn committed_version(&self) -> Version {
        self.committed.load_shared().position.version
    }

    /// Does the work of [`Replica::restore`]. `inspect` gets each decoded object with its record.
    pub(crate) fn restore_inspected(
        &self,
        from: &mut dyn std::io::Read,
        inspect: &(dyn Fn(&S::Any, &Record<'_>) + Sync),
    ) -> Result<LogPosition, RestoreError> {
        let fill = if self.is_recovering() {
            Tables::filled_despite_conflicts
        } else {
            Tables::filled
        };
        let before = self.committed.load_shared();
        let has_objects = before.tables.objects() > 0;
        let keep: Keep<'_, S> = &|object, record| {
            if let Some(record) = record {
                inspect(&object, record);
            }
            Ok(if has_objects {
                before.tables.deduplicate(object)
            } else {
                object
            })
        };
        let (position, mut tables) = saved::load::<S>(from, &mut |_| {}, keep, fill)?;
        drop(before);
        let mut after = self.after_step();
        let serial = lock(&self.committing);
        let committed = self.committed.load_shared();
        for kind in S::kinds() {
            (kind.adopt_indexes)(&mut tables, &committed.tables).map_err(RestoreError::Object)?;
        }
        // The recovery may have ended during the load.
        if !self.is_recovering() {
            tables.enforce_unique().map_err(RestoreError::Object)?;
        }
        let (saved, current) = (position.version, committed.position.version);
        // A store that opens has no watchers. `end_opening` takes the lock before there can be any.
        let is_unobserved = self.is_opening.load(Ordering::Relaxed) && self.size.bytes().is_none();
        let difference = if is_unobserved && saved != current {
            Vec::new()
        } else {
            committed.tables.difference_to(&tables)
        };
        if saved < current || (saved == current && !difference.iter().all(only_reorders)) {
            return Err(RestoreError::Older {
                saved,
                committed: current,
            });
        }
        self.unchecked.arrive(saved);
        let growth = self.size.measure(&difference);
        let root = Arc::new(Root { position, tables });
        self.step(&serial, &mut after, |pipeline, effects| {
            pipeline.restore(root, difference, effects);
            self.size.count(growth);
        });
        Ok(position)
    }

    /// Begins to count the size of the state.
    pub(crate) fn count_size(&self) {
        let _serial = lock(&self.committing);
        self.size
            .begin(&Snapshot::new(self.committed.load_shared()));
        self.pipeline().measure_in_flight();
    }

    /// Frees the states and objects that the next transactions would free.
    pub(crate) fn collect(&self) {
        let mut after = self.after_step();
        after.has_replaced_state = true;
        self.pipeline().free_replaced(&mut after.effects);
        drop(after);
        let committed = self.committed.load_shared();
        for kind in S::kinds() {
            (kind.collect)(&committed.tables);
        }
    }

    /// Checks the invariants of the pipeline.
    pub(crate) fn check_invariants(&self) {
        self.pipeline().check();
    }
}
