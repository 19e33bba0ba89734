//! The tables of a program with their formats, as members tell them to each other.
//!
//! Each table has its format as four bytes, little-endian, the length of its name, and its name.

use proposer::DecodeError;

use crate::schema::def::SchemaDef;
use crate::schema::kind_def::KindDef;
use crate::schema::tables::Tables;

impl SchemaDef {
    pub(crate) fn formats(&self) -> Vec<u8> {
        let mut out = Vec::new();
        for kind in self.kinds() {
            let name = kind.table().as_bytes();
            out.extend_from_slice(&kind.format.to_le_bytes());
            // `check` has refused longer names.
            out.push(u8::try_from(name.len()).unwrap_or(u8::MAX));
            out.extend_from_slice(name);
        }
        out
    }

    /// Checks that this program can read objects of these tables.
    pub(crate) fn check_formats(&self, formats: &[u8]) -> Result<(), DecodeError> {
        for (name, format) in parse(formats)? {
            match self.kind(name) {
                None if self.retired(name).is_some() => {}
                None => return Err(format!("table `{name}` is unknown").into()),
                Some(kind) if kind.format < format => {
                    let known = kind.format;
                    return Err(format!("table `{name}` has format {format}, but only formats up to {known} can be read").into());
                }
                Some(_) => {}
            }
        }
        Ok(())
    }
}

/// Returns the name and the format of each table.
///
/// # Errors
/// If the bytes are cut off.
pub fn parse(mut formats: &[u8]) -> Result<Vec<(&str, u32)>, DecodeError> {
    let mut tables = Vec::new();
    while let Some((format, mut rest)) = formats.split_first_chunk() {
        let len = rest.split_off_first().ok_or("a table has no name")?;
        let name = rest.split_off(..usize::from(*len));
        let name = str::from_utf8(name.ok_or("the name of a table is cut off")?)?;
        tables.push((name, u32::from_le_bytes(*format)));
        formats = rest;
    }
    Ok(tables)
}

impl Tables {
    /// Whether a table has an object in its current format.
    pub(crate) fn has_current_format(&self, kind: &KindDef) -> bool {
        self.any(kind.ordinal).len() > self.older_records(kind.ordinal)
    }

    /// Whether a canary refuses to write a table: no object has its format, and no build with that format has led, except as a canary.
    pub(crate) fn is_unwritten(&self, kind: &KindDef) -> bool {
        let format = (kind.table().to_owned(), kind.format);
        !self.has_current_format(kind)
            && self
                .builds
                .as_ref()
                .is_none_or(|it| !it.keys.contains_key(&format))
    }

    /// Returns the tables whose first write would stop a member with these formats. None if it cannot read this state either.
    pub(crate) fn new_to(&self, formats: &[u8]) -> Vec<&'static KindDef> {
        let Ok(formats) = parse(formats) else {
            return Vec::new();
        };
        let is_read = |kind: &KindDef| {
            formats
                .iter()
                .any(|(name, format)| *name == kind.table() && *format >= kind.format)
        };
        let new: Vec<_> = self
            .kinds()
            .iter()
            .copied()
            .filter(|kind| !is_read(kind))
            .collect();
        if new.iter().any(|kind| self.has_current_format(kind)) {
            return Vec::new();
        }
        new
    }
}
