//! Which states may have an object that this program cannot read back from its own encoding. Only a save of such a state decodes it again.
//!
//! A transaction checks what it writes, and decoding the log checks that a change has the encoding that this program would give it. Other
//! objects are *unchecked*: those of a checkpoint, and those that another release has written to the log. They count as checked once a
//! save has read all objects back.

use std::cell::Cell;

use proposer::Version;

use crate::object::error::RuleError;
use crate::schema::{AnyObject as _, Schema, read_back};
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

/// Writes the records of one state.
pub(super) struct Records {
    are_checked: bool,
    /// The ordinal of the current table, and whether its further objects need no check.
    table: Cell<Option<(usize, bool)>>,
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

    pub(super) fn records_of(&self, version: Version) -> Records {
        Records {
            are_checked: lock(&self.0).none_from.is_some_and(|from| from <= version),
            table: Cell::new(None),
        }
    }
}

impl Records {
    /// Appends the record of an object.
    ///
    /// The first object of each table is always read back. It shows whether checkpoints have the records of the log. If the schema has two
    /// encodings, only that of the log was checked.
    ///
    /// # Errors
    /// If the record could not be read.
    pub(super) fn write<S: Schema>(
        &self,
        object: &S::Any,
        out: &mut Vec<u8>,
    ) -> Result<(), RuleError> {
        let (ordinal, start) = (object.ordinal(), out.len());
        match self.table.get().filter(|(current, _)| *current == ordinal) {
            Some((_, true)) => S::write_record(object, out),
            Some((_, false)) => read_back::write_record::<S>(object, out)?,
            None => {
                read_back::write_record::<S>(object, out)?;
                let is_checked =
                    self.are_checked && read_back::is_logged_as::<S>(object, &out[start..]);
                self.table.set(Some((ordinal, is_checked)));
            }
        }
        Ok(())
    }
}
