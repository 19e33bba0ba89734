//! The packed part of the history, in which a removed object is its encoding.
//!
//! Each object has one slot, which the transaction that wrote it shares with the one that removed it. A slot is encoded only once nothing
//! else refers to its object, so that the bytes always replace it.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Weak};

use proposer::DecodeError;

use crate::object::purpose::meets_stowed;
use crate::schema::changes::Changes;
use crate::schema::dyn_object::DynObject;
use crate::schema::event::Event;
use crate::schema::kind_def::KindDef;
use crate::wait::sync::{Mutex, lock};

/// A past transaction. Clones share it.
#[derive(Clone)]
pub(crate) struct Packed {
    events: Arc<[PackedEvent]>,
    /// What the changes counted in the history.
    pub(crate) kept_len: usize,
}

/// A creation has no old object, and a deletion no new one.
struct PackedEvent {
    old: Option<Arc<Slot>>,
    new: Option<Arc<Slot>>,
}

type Slot = Mutex<Form>;

enum Form {
    Object(DynObject),
    Encoded(&'static KindDef, Arc<[u8]>),
}

impl Packed {
    pub(crate) fn changes(&self) -> usize {
        self.events.len()
    }

    pub(crate) fn unpack(&self) -> Result<Arc<[Event]>, DecodeError> {
        let of = |slot: &Option<Arc<Slot>>| slot.as_deref().map(unpack).transpose();
        let event = |PackedEvent { old, new }: &PackedEvent| match (of(old)?, of(new)?) {
            (None, Some(new)) => Ok(Event::Created(new)),
            (old, Some(new)) => Ok(Event::Updated { old, new }),
            (old, None) => Ok(Event::Deleted(old.expect("an event has an object"))),
        };
        self.events.iter().map(event).collect()
    }

    /// Returns changes that keep its objects alive, so that the caller can drop them without a lock.
    pub(crate) fn into_objects(self) -> Changes {
        let mut objects = Vec::new();
        for event in &*self.events {
            for slot in [&event.old, &event.new] {
                if let Some(object) = slot.as_deref().and_then(object_in) {
                    objects.push(Event::Created(object));
                }
            }
        }
        Changes::new(objects, 0)
    }
}

fn object_in(slot: &Slot) -> Option<DynObject> {
    match &*lock(slot) {
        Form::Object(object) => Some(object.clone()),
        Form::Encoded(..) => None,
    }
}

fn unpack(slot: &Slot) -> Result<DynObject, DecodeError> {
    let (kind, bytes) = match &*lock(slot) {
        Form::Object(object) => return Ok(object.clone()),
        Form::Encoded(kind, bytes) => (*kind, Arc::clone(bytes)),
    };
    kind.decode(kind.format, &bytes)
}

/// Knows the slots that may still be encoded. It keeps none alive.
pub(crate) struct Packer {
    /// The objects that no packed transaction has removed, by their addresses.
    stored: HashMap<usize, Weak<Slot>>,
    /// The size of `stored` after its evicted slots were last removed.
    pruned_len: usize,
    removed: VecDeque<Weak<Slot>>,
}

impl Packer {
    pub(crate) fn new() -> Self {
        Self {
            stored: HashMap::new(),
            pruned_len: 0,
            removed: VecDeque::new(),
        }
    }

    /// Packs the next committed changes, whose updates all have their old object.
    pub(crate) fn pack(&mut self, changes: &Changes) -> Packed {
        let slot = |object: &DynObject| Arc::new(Mutex::new(Form::Object(object.clone())));
        let mut events = Vec::with_capacity(changes.len());
        for event in changes.iter() {
            let old = event.removed().map(|old| {
                let written = self.stored.remove(&old.address());
                let written = written.as_ref().and_then(Weak::upgrade);
                written.unwrap_or_else(|| slot(old))
            });
            self.removed.extend(old.as_ref().map(Arc::downgrade));
            let new = event.added().map(|new| {
                let slot = slot(new);
                self.stored.insert(new.address(), Arc::downgrade(&slot));
                slot
            });
            events.push(PackedEvent { old, new });
        }
        Packed {
            events: events.into(),
            kept_len: changes.kept_len(),
        }
    }

    /// Encodes the removed objects that only the history keeps. It looks at `count` of them, and the others stay for the next call.
    pub(crate) fn encode_removed(&mut self, count: usize) {
        for _ in 0..count.min(self.removed.len()) {
            let slot = self.removed.pop_front();
            let is_kept = |slot: &Weak<Slot>| slot.upgrade().is_some_and(|slot| !try_encode(&slot));
            self.removed.extend(slot.filter(is_kept));
        }
        if self.stored.len() > 2 * self.pruned_len {
            self.prune();
        }
    }

    /// Frees what it knows about evicted transactions.
    pub(crate) fn prune(&mut self) {
        self.stored.retain(|_, slot| slot.strong_count() > 0);
        self.pruned_len = self.stored.len();
        self.stored.shrink_to(2 * self.pruned_len);
        self.removed.shrink_to_fit();
    }
}

/// Encodes an object, unless that would not shrink it. Returns false if something else still refers to the object.
fn try_encode(slot: &Slot) -> bool {
    let Some(object) = object_in(slot) else {
        return true;
    };
    // The slot has one reference, and this function the other.
    if object.holders() > 2 {
        return false;
    }
    let mut bytes = Vec::new();
    // A stowed value is encoded already, and the next version of its object may share it.
    let kind = object.kind();
    if kind.owns_memory && !meets_stowed(|| object.erased().encode(&mut bytes)) {
        *lock(slot) = Form::Encoded(kind, bytes.into());
    }
    true
}
