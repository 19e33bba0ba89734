//! The encoding of an extension: the base encodes its own tables, and the others get the default encoding.
//!
//! A base may have any encoding, so only the base knows where its changes end. A transaction therefore has the changes of the
//! extension's tables first, each with its place, and all changes of the base after them.
//!
//! Invariant: without objects of the extension's tables, transactions and checkpoints have exactly the bytes of the base.

use proposer::DecodeError;

use crate::schema::codec::{self, Entry, PLACE_BYTES, Record};
use crate::schema::event::Event;
use crate::schema::extended::Extended;
use crate::schema::{Schema, ordinal_of};

/// Implements [`Schema::encode_changes`].
pub fn encode_changes<S: Extended>(changes: &[Event<S>], out: &mut Vec<u8>) {
    let mut of_base = Vec::with_capacity(changes.len());
    for change in changes {
        match to_base(change) {
            Some(change) => of_base.push(change),
            None => codec::encode_placed(change, of_base.len(), out),
        }
    }
    if !of_base.is_empty() {
        S::Base::encode_changes(&of_base, out);
    }
}

/// Implements [`Schema::encoded_change_len`].
#[must_use]
pub fn encoded_change_len<S: Extended>(change: &Event<S>) -> usize {
    match to_base(change) {
        Some(change) => S::Base::encoded_change_len(&change),
        None => codec::change_len(change) + PLACE_BYTES,
    }
}

/// Implements [`Schema::decode_changes`].
///
/// # Errors
/// If the bytes are not encoded changes of the schema's tables.
pub fn decode_changes<S: Extended>(bytes: &[u8]) -> Result<Vec<Event<S>>, DecodeError> {
    let (mut placed, mut rest) = (Vec::new(), bytes);
    while let Some((entry, after)) = Entry::peek::<S>(rest)
        && let Some(place) = entry.place
        && is_own::<S>(entry.record.table)
    {
        placed.extend(entry.decode()?.map(|change| (place, change)));
        rest = after;
    }
    let others = match (!rest.is_empty()).then(|| S::Base::decode_changes(rest)) {
        None => Vec::new(),
        Some(Ok(changes)) => {
            let changes = changes.into_iter();
            changes.map(|change| change.wrapped(S::wrap)).collect()
        }
        // A schema that listed all tables itself wrote this, or a table is unknown.
        Some(Err(_)) if Entry::peek::<S>(rest).is_some() => codec::decode_changes(rest)?,
        Some(Err(error)) => return Err(error),
    };
    Ok(codec::arrange(placed, others))
}

/// Implements [`Schema::write_record`].
pub fn write_record<S: Extended>(object: &S::Any, out: &mut Vec<u8>) {
    match S::unwrap(object) {
        Some(object) => S::Base::write_record(object, out),
        None => codec::write_record::<S>(object, out),
    }
}

/// Implements [`Schema::read_record`].
///
/// # Errors
/// If `body` does not begin with a record of one of the schema's tables.
pub fn read_record<S: Extended>(body: &mut &[u8]) -> Result<Option<S::Any>, DecodeError> {
    let bytes = *body;
    let table = Record::peek_named::<S>(bytes).map(|(record, _)| record.table);
    if !table.is_some_and(is_own::<S>) {
        match S::Base::read_record(body) {
            // As for changes.
            Err(_) if table.is_some() => *body = bytes,
            read => return Ok(read?.map(S::wrap)),
        }
    }
    codec::read_record::<S>(body)
}

/// Whether the extension itself lists a table, or has retired it.
fn is_own<S: Extended>(table: &str) -> bool {
    ordinal_of::<S>(table).is_some_and(|ordinal| ordinal >= S::Base::kinds().len())
        || S::RETIRED_TABLES.contains(&table)
}

fn to_base<S: Extended>(change: &Event<S>) -> Option<Event<S::Base>> {
    change.map(|object| S::unwrap(object).cloned())
}
