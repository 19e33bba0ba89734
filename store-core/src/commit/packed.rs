//! A past transaction as bytes, with its old objects. It takes a fraction of the memory that the objects do.

use std::sync::Arc;

use proposer::{DecodeError, Payload as _};

use crate::schema::Schema;
use crate::schema::changes::Changes;
use crate::schema::event::Event;

/// Clones share the bytes.
#[derive(Clone)]
pub(crate) struct Packed {
    /// The encoded changes, then a creation for the old object of each update.
    bytes: Arc<[u8]>,
    pub(crate) changes: usize,
    /// What the changes counted in the history.
    pub(crate) kept_len: usize,
}

impl Packed {
    /// Packs committed changes, whose updates all have their old object.
    pub(crate) fn of<S: Schema>(changes: &Changes<S>) -> Self {
        let old = changes
            .iter()
            .filter_map(Event::old)
            .cloned()
            .map(Event::Created);
        let events: Vec<_> = changes.iter().cloned().chain(old).collect();
        let mut bytes = Vec::new();
        S::encode_changes(&events, &mut bytes);
        Self {
            bytes: bytes.into(),
            changes: changes.len(),
            kept_len: changes.kept_len(),
        }
    }

    pub(crate) fn unpack<S: Schema>(&self) -> Result<Arc<[Event<S>]>, DecodeError> {
        let mut events = S::decode_changes(&self.bytes)?;
        let mut old_objects = events.split_off(self.changes.min(events.len())).into_iter();
        for event in &mut events {
            if let Event::Updated { old, .. } = event {
                *old = old_objects.next().map(|created| created.object().clone());
            }
        }
        Ok(events.into())
    }
}
