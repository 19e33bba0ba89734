//! Loads a state, and finds the stored fields that this program drops when it decodes the objects.
//!
//! Only the record from which an object of the final state was decoded counts.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex};
use std::{io, iter, mem};

use proposer::{
    AbortReason, Applied, DecodeError, LogPosition, Outcome, Payload, Peer, Proposal, Proposer,
    Replica, RestoreError, StartError, Term,
};

use crate::commit::options::StoreOptions;
use crate::commit::store_state::{Incoming, StoreState};
use crate::object::codec::purpose;
use crate::object::{distance, with_buffer};
use crate::saved::inspection::{DroppedFields, FirstBackup, Inspection, counts, lock};
use crate::schema::Schema;
use crate::schema::codec::{Record, write_changes};
use crate::schema::dyn_object::DynObject;
use crate::schema::logged::Content;
use crate::store::{Core, Store};
use crate::view::snapshot::Snapshot;

/// Like [`Store::with_options`]. If the log begins with a backup, now or later, [`dropped_from_first_backup`] then has the result.
///
/// # Errors
/// Like [`Store::with_options`].
pub fn open_inspected<S: Schema>(
    log: impl Proposer,
    options: StoreOptions,
    inspection: Inspection,
) -> Result<Store<S>, StartError> {
    let first_backup = Some(FirstBackup::new(inspection));
    Core::open(S::def(), Box::new(log), options, first_backup).map(Store::of)
}

/// Returns the fields that the store has dropped of the backup with which its log has begun.
#[must_use]
pub fn dropped_from_first_backup<S: Schema>(store: &Store<S>) -> DroppedFields {
    let first = store.core.shared.first_backup.as_ref();
    first.map_or_default(FirstBackup::dropped)
}

/// Like [`load`](super::load), but also returns the dropped fields. `read` must decode payloads with the replica that it gets.
pub fn load_inspected<S: Schema, T>(
    inspection: Inspection,
    read: impl FnOnce(&dyn Replica) -> T,
) -> (T, Snapshot<S>, DroppedFields) {
    let inspector = Inspector {
        state: StoreState::new(S::def(), StoreOptions::default()),
        inspection,
        found: Mutex::default(),
    };
    let result = read(&inspector);
    let state = Snapshot::of(inspector.state.snapshot());
    (result, state, inspector.dropped())
}

struct Inspector {
    state: StoreState,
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

/// A decoded transaction. A change has its stored bytes if its object may have dropped a field of them.
struct Decoded {
    content: Content,
    stored: Vec<Option<Box<[u8]>>>,
}

fn id_of(object: &DynObject) -> (usize, Vec<u8>) {
    (object.ordinal(), object.key())
}

/// Whether any inspection may find a dropped field in a record.
fn is_suspect(object: &DynObject, record: &Record<'_>) -> bool {
    counts(record)
        && with_buffer(|kept| {
            purpose::meets_stowed(|| object.erased().encode(kept))
                || distance(kept, record.body) > 0
        })
}

fn note(found: &Mutex<Found>, object: &DynObject, paths: BTreeSet<String>) {
    if !paths.is_empty() {
        let (id, paths, mut found) = (id_of(object), Arc::new(paths), lock(found));
        let paths = found.shared.get(&paths).cloned().unwrap_or(paths);
        found.shared.insert(Arc::clone(&paths));
        found.by_object.insert(id, paths);
    }
}

impl Inspector {
    /// Inspects the changes of a proposal, and returns it as the store knows it.
    fn pass(&self, Proposal { id, epoch, payload }: Proposal) -> Proposal<Incoming> {
        let decoded = payload.downcast_ref();
        let Decoded { content, stored } = decoded.expect("the payload is the result of `decode`");
        for (change, stored) in content.changes.iter().zip(stored) {
            let mut found = lock(&self.found);
            if !found.by_object.is_empty() {
                found.by_object.remove(&id_of(change.object()));
            }
            drop(found);
            if let (Some(new), Some(stored)) = (change.added(), stored) {
                note(&self.found, new, self.inspection.dropped(new, stored));
            }
        }
        let payload = Incoming::Decoded(content.clone());
        Proposal { id, epoch, payload }
    }

    fn dropped(&self) -> DroppedFields {
        let mut dropped = DroppedFields::new();
        for paths in lock(&self.found).by_object.values() {
            for path in &**paths {
                *dropped.entry(path.clone()).or_default() += 1;
            }
        }
        dropped
    }
}

impl Replica for Inspector {
    fn decode(&self, bytes: &[u8]) -> Result<Arc<dyn Payload>, DecodeError> {
        let mut stored = Vec::new();
        let content = Content::decode(self.state.schema, bytes, |change, record| {
            stored.push(is_suspect(change.object(), &record).then(|| record.body.into()));
        })?;
        Ok(Arc::new(Decoded { content, stored }))
    }

    fn apply(&self, proposal: Proposal) -> Applied {
        self.apply_group(&mut iter::once(proposal))
    }

    fn apply_group(&self, group: &mut dyn Iterator<Item = Proposal>) -> Applied {
        self.state
            .apply_incoming(&mut group.map(|it| self.pass(it)))
    }

    fn restore(&self, from: &mut dyn io::Read) -> Result<LogPosition, RestoreError> {
        let found = Mutex::default();
        let position = self.state.restore_inspected(from, &|object, record| {
            note(&found, object, self.inspection.dropped_from(object, record));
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

/// No log runs, so nobody stores it again.
impl Payload for Decoded {
    fn encoded_len(&self) -> usize {
        self.content.changes.encoded_len()
    }

    fn encode(&self, out: &mut Vec<u8>) {
        write_changes(&self.content.changes, |_| None, out);
    }
}
