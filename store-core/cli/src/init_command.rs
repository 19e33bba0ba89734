//! The command line of `init`, which is the only way in which `StoreSettings` creates data.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use clap::Parser;
use store_core::Schema;

use crate::settings::StoreSettings;
use crate::terminal::printable;
use crate::{Result, input};

/// Create the data of a new service, empty or from a backup
///
/// Fails if data exists. A damaged backup creates no data, and an interrupted command can be repeated. For a journal or PostgreSQL, run it
/// before the first start. For members, start them all, and run it beside the member with the smallest ID.
///
/// Run it by hand, and never as a part of each start: it would turn a missing volume or a wrong URL into an empty service.
#[derive(Clone, Debug, Parser)]
pub struct InitCommand {
    /// A backup of any log, or `-` for standard input. For a journal, also the directory of a damaged journal, which stays unchanged
    #[arg(id = "init_from", long = "from", value_name = "FILE")]
    from: Option<PathBuf>,
}

impl InitCommand {
    /// Runs the command for the tables of `S`, and ends the process: with status 0, or with a message and status 1.
    pub fn run_and_exit<S: Schema>(&self, settings: &StoreSettings) -> ! {
        let from = self.from.as_deref().unwrap_or(Path::new(""));
        input::exit_if_terminal(from);
        // Standard output stays unlocked, because the threads of the log may write to it through `tracing`.
        input::finish(from, self.run::<S>(settings, io::stdout()))
    }

    /// Runs the command with its output in `out`. Prefer this in a test.
    ///
    /// While the command waits for members, it says so on standard error.
    ///
    /// # Errors
    /// If the settings or the backup are unusable, or data exists. The text says what to do.
    pub fn run<S: Schema>(&self, settings: &StoreSettings, mut out: impl Write) -> Result {
        let report = settings.init::<S>(self.from.as_deref())?;
        // The service exists even if the output is closed.
        _ = writeln!(out, "{}", printable(&report)).and_then(|()| out.flush());
        Ok(())
    }
}
