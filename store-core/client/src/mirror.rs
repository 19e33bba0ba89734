//! The user's handle of a mirror. Only this file knows the type of the objects.
//!
//! ```text
//! bytes --> task --events--> copy --> State, in a watch channel --> Mirror
//!             \--heartbeats--> freshness --/
//! ```

mod task;

mod copy;
mod freshness;
mod recent_keys;

use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use serde::de::DeserializeOwned;
use store_core::{Position, Version};
use tokio::sync::watch;
use tokio::time::Instant;

use self::copy::{Decode, Entry, Objects};
pub use self::recent_keys::ChangedKeys;
use self::recent_keys::Mark;
use self::task::{State, Task};
use crate::client::Client;
use crate::error::ClientError;

/// A copy of a query's result that a background task keeps up to date. It always equals that result at some version.
///
/// Clones share the task, which ends when the last clone is dropped.
pub struct Mirror<T> {
    state: watch::Receiver<State>,
    /// The [`State::changes`] that the user knows of.
    seen: u64,
    /// The end of the changes that the user has taken.
    taken: Option<Mark>,
    objects: PhantomData<fn() -> T>,
}

/// The objects of a [`Mirror`] at one version. It never changes, and holding it does not delay the mirror.
pub struct MirrorView<T> {
    objects: Objects,
    position: Position,
    kind: PhantomData<fn() -> T>,
}

impl Client {
    /// Mirrors the stream that a `Feed` serves at `path`. Returns when the first result is complete, so a mirror is never falsely empty.
    ///
    /// From then on, the mirror reconnects for as long as it exists.
    ///
    /// # Errors
    /// If all servers turn the request down, or the attempts fail until the [timeout](crate::ClientOptions::timeout). That timeout does not
    /// interrupt a result that is arriving. Also like [`Mirror::changed`].
    pub async fn mirror<T: DeserializeOwned + Send + Sync + 'static>(
        &self,
        path: &str,
    ) -> Result<Mirror<T>, ClientError> {
        let decode: Decode = |json| Ok(Arc::new(serde_json::from_str::<T>(json)?));
        let mut state = Task::spawn(self.clone(), path.to_owned(), decode);
        let (seen, _) = until(&mut state, &|it| it.result.is_some()).await?;
        Ok(Mirror {
            state,
            seen,
            taken: None,
            objects: PhantomData,
        })
    }
}

impl<T> Mirror<T> {
    /// Returns the newest objects that have arrived. It neither waits nor copies them.
    #[must_use]
    #[expect(clippy::missing_panics_doc, reason = "it cannot panic")]
    pub fn view(&self) -> MirrorView<T> {
        let result = self.state.borrow().result.clone();
        let (objects, position) = result.expect("a mirror is made only after its first result");
        MirrorView {
            objects,
            position,
            kind: PhantomData,
        }
    }

    /// Returns the newest view, and the keys that have changed since the view of the last call. Each clone has its own last call.
    ///
    /// The result is [`ChangedKeys::All`] at the first call, after a new whole result, and if the caller has missed more than about 2 000
    /// changes. The mirror keeps at most 512 KiB of keys for this.
    pub fn take_changes(&mut self) -> (MirrorView<T>, ChangedKeys) {
        let view = self.view();
        let recent = &view.objects.recent;
        let keys = recent.since(self.taken.replace(recent.end));
        (view, keys)
    }

    /// Whether the mirror has everything that was committed more than 14 seconds ago, and its stream is open. Ask before you take the view.
    #[must_use]
    pub fn is_current(&self) -> bool {
        let until = self.state.borrow().current_until;
        until.is_some_and(|until| Instant::now() < until) && self.state.has_changed().is_ok()
    }

    /// Returns why the last connection has ended, unless the mirror has been current since.
    #[must_use]
    pub fn last_error(&self) -> Option<ClientError> {
        self.state.borrow().error.clone()
    }

    /// Waits until the objects or [`is_current`](Self::is_current) may have changed since this call last returned, or a server has refused
    /// the stream. Several changes can count as one. It is cancel safe.
    ///
    /// # Errors
    /// If the mirror has ended, because an object does not decode or a limit is exceeded. It keeps its last view, but is not current.
    ///
    /// Also [`ClientError::Status`], if a server has refused the stream, as with status 401, and none has given one for a whole
    /// [timeout](crate::ClientOptions::timeout) since. The mirror then goes on trying, so you may call this again.
    pub async fn changed(&mut self) -> Result<(), ClientError> {
        let seen = self.seen;
        let refusal;
        (self.seen, refusal) = until(&mut self.state, &|it| it.changes > seen).await?;
        refusal.map_or(Ok(()), Err)
    }

    /// Waits until the mirror shows a version, such as that of a command. It has no time limit, and is cancel safe.
    ///
    /// If that version has not changed the result, this waits for the next change or heartbeat, which comes within 5 s.
    ///
    /// # Errors
    /// Like [`changed`](Self::changed).
    pub async fn wait_for(&self, version: Version) -> Result<MirrorView<T>, ClientError> {
        let shows = |state: &State| {
            state
                .result
                .as_ref()
                .is_some_and(|(_, at)| at.version >= version)
        };
        let (_, refusal) = until(&mut self.state.clone(), &|it| {
            shows(it) || it.refusal.is_some()
        })
        .await?;
        let view = self.view();
        refusal
            .filter(|_| view.position.version < version)
            .map_or(Ok(view), Err)
    }
}

impl<T: 'static> MirrorView<T> {
    /// Returns the object with a primary key. Write a key that is not a string as JSON, as `serde_json::to_string` does: `7`, `["web",80]`.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&T> {
        let entries = &self.objects.entries;
        let entry = entries
            .get(key)
            .or_else(|| entries.get(&with_sorted_fields(key)?));
        entry.map(Entry::object)
    }

    /// Returns the keys with their objects, in the order of the keys' texts.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &T)> {
        self.objects
            .entries
            .iter()
            .map(|(key, entry)| (&**key, entry.object()))
    }

    /// Returns the number of objects.
    #[must_use]
    pub fn len(&self) -> usize {
        self.objects.entries.size()
    }

    /// Whether there are no objects.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.objects.entries.is_empty()
    }

    /// Returns the version and the epoch at which the query had this result.
    #[must_use]
    pub const fn position(&self) -> Position {
        self.position
    }
}

impl<T> Clone for Mirror<T> {
    fn clone(&self) -> Self {
        Self {
            state: self.state.clone(),
            ..*self
        }
    }
}

impl<T> Clone for MirrorView<T> {
    fn clone(&self) -> Self {
        Self {
            objects: self.objects.clone(),
            ..*self
        }
    }
}

impl<T> fmt::Debug for Mirror<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Mirror")
            .field("view", &self.view())
            .field("is_current", &self.is_current())
            .finish()
    }
}

impl<T> fmt::Debug for MirrorView<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MirrorView")
            .field("len", &self.objects.entries.size())
            .field("position", &self.position)
            .finish()
    }
}

/// The server sorts the fields of a struct in a key. Returns `None` if the text differs from compact JSON in any other way.
fn with_sorted_fields(key: &str) -> Option<String> {
    let mut value: serde_json::Value = key
        .contains('{')
        .then(|| serde_json::from_str(key).ok())??;
    value.sort_all_objects();
    Some(value.to_string()).filter(|it| it.len() == key.len())
}

/// Returns the count of changes and any lasting refusal once a condition holds, or the error that has ended the task.
async fn until(
    state: &mut watch::Receiver<State>,
    holds: &(dyn Fn(&State) -> bool + Sync),
) -> Result<(u64, Option<ClientError>), ClientError> {
    let changes = state
        .wait_for(holds)
        .await
        .map(|it| (it.changes, it.refusal.clone()));
    let stopped = || {
        ClientError::Connection(
            "the mirror's task has panicked, or its runtime has stopped".to_owned(),
        )
    };
    changes.map_err(|_| state.borrow().error.clone().unwrap_or_else(stopped))
}
