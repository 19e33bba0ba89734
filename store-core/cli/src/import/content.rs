//! Reads the objects of an export, and checks that it is complete.

use std::io::BufRead;
use std::time::SystemTime;
use std::{iter, thread};

use proposer::LogPosition;
use proposer::internal::ahead::Ahead;
use serde::Deserialize;
use store_core::Schema;
use store_core::internal::offline::{self, Decoded};

use super::edits::Edit;
use crate::Result;
use crate::format::{End, FORMAT, Header, Line};
use crate::lines::{Imported, Stamp};
use crate::mistake::{located, located_in};
use crate::progress::Progress;
use crate::tables::{JOB_BYTES, Table};
use crate::values::{Value, Values};

pub(super) struct Content {
    pub(super) header: Header,
    /// The position of the backup.
    pub(super) position: LogPosition,
    /// For each table.
    pub(super) objects: Vec<Vec<Decoded>>,
    pub(super) rows: Vec<Rows>,
    pub(super) edits: Vec<Edit>,
    /// The fingerprints of the other objects.
    pub(super) unchanged: Vec<u64>,
}

/// Where the objects of a table come from.
#[derive(Clone, Default)]
pub(super) struct Rows {
    pub(super) lines: Vec<usize>,
    pub(super) edited: usize,
}

enum Parsed {
    Object(Imported),
    End(End),
}

impl Content {
    pub(super) fn read<S: Schema>(
        from: impl BufRead,
        tables: &[Table<S>],
        payload_bytes_max: usize,
        progress: &Progress,
    ) -> Result<Self> {
        let mut values = Values::new(from, payload_bytes_max)?;
        let first = values
            .next()?
            .ok_or("it is empty; check that `export` has succeeded")?;
        let header =
            read_header(&first.text, tables).map_err(|error| located(&first, 0, &*error))?;
        let position = header.position()?;
        let fork = offline::fork(position).ok_or("its version is too large to continue from")?;
        let stamp = &Stamp {
            exported: position.version,
            version: fork.version,
            now: SystemTime::now(),
            payload_bytes_max,
        };
        let mut content = Self {
            header,
            position,
            objects: vec![Vec::new(); tables.len()],
            rows: vec![Rows::default(); tables.len()],
            edits: Vec::new(),
            unchanged: Vec::new(),
        };
        let (mut sum, mut end, mut read) = (0_u64, None, Ok(()));
        let jobs = iter::from_fn(|| {
            let (mut part, mut bytes) = (Vec::new(), 0);
            while read.is_ok()
                && bytes < JOB_BYTES
                && let Ok(Some(value)) = values.next().map_err(|error| read = Err(error))
            {
                bytes += value.text.len();
                part.push(value);
            }
            progress.show(format!("{} lines read", part.last()?.line));
            Some(move || {
                part.iter()
                    .map(|value| (value.line, parse(value, tables, stamp)))
                    .collect::<Vec<_>>()
            })
        });
        thread::scope(|scope| -> Result {
            // This thread does the first job, so a small export and an early mistake need no other.
            let (mut ahead, mut jobs) = (Ahead::new(scope, 1), jobs.fuse());
            for (line, parsed) in iter::from_fn(|| ahead.next_of(&mut jobs)).flatten() {
                if end.is_some() {
                    return Err(format!("line {line}: the export has already ended; add objects before the line with `end`").into());
                }
                match parsed? {
                    Parsed::End(last) => end = Some(last),
                    Parsed::Object(imported) => {
                        sum = sum.wrapping_add(imported.fingerprint);
                        content.add(line, imported);
                    }
                }
            }
            Ok(())
        })?;
        read?;
        let end = end.ok_or(
            "it is truncated, because its last line has no `end`; export again, and keep that line",
        )?;
        if end != End::new(sum) || !content.edits.is_empty() {
            content.position = fork;
        }
        Ok(content)
    }

    fn add(&mut self, line: usize, imported: Imported) {
        let Imported {
            object,
            fingerprint,
            origin,
            edited,
        } = imported;
        let ordinal = object.object().ordinal();
        let rows = &mut self.rows[ordinal];
        rows.lines.push(line);
        rows.edited += usize::from(edited.is_some());
        match edited {
            Some(name) => self.edits.push(Edit {
                line,
                name,
                object: object.object().clone(),
                origin,
            }),
            None => self.unchanged.push(fingerprint),
        }
        self.objects[ordinal].push(object);
    }
}

fn parse_header(text: &[u8]) -> Result<Header> {
    /// Skips the other fields without building them, because a wrong file may be one large value.
    #[derive(Deserialize)]
    struct Format {
        export: u64,
    }

    let Ok(Format { export: format }) = serde_json::from_slice(text) else {
        return Err("this is not the header of a complete export; export without `--table`, and keep the first line first".into());
    };
    if format != u64::from(FORMAT) {
        let advice = "import it with the release that wrote it";
        return Err(format!("the export has format {format}; {advice}").into());
    }
    Ok(serde_json::from_slice(text)?)
}

fn read_header<S: Schema>(text: &[u8], tables: &[Table<S>]) -> Result<Header> {
    let header = parse_header(text)?;
    for (name, listed) in header
        .tables
        .iter()
        .filter(|(_, listed)| listed.objects > 0)
    {
        let (theirs, ours) = (listed.format, Table::find(tables, name)?.format);
        if theirs != ours {
            return Err(format!("table `{name}` has format {theirs} there, and {ours} in this program; export and import with the same release").into());
        }
    }
    Ok(header)
}

fn parse<S: Schema>(value: &Value, tables: &[Table<S>], stamp: &Stamp) -> Result<Parsed> {
    let line: Line<'_> = match serde_json::from_slice(&value.text) {
        Ok(line) => line,
        Err(error) => {
            let mistake = located(value, 0, &error);
            // The error may quote the whole line, and so may the next one.
            drop(error);
            let end = serde_json::from_slice(&value.text);
            return end.map(Parsed::End).map_err(|_| mistake.into());
        }
    };
    let table = Table::find(tables, &line.table).map_err(|error| located(value, 0, &*error))?;
    let imported =
        (table.import)(&line, stamp).map_err(|error| located_in(value, &line, &*error))?;
    Ok(Parsed::Object(imported))
}
