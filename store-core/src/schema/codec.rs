//! The frames around encoded objects: the store's own, and where a schema's [`Framing`](super::framing::Framing) takes its place.
//!
//! A change is one byte for the operation, then a record of the object. A record names its table, so that a program can read
//! it whose schema lists the tables in another order, or lists more of them:
//!
//! | bytes | |
//! |---|---|
//! | 1 | [`NAMED`] |
//! | 1 + n | length and text of the table's name |
//! | number | [`Encoding::FORMAT`](crate::Encoding::FORMAT) of the encoded object |
//! | number + n | length and bytes of the encoded object |
//!
//! Numbers are LEB128. Release 0.1.0 wrote a table's number where now [`NAMED`], the name and the format are; see
//! [`Schema::NUMBERED_TABLES`](super::Schema::NUMBERED_TABLES). In a checkpoint of release 0.2, a format that is padded with a zero digit
//! marks a record that is *repeated* in a later format.
//!
//! The [list of builds](super::builds) has the same frame. It is the first record of a checkpoint, and the first change of a transaction.
//!
//! An extension writes the changes of its own tables before those of its base. Such a change has [`PLACED`] added to its operation, and
//! ends with its place: the number of changes that follow it in the bytes, but precede it in the transaction.
//!
//! Invariant: until an extension's tables have an object, transactions and checkpoints have exactly the bytes of the base.
//!
//! # Extensions
//!
//! A schema that extends another one leaves the tables of its base to the encoding of that base. In a checkpoint, the records of the added
//! tables follow those of the base, and name their table. In a log entry, the changes of the added tables come first:
//!
//! | bytes | |
//! |---|---|
//! | 1 | the operation: 5 creates, 6 updates, 7 deletes |
//! | ... | the record of the object, with the name of its table |
//! | 4 | the sequence number: how many of the changes that follow in the entry precede this change in the transaction |
//!
//! The rest of the entry is what the base writes for its own changes. So data without objects of the added tables has exactly the bytes of
//! the base.

use proposer::DecodeError;

use crate::object::with_buffer;
use crate::schema::builds::{self, Builds};
use crate::schema::def::SchemaDef;
use crate::schema::dyn_object::DynObject;
use crate::schema::event::Event;
use crate::schema::framing::{Action, Framed};
use crate::schema::kind_def::KindDef;
use crate::schema::numbers::{number_len, read_number, write_number};

const CREATED: u8 = 1;
const UPDATED: u8 = 2;
const DELETED: u8 = 3;

/// Added to the operation of a change that has a place.
const PLACED: u8 = 4;
/// Size of a place in bytes. It is fixed, because the size of a change must not depend on the other changes.
const PLACE_BYTES: usize = 4;

/// Begins a record. Later forms of records begin with another byte above 127; a smaller one is a table's number.
const NAMED: u8 = 0xff;

/// An encoded object of a table that the schema has.
#[derive(Clone, Copy)]
pub(crate) struct Record<'a> {
    pub(crate) kind: &'static KindDef,
    pub(crate) format: u32,
    pub(crate) body: &'a [u8],
}

/// What a frame contains.
pub(crate) enum Item<'a> {
    Object(Record<'a>),
    /// An object of this retired table.
    Retired(&'static str),
    Builds(Box<Builds>),
}

impl<'a> Record<'a> {
    /// Returns a record in the current format.
    pub(crate) const fn new(kind: &'static KindDef, body: &'a [u8]) -> Self {
        Self {
            kind,
            format: kind.format,
            body,
        }
    }

    /// Lends the record of an object.
    pub(crate) fn of<T>(object: &DynObject, work: impl FnOnce(Record<'_>) -> T) -> T {
        with_buffer(|body| {
            object.erased().encode(body);
            work(Record::new(object.kind(), body))
        })
    }

    pub(crate) fn decode(self) -> Result<DynObject, DecodeError> {
        self.kind.decode(self.format, self.body)
    }

    /// Appends it to a checkpoint.
    pub(crate) fn write(&self, out: &mut Vec<u8>) {
        match self.kind.framing {
            Some(framing) => framing.write_record(self.framed(), out),
            None => write_named(self.framed(), self.format, out),
        }
    }

    /// Appends it to a transaction. Only the tables of an extension use `place`.
    pub(super) fn write_change(&self, action: Action, place: usize, out: &mut Vec<u8>) {
        if let Some(framing) = self.kind.framing {
            return framing.write_change(action, self.framed(), out);
        }
        let operation = match action {
            Action::Create => CREATED,
            Action::Update => UPDATED,
            Action::Delete => DELETED,
        };
        if self.kind.level == 0 {
            out.push(operation);
            return self.write(out);
        }
        out.push(operation + PLACED);
        self.write(out);
        let place = u32::try_from(place).expect("a transaction has fewer than 2^32 changes");
        out.extend(place.to_le_bytes());
    }

    const fn framed(&self) -> Framed<'a> {
        Framed {
            table: self.kind.table(),
            body: self.body,
        }
    }
}

impl Builds {
    /// Appends the list to a checkpoint.
    pub(crate) fn write(&self, out: &mut Vec<u8>) {
        let (table, body) = (builds::TABLE, &self.encode());
        write_named(Framed { table, body }, builds::FORMAT, out);
    }

    /// Returns the list as the first change of a transaction.
    pub(super) fn to_change(&self) -> Vec<u8> {
        let mut out = vec![UPDATED];
        self.write(&mut out);
        out
    }
}

fn write_named(Framed { table, body }: Framed<'_>, format: u32, out: &mut Vec<u8>) {
    let len = u8::try_from(table.len()).expect("opening a store checks the length of table names");
    out.extend([NAMED, len]);
    out.extend_from_slice(table.as_bytes());
    write_number(u64::from(format), out);
    write_number(body.len() as u64, out);
    out.extend_from_slice(body);
}

/// Returns the size of a change in the log.
pub(crate) fn change_len(kind: &KindDef, format: u32, body_len: usize) -> usize {
    if let Some(framing) = kind.framing {
        return framing.change_len(kind.table(), body_len);
    }
    let head = 1 + 1 + 1 + kind.table().len() + number_len(format as usize);
    let place = if kind.level == 0 { 0 } else { PLACE_BYTES };
    head + number_len(body_len) + body_len + place
}

/// Visits the changes of a transaction in the order of the log. `write` gets the position of a change, and its place.
pub(crate) fn write_changes(changes: &[Event], mut write: impl FnMut(usize, usize)) {
    let level_of = |change: &Event| change.object().kind().level;
    // A base may have any framing, so only it knows where its changes end. They come last.
    for level in (0..=changes.iter().map(level_of).max().unwrap_or(0)).rev() {
        let mut of_bases = 0;
        for (at, change) in changes.iter().enumerate() {
            of_bases += usize::from(level_of(change) < level);
            if level_of(change) == level {
                write(at, of_bases);
            }
        }
    }
}

/// Returns the changes of a transaction in their order.
pub(crate) fn read_changes<'a>(
    schema: &SchemaDef,
    mut bytes: &'a [u8],
) -> Result<Vec<(Action, Item<'a>)>, DecodeError> {
    let (mut placed, mut others, mut without_object) = (Vec::new(), Vec::new(), Vec::new());
    while !bytes.is_empty()
        && let Some((action, item, place)) = read_change(schema, &mut bytes)?
    {
        match (&item, place) {
            (Item::Object(_), Some(place)) => placed.push((place, (action, item))),
            (Item::Object(_), None) => others.push((action, item)),
            (Item::Retired(_) | Item::Builds(_), _) => without_object.push((action, item)),
        }
    }
    let mut changes = arrange(placed, others);
    changes.append(&mut without_object);
    Ok(changes)
}

/// Returns the next change and its place. `None` if a framing says that no further one follows.
fn read_change<'a>(
    schema: &SchemaDef,
    bytes: &mut &'a [u8],
) -> Result<Option<(Action, Item<'a>, Option<usize>)>, DecodeError> {
    let cut = "a change is cut off";
    if let Some(framing) = schema.framing {
        let named = bytes.get(1..).and_then(|record| table_of(schema, record));
        if !named.is_some_and(|table| is_known(schema, table)) {
            let Some((action, framed)) = framing.read_change(bytes).map_err(explain(named))? else {
                return Ok(None);
            };
            return Ok(Some((action, item_in(schema, framed, None)?, None)));
        }
    }
    let mut operation = *bytes.split_off_first().ok_or(cut)?;
    let (item, _) = read_named(schema, bytes)?;
    let mut place = None;
    if (CREATED + PLACED..=DELETED + PLACED).contains(&operation) {
        let (number, rest) = bytes.split_first_chunk::<PLACE_BYTES>().ok_or(cut)?;
        (operation, *bytes) = (operation - PLACED, rest);
        place = Some(usize::try_from(u32::from_le_bytes(*number))?);
    }
    let action = match operation {
        CREATED => Action::Create,
        UPDATED => Action::Update,
        DELETED => Action::Delete,
        other => {
            return Err(
                format!("a change has operation {other}, which a later release wrote").into(),
            );
        }
    };
    Ok(Some((action, item, place)))
}

/// Reads the next record of a checkpoint, and says whether it is repeated.
pub(crate) fn read_record<'a>(
    schema: &SchemaDef,
    bytes: &mut &'a [u8],
) -> Result<(Item<'a>, bool), DecodeError> {
    if let Some(framing) = schema.framing {
        let named = table_of(schema, bytes);
        if !named.is_some_and(|table| is_known(schema, table)) {
            let framed = framing.read_record(bytes).map_err(explain(named))?;
            return Ok((item_in(schema, framed, None)?, false));
        }
    }
    read_named(schema, bytes)
}

/// A record belongs to a table that the schema neither has nor has retired.
#[derive(Debug, thiserror::Error)]
#[error(
    "it holds objects of table `{0}`, which is not in this program's schema: list its kind, or use the program that wrote it. If you \
     have renamed the struct, give it `#[object(table = \"{0}\")]`. Only to drop these objects, add the table to `Schema::RETIRED_TABLES`"
)]
pub(crate) struct UnknownTable(String);

/// Returns the table that the bytes name, if they begin with a whole record in the store's own frame.
fn table_of<'a>(schema: &SchemaDef, mut bytes: &'a [u8]) -> Option<&'a str> {
    if bytes.first() != Some(&NAMED) {
        return None;
    }
    Some(read_frame(schema, &mut bytes).ok()?.0.table)
}

fn is_known(schema: &SchemaDef, table: &str) -> bool {
    schema.kind(table).is_some() || table == builds::TABLE || schema.retired(table).is_some()
}

/// A framing cannot name the tables of an extension. So if its input has named one, that name replaces its error.
fn explain(named: Option<&str>) -> impl FnOnce(DecodeError) -> DecodeError {
    move |error| named.map_or(error, |table| UnknownTable(table.to_owned()).into())
}

/// `format` is `None` if the frame names none.
fn item_in<'a>(
    schema: &SchemaDef,
    Framed { table, body }: Framed<'a>,
    format: Option<u32>,
) -> Result<Item<'a>, DecodeError> {
    if let Some(kind) = schema.kind(table) {
        let format = format.unwrap_or(kind.format);
        return Ok(Item::Object(Record { kind, format, body }));
    }
    if let (builds::TABLE, Some(format)) = (table, format) {
        return Ok(Item::Builds(Box::new(Builds::decode(format, body)?)));
    }
    let retired = schema.retired(table).map(Item::Retired);
    retired.ok_or_else(|| UnknownTable(table.to_owned()).into())
}

/// Like [`read_record`], for a record in the store's own frame.
fn read_named<'a>(
    schema: &SchemaDef,
    bytes: &mut &'a [u8],
) -> Result<(Item<'a>, bool), DecodeError> {
    let (framed, format, is_repeated) = read_frame(schema, bytes)?;
    Ok((item_in(schema, framed, Some(format))?, is_repeated))
}

/// Returns the content of the store's own frame, its format, and whether it is repeated.
fn read_frame<'a>(
    schema: &SchemaDef,
    bytes: &mut &'a [u8],
) -> Result<(Framed<'a>, u32, bool), DecodeError> {
    let cut = "a record is cut off";
    let (table, format, is_repeated) = match *bytes.split_off_first().ok_or(cut)? {
        NAMED => {
            let len = usize::from(*bytes.split_off_first().ok_or(cut)?);
            let table = std::str::from_utf8(bytes.split_off(..len).ok_or(cut)?)?;
            let before = bytes.len();
            let format = u32::try_from(read_number(bytes)?)?;
            let is_padded = before - bytes.len() > number_len(format as usize);
            (table, format, is_padded)
        }
        number @ 0..0x80 => (numbered_table(schema.numbered, number)?, 1, false),
        other => {
            return Err(format!("a record has form {other}, which a later release wrote").into());
        }
    };
    let len = usize::try_from(read_number(bytes)?)?;
    let body = bytes.split_off(..len).ok_or(cut)?;
    Ok((Framed { table, body }, format, is_repeated))
}

/// Puts the changes of a transaction back into their order. Both lists are in the order of the bytes.
fn arrange<T>(mut placed: Vec<(usize, T)>, mut others: Vec<T>) -> Vec<T> {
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

/// Returns the table to which release 0.1.0 gave this number.
fn numbered_table(tables: &[&'static str], number: u8) -> Result<&'static str, DecodeError> {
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
