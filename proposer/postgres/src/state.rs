//! What the threads of an instance share. No lock is held across a statement or a call of the replica.

pub(crate) mod bulk;
pub(crate) mod intake;
pub(crate) mod mailbox;
pub(crate) mod questions;
pub(crate) mod roster;

use std::cell::Cell;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError, mpsc};
use std::time::{Duration, Instant};

use proposer::erased::{AnyPayload, PayloadType};
use proposer::{AbortReason, JournalOptions, LogPosition, LogStats, RequestError, Tail, Term};
use tokio::sync::{Notify, watch};
use tokio_postgres::Row;

use self::bulk::Bulk;
use self::intake::Intake;
use self::mailbox::Mailbox;
use self::questions::Questions;
use self::roster::Roster;
use crate::connection::{Statement, Target};
use crate::tables::row::Cursor;
use crate::tables::seal::{Seal, random};
use crate::trouble::Result;

/// How often an instance looks for news that no notification has announced.
pub(crate) const POLL: Duration = Duration::from_millis(100);
/// The shortest pause of an instance without notifications, just after the last news.
const POLL_MIN: Duration = Duration::from_millis(2);

thread_local! {
    /// The ID of the instance that has started this thread.
    static SERVES: Cell<i64> = const { Cell::new(0) };
}

pub(crate) type Compaction = mpsc::Sender<std::result::Result<(), RequestError>>;

pub(crate) struct Shared {
    pub(crate) target: Arc<Target>,
    /// Random, and new for each start. It is short, so that people and JSON programs can read it.
    pub(crate) id: i64,
    pub(crate) payloads: PayloadType,
    /// Both are set during the start.
    pub(crate) seal: OnceLock<Seal>,
    pub(crate) bulk: OnceLock<Bulk>,
    pub(crate) intake: Mutex<Intake>,
    /// Held while a handler gets a request, and while a term begins. So no request reaches the handler of a later term.
    pub(crate) admission: Mutex<()>,
    pub(crate) questions: Mutex<Questions>,
    pub(crate) roster: Mutex<Roster>,
    pub(crate) leader_changed: Condvar,
    pub(crate) mailbox: Mutex<Mailbox>,
    pub(crate) history: Mutex<Tail<AnyPayload>>,
    /// The newest row of which the replica may have a part.
    pub(crate) cursor: Mutex<Cursor>,
    pub(crate) log_stats: Mutex<LogStats>,
    /// The callers that wait for the next checkpoint.
    pub(crate) compactions: Mutex<Vec<Compaction>>,
    /// Whether the driver should read the log now.
    pub(crate) has_news: AtomicBool,
    /// They wake the driver, and the two halves of the courier.
    pub(crate) work: Notify,
    pub(crate) inbox: Notify,
    pub(crate) outbox: Notify,
    /// For `Cluster::changed`.
    pub(crate) changed: watch::Sender<()>,
    pub(crate) is_stopping: watch::Sender<bool>,
}

/// A panic leaves nothing half done under these locks.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns an empty history with a journal's limits, which the rule for a quota assumes.
pub(crate) fn tail(position: LogPosition) -> Tail<AnyPayload> {
    let limits = JournalOptions::default();
    Tail::new(position, limits.memory_entries_max, limits.memory_bytes_max)
}

impl Shared {
    pub(crate) fn new(target: Target, payloads: PayloadType) -> Self {
        let id = (random() >> 23).max(1);
        Self {
            roster: Mutex::new(Roster::new(id, &target.options, payloads)),
            target: Arc::new(target),
            id,
            payloads,
            seal: OnceLock::new(),
            bulk: OnceLock::new(),
            intake: Mutex::default(),
            admission: Mutex::default(),
            questions: Mutex::default(),
            leader_changed: Condvar::new(),
            mailbox: Mutex::default(),
            history: Mutex::new(tail(LogPosition::default())),
            cursor: Mutex::default(),
            log_stats: Mutex::default(),
            compactions: Mutex::default(),
            has_news: AtomicBool::new(false),
            work: Notify::new(),
            inbox: Notify::new(),
            outbox: Notify::new(),
            changed: watch::Sender::new(()),
            is_stopping: watch::Sender::new(false),
        }
    }

    pub(crate) fn seal(&self) -> &Seal {
        self.seal.get().expect("the start reads the head first")
    }

    pub(crate) fn bulk(&self) -> &Bulk {
        self.bulk.get().expect("the start begins with the courier")
    }

    /// Marks the calling thread as one of this instance. User code that runs there must not wait for the instance.
    pub(crate) fn adopt_thread(&self) {
        SERVES.set(self.id);
    }

    pub(crate) fn is_own_thread(&self) -> bool {
        SERVES.get() == self.id
    }

    /// Takes no more proposals and questions. Keeps the first reason, unless this one is a failure.
    pub(crate) fn end(&self, reason: AbortReason) {
        lock(&self.intake).end(reason);
        self.is_stopping.send_replace(true);
        self.work.notify_one();
        self.changed.send_replace(());
    }

    pub(crate) fn is_stopping(&self) -> bool {
        *self.is_stopping.borrow()
    }

    pub(crate) fn tell_news(&self) {
        self.has_news.store(true, SeqCst);
        self.work.notify_one();
    }

    /// Returns the pause before the next look for news, given the time of the last news.
    pub(crate) fn poll_pause(&self, last_news: Instant) -> Duration {
        if self.target.can_listen() {
            return POLL;
        }
        (last_news.elapsed() / 8).clamp(POLL_MIN, POLL / 2)
    }

    /// Returns the term that this instance leads, unless its lease has lapsed.
    pub(crate) fn leading_term(&self) -> Option<Term> {
        let term = lock(&self.intake).term().ok()?;
        lock(&self.roster)
            .holds(term.get().cast_signed())
            .then_some(term)
    }

    /// Records a term and its leader, as a statement has seen them.
    pub(crate) fn observe(&self, term: i64, leader: i64) {
        if lock(&self.roster).observe(term, leader) {
            self.leader_changed.notify_all();
            self.inbox.notify_one();
        }
    }

    /// Returns the statement of a heartbeat. Give its answer to [`Self::hear`].
    pub(crate) fn heartbeat(&self) -> Statement {
        let seq = lock(&self.cursor).seq;
        lock(&self.roster).heartbeat(seq, self.seal().service)
    }

    /// Returns whether the head is in place, and its term.
    pub(crate) fn hear(&self, sent: Instant, rows: &[Row]) -> Result<(bool, i64)> {
        let head = lock(&self.roster).hear(sent, rows)?;
        let (total, removed): (_, i64) = (lock(&self.cursor).total, head.try_get("removed_total")?);
        let mut stats = lock(&self.log_stats);
        stats.bytes = (total - removed).try_into().unwrap_or(0);
        stats.last_checkpoint = head.try_get("checkpoint_at")?;
        drop(stats);
        let term = head.try_get("term")?;
        self.observe(term, head.try_get("leader")?);
        // A lease may have lapsed and been renewed.
        self.changed.send_replace(());
        Ok((head.try_get("is_in_place")?, term))
    }
}
