//! Says why a build may not use stored records, and what to write so that it may.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use proposer::RestoreError;

use crate::object::excerpt::excerpt;
use crate::object::fit::misfit::{Fault, Misfit};
use crate::object::fit::path;
use crate::schema::dyn_object::DynObject;
use crate::schema::kind_def::KindDef;

/// The environment variable that lists the fields to keep.
pub(crate) const KEEP_VARIABLE: &str = "STATEHOUSE_KEEP_FIELDS";

/// A refusal explains this many fields. Its setting names up to [`FIELDS_MAX`].
const EXPLAINED_MAX: usize = 10;
const FIELDS_MAX: usize = 200;

#[derive(Debug, Default)]
pub(crate) struct Refusal {
    /// By the fault, and the path with its table.
    fields: BTreeMap<(Fault, String), Finding>,
    moved_keys: Vec<String>,
    /// The fields that the operator keeps already.
    kept: Vec<String>,
}

/// A field with a fault.
#[derive(Debug)]
struct Finding {
    /// The first object that has it.
    object: String,
    objects: usize,
    path: String,
    /// The format that the table needs.
    format: u32,
    /// Whether the table has that format already.
    is_raised: bool,
}

impl Refusal {
    pub(super) fn is_empty(&self) -> bool {
        self.fields.is_empty() && self.moved_keys.is_empty()
    }

    /// Adds a misfit of an object whose record has this format.
    pub(super) fn add(&mut self, object: &DynObject, format: u32, misfit: &Misfit) {
        let kind = object.kind();
        // The advice is the same.
        let fault = if misfit.fault == Fault::Homeless {
            Fault::Unknown
        } else {
            misfit.fault
        };
        let field = (fault, kind.path_of(misfit));
        if self.fields.len() >= FIELDS_MAX && !self.fields.contains_key(&field) {
            return;
        }
        let finding = self.fields.entry(field).or_insert_with(|| Finding {
            object: format!(
                "{} `{}`",
                kind.table(),
                excerpt(&object.erased().key_text())
            ),
            objects: 0,
            path: misfit.path.clone(),
            format: kind.format,
            is_raised: true,
        });
        finding.objects += 1;
        if format == kind.format {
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

    /// Lets the advised setting include the fields that are kept already.
    pub(super) fn beside(mut self, kept: &[String]) -> Self {
        self.kept = kept.to_vec();
        self
    }

    /// Returns the fields to keep, if that is enough to start.
    fn setting(&self) -> Option<String> {
        let mut paths = BTreeSet::from_iter(self.kept.iter().map(String::as_str));
        for (fault, path) in self.fields.keys() {
            matches!(fault, Fault::Unknown | Fault::Unreadable).then_some(())?;
            paths.insert(path);
        }
        self.moved_keys
            .is_empty()
            .then(|| Vec::from_iter(paths).join(","))
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("this build would lose or misread stored values, so it refuses the data, and has changed nothing:")?;
        for moved in &self.moved_keys {
            write!(f, "\n- {moved}")?;
        }
        for ((fault, _), finding) in self.fields.iter().take(EXPLAINED_MAX) {
            f.write_str("\n- ")?;
            finding.explain(*fault, f)?;
        }
        if let more @ 1.. = self.fields.len().saturating_sub(EXPLAINED_MAX) {
            write!(f, "\n- and {more} more")?;
        }
        f.write_str("\nThe previous release still reads this data, until the first write in a higher format.")?;
        if let Some(fields) = self.setting() {
            write!(
                f,
                " Only if this build reverts the change that added these fields, give it the environment variable \
                 {KEEP_VARIABLE}='{fields}', at each start and for `check`. It then keeps their values for a later release. Do not \
                 use it for a renamed field."
            )?;
        }
        f.write_str("\nSee the guide \"Changing a table\"")
    }
}

impl From<Refusal> for RestoreError {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal.to_string())
    }
}

impl Finding {
    fn explain(&self, fault: Fault, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { path, format, .. } = self;
        let (name, earlier) = (path::name(path), format - 1);
        let objects = match self.objects {
            1 => self.object.clone(),
            all => format!("{} ({all} objects in all)", self.object),
        };
        let convert = format!(
            "keep the old struct as `Old`, implement `From<Old>`, and change the table to `#[object(format = {format}, older({earlier} = Old))]`"
        );
        match fault {
            Fault::Unknown | Fault::Homeless => {
                write!(f, "the field `{path}` of {objects} is not read. ")?;
                let raise = if self.is_raised {
                    f.write_str(
                        "If you have deleted its alias or its `dropped`, put that back until you have run the subcommands `rewrite` and \
                         `compact`. An older backup still needs it. ",
                    )?;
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
            Fault::Aliased => write!(
                f,
                "the field `{path}` of {objects} gets another name, which earlier releases would not read. Change the table to \
                 `#[object(format = {format})]`."
            ),
            Fault::Changed => write!(
                f,
                "the field `{path}` of {objects} is read as another value. If that is right, change the table to \
                 `#[object(format = {format})]`. Otherwise, {convert}."
            ),
            Fault::Unsteady => write!(
                f,
                "the field `{path}` of {objects} gets another value each time that it is read. Give it a constant default, or make it \
                 an `Option`."
            ),
            Fault::Unreadable => write!(
                f,
                "the stowed value `{path}` of {objects} cannot be decoded. Give its new fields defaults, or {convert}."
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
