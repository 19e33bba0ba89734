//! The command `check`.

use std::fs;
use std::io::Write;

use store_core::internal::offline;
use store_core::{Schema, StoreOptions};

use crate::Result;
use crate::format::{describe_fields, describe_unknown};
use crate::progress::Progress;
use crate::source::{Files, Source};
use crate::tables::Table;

const HARMLESS: &str = "No transaction is lost, because the other files replace them. Check the disk. A journal still starts, but a \
    member with a damaged log does not";

const NOT_READ: &str = "\nThis program does not read these stored fields:";

/// In a smaller state, the buffers and threads of the load would distort the memory of the objects.
const MEASURABLE_BYTES: usize = 8 << 20;

pub(crate) fn run<S: Schema>(
    files: &Files<'_>,
    tables: &[Table<S>],
    options: &StoreOptions,
    out: &mut dyn Write,
    progress: Progress,
) -> Result {
    progress.show("verifying the files");
    let damaged = files
        .dir
        .as_ref()
        .map(|dir| dir.damaged_files(offline::verify));
    let damaged = damaged.transpose()?.unwrap_or_default();
    let checked = describe(files, tables, options, out, progress);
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
    out: &mut dyn Write,
    progress: Progress,
) -> Result {
    let before = resident_kib();
    let Source { state, origin } = &files.read(None, &progress)?;
    let memory = resident_kib().zip(before);
    progress.show("checking the objects");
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
    if let Some((after, before)) = memory {
        let memory = describe_memory(after.saturating_sub(before), bytes.iter().sum());
        writeln!(out, "memory:    {memory}")?;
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

/// Returns the resident memory of this process without its code, if the system tells it as Linux does.
fn resident_kib() -> Option<usize> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let mut lines = status.lines();
    let figure = lines.find_map(|line| line.strip_prefix("RssAnon:")?.strip_suffix("kB"));
    figure?.trim().parse().ok()
}

/// Compares the memory that a state has taken with its encoded size.
fn describe_memory(kib: usize, encoded: usize) -> String {
    if encoded < MEASURABLE_BYTES {
        let least = MEASURABLE_BYTES >> 20;
        return format!("not measured, because the state has less than {least} MiB");
    }
    let (mib, tenths) = (kib.div_ceil(1 << 10), (10 * kib).div_ceil(encoded >> 10));
    let (whole, tenth, encoded) = (tenths / 10, tenths % 10, encoded >> 20);
    format!("{mib} MiB, which is {whole}.{tenth} times the encoded size of {encoded} MiB")
}
