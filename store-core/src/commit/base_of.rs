//! Lets code that was written for one schema work on the snapshots, transactions and events of a schema that extends it.

use std::borrow::Cow;
use std::sync::Arc;

use crate::commit::write::WriteTx;
use crate::schema::Schema;
use crate::schema::event::Event;
use crate::schema::extended::Schemas;
use crate::view::snapshot::{Root, Snapshot};

/// This schema is `S`, or `S` [extends](crate::schema!#extending-a-schema) it, directly or through other schemas.
///
/// With this bound, a library works on every store that has its tables, and only the outermost function is generic. If `S` is the schema
/// itself, the conversions cost nothing.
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
    /// Within the closure, [`WriteTx::changes`] may lack the changes that were made before it.
    fn write<T>(tx: &mut WriteTx<'_, S>, write: impl FnOnce(&mut WriteTx<'_, Self>) -> T) -> T;

    /// Returns an event, if its table belongs to this schema.
    #[must_use]
    fn event(event: &Event<S>) -> Option<Cow<'_, Event<Self>>>;
}

#[diagnostic::do_not_recommend]
impl<S: Schema, B: Schema> BaseOf<S> for B
where
    Schemas: Extends<S, B>,
{
    fn view(view: Snapshot<S>) -> Snapshot<B> {
        Schemas::view(view)
    }

    fn write<T>(tx: &mut WriteTx<'_, S>, write: impl FnOnce(&mut WriteTx<'_, B>) -> T) -> T {
        Schemas::write(tx, write)
    }

    fn event(event: &Event<S>) -> Option<Cow<'_, Event<B>>> {
        Schemas::event(event)
    }
}

/// The schema `S` is `B`, or extends it. The crate of an extension can implement this for all its bases at once, but not [`BaseOf`].
pub trait Extends<S: Schema, B: Schema> {
    /// Wraps an object of `B`.
    fn wrap(object: B::Any) -> S::Any;

    /// Returns the object, if its table belongs to `B`.
    fn unwrap(object: &S::Any) -> Option<&B::Any>;

    /// Implements [`BaseOf::view`].
    #[must_use]
    fn view(view: Snapshot<S>) -> Snapshot<B> {
        let (position, tables) = (view.log_position(), view.tables_so_far().to_base());
        Snapshot::new(Arc::new(Root { position, tables })).with_state(view.has_state())
    }

    /// Implements [`BaseOf::write`].
    fn write<T>(tx: &mut WriteTx<'_, S>, write: impl FnOnce(&mut WriteTx<'_, B>) -> T) -> T {
        tx.lend(Self::wrap, write)
    }

    /// Implements [`BaseOf::event`].
    #[must_use]
    fn event(event: &Event<S>) -> Option<Cow<'_, Event<B>>> {
        let event = event.map(|object| Self::unwrap(object).cloned());
        event.map(Cow::Owned)
    }
}

impl<S: Schema> Extends<S, S> for Schemas {
    fn wrap(object: S::Any) -> S::Any {
        object
    }

    fn unwrap(object: &S::Any) -> Option<&S::Any> {
        Some(object)
    }

    fn view(view: Snapshot<S>) -> Snapshot<S> {
        view
    }

    fn write<T>(tx: &mut WriteTx<'_, S>, write: impl FnOnce(&mut WriteTx<'_, S>) -> T) -> T {
        write(tx)
    }

    fn event(event: &Event<S>) -> Option<Cow<'_, Event<S>>> {
        Some(Cow::Borrowed(event))
    }
}
