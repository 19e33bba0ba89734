//! What the records of a state have beyond its objects.

use std::collections::BTreeMap;
use std::sync::Arc;

use proposer::DecodeError;

use super::kind;
use crate::object::Object;
use crate::object::error::{TransactionError, UpdateError};
use crate::object::fit::misfit::Fault;
use crate::schema::Schema;
use crate::schema::codec::Record;
use crate::schema::decoded::Decoded;
use crate::schema::dyn_object::DynObject;
use crate::schema::merge::merge;
use crate::schema::program::Program;
use crate::schema::row::Row;
use crate::store::Store;
use crate::view::snapshot::{AnySnapshot, Root, Snapshot};

/// The number of objects that have each stored field which this program does not read, by `table.path`.
pub type UnknownFields = BTreeMap<String, u64>;

/// A list has this many unknown fields at most. The name of a flattened entry is data, so each object could add others.
const UNKNOWN_FIELDS_MAX: usize = 1_000;

/// Returns the unknown fields of a state. Those in stowed values count once a store or [`admit`] has opened them.
#[must_use]
pub fn unknown_fields<S: Schema>(state: &Snapshot<S>) -> UnknownFields {
    let mut all = UnknownFields::new();
    state
        .any
        .root
        .tables
        .visit_misfits(&mut |kind, _, residue| {
            for path in residue.unknown_fields().map(|it| kind.path_of(it)) {
                if all.len() < UNKNOWN_FIELDS_MAX || all.contains_key(&path) {
                    *all.entry(path).or_default() += 1;
                }
            }
        });
    all
}

/// Returns the retired tables that had objects when the state was read, with their number.
#[must_use]
pub fn retired<S: Schema>(state: &Snapshot<S>) -> Vec<(&'static str, usize)> {
    let retired = state.any.root.tables.retired.iter();
    retired
        .copied()
        .filter(|(_, objects)| *objects > 0)
        .collect()
}

/// Judges a state as a start with these [kept fields](crate::StoreOptions::kept_fields) would. Also returns it with its stowed values opened.
pub fn admit<S: Schema>(
    state: &Snapshot<S>,
    kept_fields: &[String],
) -> (Snapshot<S>, Result<(), String>) {
    let (position, mut tables) = (state.any.root.position, state.any.root.tables.clone());
    let admitted = Program::new(S::def(), kept_fields.to_vec(), false).admit(&mut tables);
    let opened = Snapshot::of(AnySnapshot::new(Arc::new(Root { position, tables })));
    (opened, admitted.map_err(|refusal| refusal.to_string()))
}

/// Returns an object of a state in the current format, with the unknown fields outside of its stowed values. `None` if it has none.
///
/// # Errors
/// If the conversion of its format has no place for one.
pub fn record_with_unknown_fields<S: Schema, O: Object>(
    state: &Snapshot<S>,
    object: &O,
) -> Result<Option<Vec<u8>>, DecodeError> {
    let (tables, ordinal) = (&state.any.root.tables, kind::<S, O>().ordinal);
    let slot = tables
        .has_residues(ordinal)
        .then(|| tables.get::<O>(ordinal).slot_of(object.key()));
    let Some(slot) = slot.flatten() else {
        return Ok(None);
    };
    let object = tables.object(Row { ordinal, slot });
    let residue = tables.residue(slot, &object);
    let Some(residue) = residue.filter(|it| it.unknown_fields().any(|it| !it.is_stowed)) else {
        return Ok(None);
    };
    let has_places = residue
        .unknown_fields()
        .all(|it| it.fault == Fault::Unknown || it.is_stowed);
    let merged = merge(&object, residue, &object).filter(|_| has_places);
    let merged = merged.ok_or(
        "its earlier format has a field that this release has no place for; export it with the release that reads the field, or declare \
         the field `dropped`",
    )?;
    Ok(Some(merged.record))
}

/// Decodes a record in the current format, and keeps what the object does not show of it.
///
/// # Errors
/// If the bytes are not an encoded object.
pub fn read<S: Schema, O: Object>(record: &[u8]) -> Result<Decoded, DecodeError> {
    Decoded::read(Record::new(kind::<S, O>(), record))
}

/// Returns an object with the unknown fields of the one that it replaces.
///
/// # Errors
/// If a field could land in the wrong place.
pub fn replacing(old: &Decoded, new: DynObject) -> Result<Decoded, DecodeError> {
    let Some(residue) = old
        .residue
        .as_ref()
        .filter(|it| it.unknown_fields().next().is_some())
    else {
        return Ok(new.into());
    };
    let merged = merge(&old.object, residue, &new);
    Ok(merged
        .ok_or("its unknown fields have no place in it")?
        .decoded)
}

/// Like [`Store::rewrite`], for the table at this position of the schema.
///
/// # Errors
/// Like that method.
pub fn rewrite<S: Schema>(
    store: &Store<S>,
    ordinal: usize,
) -> Result<usize, TransactionError<UpdateError>> {
    store.core.rewrite(ordinal)
}
