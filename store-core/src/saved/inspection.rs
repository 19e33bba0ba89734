//! Finds the stored fields that this program drops when it decodes an object.
//!
//! Tables that are encoded by hand, and records of an earlier format, are left out, because the program's own code reads them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::object::codec::purpose;
use crate::object::distance;
use crate::schema::codec::Record;
use crate::schema::dyn_object::DynObject;

/// Decodes an object and encodes it again. Returns `None` if it cannot be decoded.
pub type Recode<'a> = &'a dyn Fn(&[u8]) -> Option<Vec<u8>>;
/// Returns the paths of the fields that an encoded object loses. It gets the stored bytes, and what they become.
pub type FindDropped = fn(&[u8], &[u8], Recode<'_>) -> BTreeSet<String>;
/// The number of objects that have each dropped field, by `table.path`.
pub type DroppedFields = BTreeMap<String, u64>;

/// A running store counts this many dropped fields at most. A path may contain the key of a map, so each object could add others.
const DROPPED_PATHS_MAX: usize = 1_000;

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
    pub(crate) fn dropped(self, object: &DynObject, stored: &[u8]) -> BTreeSet<String> {
        let kind = object.kind();
        let encode = |object: &DynObject| {
            let mut bytes = Vec::new();
            if self.includes_stowed {
                // A value that cannot be read keeps its bytes.
                _ = purpose::renewing(|| object.erased().encode(&mut bytes));
            } else {
                object.erased().encode(&mut bytes);
            }
            bytes
        };
        let kept = encode(object);
        if distance(&kept, stored) == 0 {
            return BTreeSet::new();
        }
        let recode = |bytes: &[u8]| Some(encode(&kind.decode(kind.format, bytes).ok()?));
        let paths = (self.find)(stored, &kept, &recode).into_iter();
        paths.map(|it| format!("{}.{it}", kind.table())).collect()
    }

    /// Counts the fields that an object has lost of its record.
    pub(crate) fn count(self, object: &DynObject, record: &Record<'_>, all: &Mutex<DroppedFields>) {
        add(self.dropped_from(object, record), all);
    }

    /// Like [`Inspection::dropped`], for a record of any table and format.
    pub(crate) fn dropped_from(self, object: &DynObject, record: &Record<'_>) -> BTreeSet<String> {
        if !counts(record) {
            return BTreeSet::new();
        }
        self.dropped(object, record.body)
    }
}

fn add(paths: BTreeSet<String>, all: &Mutex<DroppedFields>) {
    for path in paths {
        let mut all = lock(all);
        if all.len() < DROPPED_PATHS_MAX || all.contains_key(&path) {
            *all.entry(path).or_default() += 1;
        }
    }
}

/// Inspects the backup with which a log begins.
pub(crate) struct FirstBackup {
    inspection: Inspection,
    dropped: Mutex<DroppedFields>,
}

impl FirstBackup {
    pub(crate) fn new(inspection: Inspection) -> Self {
        let dropped = Mutex::default();
        Self {
            inspection,
            dropped,
        }
    }

    pub(crate) fn dropped(&self) -> DroppedFields {
        lock(&self.dropped).clone()
    }

    /// Forgets the result of a failed attempt.
    pub(crate) fn begin(&self) {
        lock(&self.dropped).clear();
    }

    pub(crate) fn inspect(&self, object: &DynObject, record: &Record<'_>) {
        self.inspection.count(object, record, &self.dropped);
    }
}

/// Whether serde has decoded an object straight from its record.
pub(crate) const fn counts(record: &Record<'_>) -> bool {
    record.kind.is_derived && record.format == record.kind.format
}

pub(crate) fn lock<T>(found: &Mutex<T>) -> MutexGuard<'_, T> {
    found.lock().unwrap_or_else(PoisonError::into_inner)
}
