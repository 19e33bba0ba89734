//! Collects the objects of a saved state while it is read. Of an object that is there in two formats, it takes the newest that it can read.

use std::collections::VecDeque;

use proposer::DecodeError;

use crate::schema::codec::{Record, unknown_table_of_record};
use crate::schema::originals::Originals;
use crate::schema::{AnyObject as _, Schema};

pub(super) struct Loaded<S: Schema> {
    /// The objects of each kind.
    pub(super) kinds: Vec<Vec<S::Any>>,
    pub(super) originals: Originals,
    /// The records that the second section repeats. They are not decoded yet, because this release may lack the code for their format.
    repeated: VecDeque<Box<[u8]>>,
}

impl<S: Schema> Loaded<S> {
    pub(super) fn new() -> Self {
        Self {
            kinds: S::kinds().iter().map(|_| Vec::new()).collect(),
            originals: Originals::default(),
            repeated: VecDeque::new(),
        }
    }

    /// Reads a record of the first section.
    pub(super) fn read(&mut self, records: &mut &[u8]) -> Result<(), DecodeError> {
        match Record::peek::<S>(records) {
            Some((record, rest)) if record.is_repeated => {
                self.repeated
                    .push_back(records[..records.len() - rest.len()].into());
                *records = rest;
            }
            peeked => {
                let bytes = *records;
                let object = S::read_record(records)
                    .map_err(|error| unknown_table_of_record::<S>(bytes).unwrap_or(error))?;
                self.add(object, peeked.map(|(record, _)| record));
            }
        }
        Ok(())
    }

    /// Reads a record of the second section.
    pub(super) fn read_repeated(&mut self, records: &mut &[u8]) -> Result<(), DecodeError> {
        let first = self
            .repeated
            .pop_front()
            .ok_or("its second section has too many objects")?;
        let (older, newer) = (
            Record::read::<S>(&mut &*first)?,
            Record::read::<S>(records)?,
        );
        let Some(kind) = newer.kind::<S>()? else {
            return Ok(());
        };
        let readable = if newer.format <= kind.format {
            &newer
        } else {
            &older
        };
        let object = readable.decode::<S>()?;
        self.add(
            object,
            Some(if newer.format < kind.format {
                newer
            } else {
                older
            }),
        );
        Ok(())
    }

    pub(super) fn awaits_repetitions(&self) -> bool {
        !self.repeated.is_empty()
    }

    /// Adds an object, unless its table is retired. Keeps the record if its format is an earlier one.
    fn add(&mut self, object: Option<S::Any>, record: Option<Record<'_>>) {
        let Some(object) = object else { return };
        if let Some(original) = record.and_then(|record| record.to_original::<S>(&object)) {
            self.originals.put(object.ordinal(), original);
        }
        self.kinds[object.ordinal()].push(object);
    }
}
