//! The methods of a table, for code that does not know the type of its objects.

use std::any::Any;
use std::mem;
use std::sync::Arc;

use proposer::Version;

use super::{OF_ITS_KIND, SharedTable, share_with};
use crate::engine::read_ahead::{self, Part, Stage};
use crate::engine::{Share, Table, TableDef, TableView};
use crate::object::error::{CreateError, UpdateError};
use crate::object::index::IndexDef;
use crate::object::key::KeyBuf;
use crate::object::key::key_range::KeyRange;
use crate::object::{Object, key_text};
use crate::schema::dyn_object::DynObject;
use crate::schema::kind_def::ObjectType;
use crate::schema::residues::Residues;

/// A [`Table`] of any kind. Its methods take only objects and tables of that kind. Those without a comment are methods of `Table`.
pub(crate) trait AnyTable: Any + Send + Sync {
    fn len(&self) -> usize;

    fn name(&self) -> &'static str;

    /// Returns the slot of the object with this encoded primary key.
    fn slot(&self, key: &[u8]) -> Option<u32>;

    /// Returns the slot of the object that has the primary key of this one.
    fn slot_of(&self, object: &DynObject) -> Option<u32>;

    /// Returns the object in a slot.
    fn object(&self, slot: u32) -> DynObject;

    /// Returns the [address](DynObject::address) of that object, without loading it. `None` if the slot is free.
    fn address(&self, slot: u32) -> Option<usize>;

    /// Returns the encoded primary key of the object in a slot.
    fn key(&self, slot: u32) -> KeyBuf;

    /// Returns that key as errors show it.
    fn key_text(&self, slot: u32) -> String;

    fn view(&self) -> TableView<'_>;

    /// Visits a share of the objects with their slots, in the order of their primary keys.
    fn scan(&self, share: Share, visit: &mut dyn FnMut(u32, DynObject));

    fn read_ahead(&self, object: &DynObject, stage: Stage);

    fn holds_unique_key_of(&self, object: &DynObject) -> bool;

    /// Begins a new version of the table, with these residues.
    fn fork(&self, residues: Residues) -> SharedTable;

    fn insert(&mut self, object: &DynObject) -> Result<(), CreateError>;

    /// Returns the old object.
    fn replace_in(
        &mut self,
        slot: Option<u32>,
        object: &DynObject,
        given: Option<Version>,
    ) -> Result<DynObject, UpdateError>;

    fn remove_from(&mut self, slot: u32) -> DynObject;

    fn has_relaxed_index(&self) -> bool;

    /// Lets the unique indexes accept duplicates. Returns whether there were any such indexes.
    fn relax_unique(&mut self) -> bool;

    /// Makes the relaxed indexes unique again.
    fn enforce_unique(&mut self) -> Result<(), CreateError>;

    fn has_indexes_of(&self, other: &dyn AnyTable) -> bool;

    fn adopt_indexes(&mut self, other: &dyn AnyTable) -> Result<(), CreateError>;

    fn collect(&self);

    fn check_invariants(&self);
}

impl dyn AnyTable {
    /// Returns the object that has the primary key of this one.
    pub(crate) fn with_key_of(&self, object: &DynObject) -> Option<DynObject> {
        Some(self.object(self.slot_of(object)?))
    }

    /// Visits the slots of the objects that have a key in an index, until `visit` returns false.
    pub(crate) fn visit_slots(
        &self,
        index: &'static str,
        key: KeyBuf,
        visit: &mut dyn FnMut(u32) -> bool,
    ) {
        let table = self.view();
        let index = table.catalog.position(index);
        table.visit_slots(index, &KeyRange::exact_bytes(key), visit);
    }
}

pub(super) struct TableOf<O: Object> {
    pub(super) table: Table<O>,
    pub(super) of: &'static ObjectType,
}

impl<O: Object> TableOf<O> {
    fn def_of(other: &dyn Any) -> &TableDef<O> {
        let other: &Self = other.downcast_ref().expect(OF_ITS_KIND);
        other.table.def()
    }
}

impl<O: Object> AnyTable for TableOf<O> {
    fn len(&self) -> usize {
        self.table.len()
    }

    fn name(&self) -> &'static str {
        O::TABLE
    }

    fn slot(&self, key: &[u8]) -> Option<u32> {
        self.table.slot(key)
    }

    fn slot_of(&self, object: &DynObject) -> Option<u32> {
        self.table.slot_of(object.typed::<O>().key())
    }

    fn object(&self, slot: u32) -> DynObject {
        DynObject::with(self.of, Arc::clone(self.table.row(slot)))
    }

    fn address(&self, slot: u32) -> Option<usize> {
        Some(Arc::as_ptr(self.table.find_row(slot)?).addr())
    }

    fn key(&self, slot: u32) -> KeyBuf {
        KeyBuf::of(self.table.row(slot).key())
    }

    fn key_text(&self, slot: u32) -> String {
        key_text(self.table.row(slot).key())
    }

    fn view(&self) -> TableView<'_> {
        self.table.view()
    }

    fn scan(&self, share: Share, visit: &mut dyn FnMut(u32, DynObject)) {
        // Visitors encode or hash whole objects, whose strings lie anywhere in memory after many updates.
        // So each object waits in a short queue while the processor loads its struct, and then its strings.
        const WAIT: usize = 16;
        let (mut queue, mut at) = ([None::<(u32, &Arc<O>)>; WAIT], 0);
        let mut push = |object| {
            at = (at + 1) % WAIT;
            if let Some((_, halfway)) = queue[(at + WAIT / 2) % WAIT] {
                read_ahead::of_object::<O>(halfway, Part::Strings);
            }
            if let Some((slot, oldest)) = mem::replace(&mut queue[at], object) {
                visit(slot, DynObject::with(self.of, Arc::clone(oldest)));
            }
        };
        self.table.for_each_row_of(share, &mut |slot, object| {
            read_ahead::of_object::<O>(object, Part::Struct);
            push(Some((slot, object)));
        });
        for _ in 0..WAIT {
            push(None);
        }
    }

    fn read_ahead(&self, object: &DynObject, stage: Stage) {
        self.table.read_ahead(object.typed::<O>(), stage);
    }

    fn holds_unique_key_of(&self, object: &DynObject) -> bool {
        self.table.holds_unique_key_of(object.typed::<O>())
    }

    fn fork(&self, residues: Residues) -> SharedTable {
        share_with(self.table.clone(), self.of, residues)
    }

    fn insert(&mut self, object: &DynObject) -> Result<(), CreateError> {
        let object = object.typed::<O>();
        let inserted = self.table.insert(object);
        inserted.map_err(|refusal| refusal.on_create(object))
    }

    fn replace_in(
        &mut self,
        slot: Option<u32>,
        object: &DynObject,
        given: Option<Version>,
    ) -> Result<DynObject, UpdateError> {
        let object = object.typed::<O>();
        match self.table.replace_in(slot, object, given) {
            Ok(old) => Ok(DynObject::with(self.of, old)),
            Err(refusal) => Err(refusal.on_update(object)),
        }
    }

    fn remove_from(&mut self, slot: u32) -> DynObject {
        DynObject::with(self.of, self.table.remove_from(slot))
    }

    fn has_relaxed_index(&self) -> bool {
        let mut indexes = self.table.def().indexes().iter();
        indexes.any(|index| index.is_relaxed)
    }

    fn relax_unique(&mut self) -> bool {
        matches!(self.table.replace_indexes(IndexDef::relaxed), Ok(true))
    }

    fn enforce_unique(&mut self) -> Result<(), CreateError> {
        self.table.replace_indexes(IndexDef::enforced).map(drop)
    }

    fn has_indexes_of(&self, other: &dyn AnyTable) -> bool {
        self.table.has_indexes_of(Self::def_of(other))
    }

    fn adopt_indexes(&mut self, other: &dyn AnyTable) -> Result<(), CreateError> {
        self.table.adopt_indexes(Self::def_of(other))
    }

    fn collect(&self) {
        self.table.collect();
    }

    fn check_invariants(&self) {
        self.table.check_invariants();
    }
}
