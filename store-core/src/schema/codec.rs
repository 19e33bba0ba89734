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
//! [`Schema::NUMBERED_TABLES`].

use proposer::DecodeError;

use crate::object::with_buffer;
use crate::schema::event::Event;
use crate::schema::{Schema, kind_of};

const CREATED: u8 = 1;
const UPDATED: u8 = 2;
const DELETED: u8 = 3;

pub(crate) fn encode_changes<S: Schema>(changes: &[Event<S>], out: &mut Vec<u8>) {
    for change in changes {
        out.push(match change {
            Event::Created(_) => CREATED,
            Event::Updated { .. } => UPDATED,
            Event::Deleted(_) => DELETED,
        });
        write_record::<S>(change.object(), out);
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
    let mut changes = Vec::new();
    while let Some((operation, rest)) = bytes.split_first() {
        bytes = rest;
        let Some(object) = read_record::<S>(&mut bytes)? else {
            continue;
        };
        changes.push(match *operation {
            CREATED => Event::Created(object),
            UPDATED => Event::Updated {
                old: None,
                new: object,
            },
            DELETED => Event::Deleted(object),
            other => {
                return Err(
                    format!("a change has operation {other}, which a later release wrote").into(),
                );
            }
        });
    }
    Ok(changes)
}

/// Begins a record. Later forms of records begin with another byte above 127; a smaller one is a table's number.
const NAMED: u8 = 0xff;

pub(crate) fn write_record<S: Schema>(object: &S::Any, out: &mut Vec<u8>) {
    let kind = kind_of::<S>(object);
    let table = kind.table();
    out.push(NAMED);
    out.push(u8::try_from(table.len()).expect("opening a store checks the length of table names"));
    out.extend_from_slice(table.as_bytes());
    write_number(u64::from(kind.format), out);
    with_buffer(|body| {
        (kind.encode)(object, body);
        write_number(body.len() as u64, out);
        out.extend_from_slice(body);
    });
}

/// Returns `None` for an object of a retired table.
pub(crate) fn read_record<S: Schema>(bytes: &mut &[u8]) -> Result<Option<S::Any>, DecodeError> {
    let cut = "a record is cut off";
    let (table, format) = match *bytes.first().ok_or(cut)? {
        NAMED => {
            let (_, len) = (bytes.split_off_first(), bytes.split_off_first());
            let table = bytes.split_off(..usize::from(*len.ok_or(cut)?));
            let table = std::str::from_utf8(table.ok_or(cut)?)?;
            (table, u32::try_from(read_number(bytes)?)?)
        }
        number @ 0..0x80 => {
            bytes.split_off_first();
            (numbered_table::<S>(number)?, 1)
        }
        other => {
            return Err(format!("a record has form {other}, which a later release wrote").into());
        }
    };
    let len = usize::try_from(read_number(bytes)?)?;
    let body = bytes.split_off(..len).ok_or(cut)?;
    if S::RETIRED_TABLES.contains(&table) {
        return Ok(None);
    }
    let kind = S::kinds().iter().find(|kind| kind.table() == table);
    let kind = kind.ok_or_else(|| {
        format!("it holds objects of table `{table}`, which is not in this program's schema: list its kind, add it to `Schema::RETIRED_TABLES` to drop its objects, or use the program that wrote it")
    })?;
    (kind.decode)(format, body).map(Some)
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
    let bits = usize::BITS - (number | 1).leading_zeros();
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
