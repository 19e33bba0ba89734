//! The objects that have one key in turn: the cleanup of an object comes before the first run of its successor.
//!
//! A successor gets no run while a cleanup is pending, so it needs no cleanup if it goes, too. A key therefore holds at most two objects.

use std::sync::Arc;
use std::time::Duration;

use proposer::Term;
use store_core::{Meta, Object};
use tokio::time::Instant;

use super::item::{Item, Next};

/// How long a successor waits for a cleanup that asks for further runs.
const POLLING_MAX: Duration = Duration::from_mins(15);

/// What is known about the past of a new state.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    /// The object was created since the key's last known state.
    Created,
    Updated,
    /// It comes from a restore, or from a gap in the history. Only its times can tell whether it is another object.
    Unknown,
}

/// What a key needs after a successful run.
pub(super) enum Sequel {
    /// Only the run that the function has asked for, if any.
    AsAsked,
    /// A run by this time, because the newest object still needs one.
    Unfinished(Instant),
    /// The successor's run, although the cleanup has asked for another one.
    Abandoned,
    /// Nothing, because its last object is cleaned up.
    Nothing,
}

/// It has at least one object, from the first `enter` until [`Sequel::Nothing`].
pub(super) struct Succession<O> {
    gone: Option<Box<Gone<O>>>,
    /// The matching object, and since when its state is known.
    live: Option<(Arc<O>, Instant)>,
    /// Whether the newest run is a cleanup. Its object may have returned since.
    is_cleaning: bool,
}

/// An object that needs its cleanup.
struct Gone<O> {
    object: Arc<O>,
    since: Instant,
    /// Otherwise, it may only have left the query.
    is_deleted: bool,
    has_begun: bool,
    /// When the successor stops waiting for further runs of the cleanup.
    deadline: Option<Instant>,
}

impl<O: Object> Succession<O> {
    pub(super) const fn new() -> Self {
        Self {
            gone: None,
            live: None,
            is_cleaning: false,
        }
    }

    /// Records a matching state. Returns the previous state, if it is of the same object and has matched, too.
    pub(super) fn enter(&mut self, new: &Arc<O>, origin: Origin, now: Instant) -> Option<Arc<O>> {
        if let Some((old, since)) = &mut self.live {
            if Arc::ptr_eq(old, new) {
                return Some(Arc::clone(old));
            }
            let is_same = match origin {
                Origin::Created => false,
                Origin::Updated => true,
                Origin::Unknown => !are_different(old.meta(), new.meta()),
            };
            if is_same {
                *since = now;
                return Some(std::mem::replace(old, Arc::clone(new)));
            }
            self.leave(true, now);
        }
        // An object that is back needs no cleanup.
        self.gone.take_if(|gone| {
            let (old, new) = (gone.object.meta(), new.meta());
            match origin {
                Origin::Created => false,
                Origin::Updated => !gone.is_deleted && old.created == new.created,
                Origin::Unknown => old.created == new.created,
            }
        });
        if let Some(gone) = &mut self.gone {
            gone.is_deleted = true;
        }
        self.live = Some((Arc::clone(new), now));
        None
    }

    /// Records that no object with this key matches. Returns whether one did.
    pub(super) fn leave(&mut self, is_deleted: bool, now: Instant) -> bool {
        let Some((object, _)) = self.live.take() else {
            if let Some(gone) = &mut self.gone {
                gone.is_deleted |= is_deleted;
            }
            return false;
        };
        let gone = self.gone.get_or_insert_with(|| {
            Box::new(Gone {
                object,
                since: now,
                is_deleted,
                has_begun: false,
                deadline: None,
            })
        });
        gone.deadline = None;
        true
    }

    /// Returns the item for the next run.
    pub(super) fn begin(&mut self, failures: u32, term: Option<Term>, now: Instant) -> Item<O> {
        if let Some(gone) = &mut self.gone {
            gone.has_begun = true;
        }
        self.is_cleaning = self.gone.is_some();
        let (object, since) = self.next();
        Item {
            object: Arc::clone(object),
            is_gone: self.is_cleaning,
            failures,
            unchanged_for: now - since,
            term,
        }
    }

    /// Records that the run has succeeded.
    pub(super) fn succeed(&mut self, next: Next, now: Instant) -> Sequel {
        if !self.is_cleaning {
            return Sequel::AsAsked;
        }
        let Some(gone) = self.gone.as_mut().filter(|gone| gone.has_begun) else {
            return Sequel::Unfinished(now);
        };
        let sequel = match (next, &self.live) {
            (Next::Done, None) => Sequel::Nothing,
            (Next::Done, Some(_)) => Sequel::Unfinished(now),
            (_, None) => return Sequel::AsAsked,
            (_, Some(_)) => match *gone.deadline.get_or_insert(now + POLLING_MAX) {
                deadline if now < deadline => return Sequel::Unfinished(deadline),
                _ => Sequel::Abandoned,
            },
        };
        self.gone = None;
        sequel
    }

    pub(super) fn has_begun_cleanup(&self) -> bool {
        self.gone.as_ref().is_some_and(|gone| gone.has_begun)
    }

    /// Returns since when an object has needed its cleanup.
    pub(super) fn gone_since(&self) -> Option<Instant> {
        self.gone.as_ref().map(|gone| gone.since)
    }

    pub(super) fn key(&self) -> &O::Key {
        self.next().0.key()
    }

    /// Returns the object of the next run, and since when its state is known.
    fn next(&self) -> (&Arc<O>, Instant) {
        match (&self.gone, &self.live) {
            (Some(gone), _) => (&gone.object, gone.since),
            (None, Some((object, since))) => (object, *since),
            (None, None) => unreachable!("a key without an object is forgotten"),
        }
    }
}

/// Whether two states are of different objects: one was created after the other was written.
///
/// Different creation times alone prove nothing, because `WriteTx::update_created_at` changes them. A false cleanup is the greater harm.
fn are_different(one: Meta, other: Meta) -> bool {
    let follows = |later: Meta, earlier: Meta| {
        // An imported object may have no times.
        earlier.updated.is_some()
            && earlier.updated < later.created
            && later.created <= later.updated
    };
    one.created != other.created && (follows(one, other) || follows(other, one))
}
