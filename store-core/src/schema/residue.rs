//! What a member keeps beside a decoded object, so that it can reproduce the object's record exactly.
//!
//! | the record is | the residue is |
//! |---|---|
//! | the object's encoding | none |
//! | that encoding without some entries, as after a field was added | a [`Mask`], which objects of the same shape share |
//! | anything else | its bytes, and its [`Misfit`]s |
//!
//! Checkpoints, backups, transfers and deletions write the reproduced record. So only the log changes a record.

use std::cell::RefCell;
use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use crate::object::fit::mask::Mask;
use crate::object::fit::misfit::Misfit;

/// A thread remembers this many masks, and as many lists of misfits.
pub(super) const SHARED_MAX: usize = 1_024;

thread_local! {
    static MISFITS: RefCell<HashSet<Arc<[Misfit]>>> = RefCell::default();
}

/// The difference between an object and its record. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct Residue(Arc<Parts>);

#[derive(Debug)]
struct Parts {
    format: u32,
    kept: Kept,
    /// In ascending order.
    misfits: Arc<[Misfit]>,
}

#[derive(Clone, Debug)]
pub(super) enum Kept {
    Mask(Mask),
    Bytes(Box<[u8]>),
}

impl Residue {
    pub(super) fn new(format: u32, kept: Kept, misfits: BTreeSet<Misfit>) -> Self {
        let misfits = Vec::from_iter(misfits);
        let misfits = MISFITS.with_borrow_mut(|shared| {
            if let Some(equal) = shared.get(misfits.as_slice()) {
                return Arc::clone(equal);
            }
            if shared.len() >= SHARED_MAX {
                shared.clear();
            }
            let new = Arc::<[Misfit]>::from(misfits);
            shared.insert(Arc::clone(&new));
            new
        });
        Self(Arc::new(Parts {
            format,
            kept,
            misfits,
        }))
    }

    pub(super) fn kept(&self) -> &Kept {
        &self.0.kept
    }

    /// Returns the format of the record.
    pub(crate) fn format(&self) -> u32 {
        self.0.format
    }

    pub(crate) fn misfits(&self) -> &[Misfit] {
        &self.0.misfits
    }

    /// Whether it is a mask that objects share, and says nothing else.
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
            fault: crate::object::fit::misfit::Fault::Unknown,
            path: String::new(),
            is_stowed: false,
        };
        let misfits = BTreeSet::from_iter((!is_shared).then_some(unknown));
        Self::new(format, Kept::Mask(Mask::default()), misfits)
    }
}
