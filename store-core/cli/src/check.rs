//! The command `check`.

use std::io::Write;

use store_core::internal::offline;
use store_core::{Schema, StoreOptions};

use crate::Result;
use crate::format::{describe_fields, describe_unknown};
use crate::memory::{Budget, Load, resident_kib};
use crate::progress::Progress;
use crate::source::{Files, Source};
use crate::tables::Table;

const HARMLESS: &str = "No transaction is lost, because the other files replace them. Check the disk. A journal still starts, but a \
    member with a damaged log does not";

const NOT_READ: &str = "\nThis program does not read these stored fields:";

pub(crate) fn run<S: Schema>(
    files: &Files<'_>,
    tables: &[Table<S>],
    options: &StoreOptions,
    budget: Option<Budget>,
    out: &mut dyn Write,
    progress: Progress,
) -> Result {
    progress.show("verifying the files");
    let damaged = files
        .dir
        .as_ref()
        .map(|dir| dir.damaged_files(offline::verify));
    let damaged = damaged.transpose()?.unwrap_or_default();
    let checked = describe(files, tables, options, budget, out, progress);
    if damaged.is_empty() {
        return checked;
    }
    let advice = checked.map_or_else(|error| error.to_string(), |()| HARMLESS.to_owned());
    Err(format!(
        "damaged files: {}\n  {}\n{advice}",
        damaged.len(),
        damaged.join("\n  ")
    )
    .into())
}

fn describe<S: Schema>(
    files: &Files<'_>,
    tables: &[Table<S>],
    options: &StoreOptions,
    budget: Option<Budget>,
    out: &mut dyn Write,
    progress: Progress,
) -> Result {
    let before = resident_kib();
    let Source { state, origin } = &files.read(None, &progress)?;
    progress.show("checking the objects");
    let state = &offline::indexed(state)?;
    let memory = resident_kib().zip(before);
    let (version, digest) = (state.version(), state.digest());
    let bytes: Vec<_> = tables.iter().map(|table| (table.bytes)(state)).collect();
    let (state, admitted) = offline::admit(state, &options.kept_fields);
    let state = &state;
    let checks = [
        admitted.map_err(Into::into),
        Table::check(tables, state, |_, _| String::new()),
        Table::check_stowed(tables, state),
    ];
    let flaws: Vec<_> = checks
        .into_iter()
        .filter_map(|it| Some(it.err()?.to_string()))
        .collect();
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
        #[cfg(feature = "raft")]
        if let Some(cluster) = files.dir.as_ref().and_then(|dir| dir.log().cluster()) {
            writeln!(out, "cluster:   {}", proposer_raft::ClusterId::new(cluster))?;
        }
    }
    let sizes = || tables.iter().zip(&bytes);
    let load = memory.map(|(after, before)| Load {
        resident: after.saturating_sub(before) << 10,
        encoded: bytes.iter().sum(),
        without_tombstones: sizes()
            .filter(|(table, _)| !(table.has_tombstones)(state))
            .map(|(_, bytes)| bytes)
            .sum(),
    });
    if let Some(load) = &load {
        writeln!(out, "memory:    {}", load.describe())?;
    }
    if let Some(budget) = budget {
        writeln!(
            out,
            "quota:     {}",
            budget.describe(load.as_ref(), options)
        )?;
    }
    writeln!(out, "epoch:     {}", state.epoch())?;
    writeln!(out, "\n{:>10} {:>13}  TABLE", "OBJECTS", "BYTES")?;
    for ((name, objects), bytes) in state.table_sizes().zip(bytes) {
        writeln!(out, "{objects:>10} {bytes:>13}  {name}")?;
    }
    for (table, objects) in offline::retired(state) {
        writeln!(
            out,
            "{objects:>10} {:>13}  {table}, which is retired: a start drops its objects",
            "-"
        )?;
    }
    if !flaws.is_empty() {
        out.write_all(describe_fields(&offline::unknown_fields(state), NOT_READ).as_bytes())?;
        return Err(flaws.join("\n").into());
    }
    Ok(out.write_all(describe_unknown(&offline::unknown_fields(state)).as_bytes())?)
}
