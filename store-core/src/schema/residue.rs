//! What a member keeps beside a decoded object, so that it can reproduce the object's record exactly.
//!
//! | the record is | the residue is |
//! |---|---|
//! | the object's encoding | none |
//! | that encoding without some entries, as after a field was added | a [`Mask`], which objects of the same shape share |
//! | anything else | its bytes |
//!
//! Each residue also has its [`Reading`]. Checkpoints, backups, transfers and deletions write the reproduced record. So only the log changes a record.

use std::cell::RefCell;
use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use crate::object::fit::mask::Mask;
use crate::object::fit::reading::{Misfit, Reading};

/// A thread remembers this many masks, and as many readings.
pub(super) const SHARED_MAX: usize = 1_024;

thread_local! {
    static READINGS: RefCell<HashSet<Arc<Reading>>> = RefCell::default();
}

/// The difference between an object and its record. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct Residue(Arc<Parts>);

#[derive(Debug)]
struct Parts {
    format: u32,
    kept: Kept,
    reading: Arc<Reading>,
}

#[derive(Clone, Debug)]
pub(super) enum Kept {
    Mask(Mask),
    Bytes(Box<[u8]>),
}

impl Residue {
    pub(super) fn new(format: u32, kept: Kept, reading: Reading) -> Self {
        let reading = READINGS.with_borrow_mut(|shared| {
            if let Some(equal) = shared.get(&reading) {
                return Arc::clone(equal);
            }
            if shared.len() >= SHARED_MAX {
                shared.clear();
            }
            let new = Arc::new(reading);
            shared.insert(Arc::clone(&new));
            new
        });
        Self(Arc::new(Parts {
            format,
            kept,
            reading,
        }))
    }

    pub(super) fn kept(&self) -> &Kept {
        &self.0.kept
    }

    /// Returns the format of the record.
    pub(crate) fn format(&self) -> u32 {
        self.0.format
    }

    /// Returns what the type makes of the record. Equal readings usually have the same address.
    pub(crate) fn reading(&self) -> &Reading {
        &self.0.reading
    }

    pub(crate) fn misfits(&self) -> &BTreeSet<Misfit> {
        &self.reading().misfits
    }

    /// Whether it is a mask that objects share, and has no misfit.
    pub(super) fn is_shared(&self) -> bool {
        matches!(self.0.kept, Kept::Mask(_)) && self.misfits().is_empty()
    }

    pub(super) fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

#[cfg(test)]
impl Residue {
    /// Returns a new shared mask, or a record with an unknown field.
    pub(super) fn sample(format: u32, is_shared: bool) -> Self {
        let unknown = Misfit {
            fault: crate::object::fit::reading::Fault::Unknown,
            path: String::new(),
            is_stowed: false,
        };
        let misfits = BTreeSet::from_iter((!is_shared).then_some(unknown));
        let reading = Reading {
            misfits,
            ..Reading::default()
        };
        Self::new(format, Kept::Mask(Mask::default()), reading)
    }
}
