//! Decides when the leader saves a checkpoint, by the rules of a journal. Another thread saves it, while commits go on.

use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Instant;

use proposer::internal::threads;
use proposer::kit::{Checkpointer, DiskBudget};
use proposer::{CompactionLimit, Replica, RequestError};

use crate::checkpoint::{self, Checkpoint};
use crate::options::PostgresOptions;
use crate::shared::{Shared, lock};
use crate::state::{Compaction, State};

pub(super) struct Compactor {
    budget: DiskBudget,
    current: Checkpoint,
    saving: Option<JoinHandle<io::Result<Checkpoint>>>,
    schedule: Checkpointer<Compaction>,
}

impl Compactor {
    pub(super) fn new(options: &PostgresOptions) -> Self {
        Self {
            budget: DiskBudget::new(options.compaction, 0),
            current: Checkpoint::default(),
            saving: None,
            schedule: Checkpointer::default(),
        }
    }

    /// Begins a term.
    pub(super) const fn continue_from(&mut self, current: Checkpoint) {
        self.current = current;
    }

    /// Ends a save that is complete, and begins one that is due. The replica must have applied everything up to the state's anchor.
    pub(super) fn poll(&mut self, shared: &Arc<Shared>, replica: &Arc<dyn Replica>) {
        if let Some(thread) = self.saving.take_if(|thread| thread.is_finished()) {
            let saved = thread
                .join()
                .unwrap_or_else(|_| Err(io::Error::other("saving the state has panicked")));
            self.record(shared, &saved);
        }
        if self.saving.is_some() {
            return;
        }
        let (waiters, term, cursor, rescued) = shared.decide(|state, _, _| {
            (
                state.take_compactions(),
                state.open_term(),
                state.anchor(),
                state.rescued_version(),
            )
        });
        let Ok(term) = term.map(|it| it.get().cast_signed()) else {
            if self.schedule.has_failed() {
                // The checkpoints are now another instance's duty.
                self.schedule.cancel_retry();
                lock(&shared.log_stats).checkpoint_error = None;
            }
            for waiter in waiters {
                let leader = shared.look(State::other_leader);
                _ = waiter.send(Err(RequestError::NotLeader { leader }));
            }
            return;
        };
        let saved = self.current.cursor;
        let [rows, bytes] = [cursor.seq - saved.seq, cursor.total - saved.total]
            .map(|it| it.try_into().unwrap_or(0));
        self.budget
            .observe(replica.state_bytes(), self.current.bytes);
        // An instance that has rescued its state rejoins with a later checkpoint.
        let is_awaited = rescued.is_some_and(|it| (saved.version..cursor.version).contains(&it));
        let is_log_long = self
            .budget
            .is_save_due(rows, bytes, CompactionLimit::Adaptive);
        let is_early = self.budget.is_save_due_in_lull(bytes, Instant::now());
        // They stay true until a save succeeds, so they must not shorten the pause after a failure.
        let is_wanted = (is_awaited || is_log_long || is_early) && !self.schedule.has_failed();
        for waiter in waiters {
            self.schedule.request(waiter);
        }
        if !self.schedule.is_due(is_wanted, Instant::now()) {
            return;
        }
        self.schedule.begin();
        self.budget.begin_save(0);
        let own = Arc::clone(shared);
        let replica = Arc::clone(replica);
        let thread = threads::builder("postgres-save").spawn(move || {
            own.adopt_thread();
            checkpoint::save(&own, &*replica, term, cursor)
        });
        match thread {
            Ok(thread) => self.saving = Some(thread),
            Err(error) => self.record(shared, &Err(threads::not_started(error))),
        }
    }

    fn record(&mut self, shared: &Shared, saved: &io::Result<Checkpoint>) {
        let waiters = match saved {
            Ok(checkpoint) => {
                // Another leader may have saved a later one meanwhile.
                if checkpoint.cursor.seq >= self.current.cursor.seq {
                    self.current = *checkpoint;
                }
                self.schedule.succeed()
            }
            Err(error) => {
                if !self.schedule.has_failed() {
                    tracing::warn!(
                        "cannot save a checkpoint, so the log keeps growing; retrying: {error}"
                    );
                }
                self.schedule.fail(Instant::now())
            }
        };
        lock(&shared.log_stats).record_checkpoint(saved.as_ref().err());
        for waiter in waiters {
            _ = waiter.send(
                saved
                    .as_ref()
                    .map(drop)
                    .map_err(|error| RequestError::Failed(error.to_string())),
            );
        }
    }

    /// Waits for the thread, whose next statement fails after a stop.
    pub(super) fn finish(&mut self) {
        if let Some(thread) = self.saving.take() {
            _ = thread.join();
        }
    }
}
