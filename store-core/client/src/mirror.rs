//! The user's handle of a mirror. Only this file knows the type of the objects.
//!
//! ```text
//! bytes --> task --events--> copy --> State, in a watch channel --> Mirror
//!             \--heartbeats--> freshness --/
//! ```

mod task;

mod changes;
mod homecoming;

mod copy;
mod freshness;
mod recent_keys;

use std::marker::PhantomData;
use std::sync::Arc;
use std::{fmt, mem};

use serde::Serialize;
use serde::de::DeserializeOwned;
use store_core::{Position, Version};
use tokio::sync::watch;
use tokio::time::Instant;

pub use self::changes::MirrorChange;
use self::copy::{Decode, Entry, Objects};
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
    /// The result up to which the user has taken the changes.
    taken: Objects,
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
            taken: Objects::default(),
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

    /// Waits until the mirror [is current](Self::is_current) and has changes, and returns them. It is cancel safe.
    ///
    /// # Errors
    /// Like [`changed`](Self::changed).
    pub async fn next_changes(&mut self) -> Result<Vec<MirrorChange<T>>, ClientError>
    where
        T: Send + Sync + 'static,
    {
        loop {
            if self.is_current()
                && let changes = self.take_changes()
                && !changes.is_empty()
            {
                return Ok(changes);
            }
            self.changed().await?;
        }
    }

    /// Returns the difference between the result at the last call of this method or of [`next_changes`](Self::next_changes), and the newest
    /// one. At the first call, all objects are added. It does not wait.
    ///
    /// Each key has at most one change, also after a new connection. Each clone has its own last call, and keeps the objects of that time.
    /// The work is proportional to the changes, unless there were more than about 2 000, or a new whole result.
    pub fn take_changes(&mut self) -> Vec<MirrorChange<T>>
    where
        T: Send + Sync + 'static,
    {
        let newest = self.view().objects;
        changes::between(&mem::replace(&mut self.taken, newest.clone()), &newest)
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
    /// Returns the object with a primary key, such as `"ant"`, `&7` or `&("web", 80)`. The text that [`iter`](Self::iter) has works, too.
    #[must_use]
    pub fn get<K: Serialize + ?Sized>(&self, key: &K) -> Option<&T> {
        let json = serde_json::to_string(key).ok()?;
        let key = serde_json::from_str(&json).unwrap_or(json);
        let entries = &self.objects.entries;
        let entry = entries
            .get(&key)
            .or_else(|| entries.get(&with_sorted_fields(&key)?));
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
            taken: self.taken.clone(),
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
