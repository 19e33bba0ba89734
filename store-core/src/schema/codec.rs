//! How changes and objects are written, unless a schema has a form of its own.
//!
//! A change is one byte for the operation, then a record of the object. A record names its table, so that a program can read
//! it whose schema lists the tables in another order, or lists more of them:
//!
//! | bytes | |
//! |---|---|
//! | 1 | [`NAMED`] |
//! | 1 + n | length and text of the table's name |
//! | number | [`Object::FORMAT`](crate::Object::FORMAT) of the encoded object |
//! | number + n | length and bytes of the encoded object |
//!
//! Numbers are LEB128. Release 0.1.0 wrote a table's number where now [`NAMED`], the name and the format are; see
//! [`Schema::NUMBERED_TABLES`]. A format that is padded with a zero digit marks a record that is [repeated](Record::is_repeated).
//! Release 0.2.2 reads the same number and ignores the mark.
//!
//! An extension writes the changes of its own tables before those of its base. Such a change has [`PLACED`] added to its operation, and
//! ends with its place: the number of changes that follow it in the bytes, but precede it in the transaction.

use std::sync::Arc;

use proposer::DecodeError;

use crate::object::with_buffer;
use crate::schema::event::Event;
use crate::schema::kind::KindDef;
use crate::schema::originals::Original;
use crate::schema::{Schema, is_retired, kind_of, ordinal_of, read_back};

const CREATED: u8 = 1;
const UPDATED: u8 = 2;
const DELETED: u8 = 3;

/// Added to the operation of a change that has a place.
const PLACED: u8 = 4;
/// Size of a place in bytes. It is fixed, because the size of a change must not depend on the other changes.
pub(super) const PLACE_BYTES: usize = 4;

pub(crate) fn encode_changes<S: Schema>(changes: &[Event<S>], out: &mut Vec<u8>) {
    for change in changes {
        out.push(operation(change));
        write_record::<S>(change.object(), out);
    }
}

pub(super) fn encode_placed<S: Schema>(change: &Event<S>, place: usize, out: &mut Vec<u8>) {
    out.push(operation(change) + PLACED);
    write_record::<S>(change.object(), out);
    let place = u32::try_from(place).expect("a transaction has fewer than 2^32 changes");
    out.extend(place.to_le_bytes());
}

const fn operation<S: Schema>(change: &Event<S>) -> u8 {
    match change {
        Event::Created(_) => CREATED,
        Event::Updated { .. } => UPDATED,
        Event::Deleted(_) => DELETED,
    }
}

pub(crate) fn change_len<S: Schema>(change: &Event<S>) -> usize {
    let object = change.object();
    let kind = kind_of::<S>(object);
    let len = (kind.encoded_len)(object);
    let head = 1 + 1 + 1 + kind.table().len() + number_len(kind.format as usize);
    head + number_len(len) + len
}

pub(crate) fn decode_changes<S: Schema>(mut bytes: &[u8]) -> Result<Vec<Event<S>>, DecodeError> {
    let (mut placed, mut others) = (Vec::new(), Vec::new());
    while !bytes.is_empty() {
        let entry = Entry::read::<S>(&mut bytes)?;
        match (entry.decode()?, entry.place) {
            (Some(change), Some(place)) => placed.push((place, change)),
            (Some(change), None) => others.push(change),
            (None, _) => {}
        }
    }
    Ok(arrange(placed, others))
}

/// Puts the changes of a transaction back into their order. Both lists are in the order of the bytes.
pub(super) fn arrange<T>(mut placed: Vec<(usize, T)>, mut others: Vec<T>) -> Vec<T> {
    // The places of one extension ascend, so one pass merges them all. The innermost extension has the last bytes.
    while !placed.is_empty() {
        // The pass runs from the end of both lists.
        let mut merged = Vec::with_capacity(placed.len() + others.len());
        let mut later = usize::MAX;
        while let Some((place, change)) = placed.pop_if(|(place, _)| *place <= later) {
            while others.len() > place
                && let Some(other) = others.pop()
            {
                merged.push(other);
            }
            merged.push(change);
            later = place;
        }
        while let Some(change) = merged.pop() {
            others.push(change);
        }
    }
    others
}

/// An encoded change.
pub(super) struct Entry<'a> {
    operation: u8,
    pub(super) record: Record<'a>,
    pub(super) place: Option<usize>,
}

impl<'a> Entry<'a> {
    fn read<S: Schema>(bytes: &mut &'a [u8]) -> Result<Self, DecodeError> {
        let cut = "a change is cut off";
        let mut operation = *bytes.split_off_first().ok_or(cut)?;
        let record = Record::read::<S>(bytes)?;
        let mut place = None;
        if (CREATED + PLACED..=DELETED + PLACED).contains(&operation) {
            let (number, rest) = bytes.split_first_chunk::<PLACE_BYTES>().ok_or(cut)?;
            (operation, *bytes) = (operation - PLACED, rest);
            place = Some(usize::try_from(u32::from_le_bytes(*number))?);
        }
        Ok(Self {
            operation,
            record,
            place,
        })
    }

    /// Returns the first change and the bytes after it, if it names a table. The bytes may have another encoding.
    pub(super) fn peek<S: Schema>(mut bytes: &'a [u8]) -> Option<(Self, &'a [u8])> {
        let is_named = *bytes.get(1)? == NAMED;
        let entry = is_named.then(|| Self::read::<S>(&mut bytes))?.ok()?;
        let is_known = (CREATED..=DELETED).contains(&entry.operation);
        is_known.then_some((entry, bytes))
    }

    /// Returns `None` for a change of a retired table.
    pub(super) fn decode<S: Schema>(&self) -> Result<Option<Event<S>>, DecodeError> {
        let Some(object) = self.record.decode::<S>()? else {
            return Ok(None);
        };
        match self.operation {
            CREATED => Ok(Some(Event::Created(object))),
            UPDATED => Ok(Some(Event::Updated {
                old: None,
                new: object,
            })),
            DELETED => Ok(Some(Event::Deleted(object))),
            other => {
                Err(format!("a change has operation {other}, which a later release wrote").into())
            }
        }
    }
}

/// Returns the error that names the table, if the bytes begin with a change of a table that the schema lacks.
///
/// A schema with an encoding of its own cannot name the tables of its extensions, so this error replaces that of the schema.
pub(crate) fn unknown_table_of_change<S: Schema>(bytes: &[u8]) -> Option<DecodeError> {
    Entry::peek::<S>(bytes)?.0.record.kind::<S>().err()
}

/// Like [`unknown_table_of_change`], for a record of a checkpoint.
pub(crate) fn unknown_table_of_record<S: Schema>(bytes: &[u8]) -> Option<DecodeError> {
    Record::peek_named::<S>(bytes)?.0.kind::<S>().err()
}

/// Begins a record. Later forms of records begin with another byte above 127; a smaller one is a table's number.
const NAMED: u8 = 0xff;

/// An encoded object.
pub(crate) struct Record<'a> {
    pub(crate) table: &'a str,
    pub(crate) format: u32,
    pub(crate) body: &'a [u8],
    /// Whether the checkpoint has the same object again, in a later format.
    pub(crate) is_repeated: bool,
}

impl<'a> Record<'a> {
    pub(crate) fn write(&self, out: &mut Vec<u8>) {
        let len = u8::try_from(self.table.len());
        out.extend([
            NAMED,
            len.expect("opening a store checks the length of table names"),
        ]);
        out.extend_from_slice(self.table.as_bytes());
        write_number(u64::from(self.format), out);
        if self.is_repeated {
            let last = out.len() - 1;
            out[last] |= 0x80;
            out.push(0);
        }
        write_number(self.body.len() as u64, out);
        out.extend_from_slice(self.body);
    }

    pub(crate) fn read<S: Schema>(bytes: &mut &'a [u8]) -> Result<Self, DecodeError> {
        Self::read_with(bytes, numbered_table::<S>)
    }

    fn read_with(
        bytes: &mut &'a [u8],
        numbered_table: fn(u8) -> Result<&'static str, DecodeError>,
    ) -> Result<Self, DecodeError> {
        let cut = "a record is cut off";
        let (table, format, is_repeated) = match *bytes.first().ok_or(cut)? {
            NAMED => {
                let (_, len) = (bytes.split_off_first(), bytes.split_off_first());
                let table = bytes.split_off(..usize::from(*len.ok_or(cut)?));
                let table = std::str::from_utf8(table.ok_or(cut)?)?;
                let before = bytes.len();
                let format = u32::try_from(read_number(bytes)?)?;
                let is_padded = before - bytes.len() > number_len(format as usize);
                (table, format, is_padded)
            }
            number @ 0..0x80 => {
                bytes.split_off_first();
                (numbered_table(number)?, 1, false)
            }
            other => {
                return Err(
                    format!("a record has form {other}, which a later release wrote").into(),
                );
            }
        };
        let len = usize::try_from(read_number(bytes)?)?;
        let body = bytes.split_off(..len).ok_or(cut)?;
        Ok(Self {
            table,
            format,
            body,
            is_repeated,
        })
    }

    /// Returns the first record, if it names a table of the schema. A schema with an encoding of its own has no such records.
    pub(crate) fn peek<S: Schema>(bytes: &'a [u8]) -> Option<(Self, &'a [u8])> {
        Self::peek_named::<S>(bytes).filter(|(record, _)| record.kind::<S>().is_ok())
    }

    /// Like [`Record::peek`], for any table.
    pub(super) fn peek_named<S: Schema>(mut bytes: &'a [u8]) -> Option<(Self, &'a [u8])> {
        let is_named = *bytes.first()? == NAMED;
        let record = is_named.then(|| Self::read::<S>(&mut bytes))?.ok()?;
        Some((record, bytes))
    }

    /// Returns `None` for a retired table.
    pub(crate) fn kind<S: Schema>(&self) -> Result<Option<&'static KindDef<S>>, DecodeError> {
        if is_retired::<S>(self.table) {
            return Ok(None);
        }
        match ordinal_of::<S>(self.table) {
            Some(ordinal) => Ok(Some(&S::kinds()[ordinal])),
            None => Err(self.unknown_table()),
        }
    }

    fn unknown_table(&self) -> DecodeError {
        let table = self.table;
        format!("it holds objects of table `{table}`, which is not in this program's schema: list its kind, add it to `Schema::RETIRED_TABLES` to drop its objects, or use the program that wrote it").into()
    }

    /// Returns `None` for an object of a retired table.
    pub(crate) fn decode<S: Schema>(&self) -> Result<Option<S::Any>, DecodeError> {
        let Some(kind) = self.kind::<S>()? else {
            return Ok(None);
        };
        let object = (kind.decode)(self.format, self.body)?;
        if self.format == kind.format {
            return Ok(Some(object));
        }
        // If a converted object cannot be stored, the store still opens, so that the program can correct it.
        Ok(Some(read_back::converted::<S>(&object).unwrap_or(object)))
    }

    /// Returns the original of the object that was decoded from this record, if the record has an earlier format.
    pub(crate) fn to_original<S: Schema>(&self, object: &S::Any) -> Option<Arc<Original>> {
        let kind = kind_of::<S>(object);
        (self.format < kind.format && self.table == kind.table()).then(|| {
            Arc::new(Original {
                key: (kind.key)(object),
                format: self.format,
                body: self.body.into(),
            })
        })
    }

    /// Returns the record of an original for a checkpoint, which also has the converted object.
    pub(crate) fn of_original(table: &'a str, original: &'a Original) -> Self {
        Self {
            table,
            format: original.format,
            body: &original.body,
            is_repeated: true,
        }
    }
}

pub(crate) fn write_record<S: Schema>(object: &S::Any, out: &mut Vec<u8>) {
    let kind = kind_of::<S>(object);
    with_buffer(|body| {
        (kind.encode)(object, body);
        let (table, format) = (kind.table(), kind.format);
        Record {
            table,
            format,
            body,
            is_repeated: false,
        }
        .write(out);
    });
}

/// Returns `None` for an object of a retired table.
pub(crate) fn read_record<S: Schema>(bytes: &mut &[u8]) -> Result<Option<S::Any>, DecodeError> {
    Record::read::<S>(bytes)?.decode::<S>()
}

/// Returns the original of each change that was decoded from `bytes`. Empty if none has one, or the schema has an encoding of its own.
pub(crate) fn originals<S: Schema>(
    changes: &[Event<S>],
    bytes: &[u8],
) -> Vec<Option<Arc<Original>>> {
    let has_older_formats = |change: &Event<S>| kind_of::<S>(change.object()).format > 1;
    if !changes.iter().any(has_older_formats) {
        return Vec::new();
    }
    let mut originals = Vec::with_capacity(changes.len());
    for (change, record) in changes.iter().zip(records(changes, bytes)) {
        originals.push(record.and_then(|record| record.to_original::<S>(change.object())));
    }
    if originals.iter().all(Option::is_none) {
        return Vec::new();
    }
    originals
}

/// Returns the record of each change that was decoded from `bytes`, unless the change is in an encoding of the schema's own.
pub(crate) fn records<'a, S: Schema>(
    changes: &[Event<S>],
    mut bytes: &'a [u8],
) -> Vec<Option<Record<'a>>> {
    let (mut placed, mut others) = (Vec::new(), Vec::new());
    // The bytes of a base with an encoding of its own may look like a change, but name no table.
    while let Ok(entry) = Entry::read::<S>(&mut bytes)
        && let Ok(kind) = entry.record.kind::<S>()
    {
        match (kind, entry.place) {
            (Some(_), Some(place)) => placed.push((place, Some(entry.record))),
            (Some(_), None) => others.push(Some(entry.record)),
            (None, _) => {}
        }
    }
    // Changes in the encoding of a base have no records.
    others.resize_with(changes.len().saturating_sub(placed.len()), Option::default);
    arrange(placed, others)
}

/// Returns the table to which release 0.1.0 gave this number.
fn numbered_table<S: Schema>(number: u8) -> Result<&'static str, DecodeError> {
    let tables = S::NUMBERED_TABLES;
    if tables.is_empty() {
        return Err(
            "release 0.1.0 wrote this, which stored the place of a table in the schema instead of its name: list the tables, in the \
             order that the schema had then, in `Schema::NUMBERED_TABLES`"
                .into(),
        );
    }
    let table = tables.get(usize::from(number));
    Ok(table.ok_or_else(|| {
        format!(
            "release 0.1.0 wrote this with more than {number} tables, but `Schema::NUMBERED_TABLES` lists {}",
            tables.len()
        )
    })?)
}

fn write_number(mut number: u64, out: &mut Vec<u8>) {
    while number >= 0x80 {
        out.push(number.to_le_bytes()[0] | 0x80);
        number >>= 7;
    }
    out.push(number.to_le_bytes()[0]);
}

fn number_len(number: usize) -> usize {
    let bits = (number | 1).bit_width();
    bits.div_ceil(7) as usize
}

fn read_number(bytes: &mut &[u8]) -> Result<u64, DecodeError> {
    let mut number = 0_u64;
    for shift in (0..64).step_by(7) {
        let byte = *bytes.split_off_first().ok_or("a number is cut off")?;
        number |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Ok(number);
        }
    }
    Err("a number is longer than 64 bits".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_as_long_as_is_said() {
        for bits in 0..usize::BITS {
            for number in [1 << bits, (1 << bits) - 1] {
                let mut out = Vec::new();
                write_number(number as u64, &mut out);
                assert_eq!(out.len(), number_len(number), "{number}");
            }
        }
    }
}
