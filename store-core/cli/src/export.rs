//! The command `export`.

use std::io::{self, Write};
use std::path::Path;
use std::slice;

use proposer::internal::backup::create_file;
use store_core::Schema;
use store_core::internal::offline;

use crate::Result;
use crate::format::{End, Header, LISTED_MAX, Listed};
use crate::progress::Progress;
use crate::source::Source;
use crate::tables::Table;

/// Creates a file that only its owner can read, with what `export` writes. It replaces no file, because that may be the source.
pub(crate) fn to_file(path: &Path, export: &dyn Fn(&mut dyn Write) -> Result) -> Result {
    let written = create_file(path, |out| {
        export(out).map_err(|error| io::Error::other(error.to_string()))
    });
    Ok(written.map_err(|error| format!("{} is not written: {error}", path.display()))?)
}

pub(crate) fn run<S: Schema>(
    Source { state, origin }: &Source<S>,
    tables: &[Table<S>],
    only: Option<&Table<S>>,
    kept_fields: &[String],
    out: &mut dyn Write,
    progress: &Progress,
) -> Result {
    progress.clear();
    if let Some(entries @ 1..) = origin.left_out {
        eprintln!("left out {entries} log entries that are not known to be committed");
    }
    if only.is_none() {
        let listed = state
            .table_sizes()
            .zip(tables)
            .map(|((name, objects), table)| {
                (
                    name.to_owned(),
                    Listed {
                        format: table.format,
                        objects,
                    },
                )
            });
        let builds = offline::exported_builds(state, kept_fields);
        let header = Header::new(offline::position(state), listed.collect(), builds);
        writeln!(out, "{}", serde_json::to_string(&header)?)?;
    }
    let (mut sum, mut objects) = (0_u64, 0);
    let (first_line, mut encoded, mut notes) = (1 + usize::from(only.is_none()), 0, Vec::new());
    for table in only.map_or(tables, slice::from_ref) {
        (table.export)(state, &mut |lines| {
            encoded += lines.encoded.len();
            for (before, note) in lines.encoded.iter().take(LISTED_MAX - notes.len()) {
                let note = note.replace(offline::is_unprintable, "\u{fffd}");
                notes.push(format!("line {}: {note}", first_line + objects + before));
            }
            (sum, objects) = (sum.wrapping_add(lines.sum), objects + lines.objects);
            if !progress.shares_terminal {
                progress.show(format!("{objects} objects written"));
            }
            Ok(out.write_all(&lines.text)?)
        })?;
    }
    if only.is_none() {
        writeln!(out, "{}", serde_json::to_string(&End::new(sum))?)?;
    }
    if encoded > 0 {
        progress.clear();
        eprintln!(
            "objects that JSON cannot represent, and that are therefore in base64: {encoded}\n  {}",
            notes.join("\n  ")
        );
    }
    Ok(())
}
