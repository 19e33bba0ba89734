//! A schema as a value: its kinds, and what it knows about the tables of earlier releases.
//!
//! Invariant: the kinds of a base come first, so a kind has the same ordinal in every schema that has it.

use proposer::DecodeError;

use crate::schema::Schema;
use crate::schema::framing::{self, Framing};
use crate::schema::kind_def::KindDef;
use crate::schema::links::Links;

/// Maximum size of a table name in bytes. Its length is stored in one byte.
const TABLE_NAME_BYTES_MAX: usize = 255;

/// The kinds of a [`Schema`], without their types. [`Schema::def`] returns it.
pub struct SchemaDef {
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

    /// Whether a table is in [`Schema::RETIRED_TABLES`] of the schema, or of one of its bases.
    pub(crate) fn is_retired(&self, table: &str) -> bool {
        self.retired.contains(&table)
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
            if self.is_retired(table) {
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

    /// Lists the tables with their formats. Each has the format as four bytes, little-endian, the length of its name, and its name.
    pub(crate) fn formats(&self) -> Vec<u8> {
        let mut out = Vec::new();
        for kind in &self.kinds {
            let name = kind.table().as_bytes();
            out.extend_from_slice(&kind.format.to_le_bytes());
            // `check` has refused longer names.
            out.push(u8::try_from(name.len()).unwrap_or(u8::MAX));
            out.extend_from_slice(name);
        }
        out
    }

    /// Checks that this program can read objects of these tables.
    pub(crate) fn check_formats(&self, mut formats: &[u8]) -> Result<(), DecodeError> {
        while let Some((format, rest)) = formats.split_first_chunk() {
            let (len, rest) = rest.split_first().ok_or("a table has no name")?;
            let (name, rest) = rest
                .split_at_checked((*len).into())
                .ok_or("the name of a table is cut off")?;
            let (format, name) = (u32::from_le_bytes(*format), std::str::from_utf8(name)?);
            formats = rest;
            if self.is_retired(name) {
                continue;
            }
            let Some(kind) = self.kind(name) else {
                return Err(format!("table `{name}` is unknown").into());
            };
            if kind.format < format {
                return Err(format!(
                    "table `{name}` has format {format}, but only formats up to {} can be read",
                    kind.format
                )
                .into());
            }
        }
        Ok(())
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
