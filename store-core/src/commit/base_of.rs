//! Lets code that was written for one schema work on the snapshots and transactions of a schema that extends it.

use std::sync::Arc;

use crate::commit::write::WriteTx;
use crate::schema::Schema;
use crate::schema::def::SchemaDef;
use crate::schema::extended::Schemas;
use crate::view::snapshot::{AnySnapshot, Root, Snapshot};

/// This schema is `S`, or `S` [extends](crate::schema!#extending-a-schema) it, directly or through other schemas.
///
/// With this bound, a library works on every store that has its tables, and only the outermost function is generic. An [`Event`](crate::Event) needs no
/// conversion, because it names no schema.
///
/// ```
/// # use serde::{Deserialize, Serialize};
/// # use store_core::{BaseOf, CreateError, Meta, Object, Read, Schema, Store, WriteTx, schema};
/// # #[derive(Debug, Default, Serialize, Deserialize, Object)]
/// # struct Job { #[key] id: u64, meta: Meta }
/// # #[derive(Debug, Serialize, Deserialize, Object)]
/// # struct Quota { #[key] id: u64, meta: Meta }
/// schema! { struct Queue { Job } }
///
/// fn submit<S: Schema>(store: &Store<S>) -> bool
/// where
///     Queue: BaseOf<S>,
/// {
///     store.update(|tx| Queue::write(tx, add_job)).is_ok()
/// }
///
/// fn add_job(tx: &mut WriteTx<'_, Queue>) -> Result<(), CreateError> {
///     tx.create(Job::default()).map(drop)
/// }
///
/// schema! { struct Mine: Queue { Quota } }
///
/// let store = Store::<Mine>::new(proposer::Loopback::new())?;
/// assert!(submit(&store));
/// assert_eq!(Queue::view(store.view()).len::<Job>(), 1);
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[diagnostic::on_unimplemented(
    message = "the schema `{S}` does not extend `{Self}`",
    note = "declare it with `schema! {{ struct Mine: {Self} {{ … }} }}`, and list only your own tables"
)]
pub trait BaseOf<S: Schema>: Schema {
    /// Returns the tables of this schema in a snapshot.
    #[must_use]
    fn view(view: Snapshot<S>) -> Snapshot<Self>;

    /// Runs a closure on the tables of this schema in a transaction. Its changes become changes of `tx`.
    ///
    /// Within the closure, [`WriteTx::changes`] has all changes of `tx`, also those in other tables.
    fn write<T>(tx: &mut WriteTx<'_, S>, write: impl FnOnce(&mut WriteTx<'_, Self>) -> T) -> T;
}

#[diagnostic::do_not_recommend]
impl<S: Schema, B: Schema> BaseOf<S> for B
where
    Schemas: Extends<S, B>,
{
    fn view(view: Snapshot<S>) -> Snapshot<B> {
        Snapshot::of(to_base(view.any, B::def()))
    }

    fn write<T>(tx: &mut WriteTx<'_, S>, write: impl FnOnce(&mut WriteTx<'_, B>) -> T) -> T {
        write(&mut WriteTx::of(tx.draft))
    }
}

/// The schema `S` is `B`, or extends it. The crate of an extension can implement this for all its bases at once, but not [`BaseOf`].
pub trait Extends<S: Schema, B: Schema> {}

impl<S: Schema> Extends<S, S> for Schemas {}

/// Returns a snapshot that neither shows nor keeps the tables of an extension.
fn to_base(view: AnySnapshot, base: &'static SchemaDef) -> AnySnapshot {
    let Root { position, tables } = &*view.root;
    if tables.kinds().len() == base.kinds().len() {
        return view;
    }
    let (position, tables) = (*position, tables.to_base(base.kinds()));
    AnySnapshot {
        root: Arc::new(Root { position, tables }).into(),
        has_state: view.has_state,
    }
}
