//! Collects the records of a state, and builds its tables. Of an object that a checkpoint has in two formats, it takes the newest that it
//! can read.

use std::collections::VecDeque;

use proposer::{DecodeError, Version};

use crate::saved::merge::{Cursor, Overlap};
use crate::schema::builds::Builds;
use crate::schema::codec::{Item, UnknownTable, read_record};
use crate::schema::decoded::Decoded;
use crate::schema::def::SchemaDef;
use crate::schema::dyn_object::DynObject;
use crate::schema::framing::Action;
use crate::schema::kind_def::Indexing;
use crate::schema::residue::Residue;
use crate::schema::tables::Tables;

/// Says whether to keep an object. It runs on the thread that has decoded the object, which then reuses the freed memory.
pub(crate) type Keep<'a> = &'a (dyn Fn(&mut Decoded) -> bool + Sync);

/// Turns records into objects.
#[derive(Clone, Copy)]
pub(crate) struct Reader<'a> {
    pub(crate) schema: &'static SchemaDef,
    /// The state that the new one will replace. Both [share](super::merge) what is equal.
    pub(crate) base: Option<&'a Tables>,
    pub(crate) keep: Keep<'a>,
}

pub(crate) struct Loaded<'a> {
    reader: Reader<'a>,
    /// The objects of each kind.
    kinds: Vec<Vec<DynObject>>,
    /// For each kind, the residues with the positions of their objects.
    residues: Vec<Vec<(usize, Versioned)>>,
    /// For each kind, what it has in common with the base.
    overlaps: Vec<Overlap>,
    /// Has only the list of builds, and the counts of retired tables.
    rest: Tables,
    /// The records that the second section repeats. They are not decoded yet, because this release may lack the code for their format.
    repeated: VecDeque<Box<[u8]>>,
}

/// A residue with the version of its object, which is no longer in the processor's cache when the tables are built.
type Versioned = (Version, Residue);

/// A record cannot be decoded.
#[derive(Debug, thiserror::Error)]
#[error("{cause}")]
pub(super) struct BadRecord {
    /// The number of records before it in its frame.
    pub(super) before: u64,
    cause: DecodeError,
}

/// A record of the first section.
pub(super) enum Entry {
    /// With the slot in which the base has the same record, if it does.
    Object(DynObject, Option<Versioned>, Option<u32>),
    Repeated(Box<[u8]>),
    Retired(&'static str),
    Builds(Box<Builds>),
    /// The reader does not keep it.
    Dropped,
}

impl<'a> Loaded<'a> {
    /// Builds the tables of a state with this version.
    ///
    /// # Errors
    /// Like [`Tables::filled`].
    pub(crate) fn into_tables(
        mut self,
        version: Version,
        mode: Indexing,
    ) -> Result<Tables, String> {
        let kinds = self.reader.schema.kinds();
        let merged: Vec<_> = (0..kinds.len()).map(|it| self.take_merged(it)).collect();
        let mut tables = Tables::filled(kinds, &self.kinds, version, mode)?;
        for (ordinal, merged) in merged.iter().enumerate() {
            merged
                .as_ref()
                .inspect(|it| tables.share_table(ordinal, it));
        }
        for (objects, residues) in self.kinds.iter().zip(self.residues) {
            for (position, residue) in residues {
                tables.attach(position, &objects[position], residue);
            }
        }
        (tables.builds, tables.retired) = (self.rest.builds, self.rest.retired);
        Ok(tables)
    }

    /// Returns the base with the objects of one kind in place of its own, if few differ. That kind is then empty here.
    fn take_merged(&mut self, ordinal: usize) -> Option<Tables> {
        let (objects, residues) = (&self.kinds[ordinal], &self.residues[ordinal]);
        let entry = |position: usize| {
            let at = residues.binary_search_by_key(&position, |(position, _)| *position);
            (
                &objects[position],
                at.ok().map(|at| residues[at].1.1.clone()),
            )
        };
        let merged =
            self.overlaps[ordinal].merge(self.reader.base?, ordinal, objects.len(), &entry)?;
        (self.kinds[ordinal], self.residues[ordinal]) = Default::default();
        Some(merged)
    }

    pub(crate) fn new(reader: Reader<'a>) -> Self {
        let kinds = reader.schema.kinds().len();
        Self {
            reader,
            kinds: vec![Vec::new(); kinds],
            residues: vec![Vec::new(); kinds],
            overlaps: vec![Overlap::default(); kinds],
            rest: Tables::new(&[]),
            repeated: VecDeque::new(),
        }
    }

    pub(crate) fn add_object(&mut self, decoded: Decoded) {
        self.add(Entry::object(decoded, None));
    }

    /// Adds the records of a frame of the first section, and returns their number.
    pub(super) fn add_frame(&mut self, entries: Vec<Entry>) -> u64 {
        let count = entries.len() as u64;
        for entry in entries {
            self.add(entry);
        }
        count
    }

    /// Reads a frame of the second section, and returns the number of its records.
    pub(super) fn read_repeated(&mut self, mut frame: &[u8]) -> Result<u64, DecodeError> {
        let mut count = 0;
        while !frame.is_empty() {
            self.read_repetition(&mut frame)?;
            count += 1;
        }
        Ok(count)
    }

    fn read_repetition(&mut self, records: &mut &[u8]) -> Result<(), DecodeError> {
        let first = self.repeated.pop_front();
        let first = first.ok_or("its second section has too many objects")?;
        let (older, _) = read_record(self.reader.schema, &mut &*first)?;
        let readable = match read_record(self.reader.schema, records)? {
            (Item::Object(newer), _) if newer.format > newer.kind.format => older,
            (newer, _) => newer,
        };
        self.add(self.reader.entry(readable, &mut Cursor::default())?);
        Ok(())
    }

    pub(super) fn awaits_repetitions(&self) -> bool {
        !self.repeated.is_empty()
    }

    fn add(&mut self, entry: Entry) {
        match entry {
            Entry::Object(object, residue, slot) => {
                let objects = &mut self.kinds[object.ordinal()];
                if let Some(slot) = slot {
                    self.overlaps[object.ordinal()].add(objects.len(), slot);
                }
                self.residues[object.ordinal()].extend(residue.map(|it| (objects.len(), it)));
                objects.push(object);
            }
            Entry::Repeated(record) => self.repeated.push_back(record),
            Entry::Retired(table) => self.rest.count_retired(Action::Create, table),
            Entry::Builds(builds) => self.rest.builds = Some(builds.into()),
            Entry::Dropped => {}
        }
    }
}

impl Entry {
    fn object(
        Decoded {
            object, residue, ..
        }: Decoded,
        slot: Option<u32>,
    ) -> Self {
        let residue = residue.map(|it| (object.meta().version, it));
        Self::Object(object, residue, slot)
    }
}

impl<'a> Reader<'a> {
    /// Returns a reader that keeps all objects, and has no base.
    pub(crate) const fn new(schema: &'static SchemaDef) -> Self {
        Self {
            schema,
            base: None,
            keep: &|_| true,
        }
    }

    /// Decodes a frame of the first section. It depends on no other frame.
    pub(super) fn decode_frame(&self, mut frame: &[u8]) -> Result<Vec<Entry>, DecodeError> {
        let (mut records, mut cursor) = (Vec::new(), Cursor::default());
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
            let (item, is_repeated) = read_record(self.schema, &mut frame).map_err(locate)?;
            records.push(if is_repeated {
                Entry::Repeated(start[..start.len() - frame.len()].into())
            } else {
                self.entry(item, &mut cursor).map_err(locate)?
            });
        }
        Ok(records)
    }

    fn entry(&self, item: Item<'_>, cursor: &mut Cursor<'a>) -> Result<Entry, DecodeError> {
        let (mut decoded, slot) = match (item, self.base) {
            (Item::Object(record), Some(base)) => cursor.read(base, record)?,
            (Item::Object(record), None) => (Decoded::read(record)?, None),
            (Item::Retired(table), _) => return Ok(Entry::Retired(table)),
            (Item::Builds(builds), _) => return Ok(Entry::Builds(builds)),
        };
        if !(self.keep)(&mut decoded) {
            return Ok(Entry::Dropped);
        }
        Ok(Entry::object(decoded, slot))
    }
}
