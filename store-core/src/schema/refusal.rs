//! Says why a build may not use stored records, and what to write so that it may.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crate::object::excerpt::excerpt;
use crate::object::fit::path;
use crate::object::fit::reading::Fault;
use crate::schema::builds::Builds;
use crate::schema::dyn_object::DynObject;
use crate::schema::kind_def::KindDef;
use crate::schema::residue::Residue;

/// The environment variable that lists the fields to keep.
pub(crate) const KEEP_VARIABLE: &str = "STATEHOUSE_KEEP_FIELDS";

/// A refusal explains this many fields. Its setting names up to [`FIELDS_MAX`].
const EXPLAINED_MAX: usize = 10;
const FIELDS_MAX: usize = 200;

pub(super) struct Refusal<'a> {
    builds: Option<&'a Builds>,
    /// The fields that the operator keeps already.
    kept: &'a [String],
    /// By the objection, and the path with its table.
    fields: BTreeMap<(Objection, String), Finding>,
    moved_keys: Vec<String>,
}

/// What is wrong with a field: a [`Fault`], or a difference from the [precedents](super::precedents).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Objection {
    Fault(Fault),
    ClosedFormat,
    Revived,
    OtherDefault,
}

impl From<Fault> for Objection {
    fn from(fault: Fault) -> Self {
        // The advice is the same.
        Self::Fault(if fault == Fault::Homeless {
            Fault::Unknown
        } else {
            fault
        })
    }
}

/// A field with an objection.
struct Finding {
    table: &'static str,
    /// The key of the first object that has it.
    key: String,
    objects: usize,
    path: String,
    /// The format that the table needs.
    format: u32,
    /// Whether the table has that format already.
    is_raised: bool,
    /// Whether all those objects have an earlier format than the table.
    are_older: bool,
}

impl<'a> Refusal<'a> {
    pub(super) const fn new(builds: Option<&'a Builds>, kept: &'a [String]) -> Self {
        Self {
            builds,
            kept,
            fields: BTreeMap::new(),
            moved_keys: Vec::new(),
        }
    }

    pub(super) fn into_result(self) -> Result<(), String> {
        if self.fields.is_empty() && self.moved_keys.is_empty() {
            return Ok(());
        }
        Err(self.to_string())
    }

    pub(super) fn add(
        &mut self,
        object: &DynObject,
        residue: &Residue,
        objection: Objection,
        path: &str,
    ) {
        let kind = object.kind();
        let field = (objection, format!("{}.{path}", kind.table()));
        if self.fields.len() >= FIELDS_MAX && !self.fields.contains_key(&field) {
            return;
        }
        let finding = self.fields.entry(field).or_insert_with(|| Finding {
            table: kind.table(),
            key: excerpt(&object.erased().key_text()),
            objects: 0,
            path: path.to_owned(),
            format: kind.format,
            is_raised: true,
            are_older: true,
        });
        finding.objects += 1;
        finding.are_older &= residue.format() < kind.format;
        let format = (kind.table().to_owned(), kind.format);
        let has_led = |it: &Builds| {
            it.keys.contains_key(&format) || it.precedents.closed.contains_key(&format)
        };
        if !finding.are_older || self.builds.is_some_and(has_led) {
            (finding.format, finding.is_raised) = (kind.format.saturating_add(1), false);
        }
    }

    pub(super) fn add_moved_key(&mut self, kind: &KindDef, stored: &str) {
        self.moved_keys.push(format!(
            "table `{}` has the primary key `{stored}`, but this build has `{}`. Put `#[key]` back, and move the objects to a new table \
             with the new key.",
            kind.table(),
            kind.key_field
        ));
    }

    /// Returns the fields to keep, if that is enough to start.
    fn setting(&self) -> Option<String> {
        let mut paths = BTreeSet::from_iter(self.kept.iter().map(String::as_str));
        for (objection, path) in self.fields.keys() {
            matches!(
                objection,
                Objection::Fault(Fault::Unknown | Fault::Unreadable)
            )
            .then_some(())?;
            paths.insert(path);
        }
        self.moved_keys
            .is_empty()
            .then(|| Vec::from_iter(paths).join(","))
    }
}

impl fmt::Display for Refusal<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("this build would lose or misread stored values, so it refuses the data, and has changed nothing:")?;
        for moved in &self.moved_keys {
            write!(f, "\n- {moved}")?;
        }
        for ((objection, _), finding) in self.fields.iter().take(EXPLAINED_MAX) {
            f.write_str("\n- ")?;
            finding.explain(*objection, f)?;
        }
        if let more @ 1.. = self.fields.len().saturating_sub(EXPLAINED_MAX) {
            write!(f, "\n- and {more} more")?;
        }
        f.write_str("\nThe previous release still reads this data, until the first write in a higher format.")?;
        if let Some(fields) = self.setting() {
            write!(
                f,
                " Only if this build reverts the change that added these fields, give it the environment variable \
                 {KEEP_VARIABLE}='{fields}', also for `check`. It then keeps their values for a later release. Do not \
                 use it for a renamed field."
            )?;
        }
        f.write_str("\nSee the guide \"Changing a table\"")
    }
}

impl Finding {
    fn explain(&self, objection: Objection, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            table,
            key,
            path,
            format,
            ..
        } = self;
        let (name, earlier) = (path::name(path), format - 1);
        let objects = match self.objects {
            1 => format!("{table} `{key}`"),
            all => format!("{table} `{key}` ({all} objects in all)"),
        };
        let rewrite = format!("run the subcommands `rewrite {table}` and `compact`");
        let convert = format!(
            "keep the old struct as `Old`, implement `From<Old>`, and change the table to `#[object(format = {format}, older({earlier} = Old))]`"
        );
        match objection {
            Objection::Fault(Fault::Unknown | Fault::Homeless) => {
                write!(f, "the field `{path}` of {objects} is not read. ")?;
                if self.are_older {
                    f.write_str(
                        "If you have deleted its alias or its `dropped`, put that back until you have run the subcommands `rewrite` and \
                         `compact`. An older backup still needs it. ",
                    )?;
                }
                let raise = if self.is_raised {
                    String::new()
                } else {
                    format!(", and change the table to `#[object(format = {format})]`")
                };
                write!(
                    f,
                    "If you have renamed it, give the new field `#[serde(alias = \"{name}\")]`{raise}. If you have removed it, and its \
                     values may go, change the table to `#[object(format = {format}, dropped({}))]`.",
                    declarable(path)
                )
            }
            Objection::Fault(Fault::Aliased) => write!(
                f,
                "the field `{path}` of {objects} gets another name, which earlier releases would not read. Change the table to \
                 `#[object(format = {format})]`."
            ),
            Objection::Fault(Fault::Changed) => write!(
                f,
                "the field `{path}` of {objects} is read as another value. If that is right, change the table to \
                 `#[object(format = {format})]`. Otherwise, {convert}."
            ),
            Objection::Fault(Fault::Unsteady) => write!(
                f,
                "the field `{path}` of {objects} gets another value each time that it is read. Give it a constant default, or make it \
                 an `Option`."
            ),
            Objection::Fault(Fault::Unreadable) => write!(
                f,
                "the stowed value `{path}` of {objects} cannot be decoded. Give its new fields defaults, or {convert}."
            ),
            Objection::ClosedFormat => write!(
                f,
                "the field `{path}` of {objects} is renamed, changed or dropped, but another release with this format has run without \
                 that change, and would misread it. Change the table to `#[object(format = {format})]`."
            ),
            Objection::Revived => write!(
                f,
                "the field `{path}` of {objects} would get a value that an earlier release has dropped. Give the new field another \
                 stored name, or first {rewrite} with that release. Only if no release has dropped these values, remove the field from \
                 `dropped`."
            ),
            Objection::OtherDefault => write!(
                f,
                "the field `{path}` of {objects} is not stored, and its default has changed. To keep the present values, first \
                 {rewrite} with a release that has the old default. Only to give stored objects the new default, {convert}."
            ),
        }
    }
}

/// Returns a path as the derive takes it: a step that is no identifier has quotes.
fn declarable(path: &str) -> String {
    let steps = path.split('.').map(|step| {
        let is_word = step
            .chars()
            .all(|it| it == '_' || it.is_ascii_alphanumeric());
        let is_plain =
            step == "*" || (is_word && step.starts_with(|it: char| it.is_ascii_alphabetic()));
        if is_plain {
            step.to_owned()
        } else {
            format!("{step:?}")
        }
    });
    Vec::from_iter(steps).join(".")
}
