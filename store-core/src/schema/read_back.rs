//! Decodes what the store is about to write, so that nothing reaches the log or a checkpoint that could not be read there.
//!
//! The log, checkpoints and transfers each encode an object anew. So all replicas have the same object only if decoding its encoding
//! changes nothing. The store therefore keeps a decoded object whose encoding is the one that it was decoded from. The
//! check cannot run in the background, because a transaction reads its own writes.
//!
//! Everything here goes through the methods of the [`Schema`], because a schema may have an encoding of its own.
//!
//! The first pass over a derived object checks its depth, measures it, and finds out whether its copy must be compared with it. If the log
//! needs bytes, that pass also encodes it. An exact object needs no other pass. Any other object is decoded, and its copy is encoded. The
//! last encoding is [kept] for the log and the size of the state. `tests/store/costs.rs` counts the passes.

use std::{mem, slice};

use proposer::DecodeError;

use crate::object::caught::caught;
use crate::object::codec::kept;
use crate::object::codec::measurement::Measurement;
use crate::object::error::{RuleError, Unreadable};
use crate::object::{ROUND_TRIP_CHANGES_MAX, distance, with_buffer};
use crate::schema::event::Event;
use crate::schema::{Schema, kind_of};

const RESTLESS: &str =
    "it changes each time that it is encoded and decoded, so the replicas would differ";
const NOT_EXACT: &str = "remove `#[object(exact)]`, because the promise does not hold";

/// Makes the object of a creation or update the one that every replica will have. Returns the size of the change in the log.
///
/// # Errors
/// If it cannot be encoded or decoded, or decoding loses a part of it, changes its primary key, or changes it every time.
#[inline(never)]
pub(crate) fn written<S: Schema>(change: &mut Event<S>) -> Result<usize, RuleError> {
    let kind = kind_of::<S>(change.object());
    let len = caught(|| {
        let measured = (kind.check_and_keep)(change.object()).map_err(RuleError::into_source)?;
        if !measured.fragile.is_none() {
            return settle_fragile(change, measured);
        }
        if kind.is_exact {
            // A kind that is exact and written by hand has tests of its own.
            if cfg!(debug_assertions) && kind.is_derived {
                test_exact(change, measured).map_err(|cause| format!("{NOT_EXACT}: {cause}"))?;
            }
            return Ok((kind.change_len)(change, measured));
        }
        settle(change, measured)
    });
    len.map_err(|cause| refusal::<S>(change.object(), "cannot be stored", cause))
}

/// Returns an object that was read from older data as every replica will have it once it is written again.
///
/// # Errors
/// Like [`written`].
pub(crate) fn converted<S: Schema>(object: &S::Any) -> Result<S::Any, RuleError> {
    if kind_of::<S>(object).is_exact {
        return Ok(object.clone());
    }
    refusing::<S, _>(object, "cannot be stored", || {
        let mut change = Event::<S>::Created(object.clone());
        settle(&mut change, Measurement::default()).map(|_| change.object().clone())
    })
}

/// Keeps the bytes of an object, and returns true, if it is derived and a scope is open. An error is left to the step that needs the bytes.
pub(crate) fn keep<S: Schema>(object: &S::Any) -> bool {
    let kind = kind_of::<S>(object);
    kept::is_open() && kind.is_derived && (kind.check_and_keep)(object).is_ok()
}

/// Returns the size of a change in the log. Measures it, because a wrong `encoded_len` would make the entry unreadable.
pub(crate) fn len<S: Schema>(change: &Event<S>) -> usize {
    if kind_of::<S>(change.object()).is_exact {
        S::encoded_change_len(change)
    } else {
        with_buffer(|out| encode(change, out).len())
    }
}

/// Returns the size of changes that were decoded from `bytes`, if this program encodes them in the same way. It can then read back their
/// objects, even if another release has written them.
pub(crate) fn len_if_same<S: Schema>(changes: &[Event<S>], bytes: &[u8]) -> Option<usize> {
    if changes
        .iter()
        .all(|change| kind_of::<S>(change.object()).is_exact)
    {
        return Some(changes.iter().map(S::encoded_change_len).sum());
    }
    with_buffer(|again| {
        S::encode_changes(changes, again);
        is_permutation(bytes, again).then_some(again.len())
    })
}

/// Whether the log has this record for an object, after the byte for the operation.
pub(crate) fn is_logged_as<S: Schema>(object: &S::Any, record: &[u8]) -> bool {
    with_buffer(|out| {
        let logged = encode(&Event::<S>::Created(object.clone()), out).get(1..);
        logged.is_some_and(|logged| logged.starts_with(record))
    })
}

/// Like [`len`], for a change whose object the store already has.
///
/// # Errors
/// If it is a deletion that replicas could not decode. The log stores the whole object, which an earlier release may have written.
#[inline(never)]
pub(crate) fn checked_len<S: Schema>(change: &Event<S>) -> Result<usize, RuleError> {
    let object = change.object();
    if !matches!(change, Event::Deleted(_)) {
        return Ok(len(change));
    }
    if kind_of::<S>(object).is_exact {
        keep::<S>(object);
        return Ok(len(change));
    }
    let what = "must be updated before it can be deleted, because the log stores deleted objects";
    refusing::<S, _>(object, what, || {
        keep::<S>(object);
        with_buffer(|out| decode(encode(change, out), change).map(|_| out.len()))
    })
}

/// Whether replicas can decode a change. It does not trust an exact kind, whose promise is only about the objects that were written.
pub(crate) fn is_decodable<S: Schema>(change: &Event<S>) -> bool {
    let decoded = refusing::<S, _>(change.object(), "cannot be logged", || {
        with_buffer(|out| decode(encode(change, out), change).map(drop))
    });
    decoded.is_ok()
}

/// Appends the record of an object to a checkpoint.
///
/// # Errors
/// If the record could not be read. The checkpoint would replace the log, and the store would no longer open.
pub(crate) fn write_record<S: Schema>(object: &S::Any, out: &mut Vec<u8>) -> Result<(), RuleError> {
    if kind_of::<S>(object).is_exact {
        S::write_record(object, out);
        return Ok(());
    }
    refusing::<S, _>(object, "cannot be saved", || {
        let start = out.len();
        S::write_record(object, out);
        let mut record = &out[start..];
        let read = match S::read_record(&mut record) {
            Ok(Some(read)) if record.is_empty() => check_key::<S>(object, &read).map(|()| read),
            Ok(_) => Err("the schema does not read the record that it has written".into()),
            Err(error) => Err(undecodable(error)),
        };
        check_decoded::<S>(object, read).map(drop)
    })
}

/// Encodes and decodes the object of a change until it no longer changes. Returns the size of the change.
fn settle<S: Schema>(change: &mut Event<S>, measured: Measurement) -> Result<usize, DecodeError> {
    let kind = kind_of::<S>(change.object());
    with_buffer(|bytes| {
        encode(change, bytes);
        with_buffer(|again| {
            for round in 0..=ROUND_TRIP_CHANGES_MAX {
                (kind.forget)(change.object());
                *object_mut(change) = match decode(bytes, change) {
                    Ok(read) if round == 0 && measured.accepts_copies => read,
                    read => check_decoded::<S>(change.object(), read)?,
                };
                keep::<S>(change.object());
                // A `HashMap` may never come back in the same order.
                if is_permutation(bytes, encode(change, again)) {
                    return Ok(again.len());
                }
                mem::swap(bytes, again);
            }
            Err(RESTLESS.into())
        })
    })
}

/// Like [`settle`], and checks that the copy still has the fragile parts. An exact table gets no exception, because its writer would keep
/// another object than its followers.
#[cold]
fn settle_fragile<S: Schema>(
    change: &mut Event<S>,
    measured: Measurement,
) -> Result<usize, DecodeError> {
    let len = settle(change, measured)?;
    let copy = (kind_of::<S>(change.object()).check_and_keep)(change.object());
    measured
        .fragile
        .check_stored(copy.map_err(RuleError::into_source)?.fragile)?;
    Ok(len)
}

/// Lets the kind refuse the decoded copy of an object, or add its advice to the error of the decoder.
fn check_decoded<S: Schema>(
    object: &S::Any,
    read: Result<S::Any, DecodeError>,
) -> Result<S::Any, DecodeError> {
    match (
        (kind_of::<S>(object).check_decoded)(object, read.as_ref().ok()),
        read,
    ) {
        (Ok(()), read) => read,
        (Err(loss), Ok(_)) => Err(loss.into_source()),
        (Err(advice), Err(error)) => Err(format!("{error}: {advice}").into()),
    }
}

/// Tests that the object of a change comes back unchanged, and that the schema knows its size.
fn test_exact<S: Schema>(change: &Event<S>, measured: Measurement) -> Result<(), DecodeError> {
    let (mut bytes, mut again, mut read) = (Vec::new(), Vec::new(), change.clone());
    let len = (kind_of::<S>(change.object()).change_len)(change, measured);
    if len != encode(change, &mut bytes).len() {
        return Err("`Schema::encoded_change_len` is not the size of its encoding".into());
    }
    *object_mut(&mut read) = decode(&bytes, change)?;
    // Objects need not implement `PartialEq`, and a field that the encoding loses is in neither encoding.
    let [given, shown] = [change, &read].map(|change| format!("{:?}", change.object()));
    if is_permutation(&bytes, encode(&read, &mut again))
        && is_permutation(given.as_bytes(), shown.as_bytes())
    {
        return Ok(());
    }
    Err("it changes when it is encoded and decoded".into())
}

/// Whether a change is an update that leaves the bytes of its object as they are, except for their order.
pub(crate) fn only_reorders<S: Schema>(change: &Event<S>) -> bool {
    let encoded = |object| {
        let mut bytes = Vec::new();
        (kind_of::<S>(object).encode)(object, &mut bytes);
        bytes
    };
    let old = change.old();
    old.is_some_and(|old| is_permutation(&encoded(old), &encoded(change.object())))
}

/// Whether two encodings have the same bytes, in any order. Those of equal objects differ in that way if they contain a `HashMap`.
fn is_permutation(one: &[u8], other: &[u8]) -> bool {
    one.len() == other.len() && distance(one, other) == 0
}

/// Replaces the content of a buffer by the encoding of a change.
fn encode<'a, S: Schema>(change: &Event<S>, out: &'a mut Vec<u8>) -> &'a [u8] {
    out.clear();
    S::encode_changes(slice::from_ref(change), out);
    out
}

/// Returns the object of an encoded change, which must have the same operation, table and key as `change`.
fn decode<S: Schema>(bytes: &[u8], change: &Event<S>) -> Result<S::Any, DecodeError> {
    match <[_; 1]>::try_from(S::decode_changes(bytes).map_err(undecodable)?) {
        Ok([read]) if mem::discriminant(&read) == mem::discriminant(change) => {
            let (Event::Created(read) | Event::Updated { new: read, .. } | Event::Deleted(read)) =
                read;
            check_key::<S>(change.object(), &read).map(|()| read)
        }
        _ => Err("the schema does not decode the change that it has encoded".into()),
    }
}

fn check_key<S: Schema>(object: &S::Any, read: &S::Any) -> Result<(), DecodeError> {
    if (kind_of::<S>(object).has_key_of)(object, read) {
        return Ok(());
    }
    let kind = kind_of::<S>(read);
    let (table, key) = (kind.table(), (kind.key_text)(read));
    Err(format!("decoding changes its primary key: it is read as {table} {key}").into())
}

const fn object_mut<S: Schema>(change: &mut Event<S>) -> &mut S::Any {
    let (Event::Created(object) | Event::Updated { new: object, .. } | Event::Deleted(object)) =
        change;
    object
}

/// Describes an error of the decoder, without its advice about stored data.
fn undecodable(error: DecodeError) -> DecodeError {
    let cause = error.downcast::<Unreadable>();
    let cause = cause.map_or_else(|other| other, |unreadable| unreadable.cause);
    format!("its encoding cannot be decoded: {cause}").into()
}

/// Runs the program's encoder and decoder. An error or a panic becomes a refusal that names the object.
fn refusing<S: Schema, T>(
    object: &S::Any,
    what: &'static str,
    check: impl FnOnce() -> Result<T, DecodeError>,
) -> Result<T, RuleError> {
    caught(check).map_err(|cause| refusal::<S>(object, what, cause))
}

fn refusal<S: Schema>(object: &S::Any, what: &'static str, cause: DecodeError) -> RuleError {
    let kind = kind_of::<S>(object);
    RuleError::of_encoding(kind.table(), (kind.key_text)(object), what, cause)
}
