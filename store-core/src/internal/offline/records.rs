//! What the records of a state have beyond its objects.

use std::collections::BTreeMap;
use std::sync::Arc;

use proposer::DecodeError;

use super::kind;
use crate::object::Object;
use crate::object::error::{TransactionError, UpdateError};
use crate::schema::Schema;
use crate::schema::builds::{self, Build, Builds};
use crate::schema::codec::Record;
use crate::schema::decoded::Decoded;
use crate::schema::dyn_object::DynObject;
use crate::schema::merge::merge;
use crate::schema::program::{Occasion, Program};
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
    let program = Program::new(S::def(), kept_fields.to_vec(), false);
    let admitted = program.admit(&mut tables, Occasion::Start);
    let opened = Snapshot::of(AnySnapshot::new(Arc::new(Root { position, tables })));
    (opened, admitted)
}

/// Returns the encoded list of builds for an export, in which this build has encoded each object. `None` if the state needs no list.
#[must_use]
pub fn exported_builds<S: Schema>(state: &Snapshot<S>, kept_fields: &[String]) -> Option<Vec<u8>> {
    let (position, mut tables) = (state.any.root.position, state.any.root.tables.clone());
    let program = Program::new(S::def(), kept_fields.to_vec(), false);
    let builds = match tables.builds.clone() {
        None if !tables.needs_list() => return None,
        Some(builds) if program.is_writer_of(&builds) => Builds::clone(&builds),
        // This build misreads the state, so no build has accepted what the export has.
        Some(builds) if program.admit(&mut tables, Occasion::Start).is_err() => Builds {
            order: Vec::new(),
            writer: Build::default(),
            ..Builds::clone(&builds)
        },
        _ => program.next_list(&tables, position.version.next(), false, None),
    };
    Some(builds.encode())
}

/// Gives an imported state the list of builds of its export. If that has none, the list has only this build.
///
/// # Errors
/// If the bytes are no such list.
pub fn with_builds<S: Schema>(
    state: &Snapshot<S>,
    exported: Option<&[u8]>,
    is_edited: bool,
) -> Result<Snapshot<S>, DecodeError> {
    let (position, mut tables) = (state.any.root.position, state.any.root.tables.clone());
    let mut builds = match exported {
        Some(exported) => Builds::decode(builds::FORMAT, exported)?,
        None if tables.needs_list() => {
            // An unknown field of such an export may be that of a later release, so it is no leftover.
            tables.builds = Some(Arc::default());
            let program = Program::new(S::def(), Vec::new(), false);
            program.next_list(&tables, position.version.next(), false, None)
        }
        None => return Ok(state.clone()),
    };
    // The list says nothing about the lines of another export, so the first leader examines the records again.
    if is_edited || exported.is_none() {
        (builds.has_read_stowed, builds.is_complete) = (false, false);
    }
    tables.builds = Some(Arc::new(builds));
    Ok(Snapshot::of(AnySnapshot::new(Arc::new(Root {
        position,
        tables,
    }))))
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
    let merged = merge(&object, residue, &object, tables.builds.as_deref())?;
    Ok(merged.map(|it| it.record))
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
    let Some(residue) = &old.residue else {
        return Ok(new.into());
    };
    let merged = merge(&old.object, residue, &new, Some(&Builds::default()))?;
    Ok(merged.map_or_else(|| new.into(), |it| it.decoded))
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
