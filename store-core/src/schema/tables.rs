//! All tables of a schema: what a snapshot sees and a transaction changes.

use std::any::Any;
use std::fmt;
use std::sync::{Arc, OnceLock};

use proposer::Version;

use crate::engine::Table;
use crate::object::caught::indexing;
use crate::object::key::KeyBuf;
use crate::object::key::key_range::KeyRange;
use crate::object::{Object, key_text};
use crate::schema::deletion_plan::DeletionPlan;
use crate::schema::event::Event;
use crate::schema::kind::{Kind, KindDef};
use crate::schema::originals::{Original, Originals};
use crate::schema::row::{ObjectId, Row};
use crate::schema::shared_list::SharedList;
use crate::schema::{Schema, kind_of};

/// A table of any kind, shared between versions in which it is the same.
pub(crate) type SharedTable = Arc<CachedTable<dyn AnyTable>>;

/// Builds the table of a kind from its objects.
type Fill<S> = fn(&KindDef<S>, &[<S as Schema>::Any]) -> Result<SharedTable, String>;

/// A [`Table`] of any kind.
pub(crate) trait AnyTable: Any + Send + Sync {
    fn objects(&self) -> usize;

    fn name(&self) -> &'static str;

    /// Returns the slot of the object with this encoded primary key.
    fn slot(&self, key: &[u8]) -> Option<u32>;

    /// Returns the encoded primary key of the object in a slot.
    fn key(&self, slot: u32) -> KeyBuf;

    /// Returns that key as errors show it.
    fn key_text(&self, slot: u32) -> String;

    /// Visits the slots of the objects that have a key in an index, until `visit` returns false.
    fn visit_slots(&self, index: &'static str, key: KeyBuf, visit: &mut dyn FnMut(u32) -> bool);
}

impl<O: Object> AnyTable for Table<O> {
    fn objects(&self) -> usize {
        self.len()
    }

    fn name(&self) -> &'static str {
        O::TABLE
    }

    fn slot(&self, key: &[u8]) -> Option<u32> {
        Self::slot(self, key)
    }

    fn key(&self, slot: u32) -> KeyBuf {
        KeyBuf::of(self.row(slot).key())
    }

    fn key_text(&self, slot: u32) -> String {
        key_text(self.row(slot).key())
    }

    fn visit_slots(&self, index: &'static str, key: KeyBuf, visit: &mut dyn FnMut(u32) -> bool) {
        let table = self.view();
        table.visit_slots(
            table.catalog.position(index),
            &KeyRange::exact_bytes(key),
            visit,
        );
    }
}

/// A table with a cached digest of its content.
pub(crate) struct CachedTable<T: ?Sized> {
    digest: OnceLock<u128>,
    table: T,
}

/// Shares a table.
pub(crate) fn share(table: impl AnyTable) -> SharedTable {
    Arc::new(CachedTable {
        digest: OnceLock::new(),
        table,
    })
}

/// One table for each kind of `S`. Cloning takes constant time.
pub(crate) struct Tables<S> {
    /// Each is a `Table<O>`; the ordinal of the kind is its position. The tables of an extension may follow; see [`Tables::swap`].
    list: SharedList<SharedTable>,
    count: ObjectCount,
    pub(crate) originals: Originals,
    /// One for each cascade that portions have begun to delete.
    pub(crate) plans: Vec<DeletionPlan>,
    of: std::marker::PhantomData<fn() -> S>,
}

/// The number of objects in all tables. Each commit asks for it, and must not visit every table.
#[derive(Clone, Copy)]
struct ObjectCount {
    /// The ordinal of the table that was last returned for writing. No other table has changed since.
    written: Option<usize>,
    /// The number of objects in the other tables.
    others: usize,
}

impl ObjectCount {
    fn of(list: &[SharedTable]) -> Self {
        Self {
            written: None,
            others: list.iter().map(|shared| shared.table.objects()).sum(),
        }
    }
}

impl<S> Tables<S> {
    fn from_list(list: &[SharedTable]) -> Self {
        Self {
            list: list.into(),
            count: ObjectCount::of(list),
            originals: Originals::default(),
            plans: Vec::new(),
            of: std::marker::PhantomData,
        }
    }

    /// Returns no tables at all, as a placeholder. Reading a table of it panics.
    pub(crate) fn none() -> Self {
        Self::from_list(&[])
    }

    /// Exchanges the content with the tables of a base of `S`. A base has the first ordinals, so it finds its tables and ignores the rest.
    pub(crate) fn swap<B>(&mut self, base: &mut Tables<B>) {
        std::mem::swap(&mut self.list, &mut base.list);
        std::mem::swap(&mut self.count, &mut base.count);
        std::mem::swap(&mut self.originals, &mut base.originals);
        std::mem::swap(&mut self.plans, &mut base.plans);
    }

    pub(crate) fn id_of(&self, Row { ordinal, slot }: Row) -> ObjectId {
        ObjectId(ordinal, self.any(ordinal).key(slot).as_slice().into())
    }

    /// Returns an object, if it exists.
    pub(crate) fn row_of(&self, id: &ObjectId) -> Option<Row> {
        let (ordinal, slot) = (id.0, self.any(id.0).slot(&id.1)?);
        Some(Row { ordinal, slot })
    }

    /// Returns a table, which may also belong to an extension.
    pub(crate) fn any(&self, ordinal: usize) -> &dyn AnyTable {
        &self.list.get(ordinal).table
    }
}

impl<S: Schema> Tables<S> {
    pub(crate) fn new() -> Self {
        let mut list = Vec::new();
        for kind in S::kinds() {
            list.push((kind.new_table)());
        }
        Self::from_list(&list)
    }

    /// Builds tables from the objects of a version. `objects` has one list per kind, in the order of the kinds.
    ///
    /// # Errors
    /// If two objects of a table conflict, or an index function panics.
    pub(crate) fn filled(objects: &[Vec<S::Any>], version: Version) -> Result<Self, String> {
        Self::fill(objects, version, |kind, all| (kind.fill_table)(all))
    }

    /// Like [`Tables::filled`], but the unique indexes of a table with a conflict are relaxed.
    ///
    /// # Errors
    /// If two objects of a table have the same primary key, or a key is too long.
    pub(crate) fn filled_despite_conflicts(
        objects: &[Vec<S::Any>],
        version: Version,
    ) -> Result<Self, String> {
        Self::fill(objects, version, |kind, all| {
            (kind.fill_table)(all).or_else(|_| (kind.fill_relaxed)(all))
        })
    }

    /// Makes all relaxed indexes unique again.
    ///
    /// # Errors
    /// If two objects still have the same key.
    pub(crate) fn enforce_unique(&mut self) -> Result<(), String> {
        S::kinds()
            .iter()
            .try_for_each(|kind| (kind.enforce_unique)(self))
    }

    fn fill(objects: &[Vec<S::Any>], version: Version, fill: Fill<S>) -> Result<Self, String> {
        let mut list = Vec::new();
        for (ordinal, kind) in S::kinds().iter().enumerate() {
            let fill = &mut || fill(kind, &objects[ordinal]);
            list.push(indexing(kind.table(), version, fill)?);
        }
        Ok(Self::from_list(&list))
    }

    /// Returns only the tables of a base of `S`, for reading.
    pub(crate) fn to_base<B: Schema>(&self) -> Tables<B> {
        let list = (0..B::kinds().len()).map(|ordinal| Arc::clone(self.list.get(ordinal)));
        Tables::from_list(&list.collect::<Vec<_>>())
    }

    /// Like [`Tables::to_base`], but in constant time: the result also keeps and counts the other tables.
    pub(crate) fn seen_by_base<B: Schema>(&self) -> Tables<B> {
        Tables {
            list: self.list.clone(),
            count: self.count,
            originals: Originals::default(),
            plans: Vec::new(),
            of: std::marker::PhantomData,
        }
    }

    pub(crate) fn get<O: Kind<S>>(&self) -> &Table<O> {
        typed(self.list.get(O::ORDINAL))
    }

    /// Returns the equal object of these tables if there is one, so that two states share it. Otherwise returns the argument.
    pub(crate) fn deduplicate(&self, object: S::Any) -> S::Any {
        (kind_of::<S>(&object).equal_in)(self, &object).unwrap_or(object)
    }

    /// Returns the changes that lead from these tables to others.
    pub(crate) fn difference_to(&self, after: &Self) -> Vec<Event<S>> {
        let mut changes = Vec::new();
        for kind in S::kinds() {
            (kind.difference)(self, after, &mut changes);
        }
        changes
    }

    /// Returns the total number of objects.
    pub(crate) fn objects(&self) -> usize {
        let ObjectCount { written, others } = self.count;
        others + written.map_or(0, |ordinal| self.list.get(ordinal).table.objects())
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
        *self.list.get(ordinal).digest.get_or_init(compute)
    }

    /// Returns a table for writing. Other clones are not affected.
    pub(crate) fn get_mut<O: Kind<S>>(&mut self) -> &mut Table<O> {
        if self.count.written != Some(O::ORDINAL) {
            self.count = ObjectCount {
                written: Some(O::ORDINAL),
                others: self.objects() - self.get::<O>().len(),
            };
        }
        let shared = self.list.get_mut(O::ORDINAL);
        if Arc::strong_count(shared) > 1 {
            *shared = fork::<S, O>(shared);
        }
        let cached = Arc::get_mut(shared).expect("only this set owns the table now");
        cached.digest.take();
        let table: &mut dyn Any = &mut cached.table;
        table.downcast_mut().expect(OF_ITS_KIND)
    }
}

#[inline(never)]
fn fork<S: Schema, O: Kind<S>>(shared: &SharedTable) -> SharedTable {
    share(typed::<S, O>(shared).clone())
}

const OF_ITS_KIND: &str = "the ordinal of a kind is its position in Schema::kinds";

fn typed<S: Schema, O: Kind<S>>(shared: &SharedTable) -> &Table<O> {
    let table: &dyn Any = &shared.table;
    table.downcast_ref().expect(OF_ITS_KIND)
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
            count: self.count,
            originals: self.originals.clone(),
            plans: self.plans.clone(),
            of: self.of,
        }
    }
}
