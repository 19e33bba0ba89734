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

mod admission;
mod applying;
mod packing;
mod recovery;
mod replica;

use std::sync::Arc;

use proposer::{LogPosition, Version};
use watch_queue::{Position, PublishError, Queue};

pub(crate) use self::admission::{Locked, PlaceInLine};
use crate::commit::effects::{AfterStep, Effects};
use crate::commit::loan::Loan;
use crate::commit::options::StoreOptions;
use crate::commit::packed::Packer;
use crate::commit::pipeline::Pipeline;
use crate::commit::standing::Standing;
use crate::commit::state_size::StateSize;
use crate::commit::unread::{BuffersOf, Note, Unread, retain_unread};
use crate::commit::writer_lock::WriterLock;
use crate::schema::def::SchemaDef;
use crate::schema::event::Event;
use crate::schema::program::Program;
use crate::schema::tables::Tables;
use crate::view::snapshot::{AnySnapshot, Root};
use crate::wait::position::Epochs;
use crate::wait::predicate::{self, Running};
use crate::wait::published::Published;
use crate::wait::sync::atomic::{AtomicBool, Ordering};
use crate::wait::sync::{Condvar, Mutex, MutexGuard, lock};
use crate::wait::ticket::Relay;
use crate::wait::wait_for::Versions;
use crate::watch::any_watch::AnyWatch;

/// The state that all handles of a store share with the log.
pub(crate) struct StoreState {
    pub(crate) options: StoreOptions,
    pub(crate) schema: &'static SchemaDef,
    pub(crate) writer_lock: WriterLock,
    /// The committed state of the pipeline, for readers. Written only while the pipeline is locked.
    committed: Published<Root>,
    pipeline: Mutex<Pipeline>,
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
    pub(crate) watchers: Queue<Event>,
    /// Locked alone or under `committing`, and before the locks of the queue.
    unread: Mutex<Unread>,
    /// Locked before all others.
    packer: Mutex<Packer>,
    /// A copy of the history's answer, so that a commit need not lock the pipeline again.
    is_pack_due: AtomicBool,
    relay: Arc<Relay>,
    /// Changed only under `committing`.
    pub(crate) size: Arc<StateSize>,
    pub(crate) program: Program,
    /// Cleared under `committing`. Until then, the tables have no indexes, because building them at once is faster.
    is_opening: AtomicBool,
    /// Whether the log has yet to deliver what others had committed before its start. Cleared under `committing`.
    is_catching_up: AtomicBool,
}

impl StoreState {
    pub(crate) fn new(schema: &'static SchemaDef, options: StoreOptions) -> Self {
        let root = Arc::new(Root {
            position: LogPosition::default(),
            tables: Tables::without_indexes(schema.kinds()),
        });
        let pipeline = Pipeline::new(Arc::clone(&root), &options);
        Self {
            schema,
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
            unread: Mutex::new(Unread::default()),
            packer: Mutex::new(Packer::new()),
            is_pack_due: AtomicBool::new(false),
            relay: Arc::default(),
            program: Program::new(schema, options.kept_fields.clone(), options.is_canary),
            is_opening: AtomicBool::new(true),
            is_catching_up: AtomicBool::new(false),
            options,
        }
    }

    pub(crate) fn snapshot(&self) -> AnySnapshot {
        AnySnapshot::new(self.committed.load())
    }

    /// Panics if a predicate of this store's watches is running on this thread.
    pub(crate) fn refuse_in_predicate(&self, what: &str) {
        predicate::refuse(&*self.versions, what);
    }

    pub(crate) fn pipeline(&self) -> MutexGuard<'_, Pipeline> {
        lock(&self.pipeline)
    }

    /// Collects the effects of steps that must wait until all locks are released. Declare it before them.
    fn after_step(&self) -> AfterStep<'_> {
        AfterStep::new(
            &self.committed,
            &self.versions,
            &self.standing,
            &self.watchers,
            &self.relay,
        )
    }

    /// Runs a step of the pipeline and its effects. The module's documentation describes their order.
    fn step<T>(
        &self,
        _serial: &MutexGuard<'_, ()>,
        after: &mut AfterStep<'_>,
        decide: impl FnOnce(&mut Pipeline, &mut Effects) -> T,
    ) -> T {
        let mut pipeline = self.pipeline();
        let decision = decide(&mut pipeline, &mut after.effects);
        self.carry_out(pipeline, after);
        decision
    }

    fn carry_out(&self, mut pipeline: MutexGuard<'_, Pipeline>, after: &mut AfterStep<'_>) {
        pipeline.admit_task(&mut after.effects);
        if let Some(root) = after.effects.publish.take() {
            self.committed.store(root);
            after.has_replaced_state = true;
        }
        after.effects.announce |= pipeline.has_state() && self.standing.note_state();
        self.is_pack_due
            .store(pipeline.history.is_pack_due(), Ordering::Relaxed);
        let has_waiting_writers = pipeline.room.threads > 0;
        let unread_bytes_max = pipeline.quota.map(|_| pipeline.unread_bytes_max);
        drop(pipeline);
        if has_waiting_writers {
            self.room.notify_all();
        }
        self.tell_watchers(after, unread_bytes_max);
    }

    /// Runs a single step of the pipeline, with all its effects.
    fn run(&self, decide: &dyn Fn(&mut Pipeline, &mut Effects)) {
        let mut after = self.after_step();
        self.step(&lock(&self.committing), &mut after, decide);
    }

    /// Delivers the news of a step. Leaves waking the tasks of watchers to `after`.
    fn tell_watchers(&self, after: &mut AfterStep<'_>, unread_bytes_max: Option<usize>) {
        let _running = Running::of(&*self.versions);
        let mut note = None::<Note>;
        let first = after.deliveries.len();
        for news in after.effects.news.drain(..) {
            after.reached = Some(news.version);
            if let Some(bytes_max) = unread_bytes_max {
                let loans = &mut lock(&self.unread).loans;
                loans.note(&news.events, bytes_max / 2, &mut after.revoked);
            }
            let at = Position::new(news.version.get());
            let delivered = if news.is_installed {
                self.watchers.deliver_to_all(at, news.events)
            } else {
                self.watchers.deliver(at, news.events)
            };
            match delivered {
                Ok(delivery) => after.deliveries.push(delivery),
                // A closed store has no watchers.
                Err(PublishError::Closed) => {}
                Err(error) => unreachable!("versions ascend: {error}"),
            }
            note = Some(match note {
                None => Note::new(at..=at, news.bytes),
                Some(earlier) => Note::new(*earlier.at.start()..=at, earlier.bytes + news.bytes),
            });
        }
        if let Some((bytes_max, note)) = unread_bytes_max.zip(note) {
            let buffers = &mut BuffersOf {
                queue: &self.watchers,
                delivered: first..after.deliveries.len(),
                deferred: &mut after.deliveries,
            };
            lock(&self.unread).note(note, buffers, bytes_max);
        }
    }

    /// Whether the limit for watchers applies to a watch.
    pub(crate) fn limits(&self, watch: &AnyWatch) -> bool {
        watch.is_limited_in_bytes && self.pipeline().quota.is_some()
    }

    /// Lends a value that keeps the state of a version alive.
    pub(crate) fn lend<T: Send + 'static>(&self, version: Version, value: T) -> Loan<T> {
        let loan = Loan::new(value);
        if self.pipeline().quota.is_some() {
            lock(&self.unread).loans.add(&loan, version);
        }
        loan
    }

    /// Returns the size of the transactions that watchers have not read. It looks on a copy of the notes, so that commits go on.
    pub(crate) fn unread_bytes(&self) -> usize {
        let (mut notes, lent) = lock(&self.unread).copy();
        let mut after = self.after_step();
        let buffers = &mut BuffersOf {
            queue: &self.watchers,
            deferred: &mut after.deliveries,
            delivered: 0..0,
        };
        retain_unread(&mut notes, buffers);
        lent + notes.iter().map(|note| note.bytes).sum::<usize>()
    }

    pub(crate) fn committed_version(&self) -> Version {
        self.committed.load_shared().position.version
    }

    /// Begins to count the size of the state.
    pub(crate) fn count_size(&self) {
        let _serial = lock(&self.committing);
        if self.size.bytes().is_some() {
            return;
        }
        self.size.begin(&self.committed.load_shared().tables);
        let mut pipeline = self.pipeline();
        pipeline.measure_in_flight();
        pipeline.history.measure();
    }

    /// Frees the states and objects that the next transactions would free.
    pub(crate) fn collect(&self) {
        let mut after = self.after_step();
        after.has_replaced_state = true;
        self.pipeline().free_replaced(&mut after.effects);
        drop(after);
        let committed = self.committed.load_shared();
        for table in committed.tables.iter() {
            table.collect();
        }
    }

    /// Checks the invariants of the pipeline.
    pub(crate) fn check_invariants(&self) {
        self.pipeline().check();
    }
}
