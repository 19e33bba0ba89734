//! Loads a state, and finds the stored fields that this program drops when it decodes the objects.
//!
//! Only the record from which an object of the final state was decoded counts. Tables with an encoding of their own, and records of an
//! earlier format, are left out, because the program's own code reads them.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{io, mem};

use proposer::erased::{self, Decode, PayloadType};
use proposer::{
    AbortReason, Applied, DecodeError, LogPosition, Outcome, Payload, Peer, Proposal, Replica,
    RestoreError, Term,
};

use crate::commit::options::StoreOptions;
use crate::commit::store_state::StoreState;
use crate::object::{distance, purpose, with_buffer};
use crate::schema::changes::Changes;
use crate::schema::codec::{self, Record};
use crate::schema::event::Event;
use crate::schema::{AnyObject as _, Schema, kind_of};
use crate::view::snapshot::Snapshot;

/// Decodes an object and encodes it again. Returns `None` if it cannot be decoded.
pub type Recode<'a> = &'a dyn Fn(&[u8]) -> Option<Vec<u8>>;
/// Returns the paths of the fields that an encoded object loses. It gets the stored bytes, and what they become.
pub type FindDropped = fn(&[u8], &[u8], Recode<'_>) -> BTreeSet<String>;
/// The number of objects that have each dropped field, by `table.path`.
pub type DroppedFields = BTreeMap<String, u64>;

/// How to look for dropped fields.
#[derive(Clone, Copy, Debug)]
pub struct Inspection {
    /// Finds them in one object.
    pub find: FindDropped,
    /// Whether to look into stowed values, which lose a field only when they are modified.
    pub includes_stowed: bool,
}

impl Inspection {
    /// Returns the paths of the fields that an object has lost of its stored bytes, each with the name of the table before it.
    fn dropped<S: Schema>(self, object: &S::Any, stored: &[u8]) -> BTreeSet<String> {
        let kind = kind_of::<S>(object);
        let encode = |object: &S::Any| {
            let mut bytes = Vec::new();
            if self.includes_stowed {
                // A value that cannot be read keeps its bytes.
                _ = purpose::renewing(|| (kind.encode)(object, &mut bytes));
            } else {
                (kind.encode)(object, &mut bytes);
            }
            bytes
        };
        let kept = encode(object);
        if distance(&kept, stored) == 0 {
            return BTreeSet::new();
        }
        let recode = |bytes: &[u8]| Some(encode(&(kind.decode)(kind.format, bytes).ok()?));
        let paths = (self.find)(stored, &kept, &recode).into_iter();
        paths.map(|it| format!("{}.{it}", kind.table())).collect()
    }

    /// Like [`Inspection::dropped`], for a record of any table and format.
    pub(crate) fn dropped_from<S: Schema>(
        self,
        object: &S::Any,
        record: &Record<'_>,
    ) -> BTreeSet<String> {
        if !counts::<S>(object, record) {
            return BTreeSet::new();
        }
        self.dropped::<S>(object, record.body)
    }
}

/// Like [`load`](super::load), but also returns the dropped fields. `read` must decode payloads with the function that it gets.
pub fn load_inspected<S: Schema, T>(
    inspection: Inspection,
    read: impl FnOnce(&erased::Replica, Decode) -> T,
) -> (T, Snapshot<S>, DroppedFields) {
    let inspector = Arc::new(Inspector::<S> {
        state: StoreState::new(StoreOptions::default()),
        inspection,
        found: Mutex::default(),
    });
    let replica = erased::replica::<Logged<S>>(inspector.clone());
    let result = read(&*replica, PayloadType::of::<Logged<S>>().decode);
    let mut dropped = DroppedFields::new();
    for paths in lock(&inspector.found).by_object.values() {
        for path in &**paths {
            *dropped.entry(path.clone()).or_default() += 1;
        }
    }
    (result, inspector.state.snapshot(), dropped)
}

struct Inspector<S: Schema> {
    state: StoreState<S>,
    inspection: Inspection,
    found: Mutex<Found>,
}

#[derive(Default)]
struct Found {
    /// The dropped fields of each object that has any, by its ordinal and its key.
    by_object: HashMap<(usize, Vec<u8>), Arc<BTreeSet<String>>>,
    /// A removed field is in every object, so they share the names.
    shared: BTreeSet<Arc<BTreeSet<String>>>,
}

/// The changes of a transaction. A change has its stored bytes if its object may have dropped a field of them.
struct Logged<S: Schema>(Changes<S>, Arc<[Option<Box<[u8]>>]>);

fn lock(found: &Mutex<Found>) -> MutexGuard<'_, Found> {
    found.lock().unwrap_or_else(PoisonError::into_inner)
}

fn id_of<S: Schema>(object: &S::Any) -> (usize, Vec<u8>) {
    (object.ordinal(), (kind_of::<S>(object).key)(object))
}

/// Whether serde has decoded an object straight from its record.
fn counts<S: Schema>(object: &S::Any, record: &Record<'_>) -> bool {
    let kind = kind_of::<S>(object);
    kind.is_derived && record.format == kind.format
}

/// Whether any inspection may find a dropped field in a record.
fn is_suspect<S: Schema>(object: &S::Any, record: &Record<'_>) -> bool {
    counts::<S>(object, record)
        && with_buffer(|kept| {
            purpose::meets_stowed(|| (kind_of::<S>(object).encode)(object, kept))
                || distance(kept, record.body) > 0
        })
}

fn note<S: Schema>(found: &Mutex<Found>, object: &S::Any, paths: BTreeSet<String>) {
    if !paths.is_empty() {
        let (id, paths, mut found) = (id_of::<S>(object), Arc::new(paths), lock(found));
        let paths = found.shared.get(&paths).cloned().unwrap_or(paths);
        found.shared.insert(Arc::clone(&paths));
        found.by_object.insert(id, paths);
    }
}

impl<S: Schema> Inspector<S> {
    /// Inspects the changes of a proposal, and returns it as the store knows it.
    fn pass(&self, proposal: Proposal<Logged<S>>) -> Proposal<Changes<S>> {
        let Proposal { id, epoch, payload } = proposal;
        let Logged(payload, stored) = payload;
        for (change, stored) in payload.iter().zip(&*stored) {
            let mut found = lock(&self.found);
            if !found.by_object.is_empty() {
                found.by_object.remove(&id_of::<S>(change.object()));
            }
            drop(found);
            if let (Event::Created(new) | Event::Updated { new, .. }, Some(stored)) =
                (change, stored)
            {
                note::<S>(&self.found, new, self.inspection.dropped::<S>(new, stored));
            }
        }
        Proposal { id, epoch, payload }
    }
}

impl<S: Schema> Replica<Logged<S>> for Inspector<S> {
    fn apply(&self, proposal: Proposal<Logged<S>>) -> Applied {
        self.state.apply(self.pass(proposal))
    }

    fn apply_group(&self, group: &mut dyn Iterator<Item = Proposal<Logged<S>>>) -> Applied {
        self.state.apply_group(&mut group.map(|it| self.pass(it)))
    }

    fn restore(&self, from: &mut dyn io::Read) -> Result<LogPosition, RestoreError> {
        let found = Mutex::default();
        let position = self.state.restore_inspected(from, &|object, record| {
            note::<S>(
                &found,
                object,
                self.inspection.dropped_from::<S>(object, record),
            );
        })?;
        *lock(&self.found) = mem::take(&mut *lock(&found));
        Ok(position)
    }

    fn log_position(&self) -> LogPosition {
        self.state.log_position()
    }

    fn save(&self, out: &mut dyn io::Write) -> io::Result<LogPosition> {
        self.state.save(out)
    }

    // No log runs, so nothing is proposed, and nobody leads.
    fn settle(&self, _: Outcome) {}

    fn lead(&self, _: Term) {}

    fn follow(&self, _: Option<Peer>) {}

    fn end(&self, _: AbortReason) {}
}

impl<S: Schema> Clone for Logged<S> {
    fn clone(&self) -> Self {
        Self(self.0.clone(), Arc::clone(&self.1))
    }
}

impl<S: Schema> Payload for Logged<S> {
    fn encoded_len(&self) -> usize {
        self.0.encoded_len()
    }

    fn encode(&self, out: &mut Vec<u8>) {
        self.0.encode(out);
    }

    fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let changes = Changes::<S>::decode_unchecked(bytes)?;
        let records = changes.iter().zip(codec::records(&changes, bytes));
        let stored = records.map(|(change, record)| {
            let record = record.filter(|record| is_suspect::<S>(change.object(), record))?;
            Some(record.body.into())
        });
        let stored = stored.collect();
        Ok(Self(changes, stored))
    }
}
