//! Schemas: the object kinds of a store.
//!
//! Only the handles that a program holds name a schema or the type of an object. Everything behind them is compiled once, in this crate:
//!
//! | a program has | the store works with | which is |
//! |---|---|---|
//! | a [`Schema`] | [`SchemaDef`] | a list of kinds |
//! | a [`Kind`](kind::Kind) | [`KindDef`](kind_def::KindDef) | the constants of a table, and its functions |
//! | `Arc<Job>` | [`DynObject`] | that `Arc`, and its kind |
//! | `Table<Job>` | `dyn` [`AnyTable`](tables::AnyTable) | the methods of that table |
//!
//! Nothing here knows transactions or snapshots.

pub(crate) mod builds;
pub(crate) mod cascade;
pub(crate) mod changes;
pub(crate) mod codec;
mod declaration;
pub(crate) mod decoded;
pub(crate) mod def;
pub(crate) mod deletion_plan;
mod difference;
pub(crate) mod dyn_object;
pub(crate) mod event;
pub(crate) mod extended;
pub(crate) mod formats;
pub(crate) mod framing;
pub(crate) mod growth;
pub(crate) mod kind;
pub(crate) mod kind_def;
mod legacy;
pub(crate) mod links;
pub(crate) mod logged;
pub(crate) mod merge;
mod moved_key;
mod numbers;
mod precedents;
pub(crate) mod program;
pub(crate) mod read_back;
pub(crate) mod records;
pub(crate) mod refusal;
pub(crate) mod residue;
mod residues;
pub(crate) mod row;
mod shared_list;
pub(crate) mod tables;
pub mod targets;
pub(crate) mod unapplied;

use std::fmt;

use crate::object::TypeVisitor;
use crate::schema::def::SchemaDef;
use crate::schema::dyn_object::DynObject;
use crate::schema::framing::Framing;

/// The object kinds of a store. The [`schema!`](crate::schema!) macro implements this trait for a list of kinds.
pub trait Schema: fmt::Debug + Send + Sync + Sized + 'static {
    /// An enum with one variant for each kind.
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

    /// The frame around each encoded object in the log and in checkpoints. Set it only to match the format of another system.
    ///
    /// The store's own frame, the default, has the name of the table and the [format](crate::Encoding::FORMAT) of the object.
    const FRAMING: Option<&'static dyn Framing> = None;

    /// Returns the schema as a value: its kinds, and how to read their records.
    #[must_use]
    fn def() -> &'static SchemaDef {
        Self::Any::schema()
    }
}

/// An object of any kind of a schema, as an enum with one variant for each kind. [`schema!`](crate::schema!) implements this trait.
pub trait AnyObject<S: Schema>:
    Clone + fmt::Debug + Into<DynObject> + crate::__private::ExpiringTables + Send + Sync + 'static
{
    /// The number of kinds.
    #[doc(hidden)]
    const KINDS: usize;

    /// The number of schemas that this one extends, directly or through others.
    #[doc(hidden)]
    const BASES: u8;

    /// Implements [`DynObject::to_any`].
    #[doc(hidden)]
    fn of(object: &DynObject) -> Option<Self>;

    /// Implements [`Schema::def`].
    #[doc(hidden)]
    fn schema() -> &'static SchemaDef;

    /// For `store-cli`: visits the types of the kinds, in order.
    #[doc(hidden)]
    fn visit_types(visitor: &mut impl TypeVisitor);
}
