//! Schemas: the object kinds of a store.
//!
//! A schema lists its kinds, and defines how their changes are encoded. A kind names its schema. So the traits and types of these modules
//! refer to each other; nothing here knows transactions or snapshots.

pub(crate) mod cascade;
pub(crate) mod changes;
pub(crate) mod codec;
mod declaration;
pub(crate) mod deletion_plan;
pub(crate) mod event;
pub(crate) mod extended;
pub(crate) mod extended_codec;
pub(crate) mod growth;
pub(crate) mod kind;
pub(crate) mod links;
pub(crate) mod originals;
pub(crate) mod read_back;
pub(crate) mod row;
mod shared_list;
pub(crate) mod tables;
pub mod targets;
mod unapplied;

use std::cell::Cell;
use std::fmt;

use proposer::DecodeError;

use crate::object::TypeVisitor;
use crate::schema::event::Event;
use crate::schema::kind::KindDef;
use crate::schema::links::Links;

/// The object kinds of a store.
///
/// The [`schema!`](crate::schema!) macro implements this trait for a list of kinds. The methods define the encoding of changes in the
/// log, and of objects in checkpoints. Their default implementations work for every schema.
pub trait Schema: fmt::Debug + Send + Sync + Sized + 'static {
    /// An object of any kind.
    type Any: AnyObject<Self>;

    /// The names of the tables, in the order in which release 0.1.0 numbered them. Only needed to read a log or checkpoint of
    /// that release, which stored numbers instead of names.
    const NUMBERED_TABLES: &'static [&'static str] = &[];

    /// The names of tables that this program no longer has. Their objects in the log and in checkpoints are dropped.
    ///
    /// Remove a name after the log has been compacted and older checkpoints are gone.
    const RETIRED_TABLES: &'static [&'static str] = &[];

    /// Keeps [digests](crate::Digest) comparable with those of store-core 0.2.4 and earlier. List the names of the tables in the order that
    /// your `schema!` had then.
    ///
    /// Digests identify these tables by their places in this list, and depend on the order of their fields.
    const DIGEST_ORDER: &'static [&'static str] = &[];

    /// Returns the kinds, in the order in which checkpoints contain their tables.
    #[must_use]
    fn kinds() -> &'static [KindDef<Self>] {
        Self::Any::kinds()
    }

    /// Appends the encoded changes of a transaction, for the log.
    fn encode_changes(changes: &[Event<Self>], out: &mut Vec<u8>) {
        codec::encode_changes(changes, out);
    }

    /// Returns the number of bytes that [`Schema::encode_changes`] appends for each change.
    #[must_use]
    fn encoded_change_len(change: &Event<Self>) -> usize {
        codec::change_len(change)
    }

    /// Decodes the changes of a transaction. Updates do not contain the old object.
    ///
    /// # Errors
    /// If the bytes are not encoded changes.
    fn decode_changes(bytes: &[u8]) -> Result<Vec<Event<Self>>, DecodeError> {
        codec::decode_changes(bytes)
    }

    /// Appends the record of an object to the body of a checkpoint.
    fn write_record(object: &Self::Any, out: &mut Vec<u8>) {
        codec::write_record::<Self>(object, out);
    }

    /// Reads the next record from the body of a checkpoint, and advances `body`. Returns `None` if the object belongs to a table
    /// in [`RETIRED_TABLES`](Schema::RETIRED_TABLES).
    ///
    /// # Errors
    /// If `body` does not begin with a record.
    fn read_record(body: &mut &[u8]) -> Result<Option<Self::Any>, DecodeError> {
        codec::read_record::<Self>(body)
    }
}

/// An object of any kind of a schema: an enum with one variant per kind.
pub trait AnyObject<S: Schema>: Clone + fmt::Debug + Send + Sync + 'static {
    /// The number of kinds. Only a schema that others extend needs it.
    const KINDS: usize = 0;

    /// Returns the position of the object's kind in [`AnyObject::kinds`].
    fn ordinal(&self) -> usize;

    /// Returns the kinds.
    fn kinds() -> &'static [KindDef<S>];

    /// For `store-cli`: visits the types of the kinds, in order.
    #[doc(hidden)]
    fn visit_types(visitor: &mut impl TypeVisitor) {
        let _ = visitor;
    }

    /// Whether the schema extends one that has retired this table.
    #[must_use]
    fn is_retired_by_base(table: &str) -> bool {
        let _ = table;
        false
    }
}

/// Whether a table is in [`Schema::RETIRED_TABLES`] of the schema, or of one of its bases.
#[must_use]
pub fn is_retired<S: Schema>(table: &str) -> bool {
    S::RETIRED_TABLES.contains(&table) || S::Any::is_retired_by_base(table)
}

/// Checks that the names of tables, and of the indexes of each table, are unique and valid, and that each reference has its target.
pub(crate) fn check<S: Schema>() -> Result<(), String> {
    let kinds = S::kinds();
    for (place, kind) in kinds.iter().enumerate() {
        let table = kind.table();
        if let Some(first) = kinds[..place].iter().find(|other| other.table() == table) {
            return Err(format!(
                "two kinds have the table name `{table}`: {} and {}; give the second another name",
                (first.type_name)(),
                (kind.type_name)()
            ));
        }
        if table.len() > TABLE_NAME_BYTES_MAX {
            return Err(format!(
                "the table name `{table}` has {} bytes; the maximum is {TABLE_NAME_BYTES_MAX}",
                table.len()
            ));
        }
        if is_retired::<S>(table) {
            return Err(format!(
                "the table `{table}` is in use, and in `Schema::RETIRED_TABLES`"
            ));
        }
        (kind.check_indexes)()?;
    }
    Links::of::<S>().map(drop)
}

/// Maximum size of a table name in bytes. Its length is stored in one byte.
const TABLE_NAME_BYTES_MAX: usize = 255;

/// Lists the tables with their formats. Each has the format as four bytes, little-endian, the length of its name, and its name.
pub(crate) fn formats<S: Schema>() -> Vec<u8> {
    let mut out = Vec::new();
    for kind in S::kinds() {
        let name = kind.table().as_bytes();
        out.extend_from_slice(&kind.format.to_le_bytes());
        // `check` has refused longer names.
        out.push(u8::try_from(name.len()).unwrap_or(u8::MAX));
        out.extend_from_slice(name);
    }
    out
}

/// Checks that this program can read objects of these tables.
pub(crate) fn check_formats<S: Schema>(mut formats: &[u8]) -> Result<(), DecodeError> {
    while let Some((format, rest)) = formats.split_first_chunk() {
        let (len, rest) = rest.split_first().ok_or("a table has no name")?;
        let (name, rest) = rest
            .split_at_checked((*len).into())
            .ok_or("the name of a table is cut off")?;
        let (format, name) = (u32::from_le_bytes(*format), std::str::from_utf8(name)?);
        formats = rest;
        if is_retired::<S>(name) {
            continue;
        }
        match S::kinds().iter().find(|kind| kind.table() == name) {
            None => return Err(format!("table `{name}` is unknown").into()),
            Some(kind) if kind.format < format => {
                return Err(format!(
                    "table `{name}` has format {format}, but only formats up to {} can be read",
                    kind.format
                )
                .into());
            }
            Some(_) => {}
        }
    }
    Ok(())
}

/// Returns the ordinal of the table with this name.
pub(crate) fn ordinal_of<S: Schema>(table: &str) -> Option<usize> {
    thread_local! {
        /// The last result, of any schema. Consecutive records mostly belong to one table.
        static LAST: Cell<usize> = const { Cell::new(0) };
    }
    let (kinds, is_named) = (S::kinds(), |kind: &KindDef<S>| kind.table() == table);
    if !kinds.get(LAST.get()).is_some_and(is_named) {
        LAST.set(kinds.iter().position(is_named)?);
    }
    Some(LAST.get())
}

/// Returns the definition of an object's kind.
pub(crate) fn kind_of<S: Schema>(object: &S::Any) -> &'static KindDef<S> {
    &S::kinds()[object.ordinal()]
}
