//! What the threads of an instance share. No thread holds two of its locks, or one across a statement or a call of the replica.
//! The only exceptions are the replica's questions about formats, which take no lock.

pub(crate) mod bulk;
mod turn;

use std::cell::Cell;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use proposer::internal::limits::{MEMORY_BYTES_MAX, MEMORY_ENTRIES_MAX};
use proposer::kit::WeakReplica;
use proposer::{AbortReason, LogPosition, LogStats, Replica, Tail, Version};
use tokio::sync::{Notify, watch};

use self::bulk::Bulk;
use self::turn::Turn;
use crate::connection::{Dialer, Session, Target};
use crate::error::Result;
use crate::mailbox::Mailbox;
use crate::state::{Effects, State};
use crate::tables::listing::Listing;
use crate::tables::seal::{Seal, random};

thread_local! {
    /// The ID of the instance that has started this thread.
    static SERVES: Cell<i64> = const { Cell::new(0) };
}

pub(crate) struct Shared {
    pub(crate) target: Arc<Target>,
    pub(crate) dialer: Arc<Dialer>,
    /// Random, and new for each start. It is short, so that people and JSON programs can read it.
    pub(crate) id: i64,
    /// Decodes the history that is read from the table.
    pub(crate) replica: WeakReplica,
    /// Both are set during the start.
    pub(crate) seal: OnceLock<Seal>,
    pub(crate) bulk: OnceLock<Bulk>,
    state: Mutex<State>,
    leader_changed: Condvar,
    pub(crate) mailbox: Mutex<Mailbox>,
    pub(crate) history: Mutex<Tail>,
    pub(crate) log_stats: Mutex<LogStats>,
    pub(crate) turn: Turn,
    /// They wake the driver while it waits for an append, and the tasks of the control thread.
    pub(crate) appender: Notify,
    pub(crate) heartbeats: Notify,
    pub(crate) receiver: Notify,
    pub(crate) sender: Notify,
    /// For `Cluster::changed`.
    pub(crate) changed: watch::Sender<()>,
    /// It interrupts the statements that are no commits.
    pub(crate) is_stopping: watch::Sender<bool>,
    /// Whether a task of the control thread has panicked. The driver then ends the instance.
    pub(crate) has_lost_control: AtomicBool,
}

/// A panic leaves nothing half done under these locks.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns an empty history with a journal's limits, which the rule for a quota assumes.
pub(crate) fn tail(position: LogPosition) -> Tail {
    Tail::new(position, MEMORY_ENTRIES_MAX, MEMORY_BYTES_MAX)
}

impl Shared {
    pub(crate) fn new(target: Target) -> Self {
        let id = (random() >> 23).max(1);
        let state = State::new(id, &target.options, target.can_listen(), Instant::now());
        let target = Arc::new(target);
        Self {
            dialer: Dialer::new(&target),
            target,
            id,
            replica: WeakReplica::default(),
            seal: OnceLock::new(),
            bulk: OnceLock::new(),
            state: Mutex::new(state),
            leader_changed: Condvar::new(),
            mailbox: Mutex::default(),
            history: Mutex::new(tail(LogPosition::default())),
            log_stats: Mutex::default(),
            turn: Turn::default(),
            appender: Notify::new(),
            heartbeats: Notify::new(),
            receiver: Notify::new(),
            sender: Notify::new(),
            changed: watch::Sender::new(()),
            is_stopping: watch::Sender::new(false),
            has_lost_control: AtomicBool::new(false),
        }
    }

    /// Learns the replica of the start, before the first heartbeat.
    pub(crate) fn connect(&self, replica: &Arc<dyn Replica>) {
        self.replica.connect(replica);
        lock(&self.state).connect(replica);
    }

    /// Lets the state decide at the current time, and then carries out the effects.
    pub(crate) fn decide<T>(
        &self,
        decide: impl FnOnce(&mut State, Instant, &mut Effects) -> T,
    ) -> T {
        let mut effects = Effects::default();
        let mut state = lock(&self.state);
        let decision = decide(&mut state, Instant::now(), &mut effects);
        drop(state);
        self.carry_out(effects);
        decision
    }

    pub(crate) fn look<T>(&self, look: impl FnOnce(&State) -> T) -> T {
        look(&lock(&self.state))
    }

    fn carry_out(&self, effects: Effects) {
        if effects.wakes_driver {
            self.wake_driver();
        }
        if effects.needs_heartbeat {
            self.heartbeats.notify_one();
        }
        if effects.has_changed {
            self.leader_changed.notify_all();
            self.changed.send_replace(());
        }
        if effects.has_changed || effects.has_mail {
            self.receiver.notify_one();
        }
        if effects.lacks_hints {
            tracing::warn!(
                "{}: notifications do not reach this instance, so each command waits for polls. If a pooler in transaction mode lies \
                 between, add `pgbouncer=true` to the URL",
                self.target.place()
            );
        }
        if effects.announces
            && self.target.can_listen()
            && lock(&self.mailbox).plan_hint(Instant::now())
        {
            self.sender.notify_one();
        }
        match effects.problems.as_deref() {
            Some([]) => tracing::info!("{}: the log works again", self.target.place()),
            Some(problems) => tracing::warn!("{}: {}", self.target.place(), problems.join("; ")),
            None => {}
        }
        for (confirmation, answer) in effects.answers {
            confirmation.answer(answer);
        }
    }

    pub(crate) fn wake_driver(&self) {
        self.appender.notify_one();
        self.turn.wake_thread();
    }

    /// Waits until another instance leads, and returns whether one does.
    pub(crate) fn await_other_leader(&self, limit: Duration) -> bool {
        let waits = |state: &mut State| state.other_leader().is_none() && !state.has_ended();
        let waited = self
            .leader_changed
            .wait_timeout_while(lock(&self.state), limit, waits);
        let (state, _) = waited.unwrap_or_else(PoisonError::into_inner);
        state.other_leader().is_some()
    }

    pub(crate) fn seal(&self) -> &Seal {
        self.seal.get().expect("the start reads the head first")
    }

    pub(crate) fn bulk(&self) -> &Bulk {
        self.bulk
            .get()
            .expect("the start begins with the control thread")
    }

    /// Marks the calling thread as one of this instance. User code that runs there must not wait for the instance.
    pub(crate) fn adopt_thread(&self) {
        SERVES.set(self.id);
    }

    /// Marks the calling thread for some work, which must not panic.
    pub(crate) fn as_own_thread<T>(&self, work: impl FnOnce() -> T) -> T {
        let before = SERVES.replace(self.id);
        let result = work();
        SERVES.set(before);
        result
    }

    pub(crate) fn is_own_thread(&self) -> bool {
        SERVES.get() == self.id
    }

    pub(crate) fn end(&self, reason: AbortReason) {
        self.decide(|state, _, effects| state.end(reason, effects));
        self.is_stopping.send_replace(true);
    }

    pub(crate) fn hear_news(&self) {
        self.decide(|state, _, effects| state.hear_news(effects));
    }

    /// Renews the lease, and gives the list of instances to the state.
    pub(crate) async fn send_heartbeat(&self, session: &Session) -> Result {
        if !self.look(State::may_send_heartbeat) {
            return Ok(());
        }
        // The lease counts from the sending, so a slow login must not shorten it.
        let connected = session.connect().await.map(drop);
        let sent = Instant::now();
        let heartbeat = self.decide(|state, now, _| state.heartbeat(now));
        let cursor = self.look(State::cursor);
        let statement = heartbeat.statement(cursor, self.seal().service, &self.target);
        let listing = async {
            connected?;
            Listing::of(&session.repeat(statement).await?, &heartbeat)
        };
        let listing = listing.await;
        if let Ok(listing) = &listing {
            let mut stats = lock(&self.log_stats);
            stats.bytes = (cursor.total - listing.removed_total)
                .try_into()
                .unwrap_or(0);
            stats.last_checkpoint = listing.checkpoint_at;
            stats.last_unwitnessed_epoch = listing.unwitnessed_at;
            let versions = listing
                .rescued
                .iter()
                .map(|it| Version::new(it.cast_unsigned()));
            stats.rescued_versions = versions.collect();
        }
        let result = listing.as_ref().map(drop).map_err(Clone::clone);
        self.decide(|state, now, effects| state.hear(listing, sent, now, effects));
        result
    }
}
