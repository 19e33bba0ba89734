//! The subcommands for a log in PostgreSQL that is halted, or has rescued states. They talk to the database, and need no running service.

use std::fmt::Write as _;
use std::io::{self, IsTerminal as _, Write};
use std::path::{Path, PathBuf};

use clap::{Parser, Subcommand};
use proposer::Version;
use proposer_postgres::{Database, Resume, probe};
use store_core::{Schema, Store};

use crate::settings::StoreSettings;
use crate::terminal::{exit_with, printable};
use crate::{Result, input};

const RESCUED: &str =
    "`resume --rescued` goes on with the newest rescued state. Choose it after a failover.";
const DATABASE: &str = "`resume --database` goes on with the database's state. Choose it after a deliberate recovery, or for a move.";
const ORIGINAL: &str = "That halts the original, or fails if it has newer writes. For a second service, use `backup` and `init --from`.";
const NO_ORIGINAL: &str = "The original cannot be reached, so that needs `--give-up`, which loses the writes that this copy lacks. If instances \
    still run with the old URL, first save their state with `backup --allow-stale FILE`.";
const UNFINISHED: &str =
    "Both choices wait for that, and `resume --rescued` then goes on with its state.";
const UNKNOWN: &str = "If the service could still run there, stop its instances.";
const KEPT: &str = "`rescued save VERSION FILE` writes a rescued state as a backup, and `rescued delete VERSION` removes it.";

/// End the halt of a log in PostgreSQL
///
/// A log halts if its database has lost writes, or may be a copy. Without a flag, this command changes nothing, and shows the states from
/// which you can choose. Afterwards, the instances go on by themselves.
#[derive(Clone, Debug, Parser)]
pub struct ResumeCommand {
    /// Go on with the newest rescued state, which has the writes that the database has lost
    #[arg(id = "resume_rescued", long = "rescued", group = "resume_choice")]
    rescued: bool,
    /// Go on with the state in the database
    #[arg(id = "resume_database", long = "database", group = "resume_choice")]
    database: bool,
    /// Give up the writes that only the original of this copy has, or only an instance whose rescue fails. It contacts no other server
    #[arg(id = "resume_give_up", long = "give-up", requires = "resume_choice")]
    gives_up: bool,
}

/// Save or delete a state that an instance has rescued in PostgreSQL. `resume` lists them
#[derive(Clone, Debug, Parser)]
pub struct RescuedCommand {
    #[command(subcommand)]
    action: Action,
}

#[derive(Clone, Debug, Subcommand)]
enum Action {
    /// Write it as a backup
    Save {
        /// Its version
        #[arg(id = "rescued_version", value_name = "VERSION")]
        version: u64,
        /// The file, or `-` for standard output
        #[arg(id = "rescued_file", value_name = "FILE")]
        file: PathBuf,
    },
    /// Delete it for good
    Delete {
        /// Its version
        #[arg(id = "rescued_version", value_name = "VERSION")]
        version: u64,
    },
}

impl ResumeCommand {
    /// Runs the command for the tables of `S`, and ends the process: with status 0, or with a message and status 1.
    pub fn run_and_exit<S: Schema>(&self, settings: &StoreSettings) -> ! {
        exit_with(self.run::<S>(settings, io::stdout()))
    }

    /// Runs the command with its output in `out`. Prefer this in a test.
    ///
    /// # Errors
    /// If the database is unavailable. With a flag, also if the log is not halted, or lacks the chosen state.
    pub fn run<S: Schema>(&self, settings: &StoreSettings, mut out: impl Write) -> Result {
        let database = settings.database("resume")?;
        let report = match (self.rescued, self.database) {
            (false, false) => choices::<S>(settings, &database)?,
            (true, _) => resume::<S>(settings, &database, Resume::Rescued, self.gives_up)?,
            (_, true) => resume::<S>(settings, &database, Resume::Database, self.gives_up)?,
        };
        // The log is resumed even if the output is closed.
        _ = writeln!(out, "{}", printable(&report)).and_then(|()| out.flush());
        Ok(())
    }
}

impl RescuedCommand {
    /// Runs the command for the tables of `S`, and ends the process: with status 0, or with a message and status 1.
    pub fn run_and_exit<S: Schema>(&self, settings: &StoreSettings) -> ! {
        exit_with(self.run::<S>(settings, io::stdout()))
    }

    /// Runs the command with its report in `out`. Prefer this in a test.
    ///
    /// # Errors
    /// If the database is unavailable, or has no such state.
    pub fn run<S: Schema>(&self, settings: &StoreSettings, mut out: impl Write) -> Result {
        let database = settings.database("rescued")?;
        let report = match &self.action {
            Action::Save { version, file } => {
                let store =
                    settings.start::<S>(probe::preview(&database, Some(Version::new(*version))))?;
                save(&store, file)?
            }
            Action::Delete { version } => {
                probe::delete_rescued(&database, Version::new(*version))?;
                format!("deleted the rescued state of version {version}\n")
            }
        };
        Ok(out.write_all(printable(&report).as_bytes())?)
    }
}

fn save<S: Schema>(store: &Store<S>, file: &Path) -> Result<String> {
    let backup = store.backup().allow_stale();
    if !input::is_stdin(file) {
        backup.to_file(file).wait()?;
        return Ok(format!("saved {} as {}\n", summary(store), file.display()));
    }
    if io::stdout().is_terminal() {
        return Err(input::TERMINAL_OUTPUT.into());
    }
    backup.to_writer(io::stdout()).wait()?.0.flush()?;
    Ok(String::new())
}

fn summary<S: Schema>(store: &Store<S>) -> String {
    let view = store.view();
    let counts: Vec<_> = view
        .table_sizes()
        .map(|(table, len)| format!("{len} {table}"))
        .collect();
    format!(
        "version {} of epoch {} ({})",
        view.version(),
        view.epoch(),
        counts.join(", ")
    )
}

/// It loads one state at a time, because it may share a memory limit with an instance.
fn choices<S: Schema>(settings: &StoreSettings, database: &Database) -> Result<String> {
    let (halt, rescued) = probe::doubts(database)?;
    if let Some(halt) = halt.as_ref().filter(|it| it.has_twin) {
        return Ok(halt.cause.clone());
    }
    let describe = |version| -> Result<_> {
        let store = settings.start::<S>(probe::preview(database, version))?;
        Ok((store.view().version(), summary(&store)))
    };
    let mut report = halt
        .as_ref()
        .map_or("the log is not halted", |it| &it.cause)
        .to_owned();
    let (version, text) = describe(None)?;
    _ = write!(report, "\n\ndatabase  {text}\n");
    for state in &rescued {
        let (_, text) = describe(Some(state.version))?;
        let time = humantime::format_rfc3339_seconds(state.saved_at);
        _ = writeln!(
            report,
            "rescued   {text}, saved by {} at {time}",
            state.name
        );
    }
    let originals = halt.as_ref().map_or(&[][..], |it| &it.originals);
    for (host, version) in originals {
        _ = writeln!(report, "original  version {version}, at {host}");
    }
    if let Some(rescue) = halt.as_ref().and_then(|it| it.unfinished.as_ref()) {
        _ = write!(report, "\n{rescue}\n{UNFINISHED}");
    }
    let lacks_original = halt.as_ref().is_some_and(|it| it.lacks_original);
    let has_newer = rescued.last().is_some_and(|it| it.version > version);
    let advice = [
        (halt.is_some() && has_newer, RESCUED),
        (halt.is_some(), DATABASE),
        (lacks_original, NO_ORIGINAL),
        (!lacks_original && !originals.is_empty(), ORIGINAL),
        (!rescued.is_empty(), KEPT),
    ];
    for (_, line) in advice.iter().filter(|(applies, _)| *applies) {
        _ = write!(report, "\n{line}");
    }
    Ok(report.trim_end().to_owned() + &unknown_hosts(halt.as_ref()))
}

fn unknown_hosts(halt: Option<&probe::Halted>) -> String {
    let hosts = halt.into_iter().flat_map(|it| &it.unknown);
    let lines: Vec<_> = hosts
        .map(|host| format!("\nnot checked: {host}\n{UNKNOWN}"))
        .collect();
    lines.concat()
}

fn resume<S: Schema>(
    settings: &StoreSettings,
    database: &Database,
    choice: Resume,
    gives_up: bool,
) -> Result<String> {
    let (halt, log) = if gives_up {
        (None, database.resume_giving_up(choice))
    } else {
        (probe::doubts(database)?.0, database.resume(choice))
    };
    let store = settings.start::<S>(log)?;
    let mut report = format!("resumed the log as {}", summary(&store));
    for version in store
        .log_stats()
        .into_iter()
        .flat_map(|it| it.rescued_versions)
    {
        _ = write!(
            report,
            "\nthe rescued state stays until you run `rescued delete {version}`"
        );
    }
    store.close();
    for (host, _) in halt.iter().flat_map(|it| &it.originals) {
        _ = write!(report, "\nhalted the original at {host}");
    }
    Ok(report + &unknown_hosts(halt.as_ref()))
}
