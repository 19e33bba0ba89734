//! Why a table rejected an operation.

use std::sync::Arc;

use proposer::Version;

use crate::object::error::{CreateError, DeleteError, UpdateError};
use crate::object::{Object, key_text};

/// Why a table rejected an operation. Converted to a public error with the name of the table.
#[derive(Debug)]
pub(crate) enum Refusal<O> {
    Exists,
    NotFound,
    Conflict { index: &'static str, holder: Arc<O> },
    OutOfSequence { stored: Version, given: Version },
    KeyTooLong { index: &'static str, bytes: usize },
    Full,
}

impl<O: Object> Refusal<O> {
    pub(crate) fn on_create(self, object: &O) -> CreateError {
        let table = O::TABLE;
        match self {
            Self::Exists => CreateError::Exists {
                table,
                key: key_text(object.key()),
            },
            Self::Conflict { index, holder } => CreateError::Conflict {
                table,
                index,
                holder: key_text(holder.key()),
            },
            Self::KeyTooLong { index, bytes } => CreateError::KeyTooLong {
                table,
                index,
                bytes,
            },
            Self::Full => CreateError::Full { table },
            Self::NotFound | Self::OutOfSequence { .. } => {
                unreachable!("a create needs no stored object")
            }
        }
    }

    pub(crate) fn on_update(self, object: &O) -> UpdateError {
        let table = O::TABLE;
        match self {
            Self::NotFound => UpdateError::NotFound {
                table,
                key: key_text(object.key()),
            },
            Self::Conflict { index, holder } => UpdateError::Conflict {
                table,
                index,
                holder: key_text(holder.key()),
            },
            Self::KeyTooLong { index, bytes } => UpdateError::KeyTooLong {
                table,
                index,
                bytes,
            },
            Self::OutOfSequence { stored, given } => UpdateError::OutOfSequence {
                table,
                key: key_text(object.key()),
                stored,
                given,
            },
            Self::Exists | Self::Full => unreachable!("an update uses the existing slot"),
        }
    }
}

impl DeleteError {
    pub(crate) fn not_found<O: Object>(key: &O::Key) -> Self {
        Self::NotFound {
            table: O::TABLE,
            key: key_text(key),
        }
    }
}
