//! The faults within a process. The service calls these hooks, which do nothing until the test switches them on.

use std::sync::{Condvar, Mutex};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::protocol::{Report, report};

static ACTIVE: Mutex<Vec<Sabotage>> = Mutex::new(Vec::new());
static CHANGED: Condvar = Condvar::new();

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Sabotage {
    /// The filter of a watch, which runs on a thread of the log.
    BlockedCallback,
    BlockedTransaction,
    HangingFlush,
    FailingReconciler,
    /// The watch's filter logs a long line for each change.
    Chatter,
    /// It ends with the first panic.
    Panic(Part),
}

/// A part of a process that can panic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Part {
    Task,
    LeaderTask,
    Reconciler,
    Command,
    Callback,
    /// The thread that flushes the log.
    LogWriter,
    /// The thread that saves a journal's state.
    Checkpoint,
    /// The thread that talks to the other members or instances.
    Network,
}

impl Sabotage {
    pub(crate) fn set(self, is_on: bool) {
        let mut active = ACTIVE.lock().unwrap();
        active.retain(|it| *it != self);
        active.extend(is_on.then_some(self));
        CHANGED.notify_all();
    }

    pub(crate) fn is_on(self) -> bool {
        ACTIVE.lock().unwrap().contains(&self)
    }

    /// Blocks the thread while this is on.
    pub(crate) fn wait(self) {
        drop(CHANGED.wait_while(ACTIVE.lock().unwrap(), |it| it.contains(&self)));
    }
}

impl Part {
    /// Panics if the test has asked for that.
    pub(crate) fn trip(self) {
        let mut active = ACTIVE.lock().unwrap();
        if let Some(at) = active.iter().position(|it| *it == Sabotage::Panic(self)) {
            active.remove(at);
            // Under the lock, so that the test hears of it before the reply to a later `set`.
            report(&Report::Panics);
            drop(active);
            panic!("a planted panic in {self:?}");
        }
    }

    pub(crate) async fn keep_tripping(self) -> ! {
        loop {
            self.trip();
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
}
