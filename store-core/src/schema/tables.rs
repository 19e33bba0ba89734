//! All tables of a schema: what a snapshot sees and a transaction changes.

use std::any::Any;
use std::fmt;
use std::sync::{Arc, OnceLock};

use smallvec::SmallVec;

use crate::engine::Table;
use crate::schema::event::Event;
use crate::schema::kind::{Kind, KindDef};
use crate::schema::originals::{Original, Originals};
use crate::schema::{Schema, kind_of};

/// A table of any kind, shared between versions in which it is the same.
pub(crate) type SharedTable = Arc<CachedTable<dyn Any + Send + Sync>>;

/// A table with a cached digest of its content.
pub(crate) struct CachedTable<T: ?Sized> {
    digest: OnceLock<u128>,
    table: T,
}

/// Shares a table.
pub(crate) fn share(table: impl Any + Send + Sync) -> SharedTable {
    Arc::new(CachedTable {
        digest: OnceLock::new(),
        table,
    })
}

/// One table for each kind of `S`. Cloning is linear in the number of kinds, not of objects.
pub(crate) struct Tables<S: Schema> {
    /// Each is a `Table<O>`; the ordinal of the kind is its position. The tables of an extension may follow; see [`Tables::swap`].
    list: SmallVec<[SharedTable; 4]>,
    pub(crate) originals: Originals,
    of: std::marker::PhantomData<fn() -> S>,
}

impl<S: Schema> Tables<S> {
    pub(crate) fn new() -> Self {
        Self {
            list: S::kinds().iter().map(|kind| (kind.new_table)()).collect(),
            originals: Originals::default(),
            of: std::marker::PhantomData,
        }
    }

    /// Builds tables from objects. `objects` has one list per kind, in the order of the kinds.
    ///
    /// # Errors
    /// If two objects of a table conflict.
    pub(crate) fn filled(objects: &[Vec<S::Any>]) -> Result<Self, String> {
        Self::fill(objects, |kind, all| (kind.fill_table)(all))
    }

    /// Like [`Tables::filled`], but a table with a conflict gets no unique indexes.
    ///
    /// # Errors
    /// If two objects of a table have the same primary key, or a key is too long.
    pub(crate) fn filled_despite_conflicts(objects: &[Vec<S::Any>]) -> Result<Self, String> {
        Self::fill(objects, |kind, all| {
            (kind.fill_table)(all).or_else(|_| (kind.fill_without_unique)(all))
        })
    }

    fn fill(
        objects: &[Vec<S::Any>],
        fill: impl Fn(&KindDef<S>, &[S::Any]) -> Result<SharedTable, String>,
    ) -> Result<Self, String> {
        let tables = S::kinds().iter().zip(objects);
        let list: Result<_, _> = tables.map(|(kind, all)| fill(kind, all)).collect();
        Ok(Self {
            list: list?,
            originals: Originals::default(),
            of: std::marker::PhantomData,
        })
    }

    /// Returns no tables at all, for [`Tables::swap`].
    pub(crate) fn none() -> Self {
        Self {
            list: SmallVec::new(),
            originals: Originals::default(),
            of: std::marker::PhantomData,
        }
    }

    /// Exchanges the content with the tables of a base of `S`. A base has the first ordinals, so it finds its tables and ignores the rest.
    pub(crate) fn swap<B: Schema>(&mut self, base: &mut Tables<B>) {
        std::mem::swap(&mut self.list, &mut base.list);
        std::mem::swap(&mut self.originals, &mut base.originals);
    }

    /// Returns the tables of a base of `S`, for reading.
    pub(crate) fn to_base<B: Schema>(&self) -> Tables<B> {
        Tables {
            list: self.list[..B::kinds().len()].iter().cloned().collect(),
            ..Tables::none()
        }
    }

    pub(crate) fn get<O: Kind<S>>(&self) -> &Table<O> {
        typed(&self.list[O::ORDINAL])
    }

    /// Returns the total number of objects.
    pub(crate) fn objects(&self) -> usize {
        S::kinds().iter().map(|kind| (kind.len)(self)).sum()
    }

    /// Keeps the originals in step with a change. `original` is `None` if the change has the current format.
    pub(crate) fn track_original(&mut self, change: &Event<S>, original: Option<Arc<Original>>) {
        let ordinal = change.ordinal();
        match (change, original) {
            (Event::Deleted(object), _) => self
                .originals
                .remove(ordinal, || (kind_of::<S>(object).key)(object)),
            (_, Some(original)) => self.originals.put(ordinal, original),
            (_, None) => self.originals.clear(ordinal),
        }
    }

    /// Returns the digest of a table. Calls `compute` if it is not cached.
    pub(crate) fn digest(&self, ordinal: usize, compute: impl FnOnce() -> u128) -> u128 {
        *self.list[ordinal].digest.get_or_init(compute)
    }

    /// Returns a table for writing. Other clones are not affected.
    pub(crate) fn get_mut<O: Kind<S>>(&mut self) -> &mut Table<O> {
        let shared = &mut self.list[O::ORDINAL];
        if Arc::strong_count(shared) > 1 {
            *shared = fork::<S, O>(shared);
        }
        let cached = Arc::get_mut(shared).expect("only this set owns the table now");
        cached.digest.take();
        cached.table.downcast_mut().expect(OF_ITS_KIND)
    }
}

#[inline(never)]
fn fork<S: Schema, O: Kind<S>>(shared: &SharedTable) -> SharedTable {
    share(typed::<S, O>(shared).clone())
}

const OF_ITS_KIND: &str = "the ordinal of a kind is its position in Schema::kinds";

fn typed<S: Schema, O: Kind<S>>(shared: &SharedTable) -> &Table<O> {
    shared.table.downcast_ref().expect(OF_ITS_KIND)
}

/// All tables of one state. Read them with the methods of [`Read`](crate::Read).
pub struct StateView<'a, S: Schema>(pub(crate) &'a Tables<S>);

impl<S: Schema> fmt::Debug for StateView<'_, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("StateView")
    }
}

impl<S: Schema> Clone for Tables<S> {
    fn clone(&self) -> Self {
        Self {
            list: self.list.clone(),
            originals: self.originals.clone(),
            of: self.of,
        }
    }
}
