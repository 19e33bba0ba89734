//! Small facts that a replicated log must keep, such as the last vote.
//!
//! Each is a record in the log, and the newest one counts. Every log file begins with the newest of each kind, so that earlier
//! files can be removed. The log of a single node has none.

use std::io;
use std::sync::Arc;

use crate::disk::record::{Kind, Record};
use proposer::LogPosition;
use proposer::internal::cipher::Cipher;

/// The newest note of each kind.
#[derive(Clone, Debug, Default)]
pub(crate) struct Notes(Vec<(Kind, Arc<[u8]>)>);

impl Notes {
    pub(crate) fn get(&self, kind: Kind) -> Option<&Arc<[u8]>> {
        let note = self.iter().find(|(found, _)| *found == kind);
        note.map(|(_, payload)| payload)
    }

    pub(crate) fn set(&mut self, kind: Kind, payload: Arc<[u8]>) {
        self.0.retain(|(found, _)| *found != kind);
        self.0.push((kind, payload));
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &(Kind, Arc<[u8]>)> {
        self.0.iter()
    }

    /// Returns the notes as records that begin at `offset` in a file.
    pub(crate) fn encode(
        &self,
        offset: u64,
        mut cipher: Option<&mut Cipher>,
        position: LogPosition,
    ) -> io::Result<Vec<u8>> {
        let mut records = Vec::new();
        for (kind, payload) in self.iter() {
            let payload = |out: &mut Vec<u8>| out.extend_from_slice(payload);
            Record::put(
                &mut records,
                offset,
                cipher.as_deref_mut(),
                *kind,
                position,
                payload,
            )?;
        }
        Ok(records)
    }
}
