//! The command `check`.

use std::io::Write;

use store_core::Schema;

use crate::Result;
use crate::progress::Progress;
use crate::source::Source;
use crate::tables::Table;

pub(crate) fn run<S: Schema>(
    Source { state, origin }: &Source<S>,
    tables: &[Table<S>],
    out: &mut dyn Write,
    progress: Progress,
) -> Result {
    progress.show("checking the objects");
    let (version, digest) = (state.version(), state.digest());
    let bytes: Vec<_> = tables.iter().map(|table| (table.bytes)(state)).collect();
    let checked = Table::check(tables, state, |_, _| String::new());
    drop(progress);
    writeln!(
        out,
        "source:    {}\nversion:   {version}\ndigest:    {digest}",
        origin.kind
    )?;
    writeln!(out, "history:   versions {} to {version}", origin.oldest)?;
    if let Some(entries) = origin.left_out {
        writeln!(
            out,
            "left out:  {entries} log entries that are not known to be committed"
        )?;
    }
    writeln!(out, "\n{:>10} {:>13}  TABLE", "OBJECTS", "BYTES")?;
    for ((name, objects), bytes) in state.table_sizes().zip(bytes) {
        writeln!(out, "{objects:>10} {bytes:>13}  {name}")?;
    }
    checked
}
