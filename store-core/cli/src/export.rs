//! The command `export`.

use std::io::Write;
use std::slice;

use store_core::{Schema, offline};

use crate::Result;
use crate::format::{End, Header, Listed};
use crate::progress::Progress;
use crate::source::Source;
use crate::tables::Table;

pub(crate) fn run<S: Schema>(
    Source { state, origin }: &Source<S>,
    tables: &[Table<S>],
    only: Option<&Table<S>>,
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
        let header = Header::new(offline::position(state), listed.collect());
        writeln!(out, "{}", serde_json::to_string(&header)?)?;
    }
    let (mut sum, mut objects) = (0_u64, 0);
    for table in only.map_or(tables, slice::from_ref) {
        (table.export)(state, &mut |lines| {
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
    Ok(())
}
