//! The old objects for a watch that resumes from the log, which does not store them. Earlier entries may have them as their new objects.
//!
//! Finding them decodes the whole log. But an object is kept only while a later change needs it, so the memory follows the number of
//! missed changes, and not the size of the state.

use std::collections::HashMap;
use std::sync::Arc;

use proposer::{Change, HistoryError, Version};

use crate::schema::changes::Changes;
use crate::schema::dyn_object::DynObject;
use crate::schema::event::Event;
use crate::watch::any_watch::AnyWatch;

/// Returns the first transactions after a version, up to another one.
type Read<'a> = &'a dyn Fn(Version, Version) -> Result<Vec<Change<Changes>>, HistoryError>;

/// The kind and the key of an object.
type ObjectId = (usize, Vec<u8>);

/// The objects that a watch needs for the transactions up to a version.
#[derive(Default)]
pub(super) struct OldObjects {
    pub(super) through: Version,
    needed: HashMap<ObjectId, Needed>,
}

#[derive(Default)]
struct Needed {
    /// `None` if the log does not have it.
    object: Option<DynObject>,
    /// The number of further changes that need it.
    uses: usize,
}

impl OldObjects {
    /// Prepares for the transactions after a version, of which `first` are read already. It stops at `through`, or at an error of the log.
    pub(super) fn for_range(
        watch: &AnyWatch,
        after: Version,
        first: &[Change<Changes>],
        through: Version,
        read: Read<'_>,
    ) -> Self {
        let mut objects = Self::default();
        objects.count_uses(watch, first);
        while objects.through < through
            && let Ok(part) = read(objects.through, through)
            && !part.is_empty()
        {
            objects.count_uses(watch, &part);
        }
        objects.find_at(after, read);
        objects
    }

    fn count_uses(&mut self, watch: &AnyWatch, part: &[Change<Changes>]) {
        for change in part {
            for event in change
                .payload
                .iter()
                .filter(|it| watch.needs_old_object(it))
            {
                self.needed.entry(id_of(event)).or_default().uses += 1;
            }
            self.through = change.version;
        }
    }

    /// Reads the needed objects of a version from the log, which may not contain all of them.
    fn find_at(&mut self, version: Version, read: Read<'_>) {
        let mut reached = Version::ZERO;
        while reached < version {
            let part = read(reached, version);
            if let Ok(part @ [.., last]) = part.as_deref() {
                for event in part.iter().flat_map(|change| change.payload.iter()) {
                    self.apply(event, false);
                }
                reached = last.version;
                continue;
            }
            // The missing entries may have changed the objects found so far.
            self.needed.values_mut().for_each(|it| it.object = None);
            match part {
                Err(HistoryError::Compacted { oldest, .. }) if oldest > reached => reached = oldest,
                _ => return,
            }
        }
    }

    /// Returns the events of the next transaction with their old objects, and without the tombstones that the watch does not want.
    ///
    /// Returns `None` if it may want a deletion whose object is unknown.
    pub(super) fn complete(&mut self, watch: &AnyWatch, changes: &Changes) -> Option<Arc<[Event]>> {
        if self.needed.is_empty() && !changes.iter().any(is_tombstone) {
            return Some(changes.shared());
        }
        let mut events = Vec::with_capacity(changes.len());
        for event in changes.iter() {
            let is_needed = watch.needs_old_object(event);
            let old = self.apply(event, is_needed);
            match event {
                Event::Updated { old: None, new } => events.push(Event::Updated {
                    old,
                    new: new.clone(),
                }),
                _ if !is_tombstone(event) => events.push(event.clone()),
                _ if is_needed => events.push(Event::Deleted(old?)),
                _ => {}
            }
        }
        Some(events.into())
    }

    /// Applies an event, and returns its old object, if that is known.
    fn apply(&mut self, event: &Event, is_use: bool) -> Option<DynObject> {
        let id = id_of(event);
        let needed = self.needed.get_mut(&id)?;
        needed.uses -= usize::from(is_use);
        if needed.uses == 0 {
            return self.needed.remove(&id)?.object;
        }
        std::mem::replace(&mut needed.object, event.added().cloned())
    }
}

fn id_of(event: &Event) -> ObjectId {
    (event.ordinal(), event.object().key())
}

/// Whether an event lacks the object that it removes.
pub(super) fn is_incomplete(event: &Event) -> bool {
    matches!(event, Event::Updated { old: None, .. }) || is_tombstone(event)
}

/// Whether an event only has the tombstone of a deleted object.
fn is_tombstone(event: &Event) -> bool {
    matches!(event, Event::Deleted(object) if object.is_tombstone())
}
