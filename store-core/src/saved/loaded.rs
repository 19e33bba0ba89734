//! Collects the objects of a checkpoint while it is read. Of an object that is there in two formats, it takes the newest that it can read.

use std::collections::VecDeque;
use std::sync::Arc;

use proposer::{DecodeError, RestoreError};

use crate::schema::codec::{Record, unknown_table_of_record};
use crate::schema::originals::{Original, Originals};
use crate::schema::{AnyObject as _, Schema};

/// Returns the object to keep in place of a decoded one, if any. It also gets the object's record, unless the schema has an encoding of its own.
///
/// It runs on the thread that has decoded the object, which then reuses the freed memory.
pub(crate) type Keep<'a, S> = &'a (
        dyn Fn(
    <S as Schema>::Any,
    Option<&Record<'_>>,
) -> Result<Option<<S as Schema>::Any>, RestoreError>
            + Sync
    );

pub(super) struct Loaded<S: Schema> {
    /// The objects of each kind.
    pub(super) kinds: Vec<Vec<S::Any>>,
    pub(super) originals: Originals,
    /// The records that the second section repeats. They are not decoded yet, because this release may lack the code for their format.
    repeated: VecDeque<Box<[u8]>>,
}

/// A record cannot be decoded.
#[derive(Debug, thiserror::Error)]
#[error("{cause}")]
pub(super) struct BadRecord {
    /// The number of records before it in its frame.
    pub(super) before: u64,
    cause: DecodeError,
}

/// A record of the first section.
pub(super) enum Decoded<S: Schema> {
    /// An object, with its record if that has an earlier format.
    Object(S::Any, Option<Arc<Original>>),
    Repeated(Box<[u8]>),
    /// Its table is retired, or the reader does not keep it.
    Dropped,
}

impl<S: Schema> Loaded<S> {
    pub(super) fn new() -> Self {
        let mut kinds = Vec::new();
        for _ in S::kinds() {
            kinds.push(Vec::new());
        }
        Self {
            kinds,
            originals: Originals::default(),
            repeated: VecDeque::new(),
        }
    }

    /// Adds the records of a frame of the first section, and returns their number.
    pub(super) fn add_frame(&mut self, records: Vec<Decoded<S>>) -> u64 {
        let count = records.len() as u64;
        for record in records {
            self.add(record);
        }
        count
    }

    /// Reads a frame of the second section, and returns the number of its records.
    pub(super) fn read_repeated(
        &mut self,
        mut frame: &[u8],
        keep: Keep<'_, S>,
    ) -> Result<u64, DecodeError> {
        let mut count = 0;
        while !frame.is_empty() {
            self.read_repetition(&mut frame, keep)?;
            count += 1;
        }
        Ok(count)
    }

    fn read_repetition(
        &mut self,
        records: &mut &[u8],
        keep: Keep<'_, S>,
    ) -> Result<(), DecodeError> {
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
        let object = object.map(|it| keep(it, Some(readable))).transpose()?;
        let original = if newer.format < kind.format {
            newer
        } else {
            older
        };
        self.add(Decoded::of(object.flatten(), Some(original)));
        Ok(())
    }

    pub(super) fn awaits_repetitions(&self) -> bool {
        !self.repeated.is_empty()
    }

    fn add(&mut self, record: Decoded<S>) {
        match record {
            Decoded::Object(object, original) => {
                if let Some(original) = original {
                    self.originals.put(object.ordinal(), original);
                }
                self.kinds[object.ordinal()].push(object);
            }
            Decoded::Repeated(record) => self.repeated.push_back(record),
            Decoded::Dropped => {}
        }
    }
}

impl<S: Schema> Decoded<S> {
    fn of(object: Option<S::Any>, record: Option<Record<'_>>) -> Self {
        object.map_or(Self::Dropped, |object| {
            let original = record.and_then(|record| record.to_original::<S>(&object));
            Self::Object(object, original)
        })
    }
}

/// Decodes a frame of the first section. It depends on no other frame.
pub(super) fn decode_frame<S: Schema>(
    mut frame: &[u8],
    keep: Keep<'_, S>,
) -> Result<Vec<Decoded<S>>, DecodeError> {
    let mut records = Vec::new();
    while !frame.is_empty() {
        let bytes = frame;
        records.push(match Record::peek::<S>(bytes) {
            Some((record, rest)) if record.is_repeated => {
                frame = rest;
                Decoded::Repeated(bytes[..bytes.len() - rest.len()].into())
            }
            peeked => {
                let object = S::read_record(&mut frame).map_err(|cause| {
                    unknown_table_of_record::<S>(bytes).unwrap_or_else(|| {
                        BadRecord {
                            before: records.len() as u64,
                            cause,
                        }
                        .into()
                    })
                })?;
                let record = peeked.map(|(record, _)| record);
                let kept = object.map(|it| keep(it, record.as_ref())).transpose()?;
                Decoded::of(kept.flatten(), record)
            }
        });
    }
    Ok(records)
}
