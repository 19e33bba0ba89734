//! An update whose expensive work is done before the writer lock: the copy, the change, the round trip, and the size of the old object.
//!
//! Only its version is missing. The record is therefore only counted, and the log encodes it outside of the lock.

use proposer::Version;

use crate::commit::draft::Draft;
use crate::object::error::UpdateError;
use crate::object::meta::Meta;
use crate::schema::dyn_object::DynObject;
use crate::schema::growth::Growth;
use crate::schema::read_back;
use crate::schema::records::{Body, Records};

pub(crate) struct Prepared {
    old: DynObject,
    /// Nothing else holds it. Its version is a guess.
    new: DynObject,
    body: Body,
    /// The size of the old object, if the store counts its size.
    removed: Option<Growth>,
}

impl Prepared {
    /// Returns `None` if the new object cannot be stored. A transaction then reports why.
    pub(crate) fn new(old: DynObject, mut new: DynObject, is_measured: bool) -> Option<Self> {
        // First, because the copy has just loaded it into the processor's cache.
        let removed = is_measured.then(|| Growth::of(&old));
        let body = read_back::written(&mut new, &mut Records::default()).ok()?;
        Some(Self {
            old,
            new,
            body,
            removed,
        })
    }
}

impl Draft {
    /// Makes a prepared update the first change of this transaction, and returns its object. Returns `None` if the old object is outdated.
    pub(crate) fn apply_prepared(
        &mut self,
        prepared: Prepared,
    ) -> Option<Result<&DynObject, UpdateError>> {
        debug_assert!(self.changes.is_empty(), "`removed` covers all changes");
        let Prepared {
            old,
            mut new,
            mut body,
            removed,
        } = prepared;
        let table = self.tables.any(old.ordinal());
        // Addresses, because a restore can bring another object with the same version.
        let slot = table
            .slot_of(&old)
            .filter(|slot| table.address(*slot) == Some(old.address()))?;
        let (guessed, version) = (new.meta(), self.setting.version);
        new.set_meta(Meta { version, ..guessed });
        let keeps_size = new.kind().is_derived && width(guessed.version) == width(version);
        if !keeps_size {
            body = Body::counted(new.kind(), new.body_len());
        }
        self.removed = removed;
        Some(self.update_staged(Some(slot), new, body, old.meta().version))
    }
}

/// Returns the numbers of binary and decimal digits, on which the size of a serialized number depends.
const fn width(version: Version) -> [Option<u32>; 2] {
    [
        version.get().checked_ilog2(),
        version.get().checked_ilog10(),
    ]
}
