//! The packed part of the history, in which a removed object is its encoding.
//!
//! Each object has one slot, which the transaction that wrote it shares with the one that removed it. A slot is encoded only once nothing
//! else refers to its object, so that the bytes always replace it.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use proposer::{DecodeError, Payload as _};

use crate::object::codec::purpose::meets_stowed;
use crate::schema::changes::Changes;
use crate::schema::event::Event;
use crate::schema::{Schema, kind_of};
use crate::wait::sync::{Mutex, lock};

/// A past transaction. Clones share it.
pub(crate) struct Packed<S: Schema> {
    events: Arc<[PackedEvent<S>]>,
    /// What the changes counted in the history.
    pub(crate) kept_len: usize,
}

/// A creation has no old object, and a deletion no new one.
struct PackedEvent<S: Schema> {
    old: Option<Arc<Slot<S>>>,
    new: Option<Arc<Slot<S>>>,
}

type Slot<S> = Mutex<Form<S>>;

enum Form<S: Schema> {
    Object(S::Any),
    /// A creation of the object, as in the log.
    Encoded(Arc<[u8]>),
}

impl<S: Schema> Packed<S> {
    pub(crate) fn changes(&self) -> usize {
        self.events.len()
    }

    pub(crate) fn unpack(&self) -> Result<Arc<[Event<S>]>, DecodeError> {
        let of = |slot: &Option<Arc<Slot<S>>>| slot.as_deref().map(unpack::<S>).transpose();
        let event = |PackedEvent { old, new }: &PackedEvent<S>| match (of(old)?, of(new)?) {
            (None, Some(new)) => Ok(Event::Created(new)),
            (old, Some(new)) => Ok(Event::Updated { old, new }),
            (old, None) => Ok(Event::Deleted(old.expect("an event has an object"))),
        };
        self.events.iter().map(event).collect()
    }

    /// Returns changes that keep its objects alive, so that the caller can drop them without a lock.
    pub(crate) fn into_objects(self) -> Changes<S> {
        let mut objects = Vec::new();
        for event in &*self.events {
            for slot in [&event.old, &event.new] {
                if let Some(object) = slot.as_deref().and_then(object_in::<S>) {
                    objects.push(Event::Created(object));
                }
            }
        }
        Changes::with_len(Arc::<[_]>::from(objects), 0)
    }
}

impl<S: Schema> Clone for Packed<S> {
    fn clone(&self) -> Self {
        Self {
            events: Arc::clone(&self.events),
            kept_len: self.kept_len,
        }
    }
}

fn object_in<S: Schema>(slot: &Slot<S>) -> Option<S::Any> {
    match &*lock(slot) {
        Form::Object(object) => Some(object.clone()),
        Form::Encoded(_) => None,
    }
}

fn unpack<S: Schema>(slot: &Slot<S>) -> Result<S::Any, DecodeError> {
    let bytes = match &*lock(slot) {
        Form::Object(object) => return Ok(object.clone()),
        Form::Encoded(bytes) => Arc::clone(bytes),
    };
    let events = S::decode_changes(&bytes)?;
    Ok(events.first().ok_or("no object")?.object().clone())
}

/// Knows the slots that may still be encoded. It keeps none alive.
pub(crate) struct Packer<S: Schema> {
    /// The objects that no packed transaction has removed, by their addresses.
    stored: HashMap<usize, Weak<Slot<S>>>,
    removed: Vec<Weak<Slot<S>>>,
}

impl<S: Schema> Packer<S> {
    pub(crate) fn new() -> Self {
        Self {
            stored: HashMap::new(),
            removed: Vec::new(),
        }
    }

    /// Packs the next committed changes, whose updates all have their old object.
    pub(crate) fn pack(&mut self, changes: &Changes<S>) -> Packed<S> {
        let address = |object| (kind_of::<S>(object).allocation)(object).address;
        let slot = |object: &S::Any| Arc::new(Mutex::new(Form::Object(object.clone())));
        let mut events = Vec::with_capacity(changes.len());
        for event in changes.iter() {
            let old = event.removed().map(|old| {
                let written = self.stored.remove(&address(old));
                let written = written.as_ref().and_then(Weak::upgrade);
                written.unwrap_or_else(|| slot(old))
            });
            self.removed.extend(old.as_ref().map(Arc::downgrade));
            let new = event.added().map(|new| {
                let slot = slot(new);
                self.stored.insert(address(new), Arc::downgrade(&slot));
                slot
            });
            events.push(PackedEvent { old, new });
        }
        Packed {
            events: events.into(),
            kept_len: changes.kept_len(),
        }
    }

    /// Encodes the removed objects that only the history keeps. The others stay for the next call.
    pub(crate) fn encode_removed(&mut self) {
        self.stored.retain(|_, slot| slot.strong_count() > 0);
        self.removed
            .retain(|slot| slot.upgrade().is_some_and(|slot| !try_encode(&slot)));
        self.stored.shrink_to_fit();
        self.removed.shrink_to_fit();
    }
}

/// Encodes an object, unless that would not shrink it. Returns false if something else still refers to the object.
fn try_encode<S: Schema>(slot: &Slot<S>) -> bool {
    let Some(object) = object_in(slot) else {
        return true;
    };
    let allocation = (kind_of::<S>(&object).allocation)(&object);
    // The slot has one reference, and this function the other.
    if allocation.references > 2 {
        return false;
    }
    let mut bytes = Vec::new();
    // A stowed value is encoded already, and the next version of its object may share it.
    if allocation.owns_memory
        && !meets_stowed(|| S::encode_changes(&[Event::Created(object.clone())], &mut bytes))
    {
        *lock(slot) = Form::Encoded(bytes.into());
    }
    true
}
