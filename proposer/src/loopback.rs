//! A log in memory that commits immediately.
//!
//! [`Proposer::propose`] applies the proposal on the caller's thread before it returns. There is no other thread, and nothing
//! outlives the process.

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use crate::kit::{Admission, CallingThread};
use crate::sync::lock;
use crate::tail::Tail;
use crate::{
    AbortReason, Accepted, Caller, Change, Cluster, HistoryError, Key, Limits, LogHealth,
    LogPosition, Proposal, Proposer, Rejected, Replica, StartError, Term, Version,
};

/// Number of committed transactions to keep: as many as SwarmKit logs between two checkpoints.
const HISTORY_ENTRIES_MAX: usize = 10_000;
/// Their total size in bytes: forty transactions of SwarmKit's maximum size, or all 10 000 of the usual size.
const HISTORY_BYTES_MAX: usize = 64 << 20;

/// Options of a [`Loopback`]. Later releases may add some, so end a list of them with `..LoopbackOptions::default()`.
#[derive(Clone, Debug)]
pub struct LoopbackOptions {
    /// Number of committed transactions to keep for [`Proposer::history`]. Default: 10 000.
    pub history_entries_max: usize,
    /// Their total encoded size in bytes. Default: 64 MiB.
    pub history_bytes_max: usize,
    /// The smallest term to lead under. Default: 1. Set another in tests, to find code that assumes that terms begin at 1.
    pub first_term: Term,
}

impl Default for LoopbackOptions {
    fn default() -> Self {
        Self {
            history_entries_max: HISTORY_ENTRIES_MAX,
            history_bytes_max: HISTORY_BYTES_MAX,
            first_term: Term::new(1),
        }
    }
}

/// A log in memory that commits immediately, on the thread that calls [`Proposer::propose`].
///
/// It is always the leader, with a term greater than any that the replica has seen.
///
/// A waker that runs during a commit may stop the log, which then stops when that commit ends.
pub struct Loopback {
    options: LoopbackOptions,
    payload_bytes_max: Option<usize>,
    /// Locked during calls of the replica, so that they do not overlap. Lock order: `role`, then `history`.
    role: Mutex<Role>,
    /// The thread that holds `role` during a call, so that it does not deadlock with itself.
    caller: CallingThread,
    /// Set by `stop` if it is called from inside the replica. `role` is updated when the replica returns.
    is_stopped: AtomicBool,
    /// Not locked during calls of the replica, so that code notified of a transaction can read it back from the log.
    history: Mutex<Tail>,
}

enum Role {
    New,
    Leading {
        replica: Arc<dyn Replica>,
        term: Term,
        accepted: LogPosition,
    },
    Ended(AbortReason),
}

impl Loopback {
    /// Returns a log that has not been started.
    #[must_use]
    pub fn new() -> Self {
        Self::with(LoopbackOptions::default())
    }

    /// Returns a log with these options. It has not been started.
    #[must_use]
    pub fn with(options: LoopbackOptions) -> Self {
        let LoopbackOptions {
            history_entries_max,
            history_bytes_max,
            ..
        } = options;
        let history = Tail::new(
            LogPosition::default(),
            history_entries_max,
            history_bytes_max,
        );
        Self {
            options,
            payload_bytes_max: None,
            role: Mutex::new(Role::New),
            caller: CallingThread::default(),
            is_stopped: AtomicBool::new(false),
            history: Mutex::new(history),
        }
    }

    /// Refuses transactions above this size, as a log on disk does. Without it, a test never meets a size limit.
    ///
    /// For the limit of a real log, pass `JournalOptions::default().payload_bytes_max`.
    #[must_use]
    pub const fn with_payload_bytes_max(mut self, bytes: usize) -> Self {
        self.payload_bytes_max = Some(bytes);
        self
    }

    /// Stops accepting proposals and drops the replica. Holds no lock meanwhile, because this may be the last reference.
    fn end(mut role: MutexGuard<'_, Role>, reason: AbortReason) {
        let before = std::mem::replace(&mut *role, Role::Ended(reason));
        drop(role);
        drop(before);
    }
}

impl Default for Loopback {
    fn default() -> Self {
        Self::new()
    }
}

impl Proposer for Loopback {
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        let mut role = lock(&self.role);
        let Role::New = &*role else {
            return Err(StartError::Started);
        };
        let LoopbackOptions {
            history_entries_max,
            history_bytes_max,
            first_term,
        } = self.options;
        let accepted = replica.log_position();
        *lock(&self.history) = Tail::new(accepted, history_entries_max, history_bytes_max);
        let term = accepted.term.next().max(first_term);
        let call = self.caller.call();
        replica.lead(term);
        drop(call);
        *role = Role::Leading {
            replica,
            term,
            accepted,
        };
        if self.is_stopped.load(Ordering::Relaxed) {
            Self::end(role, AbortReason::Stopped);
        }
        Ok(())
    }

    fn propose(&self, proposal: Proposal, _: Caller) -> Result<Accepted, Rejected> {
        let refused = |proposal, reason| Err(Rejected { proposal, reason });
        // Declared first, so that it is dropped last, after the locks are released.
        let _evicted;
        let mut role = lock(&self.role);
        let (replica, accepted) = match &mut *role {
            Role::New => return refused(proposal, AbortReason::NotLeader { leader: None }),
            Role::Ended(reason) => return refused(proposal, reason.clone()),
            Role::Leading { term, .. } if *term != proposal.id.term => {
                return refused(proposal, AbortReason::NotLeader { leader: None });
            }
            Role::Leading {
                replica, accepted, ..
            } => (replica, accepted),
        };
        let admission = Admission {
            // Nothing is stored, so no format limits a restore.
            format_bytes_max: usize::MAX,
            ..Admission::new(self.payload_bytes_max.unwrap_or(usize::MAX))
        };
        if let Err(reason) = admission.check(&proposal, *accepted, 0) {
            return refused(proposal, reason);
        }
        *accepted = LogPosition::of(&proposal);
        let id = proposal.id;
        _evicted = lock(&self.history).push(Change::of(&proposal), proposal.payload.kept_len());
        let call = self.caller.call();
        let applied = catch_unwind(AssertUnwindSafe(|| replica.apply(proposal)));
        drop(call);
        let (failure, panic) = match applied.map(|applied| applied.require_accepted(id)) {
            Ok(Ok(())) => {
                if self.is_stopped.load(Ordering::Relaxed) {
                    Self::end(role, AbortReason::Stopped);
                }
                return Ok(Accepted::default());
            }
            Ok(Err(failure)) => (failure, None),
            // The replica may or may not have applied it, so the log cannot continue.
            Err(panic) => (
                format!("the replica panicked on transaction {id}"),
                Some(panic),
            ),
        };
        let (replica, reason) = (Arc::clone(replica), AbortReason::Failed(failure));
        Self::end(role, reason.clone());
        replica.end(reason);
        if let Some(panic) = panic {
            resume_unwind(panic);
        }
        Ok(Accepted::default())
    }

    fn history(
        &self,
        after: Version,
        through: Version,
        _: usize,
    ) -> Result<Vec<Change>, HistoryError> {
        lock(&self.history).between(after, through)
    }

    fn limits(&self) -> Limits {
        Limits {
            payload_bytes_max: self.payload_bytes_max,
            encodes_payloads: false,
            is_read_replica: false,
            process: None,
        }
    }

    fn health(&self) -> LogHealth {
        LogHealth::default()
    }

    fn key(&self) -> Option<Key> {
        None
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        None
    }

    fn stop(&self) {
        if self.caller.is_this_thread() {
            self.is_stopped.store(true, Ordering::Relaxed);
            return;
        }
        let role = lock(&self.role);
        if let Role::New | Role::Leading { .. } = *role {
            Self::end(role, AbortReason::Stopped);
        }
    }
}

impl fmt::Debug for Loopback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let history = lock(&self.history);
        f.debug_struct("Loopback")
            .field("current", &history.current())
            .field("history", &history.len())
            .finish_non_exhaustive()
    }
}
