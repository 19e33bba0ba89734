//! The difference between two results of a mirror.

use std::sync::Arc;

use super::copy::Objects;

/// How an object of a mirror has changed. See [`Mirror::next_changes`](crate::Mirror::next_changes).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MirrorChange<T> {
    /// It has entered the result.
    Added(Arc<T>),
    /// Its JSON differs, though perhaps only in fields that `T` lacks.
    Changed {
        /// The object as the last call has shown it.
        old: Arc<T>,
        /// The object now.
        new: Arc<T>,
    },
    /// It has left the result. This is the object as the last call has shown it.
    Removed(Arc<T>),
}

/// Returns the changes in the order of the keys' texts.
pub(super) fn between<T: Send + Sync + 'static>(
    old: &Objects,
    new: &Objects,
) -> Vec<MirrorChange<T>> {
    let all = || old.entries.keys().chain(new.entries.keys()).collect();
    let keys = new.recent.since(old.recent.end).unwrap_or_else(all);
    let change = |key: &String| match (old.entries.get(key), new.entries.get(key)) {
        (None, Some(new)) => Some(MirrorChange::Added(new.shared())),
        (Some(old), None) => Some(MirrorChange::Removed(old.shared())),
        (Some(old), Some(new)) if old.hash != new.hash => Some(MirrorChange::Changed {
            old: old.shared(),
            new: new.shared(),
        }),
        _ => None,
    };
    keys.into_iter().filter_map(change).collect()
}
