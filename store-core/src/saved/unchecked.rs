//! Which states may have an object that this program cannot read back from its own encoding. Only a save of such a state decodes it again.
//!
//! A transaction checks what it writes, and decoding the log checks that a change has the encoding that this program would give it. Other
//! objects are *unchecked*: those of a checkpoint, and those that another release has written to the log. They count as checked once a
//! save has read all objects back.

use proposer::Version;

use crate::wait::sync::{Mutex, lock};

/// What is known about the committed states of a store. By default, any of them may have unchecked objects.
#[derive(Default)]
pub(crate) struct Unchecked(Mutex<Known>);

#[derive(Default)]
struct Known {
    /// The last version that has brought unchecked objects.
    arrived: Version,
    /// The states from this version on have none.
    none_from: Option<Version>,
}

impl Unchecked {
    /// Notes that a version brings unchecked objects. Call it before readers see that version.
    pub(crate) fn arrive(&self, version: Version) {
        let mut known = lock(&self.0);
        (known.arrived, known.none_from) = (known.arrived.max(version), None);
    }

    /// Notes that the state at a version has no unchecked object.
    pub(crate) fn pass(&self, version: Version) {
        let mut known = lock(&self.0);
        if version >= known.arrived {
            known.none_from.get_or_insert(version);
        }
    }

    /// Whether the state at a version is known to have no unchecked object.
    pub(super) fn has_none_at(&self, version: Version) -> bool {
        lock(&self.0).none_from.is_some_and(|from| from <= version)
    }
}
