//! States without a running store, for `store-cli`. Not a part of the stable API.
//!
//! Their unique indexes accept duplicates, so that [`flaws`] can list all of them.

mod records;
mod rules;

use std::io;
use std::sync::Arc;

use proposer::{DecodeError, LogPosition, Replica, RestoreError};

pub use self::records::{
    UnknownFields, admit, exported_builds, read, record_with_unknown_fields, replacing, retired,
    rewrite, unknown_fields, with_builds,
};
pub use self::rules::{check_created, check_updated};
use crate::commit::options::StoreOptions;
use crate::commit::store_state::StoreState;
use crate::engine::Table;
pub use crate::object::excerpt::{excerpt, is_unprintable};
use crate::object::key::KeyBuf;
use crate::object::purpose;
use crate::object::query::Query;
use crate::object::query::plan::Plan;
use crate::object::{self, Object, fnv, with_buffer};
use crate::saved::loaded::{Loaded, Reader};
use crate::schema::Schema;
use crate::schema::builds::Build;
pub use crate::schema::decoded::Decoded;
use crate::schema::dyn_object::DynObject;
pub use crate::schema::formats::parse as parse_formats;
use crate::schema::kind_def::{Indexing, KindDef};
use crate::view::read::Read as _;
use crate::view::snapshot::{AnySnapshot, Root, Snapshot};

/// Checks a schema. Call it before the other functions.
///
/// # Errors
/// If a store would not open.
pub fn check_schema<S: Schema>() -> Result<(), String> {
    S::def().check()
}

/// Returns bytes that identify the indexes and the keys of a query, but not its filters. For `store-inspect`.
#[must_use]
pub fn describe_query<O>(query: &Query<O>) -> Vec<u8> {
    let mut bytes = Vec::new();
    query.plan.describe(&mut bytes);
    bytes
}

/// Whether a query reads only the objects that it returns. For `store-inspect`.
#[must_use]
pub const fn is_one_scan<O>(query: &Query<O>) -> bool {
    matches!(
        query.plan,
        Plan::All | Plan::Primary(_) | Plan::Range { .. }
    )
}

/// Lets `read` fill an empty replica. Returns its result and the state, which has no indexes yet.
pub fn load<S: Schema, T>(read: impl FnOnce(Arc<dyn Replica>) -> T) -> (T, Snapshot<S>) {
    let state = Arc::new(StoreState::new(S::def(), StoreOptions::default()));
    (read(state.clone()), Snapshot::of(state.snapshot()))
}

/// Returns a state of [`load`] with its indexes.
///
/// # Errors
/// If a key is too long, or an index function panics.
pub fn indexed<S: Schema>(state: &Snapshot<S>) -> Result<Snapshot<S>, String> {
    let (position, mut tables) = (state.any.root.position, state.any.root.tables.clone());
    tables.build_indexes(position.version)?;
    Ok(Snapshot::of(AnySnapshot::new(Arc::new(Root {
        position,
        tables,
    }))))
}

/// Builds a state from the objects of each kind.
///
/// # Errors
/// If two objects have the same primary key, or a key is too long.
pub fn build<S: Schema>(
    position: LogPosition,
    kinds: &[Vec<Decoded>],
) -> Result<Snapshot<S>, String> {
    let mut loaded = Loaded::new(Reader::new(S::def()));
    for decoded in kinds.iter().flatten() {
        loaded.add_object(decoded.clone());
    }
    let tables = loaded.into_tables(position.version, Indexing::Relaxed)?;
    let root = Arc::new(Root { position, tables });
    Ok(Snapshot::of(AnySnapshot::new(root)))
}

/// Writes a checkpoint.
///
/// # Errors
/// If `out` fails.
pub fn save<S: Schema>(state: &Snapshot<S>, out: &mut dyn io::Write) -> io::Result<LogPosition> {
    crate::saved::save(&state.any.root, out, &mut |_| {})
}

/// Returns the key of a store's log.
#[must_use]
pub fn log_key<S: Schema>(store: &crate::Store<S>) -> Option<proposer::Key> {
    store.core.proposer.key()
}

/// Returns the build of a store, and its formats.
#[must_use]
pub fn program<S: Schema>(store: &crate::Store<S>) -> (u64, Vec<u8>) {
    (store.core.shared.build(), store.core.shared.formats())
}

/// Returns the build of a store, without the mark of a canary.
#[must_use]
pub fn build_of<S: Schema>(store: &crate::Store<S>) -> u64 {
    store.core.shared.program.build().0
}

/// Returns a build that a member has reported without the mark of a canary, and whether it had that mark.
#[must_use]
pub const fn split_canary(build: u64) -> (u64, bool) {
    (build & !Build::CANARY, build & Build::CANARY != 0)
}

/// Verifies the checksums of a checkpoint.
///
/// # Errors
/// If it is damaged.
pub fn verify(saved: &mut dyn io::Read) -> Result<(), RestoreError> {
    crate::saved::verify(saved)
}

/// Returns the position of a state.
#[must_use]
pub fn position<S: Schema>(state: &Snapshot<S>) -> LogPosition {
    state.any.root.position
}

/// Returns the first position of a new history. The history of `from` has not used its version, even if it went on.
#[must_use]
pub fn fork(from: LogPosition) -> Option<LogPosition> {
    let options = StoreOptions::default();
    Some(LogPosition {
        version: options.first_version(from)?,
        epoch: options.epoch_after(from.epoch),
        ..from
    })
}

/// Returns an object as a store would keep it.
///
/// # Errors
/// If a store would refuse its encoding.
pub fn stored<S: Schema, O: Object>(object: &O) -> Result<DynObject, DecodeError> {
    with_buffer(|bytes| {
        encode_checked(object, bytes)?;
        kind::<S, O>().decode(O::FORMAT, bytes)
    })
}

/// Replaces the content of `bytes` by the encoding of an object.
///
/// # Errors
/// If a store would refuse it.
pub fn encode_checked<O: Object>(object: &O, bytes: &mut Vec<u8>) -> Result<(), DecodeError> {
    bytes.clear();
    if !object.encode_checked(bytes)?.accepts_copies {
        object.check_decoded(decode(bytes).ok().as_ref())?;
    }
    Ok(())
}

/// Like [`stored`], for an object that a store has kept before.
#[must_use]
pub fn unchanged<S: Schema, O: Object>(object: Arc<O>) -> DynObject {
    DynObject::with((kind::<S, O>().object_type)(), object)
}

/// Decodes an object of any depth.
///
/// # Errors
/// If the bytes are not an encoded object.
pub fn decode<O: Object>(bytes: &[u8]) -> Result<O, DecodeError> {
    object::nesting::with_stack_for(bytes, || purpose::decoding(|| O::decode(bytes)))
}

/// Returns the encoded primary key of an object.
#[must_use]
pub fn key(object: &DynObject) -> Vec<u8> {
    object.key()
}

/// Returns the primary key of an object, as errors and the log show it.
#[must_use]
pub fn key_text(object: &DynObject) -> String {
    object.erased().key_text()
}

/// Returns the changes that lead from one state to another.
#[must_use]
pub fn difference<S: Schema>(from: &Snapshot<S>, to: &Snapshot<S>) -> Vec<crate::Event> {
    from.any.root.tables.difference_to(&to.any.root.tables)
}

/// Returns the size limit of a store's transactions, if its log has one.
#[must_use]
pub fn payload_bytes_max<S: Schema>(store: &crate::Store<S>) -> Option<usize> {
    store.core.proposer.limits().payload_bytes_max
}

/// Returns the table and the key of an object, as errors show them.
pub fn name<O: Object>(object: &O) -> String {
    format!("{} {}", O::TABLE, object::key_text(object.key()))
}

/// Whether two objects have the same encoding, and whether they have it apart from the order of a `HashMap`.
#[must_use]
pub fn compare_encodings(one: &DynObject, other: &DynObject) -> (bool, bool) {
    let (one, other) = (one.encoded(), other.encoded());
    (one == other, object::distance(&one, &other) == 0)
}

/// Whether an object has this encoding, apart from the order of a `HashMap`.
pub fn encodes_like<O: Object>(object: &O, bytes: &[u8]) -> bool {
    with_buffer(|own| {
        object.encode(own);
        object::distance(own, bytes) == 0
    })
}

/// Replaces the content of `bytes` by the encoding of an object, with each stowed value as this release would stow it. Returns whether that
/// has changed one.
///
/// # Errors
/// If a stowed value cannot be read.
pub fn renew<O: Object>(object: &O, bytes: &mut Vec<u8>) -> Result<bool, DecodeError> {
    bytes.clear();
    purpose::renewing(|| object.encode(bytes))
}

/// Returns a hash that changes with each edit. `bytes` is the object's encoding.
///
/// Exports contain it, so it must never change: a stowed value counts with its bytes.
pub fn fingerprint<O: Object>(object: &O, bytes: &[u8]) -> u64 {
    // The hash of the content takes all empty values for equal, and the order of the bytes may differ between processes.
    let squares: u64 = bytes
        .iter()
        .map(|byte| u64::from((u32::from(*byte) + 1).pow(2)))
        .sum();
    let content = object.content_hash();
    let hash = content.map_or_else(|| fnv::hash(bytes), |it| it ^ u128::from(squares));
    let halves = hash.to_le_bytes();
    let halves = halves.as_chunks().0.iter();
    halves.fold(0, |folded, half| folded ^ u64::from_le_bytes(*half))
}

/// Returns a table of a state.
///
/// # Panics
/// If the schema does not have it.
#[must_use]
pub fn table<S: Schema, O: Object>(state: &Snapshot<S>) -> &Table<O> {
    state.tables().0.get(kind::<S, O>().ordinal)
}

/// Reports each duplicate in a unique index of a table, and each dangling reference, with the encoded key of its object.
pub fn flaws<S: Schema, O: Object>(state: &Snapshot<S>, report: &mut dyn FnMut(&[u8], String)) {
    let table = table::<S, O>(state);
    let (tables, ordinal) = (state.tables().0, kind::<S, O>().ordinal);
    for index in table
        .def()
        .indexes()
        .iter()
        .filter(|index| index.is_relaxed)
    {
        table.for_each_row(&mut |slot, object| {
            index.keys(object, &mut |key| {
                tables
                    .any(ordinal)
                    .visit_slots(index.name, key.into(), &mut |first| {
                        if first != slot {
                            let [own, first] = [object, table.row(first)].map(|it| name(&**it));
                            report(
                                KeyBuf::of(object.key()).as_slice(),
                                format!(
                                    "{own} has the same `{}` as {first}; change or delete one",
                                    index.name
                                ),
                            );
                        }
                        false
                    });
            });
        });
    }
    let dangling = S::def().links().map(|it| it.dangling(tables, ordinal));
    for (object, error) in dangling.into_iter().flatten() {
        report(&object.key(), error.to_string());
    }
}

fn kind<S: Schema, O: Object>() -> &'static KindDef {
    let kind = S::def().kind(O::TABLE);
    kind.expect("the schema has the types that it visits")
}
