//! Collects the records of a state, and builds its tables. Of an object that a checkpoint has in two formats, it takes the newest that it
//! can read.

use std::collections::VecDeque;

use proposer::{DecodeError, Version};

use crate::schema::builds::Builds;
use crate::schema::codec::{Item, Record, UnknownTable, read_record};
use crate::schema::decoded::Decoded;
use crate::schema::def::SchemaDef;
use crate::schema::dyn_object::DynObject;
use crate::schema::framing::Action;
use crate::schema::kind_def::Uniqueness;
use crate::schema::residue::Residue;
use crate::schema::tables::Tables;

/// Gets a decoded object, and returns the object to keep in its place, if any. That one must have the same encoding.
///
/// It runs on the thread that has decoded the object, which then reuses the freed memory.
pub(crate) type Keep<'a> = &'a (dyn Fn(DynObject) -> Option<DynObject> + Sync);

pub(crate) struct Loaded<'a> {
    schema: &'a SchemaDef,
    /// The objects of each kind.
    kinds: Vec<Vec<DynObject>>,
    /// For each kind, the residues with the positions of their objects.
    residues: Vec<Vec<(usize, Versioned)>>,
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
    Object(DynObject, Option<Versioned>),
    Repeated(Box<[u8]>),
    Retired(&'static str),
    Builds(Box<Builds>),
    /// The reader does not keep it.
    Dropped,
}

impl Loaded<'static> {
    /// Builds the tables of a state with this version.
    ///
    /// # Errors
    /// Like [`Tables::filled`].
    pub(crate) fn into_tables(
        self,
        version: Version,
        uniqueness: Uniqueness,
    ) -> Result<Tables, String> {
        let mut tables = Tables::filled(self.schema.kinds(), &self.kinds, version, uniqueness)?;
        for (objects, residues) in self.kinds.iter().zip(self.residues) {
            for (position, residue) in residues {
                tables.attach(position, &objects[position], residue);
            }
        }
        (tables.builds, tables.retired) = (self.rest.builds, self.rest.retired);
        Ok(tables)
    }
}

impl<'a> Loaded<'a> {
    pub(crate) fn new(schema: &'a SchemaDef) -> Self {
        Self {
            schema,
            kinds: vec![Vec::new(); schema.kinds().len()],
            residues: vec![Vec::new(); schema.kinds().len()],
            rest: Tables::new(&[]),
            repeated: VecDeque::new(),
        }
    }

    pub(crate) fn add_object(&mut self, object: DynObject, residue: Option<Residue>) {
        self.add(Entry::with_residue(object, residue));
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
        let (older, _) = read_record(self.schema, &mut &*first)?;
        let readable = match read_record(self.schema, records)? {
            (Item::Object(newer), _) if newer.format > newer.kind.format => older,
            (newer, _) => newer,
        };
        self.add(Entry::of(readable, keep)?);
        Ok(())
    }

    pub(super) fn awaits_repetitions(&self) -> bool {
        !self.repeated.is_empty()
    }

    fn add(&mut self, entry: Entry) {
        match entry {
            Entry::Object(object, residue) => {
                let objects = &mut self.kinds[object.ordinal()];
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
    fn of(item: Item<'_>, keep: Keep<'_>) -> Result<Self, DecodeError> {
        match item {
            Item::Object(record) => Self::of_object(record, keep),
            Item::Retired(table) => Ok(Self::Retired(table)),
            Item::Builds(builds) => Ok(Self::Builds(builds)),
        }
    }

    fn of_object(record: Record<'_>, keep: Keep<'_>) -> Result<Self, DecodeError> {
        let Decoded {
            object, residue, ..
        } = Decoded::read(record)?;
        Ok(keep(object).map_or(Self::Dropped, |object| Self::with_residue(object, residue)))
    }

    fn with_residue(object: DynObject, residue: Option<Residue>) -> Self {
        let residue = residue.map(|it| (object.meta().version, it));
        Self::Object(object, residue)
    }
}

/// Decodes a frame of the first section. It depends on no other frame.
pub(super) fn decode_frame(
    schema: &SchemaDef,
    mut frame: &[u8],
    keep: Keep<'_>,
) -> Result<Vec<Entry>, DecodeError> {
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
        let (item, is_repeated) = read_record(schema, &mut frame).map_err(locate)?;
        records.push(if is_repeated {
            Entry::Repeated(start[..start.len() - frame.len()].into())
        } else {
            Entry::of(item, keep).map_err(locate)?
        });
    }
    Ok(records)
}
