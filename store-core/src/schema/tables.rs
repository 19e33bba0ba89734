//! All tables of a schema: what a snapshot sees and a transaction changes.

mod any_table;
mod indexes;
mod records;

use std::any::Any;
use std::fmt;
use std::marker::PhantomData;
use std::sync::{Arc, OnceLock};

use proposer::Version;

pub(crate) use self::any_table::AnyTable;
use self::any_table::TableOf;
use crate::engine::{Share, Table};
use crate::object::Object;
use crate::object::caught::indexing;
use crate::object::error::CreateError;
use crate::schema::Schema;
use crate::schema::builds::Builds;
use crate::schema::deletion_plan::DeletionPlan;
use crate::schema::dyn_object::DynObject;
use crate::schema::kind::Kind;
use crate::schema::kind_def::{Indexing, KindDef, ObjectType};
use crate::schema::residues::Residues;
use crate::schema::row::{ObjectId, Row};
use crate::schema::shared_list::SharedList;
use crate::schema::unapplied::unapplied;

/// A table of any kind, shared between versions in which it is the same.
pub(crate) type SharedTable = Arc<CachedTable<dyn AnyTable>>;

/// The kinds of a schema.
pub(crate) type Kinds = &'static [&'static KindDef];

/// A table with a cached digest of its content, and with what reproduces the records of its objects.
pub(crate) struct CachedTable<T: ?Sized> {
    digest: OnceLock<u128>,
    residues: Residues,
    table: T,
}

/// Shares a table.
pub(super) fn share<O: Object>(table: Table<O>, of: &'static ObjectType) -> SharedTable {
    share_with(table, of, Residues::default())
}

fn share_with<O: Object>(
    table: Table<O>,
    of: &'static ObjectType,
    residues: Residues,
) -> SharedTable {
    Arc::new(CachedTable {
        digest: OnceLock::new(),
        residues,
        table: TableOf { table, of },
    })
}

/// One table for each kind of a schema. Cloning takes constant time.
#[derive(Clone)]
pub(crate) struct Tables {
    kinds: Kinds,
    /// The ordinal of a kind is the position of its table.
    list: SharedList<SharedTable>,
    count: ObjectCount,
    pub(crate) builds: Option<Arc<Builds>>,
    /// The number of objects that each retired table had in the checkpoint and the log.
    pub(crate) retired: Vec<(&'static str, usize)>,
    /// One for each cascade that portions have begun to delete.
    pub(crate) plans: Vec<DeletionPlan>,
}

/// The number of objects in all tables. Each commit asks for it, and must not visit every table.
#[derive(Clone, Copy)]
struct ObjectCount {
    /// The ordinal of the table that was last returned for writing. No other table has changed since.
    written: Option<usize>,
    /// The number of objects in the other tables.
    others: usize,
}

impl Tables {
    pub(crate) fn new(kinds: Kinds) -> Self {
        let list: Vec<_> = kinds.iter().map(|kind| (kind.new_table)()).collect();
        Self::from_list(kinds, &list)
    }

    fn from_list(kinds: Kinds, list: &[SharedTable]) -> Self {
        Self {
            kinds,
            list: list.into(),
            count: ObjectCount {
                written: None,
                others: list.iter().map(|shared| shared.table.len()).sum(),
            },
            builds: None,
            retired: Vec::new(),
            plans: Vec::new(),
        }
    }

    /// Builds tables from the objects of a version. `objects` has one list per kind, in the order of the kinds.
    ///
    /// With [`Indexing::Relaxed`], only a table with a conflict gets relaxed indexes.
    ///
    /// # Errors
    /// If two objects of a table conflict, a key is too long, or an index function panics.
    pub(crate) fn filled(
        kinds: Kinds,
        objects: &[Vec<DynObject>],
        version: Version,
        mode: Indexing,
    ) -> Result<Self, String> {
        let mut list = Vec::new();
        for (kind, objects) in kinds.iter().zip(objects) {
            let fill = &mut || {
                let fill = |mode| (kind.fill_table)(objects, mode);
                let table = match mode {
                    Indexing::Relaxed => fill(Indexing::Enforced).or_else(|_| fill(mode)),
                    Indexing::Enforced | Indexing::Deferred => fill(mode),
                };
                table.map_err(|error| unfilled(error, objects))
            };
            list.push(indexing(kind.table(), version, fill)?);
        }
        Ok(Self::from_list(kinds, &list))
    }

    /// Returns only the tables of a base, which has the first ordinals.
    pub(crate) fn to_base(&self, kinds: Kinds) -> Self {
        let list = (0..kinds.len()).map(|ordinal| Arc::clone(self.list.get(ordinal)));
        Self::from_list(kinds, &list.collect::<Vec<_>>())
    }

    pub(crate) const fn kinds(&self) -> Kinds {
        self.kinds
    }

    /// Returns the tables in the order of the schema.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &dyn AnyTable> {
        (0..self.kinds.len()).map(|ordinal| self.any(ordinal))
    }

    #[inline]
    pub(crate) fn any(&self, ordinal: usize) -> &dyn AnyTable {
        &self.list.get(ordinal).table
    }

    /// Returns a table for writing. Other clones are not affected.
    pub(crate) fn any_mut(&mut self, ordinal: usize) -> &mut dyn AnyTable {
        &mut self.cached_mut(ordinal).table
    }

    #[inline]
    fn cached_mut(&mut self, ordinal: usize) -> &mut CachedTable<dyn AnyTable> {
        if self.count.written != Some(ordinal) {
            self.count = ObjectCount {
                written: Some(ordinal),
                others: self.objects() - self.any(ordinal).len(),
            };
        }
        let shared = self.list.get_mut(ordinal);
        if Arc::strong_count(shared) > 1 {
            *shared = shared.table.fork(shared.residues.clone());
        }
        let cached = Arc::get_mut(shared).expect("only this set owns the table now");
        cached.digest.take();
        cached
    }

    #[inline]
    pub(crate) fn get<O: Object>(&self, ordinal: usize) -> &Table<O> {
        let table: &dyn Any = self.any(ordinal);
        let table: &TableOf<O> = table.downcast_ref().expect(OF_ITS_KIND);
        &table.table
    }

    /// Like [`Tables::any_mut`], with the type of the table.
    pub(crate) fn get_mut<O: Object>(&mut self, ordinal: usize) -> &mut Table<O> {
        let table: &mut dyn Any = self.any_mut(ordinal);
        let table: &mut TableOf<O> = table.downcast_mut().expect(OF_ITS_KIND);
        &mut table.table
    }

    pub(crate) fn object(&self, Row { ordinal, slot }: Row) -> DynObject {
        self.any(ordinal).object(slot)
    }

    pub(crate) fn id_of(&self, Row { ordinal, slot }: Row) -> ObjectId {
        ObjectId(ordinal, self.any(ordinal).key(slot).as_slice().into())
    }

    /// Returns an object, if it exists.
    pub(crate) fn row_of(&self, id: &ObjectId) -> Option<Row> {
        let (ordinal, slot) = (id.0, self.any(id.0).slot(&id.1)?);
        Some(Row { ordinal, slot })
    }

    /// Visits every object with its slot: table by table in schema order, by primary key within a table.
    pub(crate) fn for_each(&self, visit: &mut dyn FnMut(u32, DynObject)) {
        for table in self.iter() {
            table.scan(Share::ALL, visit);
        }
    }

    /// Returns the total number of objects.
    pub(crate) fn objects(&self) -> usize {
        let ObjectCount { written, others } = self.count;
        others + written.map_or(0, |ordinal| self.any(ordinal).len())
    }

    /// Replaces a table by that of another state.
    pub(crate) fn share_table(&mut self, ordinal: usize, from: &Self) {
        // It counts the objects of the other tables.
        self.cached_mut(ordinal);
        *self.list.get_mut(ordinal) = Arc::clone(from.list.get(ordinal));
    }

    /// Returns the digest of a table. Calls `compute` if it is not cached.
    pub(crate) fn digest(&self, ordinal: usize, compute: impl FnOnce() -> u128) -> u128 {
        *self.list.get(ordinal).digest.get_or_init(compute)
    }

    /// Checks the invariants of all tables by reading everything.
    pub(crate) fn check_invariants(&self) {
        for table in self.iter() {
            table.check_invariants();
        }
        assert_eq!(
            self.objects(),
            self.iter().map(AnyTable::len).sum::<usize>(),
            "the number of objects is the sum of all tables"
        );
    }
}

const OF_ITS_KIND: &str = "the ordinal of a kind is the position of its table";

/// Says why these objects do not make a table.
fn unfilled(error: CreateError, objects: &[DynObject]) -> String {
    let is_too_long = matches!(error, CreateError::KeyTooLong { .. });
    let is_refused = |object: &&DynObject| is_too_long && (object.kind().has_overlong_key)(object);
    let refused = objects.iter().find(is_refused);
    unapplied(&error.into(), refused.map(|it| it.erased().key_text()))
}

/// All tables of one state. Read them with the methods of [`Read`](crate::Read).
pub struct StateView<'a, S: Schema>(pub(crate) &'a Tables, PhantomData<fn() -> S>);

impl<'a, S: Schema> StateView<'a, S> {
    /// The tables may be those of an extension of `S`.
    #[inline]
    pub(crate) const fn of(tables: &'a Tables) -> Self {
        Self(tables, PhantomData)
    }

    #[inline]
    pub(crate) fn table<O: Kind<S>>(&self) -> &'a Table<O> {
        self.0.get(O::ORDINAL)
    }
}

impl<S: Schema> fmt::Debug for StateView<'_, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("StateView")
    }
}
