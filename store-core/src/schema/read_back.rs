//! Decodes what the store is about to write, so that nothing reaches the log that could not be read there.
//!
//! All replicas have the same object only if decoding its encoding changes nothing. The store therefore keeps a decoded object whose encoding is the one that it was decoded from. The check cannot run in the background,
//! because a transaction reads its own writes.
//!
//! A write encodes its object, decodes it, and encodes the copy. That last encoding is the transaction's record. An exact object needs
//! only the first step. `tests/store/costs.rs` counts the passes.

use std::mem;

use proposer::DecodeError;

use crate::object::caught::caught;
use crate::object::codec::findings::Findings;
use crate::object::codec::fragile::OTHER_STOWED_TYPE;
use crate::object::error::{RuleError, Unreadable};
use crate::object::fit::bytes::is_reordered;
use crate::object::purpose::with_stowed_types;
use crate::object::{ROUND_TRIP_CHANGES_MAX, distance, with_buffer};
use crate::schema::codec::Record;
use crate::schema::dyn_object::DynObject;
use crate::schema::event::Event;
use crate::schema::kind_def::KindDef;
use crate::schema::records::{Body, Records};
use crate::schema::residue::Residue;

const RESTLESS: &str =
    "it changes each time that it is encoded and decoded, so the replicas would differ";
const NOT_EXACT: &str = "remove `#[object(exact)]`, because the promise does not hold";

/// Makes a new object the one that every replica will have, and stages its record.
///
/// # Errors
/// If it cannot be encoded or decoded, or decoding loses a part of it, changes its primary key, or changes it every time.
pub(crate) fn written(object: &mut DynObject, records: &mut Records) -> Result<Body, RuleError> {
    let body = caught(|| write(object, records));
    body.map_err(|cause| refusal(object, "cannot be stored", cause))
}

fn write(object: &mut DynObject, records: &mut Records) -> Result<Body, DecodeError> {
    let kind = object.kind();
    if is_only_counted(kind, records) {
        let counted = object.erased().count_checked();
        let (len, found) = counted.map_err(RuleError::into_source)?;
        if found.fragile.is_none() {
            if tests_promise(object) {
                test_exact(object, &object.encoded(), len)?;
            }
            return Ok(Body::counted(kind, len));
        }
    }
    with_buffer(|bytes| {
        let (encoded, stowed_types) = with_stowed_types(|| object.erased().encode_checked(bytes));
        let found = encoded.map_err(RuleError::into_source)?;
        // An exact table gets no exception for a fragile value, because its writer would keep another object than its followers.
        if !kind.is_exact || !found.fragile.is_none() {
            let given = (stowed_types != 0).then(|| object.clone());
            let kept_types = settle(object, bytes, found)?;
            // The first pass visits a deep object twice, so only a plain pass decides.
            let is_other = |given: DynObject| with_stowed_types(|| given.encoded()).1 != kept_types;
            if kept_types != stowed_types && given.is_some_and(is_other) {
                return Err(OTHER_STOWED_TYPE.into());
            }
        } else if tests_promise(object) {
            test_exact(object, bytes, bytes.len())?;
        }
        Ok(records.stage(Record::new(kind, bytes)))
    })
}

/// Whether a transaction leaves the encoding of an object to the log, which makes it outside the writer lock.
const fn is_only_counted(kind: &KindDef, records: &Records) -> bool {
    // Counting is much faster than encoding. But serde visits all of a derived object anyway, and may as well write the log's bytes.
    kind.is_exact && !(kind.is_derived && records.keeps_bytes())
}

/// Stages the record that a table has for an object, for a transaction that deletes or restores it.
///
/// # Errors
/// If the record cannot be reproduced.
pub(crate) fn stored(
    object: &DynObject,
    residue: Option<&Residue>,
    records: &mut Records,
) -> Result<Body, RuleError> {
    let kind = object.kind();
    if residue.is_none() && (is_only_counted(kind, records) || !records.keeps_bytes()) {
        return Ok(Body::counted(kind, object.body_len()));
    }
    let stage = |record: Record<'_>| match residue {
        Some(residue) => Body::reproduced(record, Some(residue.clone())),
        None => records.stage(record),
    };
    refusing(object, "cannot be written", || {
        Record::stored(object, residue, stage)
    })
}

/// Returns an object from another system as every replica will have it.
///
/// # Errors
/// Like [`written`].
pub(crate) fn settled(mut object: DynObject) -> Result<DynObject, RuleError> {
    if object.kind().is_exact {
        return Ok(object);
    }
    let mut bytes = Vec::new();
    let settled = caught(|| {
        object.erased().encode(&mut bytes);
        settle(&mut object, &mut bytes, Findings::default())
    });
    settled.map_err(|cause| refusal(&object, "cannot be stored", cause))?;
    Ok(object)
}

/// Whether replicas can decode an object. It does not trust an exact kind, whose promise is only about the objects that were written.
pub(crate) fn is_decodable(object: &DynObject) -> bool {
    caught(|| Record::of(object, |record| copy_of(object, record.body))).is_ok()
}

/// Appends the record of an object to a checkpoint.
///
/// # Errors
/// If the record cannot be reproduced.
pub(crate) fn write_record(
    object: &DynObject,
    residue: Option<&Residue>,
    out: &mut Vec<u8>,
) -> Result<(), RuleError> {
    refusing(object, "cannot be saved", || {
        Record::stored(object, residue, |record| record.write(out))
    })
}

/// Whether a change is an update that leaves the bytes of its object as they are, except for their order.
pub(crate) fn only_reorders(change: &Event) -> bool {
    let old = change.old();
    old.is_some_and(|old| is_alike(old.kind(), &old.encoded(), &change.object().encoded()))
}

/// Replaces an object by its decoded copy until that no longer changes. `bytes` is the encoding of the object, before and after.
///
/// Returns the sum of the types of its stowed values.
fn settle(
    object: &mut DynObject,
    bytes: &mut Vec<u8>,
    found: Findings,
) -> Result<u64, DecodeError> {
    with_buffer(|again| {
        let mut stowed_types = 0;
        for round in 0..=ROUND_TRIP_CHANGES_MAX {
            *object = match copy_of(object, bytes) {
                Ok(copy) if round == 0 && found.accepts_copies => copy,
                copy => accepted(object, copy)?,
            };
            again.clear();
            ((), stowed_types) = with_stowed_types(|| object.erased().encode(again));
            mem::swap(bytes, again);
            // A `HashMap` may never come back in the same order.
            if is_alike(object.kind(), bytes, again) {
                return check_fragile(found, object).map(|()| stowed_types);
            }
        }
        if is_permutation(bytes, again) && has_random_order(object, bytes) {
            return check_fragile(found, object).map(|()| stowed_types);
        }
        Err(RESTLESS.into())
    })
}

/// Whether copies from the same bytes have different encodings, as they do if an adapter joins the items of a hash set into one text.
#[cold]
fn has_random_order(object: &DynObject, bytes: &[u8]) -> bool {
    /// A set of two items has the same order in this many copies once in four billion times.
    const COPIES: usize = 33;
    let mut copies = (0..COPIES).filter_map(|_| Some(copy_of(object, bytes).ok()?.encoded()));
    let first = copies.next().unwrap_or_default();
    copies.any(|other| !is_reordered(&first, &other))
}

/// Checks that a copy still has the fragile parts that were found in its original.
fn check_fragile(found: Findings, copy: &DynObject) -> Result<(), DecodeError> {
    if found.fragile.is_none() {
        return Ok(());
    }
    let counted = copy.erased().count_checked();
    let (_, in_copy) = counted.map_err(RuleError::into_source)?;
    Ok(found.fragile.check_stored(in_copy.fragile)?)
}

/// Decodes the encoding of an object, which must keep its primary key.
fn copy_of(object: &DynObject, bytes: &[u8]) -> Result<DynObject, DecodeError> {
    let kind = object.kind();
    let copy = kind.decode(kind.format, bytes).map_err(undecodable)?;
    if object.erased().has_key_of(copy.as_any()) {
        return Ok(copy);
    }
    let (table, key) = (kind.table(), copy.erased().key_text());
    Err(format!("decoding changes its primary key: it is read as {table} {key}").into())
}

/// Lets the kind refuse the decoded copy of an object, or add its advice to the error of the decoder.
fn accepted(
    object: &DynObject,
    copy: Result<DynObject, DecodeError>,
) -> Result<DynObject, DecodeError> {
    let decoded = copy.as_ref().ok().map(DynObject::as_any);
    match (object.erased().check_decoded(decoded), copy) {
        (Ok(()), copy) => copy,
        (Err(loss), Ok(_)) => Err(loss.into_source()),
        (Err(advice), Err(error)) => Err(format!("{error}: {advice}").into()),
    }
}

/// Whether a write tests that an object is exact. A kind that is written by hand has tests of its own.
const fn tests_promise(object: &DynObject) -> bool {
    cfg!(debug_assertions) && object.kind().is_derived
}

/// Tests that an object comes back unchanged from its encoding, and that `len` is the size of that.
fn test_exact(object: &DynObject, bytes: &[u8], len: usize) -> Result<(), DecodeError> {
    let copy = copy_of(object, bytes).map_err(|cause| format!("{NOT_EXACT}: {cause}"))?;
    // Objects need not implement `PartialEq`, and a field that the encoding loses is in neither encoding.
    let [given, shown] = [object, &copy].map(|object| format!("{object:?}"));
    let is_unchanged = len == bytes.len()
        && is_reordered(bytes, &copy.encoded())
        && is_permutation(given.as_bytes(), shown.as_bytes());
    if is_unchanged {
        return Ok(());
    }
    Err(format!("{NOT_EXACT}: it changes when it is encoded and decoded").into())
}

/// Whether two encodings differ at most in the order within a hash collection. Only those of a derived table show their structure.
fn is_alike(kind: &KindDef, one: &[u8], other: &[u8]) -> bool {
    if kind.is_derived {
        return is_reordered(one, other);
    }
    is_permutation(one, other)
}

/// Whether two texts have the same bytes, in any order.
fn is_permutation(one: &[u8], other: &[u8]) -> bool {
    one.len() == other.len() && distance(one, other) == 0
}

/// Describes an error of the decoder, without its advice about stored data.
fn undecodable(error: DecodeError) -> DecodeError {
    let cause = error.downcast::<Unreadable>();
    let cause = cause.map_or_else(|other| other, |unreadable| unreadable.cause);
    format!("its encoding cannot be decoded: {cause}").into()
}

/// Runs the program's encoder and decoder. An error or a panic becomes a refusal that names the object.
fn refusing<T>(
    object: &DynObject,
    what: &'static str,
    check: impl FnOnce() -> Result<T, DecodeError>,
) -> Result<T, RuleError> {
    caught(check).map_err(|cause| refusal(object, what, cause))
}

pub(crate) fn refusal(object: &DynObject, what: &'static str, cause: DecodeError) -> RuleError {
    RuleError::of_encoding(object.table(), object.erased().key_text(), what, cause)
}
