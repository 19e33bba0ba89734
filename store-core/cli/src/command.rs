//! The command line for stored data.

use std::io::{self, IsTerminal as _, Write};
use std::path::PathBuf;

use clap::Parser;
use proposer::{Key, Version};
use proposer_journal::JournalOptions;
use store_core::{Schema, StoreOptions};

use crate::memory::Budget;
use crate::progress::Progress;
use crate::source::Files;
use crate::tables::Table;
use crate::{Result, check, export, global_flags, import, input};

/// The ID of the flag `--output`. It must differ from those of the program's global flags.
const OUTPUT: &str = "export_file";

/// Check, export and import the data of a store
#[derive(Clone, Debug, Parser)]
#[non_exhaustive]
pub enum DataCommand {
    /// Verify a backup or a stopped store, and describe its content
    ///
    /// Verifies each checksum and decodes each object. Fails if this program would refuse to start on the data. Lists the damaged files, the
    /// unknown fields, the objects of retired tables, and up to 100 duplicates and dangling references. Changes nothing. A backup
    /// does not show the former values that a log still has.
    #[non_exhaustive]
    Check {
        /// A backup, or the directory of a stopped journal or member. `-` reads a backup from standard input
        source: PathBuf,
        /// A file or pipe with the key of the source: 32 bytes, or 64 hexadecimal digits
        #[arg(long, value_name = "FILE")]
        key_file: Option<PathBuf>,
        /// Print the largest quota with which such objects fit into this much memory. Subtract the program's own memory first
        #[arg(long, value_name = "MIB")]
        memory_limit_mib: Option<u32>,
    },
    /// Print the objects as JSON Lines: in plain text, also from an encrypted source
    ///
    /// Each line has one object, in key order. The first and the last line show `import` that the export is complete. Changes nothing.
    #[non_exhaustive]
    #[command(defer(|export| global_flags::avoid(export, &[(OUTPUT, "output")])))]
    Export {
        /// A backup, or the directory of a stopped journal or member. `-` reads a backup from standard input
        source: PathBuf,
        /// Write the export to this new file, which only its owner can read. Default: standard output
        #[arg(id = OUTPUT, long = "output", value_name = "FILE")]
        output: Option<PathBuf>,
        /// Print only the objects of this table. `import` refuses such an export
        #[arg(long, value_name = "NAME")]
        table: Option<String>,
        /// Stop the replay at this version, for example before a mistake or a damaged record
        #[arg(long, value_name = "VERSION")]
        at: Option<u64>,
        /// A file or pipe with the key of the source: 32 bytes, or 64 hexadecimal digits
        #[arg(long, value_name = "FILE")]
        key_file: Option<PathBuf>,
    },
    /// Turn a complete export into a new backup file
    ///
    /// You may edit, add and delete the lines of objects. Touches no store. Restoring the backup loses all writes after the export.
    #[non_exhaustive]
    Import {
        /// The output of `export`, or `-` for standard input
        file: PathBuf,
        /// The backup to create. It must not exist
        backup: PathBuf,
        /// A file or pipe with the key that encrypts the backup. Default: the key of the settings, or else plain text
        #[arg(long, value_name = "FILE")]
        key_file: Option<PathBuf>,
        /// The option `payload_bytes_max` of your log. An edited or new object must fit into one transaction
        #[arg(long, value_name = "BYTES", default_value_t = JournalOptions::default().payload_bytes_max)]
        payload_bytes_max: usize,
        /// Accept edited and new objects that the rules of their tables refuse
        #[arg(long)]
        skip_rules: bool,
    },
}

impl DataCommand {
    /// Runs the command for the tables of `S`, and ends the process: with status 0, or with a message and status 1. Shows progress on a
    /// terminal.
    pub fn run_and_exit<S: Schema>(&self) -> ! {
        run_and_exit::<S>(self, None, &StoreOptions::default())
    }

    /// Runs the command with its output in `out`. Prefer this in a test, or if your program goes on.
    ///
    /// # Errors
    /// If the command fails, or `check` finds a flaw. The text says what to do.
    pub fn run<S: Schema>(&self, mut out: impl Write) -> Result {
        run::<S>(
            self,
            None,
            &StoreOptions::default(),
            &mut out,
            Progress::new(false, false),
        )
    }
}

pub(crate) fn run_and_exit<S: Schema>(
    command: &DataCommand,
    key: Option<&Key>,
    options: &StoreOptions,
) -> ! {
    let has_file =
        matches!(command, DataCommand::Export { output: Some(file), .. } if !input::is_stdin(file));
    let shares_terminal = io::stdout().is_terminal() && !has_file;
    let progress = Progress::new(io::stderr().is_terminal(), shares_terminal);
    let (DataCommand::Check { source, .. }
    | DataCommand::Export { source, .. }
    | DataCommand::Import { file: source, .. }) = command;
    let result = run::<S>(command, key, options, &mut io::stdout().lock(), progress);
    input::finish(source, result)
}

/// `--key-file` takes the place of `key`.
pub(crate) fn run<S: Schema>(
    command: &DataCommand,
    key: Option<&Key>,
    options: &StoreOptions,
    out: &mut dyn Write,
    progress: Progress,
) -> Result {
    let (DataCommand::Check {
        source, key_file, ..
    }
    | DataCommand::Export {
        source, key_file, ..
    }
    | DataCommand::Import {
        file: source,
        key_file,
        ..
    }) = command;
    let given = input::key_of(source, key_file.as_deref())?.map(Key::from);
    let tables = Table::<S>::all()?;
    let key = given.as_ref().or(key);
    match command {
        DataCommand::Check {
            memory_limit_mib, ..
        } => {
            let budget = memory_limit_mib.map(|limit_mib| Budget {
                limit_mib,
                is_encrypted: key.is_some(),
            });
            check::run(
                &Files::open(source, key)?,
                &tables,
                options,
                budget,
                out,
                progress,
            )
        }
        DataCommand::Export {
            table, at, output, ..
        } => {
            let only = table
                .as_deref()
                .map(|name| Table::find(&tables, name))
                .transpose()?;
            let write = |out: &mut dyn Write| {
                let files = Files::open(source, key)?;
                let source = files.read(at.map(Version::new), &progress)?;
                drop(files);
                export::run(&source, &tables, only, &options.kept_fields, out, &progress)
            };
            match output.as_deref().filter(|file| !input::is_stdin(file)) {
                Some(file) => export::to_file(file, &write),
                None => write(out),
            }
        }
        DataCommand::Import {
            backup,
            payload_bytes_max,
            skip_rules,
            ..
        } => import::run(
            source,
            backup,
            key,
            import::Checks {
                payload_bytes_max: *payload_bytes_max,
                has_rules: !skip_rules,
            },
            &tables,
            out,
            progress,
        ),
    }?;
    Ok(out.flush()?)
}
