//! Loads a state, and finds the stored fields that this program drops when it decodes the objects.
//!
//! Only the record from which an object of the final state was decoded counts.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex};
use std::{io, mem};

use proposer::internal::erased::{self, Decode, PayloadType};
use proposer::{
    AbortReason, Applied, DecodeError, LogPosition, Outcome, Payload, Peer, Proposal, Proposer,
    Replica, RestoreError, StartError, Term,
};

use crate::commit::options::StoreOptions;
use crate::commit::store_state::StoreState;
use crate::object::codec::purpose;
use crate::object::{distance, with_buffer};
use crate::saved::inspection::{DroppedFields, FirstBackup, Inspection, counts, lock};
use crate::schema::changes::Changes;
use crate::schema::codec::{self, Record};
use crate::schema::event::Event;
use crate::schema::{AnyObject as _, Schema, kind_of};
use crate::store::Store;
use crate::store::open::open;
use crate::view::snapshot::Snapshot;

/// Like [`Store::with_options`]. If the log begins with a backup, now or later, [`dropped_from_first_backup`] then has the result.
///
/// # Errors
/// Like [`Store::with_options`].
pub fn open_inspected<S: Schema>(
    log: impl Proposer<Changes<S>>,
    options: StoreOptions,
    inspection: Inspection,
) -> Result<Store<S>, StartError> {
    open(log, options, Some(FirstBackup::new(inspection)))
}

/// Returns the fields that the store has dropped of the backup with which its log has begun.
#[must_use]
pub fn dropped_from_first_backup<S: Schema>(store: &Store<S>) -> DroppedFields {
    let first = store.shared().first_backup.as_ref();
    first.map_or_default(FirstBackup::dropped)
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

fn id_of<S: Schema>(object: &S::Any) -> (usize, Vec<u8>) {
    (object.ordinal(), (kind_of::<S>(object).key)(object))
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
