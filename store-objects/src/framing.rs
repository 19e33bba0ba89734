//! SwarmKit's frames around the objects in the log and in the checkpoint.
//!
//! A transaction is an `InternalRaftRequest` with one `StoreAction` per change. Each action contains the whole object, even
//! for a deletion, but never the old object of an update. The request's `id` is always 0, because the log identifies
//! proposals elsewhere.
//!
//! The checkpoint is a `StoreSnapshot`. Each record is an entry of one of its lists. Protobuf allows fields in any order, so
//! the records in sequence form the message.
//!
//! Unknown fields around an object are errors.

use std::borrow::Cow;

use store_core::DecodeError;
use store_core::plumbing::{Action, Framed, Framing};

use crate::for_kinds;
use crate::wire::StoreActionKind;

/// Field number of `InternalRaftRequest.id`.
const REQUEST_ID: u32 = 1;
/// Field number of `InternalRaftRequest.action`.
const ACTIONS: u32 = 2;
/// Field number of `StoreAction.action`.
const ACTION_KIND: u32 = 1;
/// Field number of the ID of every kind of object.
const OBJECT_ID: u32 = 1;

/// Protobuf wire types of the fields used here.
const VARINT: u32 = 0;
const LENGTH_DELIMITED: u32 = 2;

/// The field numbers of a table's objects.
struct Fields {
    table: &'static str,
    /// In `StoreAction`.
    action: u32,
    /// In `StoreSnapshot`.
    record: u32,
}

macro_rules! fields {
    ($($kind:ident $name:ident { annotations $place:ident, action $action:literal, record $record:literal $($rules:tt)* })+) => {
        [$(Fields { table: stringify!($name), action: $action, record: $record }),+]
    };
}

const FIELDS: &[Fields] = &for_kinds!(fields);

/// The framing of the orchestration schema.
pub(crate) struct SwarmKit;

impl Framing for SwarmKit {
    fn change_len(&self, _: &str, body_len: usize) -> usize {
        framed_len(action_len(body_len))
    }

    fn write_change(&self, action: Action, object: Framed<'_>, out: &mut Vec<u8>) {
        let kind = match action {
            Action::Create => StoreActionKind::StoreActionCreate,
            Action::Update => StoreActionKind::StoreActionUpdate,
            Action::Delete => StoreActionKind::StoreActionRemove,
        };
        put_key(ACTIONS, LENGTH_DELIMITED, out);
        put_number(action_len(object.body.len()) as u64, out);
        put_key(ACTION_KIND, VARINT, out);
        put_number(kind as u64, out);
        put_message(fields_of(object.table).action, object.body, out);
    }

    fn read_change<'a>(
        &self,
        input: &mut &'a [u8],
    ) -> Result<Option<(Action, Framed<'a>)>, DecodeError> {
        while !input.is_empty() {
            match take_field(input)? {
                (ACTIONS, Field::Message(action)) => return change_of(action).map(Some),
                (REQUEST_ID, Field::Number(_)) => {}
                (field, _) => return Err(format!("field {field} of a log entry is unknown").into()),
            }
        }
        Ok(None)
    }

    fn write_record(&self, object: Framed<'_>, out: &mut Vec<u8>) {
        put_message(fields_of(object.table).record, object.body, out);
    }

    fn read_record<'a>(&self, input: &mut &'a [u8]) -> Result<Framed<'a>, DecodeError> {
        let (field, value) = take_field(input)?;
        let Field::Message(body) = value else {
            return Err(format!("field {field} of the checkpoint is not a list of objects").into());
        };
        let Some(&Fields { table, .. }) = FIELDS.iter().find(|it| it.record == field) else {
            return Err(
                format!("field {field} of the checkpoint is not a known kind of object").into(),
            );
        };
        Ok(Framed { table, body })
    }
}

fn fields_of(table: &str) -> &'static Fields {
    let fields = FIELDS.iter().find(|it| it.table == table);
    fields.expect("the schema has only the tables of `for_kinds!`")
}

/// Decodes a `StoreAction`.
fn change_of(mut action: &[u8]) -> Result<(Action, Framed<'_>), DecodeError> {
    let (mut kind, mut object) = (0, None);
    while !action.is_empty() {
        match take_field(&mut action)? {
            (ACTION_KIND, Field::Number(number)) => {
                kind = i32::try_from(number.cast_signed()).unwrap_or(0);
            }
            (field, Field::Message(body)) => {
                let table = FIELDS.iter().find(|it| it.action == field).ok_or_else(|| {
                    format!("unrecognized action type; field {field} is not a known kind of object")
                })?;
                let table = table.table;
                if object.replace(Framed { table, body }).is_some() {
                    return Err("unrecognized action type; the action has two objects".into());
                }
            }
            (field, Field::Number(_)) => {
                return Err(format!("field {field} of an action is unknown").into());
            }
        }
    }
    let object = object.ok_or("unrecognized action type; the action has no object")?;
    let action = match StoreActionKind::try_from(kind) {
        Ok(StoreActionKind::StoreActionCreate) => Action::Create,
        Ok(StoreActionKind::StoreActionUpdate) => Action::Update,
        Ok(StoreActionKind::StoreActionRemove) => Action::Delete,
        Ok(StoreActionKind::Unknown) | Err(_) => {
            let (table, id) = (object.table, id_in(object.body));
            return Err(format!("unrecognized action type; {kind} for {table} {id}").into());
        }
    };
    Ok((action, object))
}

/// Returns the ID of an encoded object, for an error. It is empty if the object is damaged.
fn id_in(mut object: &[u8]) -> Cow<'_, str> {
    while let Ok(field) = take_field(&mut object) {
        if let (OBJECT_ID, Field::Message(id)) = field {
            return String::from_utf8_lossy(id);
        }
    }
    Cow::Borrowed("")
}

/// Returns the length of a `StoreAction` with an object of this length: two bytes for the kind of action, then the object.
fn action_len(object: usize) -> usize {
    2 + framed_len(object)
}

/// Returns the length of a message including its one-byte key and its length prefix.
fn framed_len(len: usize) -> usize {
    1 + prost::length_delimiter_len(len) + len
}

fn put_message(field: u32, message: &[u8], out: &mut Vec<u8>) {
    put_key(field, LENGTH_DELIMITED, out);
    put_number(message.len() as u64, out);
    out.extend_from_slice(message);
}

/// Appends the key of a field. Its number must be below 16.
fn put_key(field: u32, wire_type: u32, out: &mut Vec<u8>) {
    put_number(u64::from(field << 3 | wire_type), out);
}

fn put_number(mut number: u64, out: &mut Vec<u8>) {
    while number >= 0x80 {
        out.push(number.to_le_bytes()[0] | 0x80);
        number >>= 7;
    }
    out.push(number.to_le_bytes()[0]);
}

/// The value of a field.
enum Field<'a> {
    Number(u64),
    Message(&'a [u8]),
}

/// Decodes the next field and its number.
fn take_field<'a>(bytes: &mut &'a [u8]) -> Result<(u32, Field<'a>), DecodeError> {
    let key = take_number(bytes)?;
    let field = u32::try_from(key >> 3)?;
    match u32::try_from(key & 7)? {
        VARINT => Ok((field, Field::Number(take_number(bytes)?))),
        LENGTH_DELIMITED => {
            let len = usize::try_from(take_number(bytes)?)?;
            let message = bytes
                .split_off(..len)
                .ok_or("a message is longer than the one around it")?;
            Ok((field, Field::Message(message)))
        }
        other => {
            Err(format!("field {field} is of wire type {other}, which no field here is").into())
        }
    }
}

fn take_number(bytes: &mut &[u8]) -> Result<u64, DecodeError> {
    let mut number = 0_u64;
    for shift in (0..64).step_by(7) {
        let byte = *bytes.split_off_first().ok_or("a number is truncated")?;
        number |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Ok(number);
        }
    }
    Err("a number is longer than 64 bits".into())
}
