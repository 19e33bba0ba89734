//! The work on each table, without its type.

use std::io::Write as _;
use std::sync::Arc;
use std::time::SystemTime;
use std::{iter, thread};

use proposer::Version;
use proposer::ahead::Ahead;
use serde::Serialize;
use serde::de::DeserializeOwned;
use store_core::{AnyObject as _, Meta, Object, Query, Schema, Snapshot, TypeVisitor, offline};

use crate::Result;
use crate::format::{GUARD, Line, VALUE_BYTES_MAX};
use crate::json::{Derived, Encoded, Form, check_fields};

/// A thread converts about this many bytes at a time.
pub(crate) const JOB_BYTES: usize = 1 << 20;
/// Lists of flaws and of edits end after this many.
pub(crate) const LISTED_MAX: usize = 100;

type Export<S> = fn(&Snapshot<S>, &mut dyn FnMut(Lines) -> Result) -> Result;
type Flaws<S> = fn(&Snapshot<S>, &mut dyn FnMut(&[u8], String));

pub(crate) struct Table<S: Schema> {
    pub(crate) name: &'static str,
    pub(crate) format: u32,
    /// Returns the encoded size of all objects.
    pub(crate) bytes: fn(&Snapshot<S>) -> usize,
    pub(crate) export: Export<S>,
    pub(crate) import: fn(&Line<'_>, &Stamp) -> Result<Imported<S>>,
    flaws: Flaws<S>,
}

/// The lines of consecutive objects.
pub(crate) struct Lines {
    pub(crate) text: Vec<u8>,
    pub(crate) objects: usize,
    /// The sum of their fingerprints.
    pub(crate) sum: u64,
}

/// The version and the time for edited objects.
pub(crate) struct Stamp {
    /// The version of the export. An object from a later export counts as edited.
    pub(crate) exported: Version,
    pub(crate) version: Version,
    pub(crate) now: SystemTime,
}

pub(crate) struct Imported<S: Schema> {
    pub(crate) object: S::Any,
    pub(crate) fingerprint: u64,
    /// Its name, if it is edited or new.
    pub(crate) edited: Option<String>,
}

impl<S: Schema> Table<S> {
    /// Returns the tables in the order of the schema.
    pub(crate) fn all() -> Result<Vec<Self>> {
        offline::check_schema::<S>()?;
        let mut list = List(Vec::new());
        S::Any::visit_types(&mut list);
        if list.0.len() != S::kinds().len() {
            return Err("these commands need a schema that is declared with `schema!`".into());
        }
        Ok(list.0)
    }

    pub(crate) fn find<'a>(tables: &'a [Self], name: &str) -> Result<&'a Self> {
        tables
            .iter()
            .find(|table| table.name == name)
            .ok_or_else(|| {
                let names: Vec<_> = tables.iter().map(|table| table.name).collect();
                format!(
                    "there is no table `{name}`; this program has {}",
                    names.join(", ")
                )
                .into()
            })
    }

    /// Fails with a list of the duplicates and dangling references. `place` gets the ordinal and the key of each, and says where it is.
    pub(crate) fn check(
        tables: &[Self],
        state: &Snapshot<S>,
        mut place: impl FnMut(usize, &[u8]) -> String,
    ) -> Result {
        let (mut count, mut listed) = (0, Vec::new());
        for (ordinal, table) in tables.iter().enumerate() {
            (table.flaws)(state, &mut |key, what| {
                count += 1;
                listed.extend((count <= LISTED_MAX).then(|| place(ordinal, key) + &what));
            });
        }
        if count == 0 {
            return Ok(());
        }
        listed.extend((count > LISTED_MAX).then(|| format!("and {} more", count - LISTED_MAX)));
        Err(format!(
            "duplicates and dangling references: {count}\n  {}",
            listed.join("\n  ")
        )
        .into())
    }

    fn of<O: Object, F: Form<O>>() -> Self {
        Self {
            name: O::TABLE,
            format: O::FORMAT,
            bytes: |state| {
                offline::table::<S, O>(state)
                    .find(Query::all())
                    .map(|it| it.encoded_len())
                    .sum()
            },
            export: export::<S, O, F>,
            import: import::<S, O, F>,
            flaws: offline::flaws::<S, O>,
        }
    }
}

struct List<S: Schema>(Vec<Table<S>>);

impl<S: Schema> TypeVisitor for List<S> {
    fn encoded<O: Object>(&mut self) {
        self.0.push(Table::of::<O, Encoded>());
    }

    fn derived<O: Object + Serialize + DeserializeOwned>(&mut self) {
        self.0.push(Table::of::<O, Derived>());
    }
}

fn export<S: Schema, O: Object, F: Form<O>>(
    state: &Snapshot<S>,
    take: &mut dyn FnMut(Lines) -> Result,
) -> Result {
    let mut rows = offline::table::<S, O>(state).find(Query::all()).fuse();
    let mut jobs = iter::from_fn(|| {
        let (mut objects, mut bytes) = (Vec::new(), 0);
        while bytes < JOB_BYTES
            && let Some(object) = rows.next()
        {
            bytes += object.encoded_len();
            objects.push(object);
        }
        (!objects.is_empty()).then_some(move || lines::<O, F>(&objects))
    });
    thread::scope(|scope| {
        let mut ahead = Ahead::new(scope, 0);
        iter::from_fn(|| ahead.next_of(&mut jobs)).try_for_each(|lines| take(lines?))
    })
}

fn lines<O: Object, F: Form<O>>(objects: &[&Arc<O>]) -> Result<Lines> {
    let (head, mut text, mut sum) = (
        format!(
            r#"{{"table":{},"object":"#,
            serde_json::to_string(O::TABLE)?
        ),
        Vec::new(),
        0_u64,
    );
    for object in objects {
        let failed = |error| {
            format!(
                "JSON cannot represent {} exactly: {error}. Change that object, or export other tables with `--table`",
                offline::name::<O>(object)
            )
        };
        sum = sum.wrapping_add(line::<O, F>(&head, object, &mut text).map_err(failed)?);
    }
    Ok(Lines {
        text,
        objects: objects.len(),
        sum,
    })
}

/// Appends the line of an object, if an import would get the same object from it. Returns its fingerprint.
fn line<O: Object, F: Form<O>>(head: &str, object: &O, out: &mut Vec<u8>) -> Result<u64> {
    let start = out.len();
    out.extend(head.as_bytes());
    let has_large = F::write(object, out)?;
    if !offline::are_equal(
        object,
        &F::read(str::from_utf8(&out[start + head.len()..])?)?,
    ) {
        return Err("a value would change, such as a float that is not finite".into());
    }
    if has_large {
        write!(out, r#","guard":{GUARD}"#)?;
    }
    let hash = offline::fingerprint(object);
    writeln!(out, r#","hash":"{hash:016x}"}}"#)?;
    if out.len() - start > VALUE_BYTES_MAX {
        return Err(format!("its line would exceed {} MiB", VALUE_BYTES_MAX >> 20).into());
    }
    Ok(hash)
}

fn import<S: Schema, O: Object, F: Form<O>>(line: &Line<'_>, stamp: &Stamp) -> Result<Imported<S>> {
    if line.guard.is_some_and(|guard| guard != GUARD) {
        return Err("a tool has rounded the large integers of this object; edit the export with jq 1.7 or later, or with a text editor".into());
    }
    let given = line.object.get();
    let (mut object, mut kept) = (F::read(given)?, Vec::with_capacity(given.len()));
    F::write(&object, &mut kept)?;
    check_fields(given.as_bytes(), &kept)?;
    // The fingerprint needs the encoding.
    let mut stored = offline::stored::<S, O>(&object)?;
    let (fingerprint, meta) = (offline::fingerprint(&object), object.meta());
    let is_edited = line.hash.map(|hash| u64::from_str_radix(hash, 16)) != Some(Ok(fingerprint))
        || meta.version > stamp.exported;
    if is_edited {
        object.set_meta(Meta {
            version: stamp.version,
            created: meta.created.or(Some(stamp.now)),
            updated: Some(stamp.now),
        });
        stored = offline::stored::<S, O>(&object)?;
    }
    Ok(Imported {
        object: stored,
        fingerprint,
        edited: is_edited.then(|| offline::name(&object)),
    })
}
