//! The lines of an export: a header, the objects, and an end.
//!
//! Numbers that may exceed 2^53 are strings, because `jq` and JavaScript would round them.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::Write as _;

use proposer::{Epoch, Incarnation, LogPosition, Term, Version};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use store_core::internal::offline::{self, UnknownFields};
use store_core::{Schema, Snapshot};

use crate::Result;

pub(crate) const FORMAT: u32 = 1;
/// Maximum size of one JSON value. A transaction has 1.5 MiB by default, and indentation multiplies a list of bytes by about 15.
pub(crate) const VALUE_BYTES_MAX: usize = 64 << 20;
/// The smallest integer that a 64-bit float cannot hold.
pub(crate) const GUARD: u64 = (1 << 53) + 1;
/// Lists of flaws, edits and fields end after this many.
pub(crate) const LISTED_MAX: usize = 100;

/// The first line.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Header {
    /// The [`FORMAT`].
    pub(crate) export: u32,
    version: String,
    epoch: String,
    term: String,
    incarnation: String,
    pub(crate) tables: BTreeMap<String, Listed>,
    /// The list of builds in hexadecimal digits, so that an import guards the objects as their source did. Release 0.3 wrote none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    builds: Option<String>,
    /// The stored fields that an export of release 0.2 lacks.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) dropped: UnknownFields,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Listed {
    pub(crate) format: u32,
    pub(crate) objects: usize,
}

/// The line of an object.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Line<'a> {
    #[serde(borrow)]
    pub(crate) table: Cow<'a, str>,
    pub(crate) object: Option<&'a RawValue>,
    /// In place of `object`, if JSON cannot represent it. Under that name, jq would fail on `.object.id`, and drop the line.
    /// Beside `object`, if the object has unknown fields, or this release would stow one of its values differently.
    pub(crate) base64: Option<&'a RawValue>,
    /// Beside both: a hash of `object`, which shows an edit.
    pub(crate) object_hash: Option<&'a str>,
    /// The fingerprint of the exported object, in hexadecimal digits. With another one or none, the object counts as edited.
    pub(crate) hash: Option<&'a str>,
    /// [`GUARD`], if the object has a large integer. A tool that rounds that integer also rounds this one.
    pub(crate) guard: Option<u64>,
    /// `1.0`, if the object would change without the `.0` of its floats. A tool that drops those also drops this one.
    pub(crate) float_guard: Option<serde_json::Number>,
}

/// The last line.
#[derive(Serialize, Deserialize, PartialEq)]
#[serde(deny_unknown_fields)]
pub(crate) struct End {
    end: String,
}

impl End {
    /// `sum` is that of all fingerprints.
    pub(crate) fn new(sum: u64) -> Self {
        Self {
            end: format!("{sum:016x}"),
        }
    }
}

impl Header {
    pub(crate) fn new(
        at: LogPosition,
        tables: BTreeMap<String, Listed>,
        builds: Option<Vec<u8>>,
    ) -> Self {
        let [version, epoch, term, incarnation] = [
            at.version.get(),
            at.epoch.get(),
            at.term.get(),
            at.incarnation.get(),
        ]
        .map(|it| it.to_string());
        Self {
            export: FORMAT,
            version,
            epoch,
            term,
            incarnation,
            tables,
            builds: builds.map(hex::encode),
            dropped: UnknownFields::new(),
        }
    }

    /// Gives a state the list of builds.
    pub(crate) fn guard<S: Schema>(&self, state: &Snapshot<S>) -> Result<Snapshot<S>> {
        let is_edited = offline::position(state) != self.position()?;
        let builds = self.builds.as_ref().map(hex::decode).transpose().ok();
        let guarded =
            builds.and_then(|it| offline::with_builds(state, it.as_deref(), is_edited).ok());
        Ok(guarded.ok_or("line 1: the header has a wrong list of `builds`; do not edit it")?)
    }

    pub(crate) fn position(&self) -> Result<LogPosition> {
        // A checkpoint has no larger numbers.
        let number = |text: &str| {
            text.parse()
                .ok()
                .filter(|it| *it <= u64::MAX / 2)
                .ok_or("the header has a wrong number; do not edit it")
        };
        Ok(LogPosition {
            version: Version::new(number(&self.version)?),
            epoch: Epoch::new(number(&self.epoch)?),
            term: Term::new(number(&self.term)?),
            incarnation: Incarnation::new(number(&self.incarnation)?),
        })
    }
}

/// Lists stored fields that a program does not know, under a heading. The text is empty if there are none.
pub(crate) fn describe_fields(fields: &UnknownFields, heading: &str) -> String {
    if fields.is_empty() {
        return String::new();
    }
    let mut text = format!("{heading}\n{:>10}  FIELD\n", "OBJECTS");
    for (field, objects) in fields.iter().take(LISTED_MAX) {
        let field = field.replace(offline::is_unprintable, "\u{fffd}");
        _ = writeln!(text, "{objects:>10}  {field}");
    }
    if let more @ 1.. = fields.len().saturating_sub(LISTED_MAX) {
        _ = writeln!(text, "and {more} more");
    }
    text
}

/// Lists the unknown fields of a state.
pub(crate) fn describe_unknown(fields: &UnknownFields) -> String {
    describe_fields(
        fields,
        "\nThis program does not read these stored fields, and keeps them:",
    )
}
