//! Collects the objects of a checkpoint while it is read. Of an object that is there in two formats, it takes the newest that it can read.

use std::collections::VecDeque;
use std::sync::Arc;

use proposer::{DecodeError, RestoreError};

use crate::schema::codec::{Record, UnknownTable, read_marked, read_record};
use crate::schema::def::SchemaDef;
use crate::schema::dyn_object::DynObject;
use crate::schema::originals::{Original, Originals};
use crate::schema::read_back;

/// Gets a decoded object and its record, and returns the object to keep in its place, if any.
///
/// It runs on the thread that has decoded the object, which then reuses the freed memory.
pub(crate) type Keep<'a> =
    &'a (dyn Fn(DynObject, &Record<'_>) -> Result<Option<DynObject>, RestoreError> + Sync);

pub(super) struct Loaded<'a> {
    schema: &'a SchemaDef,
    /// The objects of each kind.
    pub(super) kinds: Vec<Vec<DynObject>>,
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
pub(super) enum Decoded {
    /// An object, with its record if that has an earlier format.
    Object(DynObject, Option<Arc<Original>>),
    Repeated(Box<[u8]>),
    /// Its table is retired, or the reader does not keep it.
    Dropped,
}

impl<'a> Loaded<'a> {
    pub(super) fn new(schema: &'a SchemaDef) -> Self {
        Self {
            schema,
            kinds: vec![Vec::new(); schema.kinds().len()],
            originals: Originals::default(),
            repeated: VecDeque::new(),
        }
    }

    /// Adds the records of a frame of the first section, and returns their number.
    pub(super) fn add_frame(&mut self, records: Vec<Decoded>) -> u64 {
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
        keep: Keep<'_>,
    ) -> Result<u64, DecodeError> {
        let mut count = 0;
        while !frame.is_empty() {
            self.read_repetition(&mut frame, keep)?;
            count += 1;
        }
        Ok(count)
    }

    fn read_repetition(&mut self, records: &mut &[u8], keep: Keep<'_>) -> Result<(), DecodeError> {
        let first = self.repeated.pop_front();
        let first = first.ok_or("its second section has too many objects")?;
        let older = read_record(self.schema, &mut &*first)?;
        let newer = read_record(self.schema, records)?;
        let Some((older, newer)) = older.zip(newer) else {
            // The table is retired.
            return Ok(());
        };
        let known = newer.kind.format;
        let readable = if newer.format <= known { newer } else { older };
        let original = if newer.format < known { newer } else { older };
        let object = keep(read_back::decode(readable)?, &readable)?;
        self.add(Decoded::of(object, original));
        Ok(())
    }

    pub(super) fn awaits_repetitions(&self) -> bool {
        !self.repeated.is_empty()
    }

    fn add(&mut self, record: Decoded) {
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

impl Decoded {
    fn of(object: Option<DynObject>, record: Record<'_>) -> Self {
        object.map_or(Self::Dropped, |object| {
            let original = record.to_original(&object);
            Self::Object(object, original)
        })
    }
}

/// Decodes a frame of the first section. It depends on no other frame.
pub(super) fn decode_frame(
    schema: &SchemaDef,
    mut frame: &[u8],
    keep: Keep<'_>,
) -> Result<Vec<Decoded>, DecodeError> {
    let mut records = Vec::new();
    while !frame.is_empty() {
        let before = records.len() as u64;
        // The position of a record does not help with a table that the program lacks.
        let locate = |cause: DecodeError| -> DecodeError {
            if cause.is::<UnknownTable>() {
                return cause;
            }
            BadRecord { before, cause }.into()
        };
        let start = frame;
        let (record, is_repeated) = read_marked(schema, &mut frame).map_err(locate)?;
        records.push(match record {
            _ if is_repeated => Decoded::Repeated(start[..start.len() - frame.len()].into()),
            None => Decoded::Dropped,
            Some(record) => {
                let object = read_back::decode(record).map_err(locate)?;
                Decoded::of(keep(object, &record)?, record)
            }
        });
    }
    Ok(records)
}
