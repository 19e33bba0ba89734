//! A schema as a value: its kinds, and what it knows about the tables of earlier releases.
//!
//! Invariant: the kinds of a base come first, so a kind has the same ordinal in every schema that has it.

use std::any::TypeId;

use crate::schema::framing::{self, Framing};
use crate::schema::kind_def::KindDef;
use crate::schema::links::Links;
use crate::schema::{Schema, builds};

/// Maximum size of a table name in bytes. Its length is stored in one byte.
const TABLE_NAME_BYTES_MAX: usize = 255;

/// The kinds of a [`Schema`], without their types. [`Schema::def`] returns it.
pub struct SchemaDef {
    pub(super) type_id: TypeId,
    kinds: Vec<&'static KindDef>,
    /// The same kinds, sorted by [`order`].
    by_name: Vec<&'static KindDef>,
    /// Those of this schema and of its bases.
    retired: Vec<&'static str>,
    pub(crate) numbered: &'static [&'static str],
    pub(crate) digest_order: &'static [&'static str],
    /// The framing of the innermost base. The tables of an extension always have the store's own.
    pub(crate) framing: Option<&'static dyn Framing>,
    links: Result<Option<Links>, String>,
}

impl SchemaDef {
    /// For [`schema!`](crate::schema!): describes a schema that lists these kinds.
    #[doc(hidden)]
    #[must_use]
    pub fn of<S: Schema>(base: Option<&Self>, own: &[&'static KindDef]) -> Self {
        let mut def = Self::new(base, own, S::RETIRED_TABLES);
        def.type_id = TypeId::of::<S>();
        def.numbered = S::NUMBERED_TABLES;
        def.digest_order = S::DIGEST_ORDER;
        def.framing = S::FRAMING;
        def
    }

    fn new(base: Option<&Self>, own: &[&'static KindDef], retired: &[&'static str]) -> Self {
        let kinds = [base.map_or(&[][..], Self::kinds), own].concat();
        let mut by_name = kinds.clone();
        by_name.sort_by_key(|kind| order(kind.table()));
        Self {
            type_id: TypeId::of::<()>(),
            links: Links::of(&kinds),
            retired: [base.map_or(&[][..], |base| &base.retired), retired].concat(),
            kinds,
            by_name,
            numbered: &[],
            digest_order: &[],
            framing: None,
        }
    }

    /// Returns the kinds, in the order in which checkpoints contain their tables.
    #[must_use]
    pub fn kinds(&self) -> &[&'static KindDef] {
        &self.kinds
    }

    /// Returns the kind with this table name.
    pub(crate) fn kind(&self, table: &str) -> Option<&'static KindDef> {
        let by_name = &self.by_name;
        let at = by_name.binary_search_by_key(&order(table), |kind| order(kind.table()));
        Some(by_name[at.ok()?])
    }

    /// Returns the name of a table that is in [`Schema::RETIRED_TABLES`] of the schema, or of one of its bases.
    pub(crate) fn retired(&self, table: &str) -> Option<&'static str> {
        self.retired.iter().copied().find(|it| *it == table)
    }

    /// Returns the references between the tables, if there are any.
    pub(crate) fn links(&self) -> Option<&Links> {
        let links = self.links.as_ref();
        links.expect("the store has checked its schema").as_ref()
    }

    /// Checks that the names of tables, and of the indexes of each table, are unique and valid, that each reference has its target, and
    /// that the framing works.
    pub(crate) fn check(&self) -> Result<(), String> {
        for (place, kind) in self.kinds.iter().enumerate() {
            let table = kind.table();
            let mut earlier = self.kinds[..place].iter();
            if let Some(first) = earlier.find(|other| other.table() == table) {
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
            if table == builds::TABLE {
                return Err(format!(
                    "the store itself uses the table name `{table}`; choose another one"
                ));
            }
            if self.retired(table).is_some() {
                return Err(format!(
                    "the table `{table}` is in use, and in `Schema::RETIRED_TABLES`"
                ));
            }
            (kind.check_indexes)()?;
            if let Some(framing) = kind.framing {
                framing::check(framing, table)?;
            }
        }
        self.links.as_ref().map(drop).map_err(String::clone)
    }
}

impl std::fmt::Debug for SchemaDef {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("SchemaDef").field(&self.kinds).finish()
    }
}

/// Each record is looked up by its name. With the length first, most comparisons read no text.
const fn order(table: &str) -> (usize, &str) {
    (table.len(), table)
}
