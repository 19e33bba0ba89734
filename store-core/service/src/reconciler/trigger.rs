//! Requests from other tasks to a reconciler: runs of keys, and versions that callers wait for.

use std::collections::BTreeSet;
use std::fmt;
use std::marker::PhantomData;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use store_core::{Object, Version};
use tokio::sync::{Notify, oneshot};

use super::queue::{Key, encoded};

/// Number of triggered keys that can wait for the reconciler's task. It takes them whenever it is polled.
const KEYS_MAX: usize = 1 << 16;

/// A handle that requests runs from outside the store, for example from a webhook. Clones are cheap.
pub struct Trigger<O> {
    pub(super) inbox: Arc<Inbox>,
    pub(super) table: PhantomData<fn(&O)>,
}

impl<O: Object> Trigger<O> {
    /// Requests a run of a key, as a change of its object would. It writes nothing to the store, and does not wait.
    ///
    /// It does nothing if the reconciler does not know the key, or is not [active](crate::ReconcilerStats::is_active) on this member. A
    /// reconciler runs all keys when it becomes active, but a follower does not forward the request. So send it to the leader, or to all
    /// members.
    ///
    /// Like a change, a request can end the key's backoff. So limit the rate of a webhook that others can call.
    ///
    /// Requests for one key are merged. If more than 65 536 keys wait for the reconciler's task, all keys get a run.
    pub fn run(&self, key: &O::Key) {
        let key = encoded::<O>(key);
        self.inbox.post(|requests| {
            if requests.keys.len() < KEYS_MAX {
                requests.keys.insert(key);
            } else {
                requests.all_keys |= !requests.keys.contains(&key);
            }
        });
    }
}

impl<O> Clone for Trigger<O> {
    fn clone(&self) -> Self {
        Self {
            inbox: Arc::clone(&self.inbox),
            table: PhantomData,
        }
    }
}

impl<O> fmt::Debug for Trigger<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Trigger").finish_non_exhaustive()
    }
}

#[derive(Debug, Default)]
pub(super) struct Requests {
    pub(super) keys: BTreeSet<Key>,
    pub(super) all_keys: bool,
    /// The versions that callers wait for.
    pub(super) awaited: BTreeSet<Version>,
    /// The callers that wait for a version of one key. A caller asks again if its sender is dropped.
    pub(super) waiters: Vec<(Key, Version, oneshot::Sender<()>)>,
}

#[derive(Debug, Default)]
pub(super) struct Inbox {
    /// `None` while the reconciler is not active.
    requests: Mutex<Option<Requests>>,
    pub(super) posted: Notify,
    /// The name that a service or the metrics have given to the reconciler.
    pub(super) name: OnceLock<&'static str>,
}

impl Inbox {
    pub(super) fn post(&self, add: impl FnOnce(&mut Requests)) {
        if self.requests().as_mut().map(add).is_some() {
            self.posted.notify_one();
        }
    }

    /// Returns the requests so far, and accepts further ones.
    pub(super) fn take(&self) -> Requests {
        let requests = self.requests().replace(Requests::default());
        requests.unwrap_or_default()
    }

    /// Drops all requests until the next `take`.
    pub(super) fn close(&self) {
        *self.requests() = None;
    }

    fn requests(&self) -> MutexGuard<'_, Option<Requests>> {
        self.requests.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
