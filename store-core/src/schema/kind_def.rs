//! A kind as a value: its constants, and the functions that need its type.
//!
//! Each program compiles these functions for each of its tables, so they only pass a call on. Logic belongs to their callers.

use std::any::{TypeId, type_name};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use proposer::DecodeError;
use store_btree::ArcType;

use crate::engine::read_ahead::{self, Part};
use crate::engine::{Table, TableDef};
use crate::object::Object;
use crate::object::caught::caught;
use crate::object::error::{CreateError, RuleError, Unreadable};
use crate::object::fit::reading::Misfit;
use crate::object::key::key_set::with_key_sets;
use crate::object::meta::Meta;
use crate::object::nesting::with_stack_for;
use crate::object::purpose;
use crate::object::query::candidate::Catalog;
use crate::object::reference::{Reference, References};
use crate::schema::dyn_object::DynObject;
use crate::schema::framing::Framing;
use crate::schema::kind::{Checked, Kind, Rules};
use crate::schema::tables::{SharedTable, StateView, Tables, share};
use crate::schema::{AnyObject as _, Schema};

type CheckRules = fn(&Checked<'_, DynObject>, &Tables) -> Result<(), RuleError>;
type IndexKeys = fn(usize, &DynObject, Option<&DynObject>, &mut dyn FnMut(&[u8]));

/// A table of a schema, without the type of its objects.
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub struct KindDef {
    table: &'static str,
    pub(crate) ordinal: usize,
    pub(crate) format: u32,
    /// The number of bases of the schema that lists the table.
    pub(crate) level: u8,
    /// `None` stands for the store's own.
    pub(crate) framing: Option<&'static dyn Framing>,
    pub(super) key_field: &'static str,
    pub(super) converted_formats: &'static [u32],
    pub(super) dropped_fields: &'static [&'static str],
    /// Set once this process has decoded a record with a stowed value.
    pub(super) has_stowed: AtomicBool,
    pub(crate) is_exact: bool,
    /// Whether the kind has `#[derive(Object)]`.
    pub(crate) is_derived: bool,
    pub(crate) is_outside_quota: bool,
    /// Whether the fields of an object can have memory of their own.
    pub(crate) owns_memory: bool,
    pub(super) type_id: TypeId,
    pub(super) type_name: fn() -> &'static str,

    pub(crate) check_rules: CheckRules,
    pub(super) check_indexes: fn() -> Result<(), String>,
    pub(super) references: fn() -> Vec<Reference>,
    /// Returns the declared indexes.
    pub(crate) catalog: fn() -> &'static (dyn Catalog + Sync),
    pub(crate) object_type: fn() -> &'static ObjectType,
    pub(super) new_table: fn() -> SharedTable,
    pub(super) fill_table: fn(&[DynObject], Indexing) -> Result<SharedTable, CreateError>,

    pub(super) erased: fn(&DynObject) -> &dyn crate::object::erased::Erased,
    pub(super) holders: fn(&DynObject) -> usize,
    /// Needs an object that nothing else holds.
    pub(super) set_meta: fn(&mut DynObject, Meta),
    pub(super) tombstone: fn(&DynObject) -> Option<DynObject>,
    pub(super) read_ahead: fn(&DynObject, Part),
    /// Visits the keys of an object in a declared index, and those of its previous state if they differ.
    pub(super) index_keys: IndexKeys,
    pub(super) has_overlong_key: fn(&DynObject) -> bool,
    decode: fn(u32, &[u8]) -> Result<DynObject, DecodeError>,
}

/// The indexes that a new table gets.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Indexing {
    /// The declared ones.
    Enforced,
    /// The same, but the unique ones accept duplicates.
    Relaxed,
    /// None, until [`Tables::build_indexes`].
    Deferred,
}

/// A kind, with what a [`DynObject`] needs to hold its objects. [`schema!`](crate::schema!) makes one for each table.
#[derive(Debug)]
pub struct ObjectType(pub(super) ArcType<KindDef>);

impl ObjectType {
    /// Describes the kind `O` of the schema that lists it.
    #[must_use]
    pub const fn of<S: Schema, O: Kind<S> + Rules<S>>() -> Self {
        let level = S::Any::BASES;
        Self(ArcType::of::<O>(KindDef {
            table: O::TABLE,
            ordinal: O::ORDINAL,
            format: O::FORMAT,
            level,
            framing: if level == 0 { S::FRAMING } else { None },
            key_field: O::KEY_FIELD,
            converted_formats: O::CONVERTED_FORMATS,
            dropped_fields: O::DROPPED_FIELDS,
            has_stowed: AtomicBool::new(false),
            is_exact: O::ENCODING_IS_EXACT,
            is_derived: O::IS_DERIVED,
            is_outside_quota: O::IS_OUTSIDE_QUOTA,
            owns_memory: std::mem::needs_drop::<O>(),
            type_id: TypeId::of::<O>(),
            type_name: type_name::<O>,
            check_rules: |change, tables| {
                let change = change.map(|object| &**object.typed::<O>());
                O::check(&change, &StateView::of(tables))
            },
            check_indexes: || O::table().check(),
            references: References::<O>::declared,
            catalog: || O::table(),
            object_type: O::object_type,
            new_table: || share(Table::with(O::table().clone()), O::object_type()),
            fill_table: fill_table::<S, O>,
            erased: |object| &**object.typed::<O>(),
            holders: |object| Arc::strong_count(object.typed::<O>()),
            set_meta: |object, meta| object.unshared::<O>().set_meta(meta),
            tombstone: |object| {
                let tombstone = object.typed::<O>().tombstone()?;
                Some(DynObject::new::<S, O>(Arc::new(tombstone)))
            },
            read_ahead: |object, part| read_ahead::of_object::<O>(object.typed::<O>(), part),
            index_keys: |index, new, old, visit| index_keys(O::table(), index, new, old, visit),
            has_overlong_key: |object| O::table().has_overlong_key(object.typed::<O>()),
            decode: |format, bytes| {
                let object = if format == O::FORMAT {
                    O::decode(bytes)
                } else {
                    O::decode_older(format, bytes)
                };
                Ok(DynObject::new::<S, O>(Arc::new(object?)))
            },
        }))
    }

    /// Returns the kind.
    #[must_use]
    pub const fn kind(&self) -> &KindDef {
        self.0.description()
    }
}

impl KindDef {
    /// Returns the table's name.
    #[must_use]
    pub const fn table(&self) -> &'static str {
        self.table
    }

    /// For `store-service`: returns the table's format.
    #[doc(hidden)]
    #[must_use]
    pub const fn format(&self) -> u32 {
        self.format
    }

    /// For `store-service`: returns the type of the table's objects, if it has `#[derive(Object)]`.
    #[doc(hidden)]
    #[must_use]
    pub fn derived_type(&self) -> Option<TypeId> {
        self.is_derived.then_some(self.type_id)
    }

    /// For `store-service`: converts an encoded object from a format to the current one.
    ///
    /// # Errors
    /// If the store could not read the object either.
    #[doc(hidden)]
    pub fn convert(&self, format: u32, bytes: &[u8]) -> Result<Vec<u8>, DecodeError> {
        let object = self.decode(format, bytes)?;
        let mut out = Vec::new();
        object.erased().encode_checked(&mut out)?;
        Ok(out)
    }

    /// Whether an object that was decoded from a record may have a stowed value.
    pub(super) fn may_have_stowed(&self) -> bool {
        self.is_derived && self.has_stowed.load(Ordering::Relaxed)
    }

    /// Returns the path of a misfit after the name of this table.
    pub(crate) fn path_of(&self, misfit: &Misfit) -> String {
        format!("{}.{}", self.table, misfit.path)
    }

    /// Decodes an object of this format or an earlier one. A panic of the program's decoder becomes an error.
    pub(crate) fn decode(&self, format: u32, bytes: &[u8]) -> Result<DynObject, DecodeError> {
        if format > self.format {
            return Err(format!(
                "an object of table `{}` has format {format}, this program reads formats up to {}: a later version of the program \
                 wrote it. If you have removed or lowered the table's `format`, put it back",
                self.table, self.format
            )
            .into());
        }
        let decode = || purpose::decoding(|| (self.decode)(format, bytes));
        // The encoding of another system is no `MessagePack`, so neither its depth nor our advice on changing a table applies.
        let is_foreign = self.framing.is_some() && !self.is_derived;
        if is_foreign {
            return caught(decode);
        }
        caught(|| with_stack_for(bytes, decode)).map_err(|cause| {
            let converted = self.converted_formats.contains(&format).then_some(format);
            Unreadable::new(self.table, self.key_field, converted, bytes, cause).into()
        })
    }
}

impl fmt::Debug for KindDef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("KindDef").field(&self.table).finish()
    }
}

fn fill_table<S: Schema, O: Kind<S>>(
    objects: &[DynObject],
    mode: Indexing,
) -> Result<SharedTable, CreateError> {
    let def = match mode {
        Indexing::Enforced => O::table().clone(),
        Indexing::Relaxed => O::table().relaxed(),
        Indexing::Deferred => TableDef::without_indexes(),
    };
    let table = Table::fill(def, objects.len(), &|at| objects[at].typed())?;
    Ok(share(table, O::object_type()))
}

fn index_keys<O: Object>(
    table: &TableDef<O>,
    index: usize,
    new: &DynObject,
    old: Option<&DynObject>,
    visit: &mut dyn FnMut(&[u8]),
) {
    let Some(index) = table.indexes().get(index) else {
        return;
    };
    let new = new.typed::<O>();
    with_key_sets(|keys, old_keys| {
        index.fill_keys(new, keys);
        keys.visit(visit);
        let Some(old) = old else { return };
        if (index.is_unchanged)(old.typed::<O>(), new) {
            return;
        }
        index.fill_keys(old.typed::<O>(), old_keys);
        if !old_keys.is_same(keys) {
            old_keys.visit(visit);
        }
    });
}
