//! The command `import`.
//!
//! An unchanged export gives a backup at its own position. An edited export begins a new history, whose first version the edited
//! objects get. So no client can hold that version, and a restore leaps above it.

mod edits;

mod content;

use std::collections::HashMap;
use std::io::{BufReader, Write};
use std::path::Path;

use proposer::Key;
use proposer::internal::backup;
use proposer::internal::files::{flush_dir, flush_file};
use store_core::internal::offline;
use store_core::{Schema, Snapshot};
use tempfile::NamedTempFile;

use self::content::Content;
use crate::format::{LISTED_MAX, describe_fields};
use crate::progress::Progress;
use crate::tables::{JOB_BYTES, Table};
use crate::{Result, input};

/// What an edited or new object must pass.
#[derive(Clone, Copy)]
pub(crate) struct Checks {
    pub(crate) payload_bytes_max: usize,
    pub(crate) has_rules: bool,
}

pub(crate) fn run<S: Schema>(
    file: &Path,
    backup: &Path,
    key: Option<&Key>,
    checks: Checks,
    tables: &[Table<S>],
    out: &mut dyn Write,
    progress: Progress,
) -> Result {
    if input::is_stdin(backup) {
        return Err("`-` means standard input; name a file for the backup".into());
    }
    if backup.symlink_metadata().is_ok() {
        return Err(format!("{}: it exists already; choose a new name", backup.display()).into());
    }
    let read = || -> Result<_> {
        let content = Content::read(
            BufReader::with_capacity(JOB_BYTES, input::open(file)?),
            tables,
            checks.payload_bytes_max,
            &progress,
        )?;
        progress.show("checking the objects");
        let state = build(&content, tables)?;
        if checks.has_rules {
            edits::check_rules(&content.edits, &content.unchanged, &state)?;
        }
        Ok((state, content))
    };
    let (state, content) = read().map_err(|error| format!("{}: {error}", input::name(file)))?;
    progress.show("writing the backup");
    write(&state, backup, key).map_err(|error| format!("{}: {error}", backup.display()))?;
    drop(progress);

    writeln!(
        out,
        "{:>10} {:>10} {:>10}  TABLE",
        "BEFORE", "AFTER", "EDITED"
    )?;
    let mut is_explained = !content.edits.is_empty();
    for ((name, after), rows) in state.table_sizes().zip(&content.rows) {
        let before = content.header.tables.get(name).map_or(0, |it| it.objects);
        is_explained |= before != after;
        writeln!(out, "{before:>10} {after:>10} {:>10}  {name}", rows.edited)?;
    }
    for edit in content.edits.iter().take(LISTED_MAX) {
        writeln!(out, "line {}: {} is edited or new", edit.line, edit.name)?;
    }
    let exported = content.header.position()?;
    if !is_explained && content.position != exported {
        writeln!(
            out,
            "some lines come from another export; their objects keep their versions"
        )?;
    }
    let heading = "\nThe export lacks these stored fields, which its program did not know:";
    out.write_all(describe_fields(&content.header.dropped, heading).as_bytes())?;
    let form = if key.is_some() {
        "encrypted"
    } else {
        "in plain text"
    };
    Ok(writeln!(
        out,
        "\nwrote {}, {form}. Restoring it loses all writes after version {}",
        backup.display(),
        exported.version
    )?)
}

/// Builds the state, unless it has a duplicate or a dangling reference.
fn build<S: Schema>(content: &Content, tables: &[Table<S>]) -> Result<Snapshot<S>> {
    // Only an error needs this map.
    let lines = || {
        let mut lines = HashMap::new();
        for (ordinal, (objects, rows)) in content.objects.iter().zip(&content.rows).enumerate() {
            for (object, line) in objects.iter().zip(&rows.lines) {
                if let Some(first) = lines.insert((ordinal, offline::key(object.object())), line) {
                    return Err(format!(
                        "line {line}: this {} has the same key as that in line {first}; change or delete one",
                        tables[ordinal].name
                    ));
                }
            }
        }
        Ok(lines)
    };
    let state = offline::build(content.position, &content.objects)
        .map_err(|error| lines().err().unwrap_or(error))?;
    let mut known = None;
    Table::check(tables, &state, |ordinal, key| {
        let known = known.get_or_insert_with(|| lines().unwrap_or_default());
        known
            .get(&(ordinal, key.to_vec()))
            .map_or_else(String::new, |line| format!("line {line}: "))
    })?;
    content.header.guard(&state)
}

/// Creates a file that only its owner can read. It gets its name once it is complete and durable.
fn write<S: Schema>(state: &Snapshot<S>, path: &Path, key: Option<&Key>) -> Result {
    let dir = path.with_file_name(".");
    let mut file = NamedTempFile::with_suffix_in(".part", &dir)?;
    backup::write(&mut file, key, |out| offline::save(state, out))?;
    flush_file(file.as_file())?;
    file.persist_noclobber(path)?;
    Ok(flush_dir(&dir)?)
}
