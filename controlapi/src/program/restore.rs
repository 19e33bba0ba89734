//! `stated restore`: makes a state directory from a backup. It does not go through the log, so it has no limit on the size.

use std::io::{self, Write as _};
use std::path::PathBuf;

use proposer::{Journal, JournalOptions};
use store_core::Store;
use store_objects::Orchestration;

use super::error::RunError;
use super::options::Options;

/// Fill an empty state directory from a backup of any size, while the server is stopped
///
/// For a running cluster, use `statectl restore`, which takes up to 1023 MiB.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct Restore {
    /// The backup from `statectl save`; `/dev/stdin` reads it from a pipe
    file: PathBuf,
}

impl Restore {
    pub(super) fn run(&self, options: &Options) -> Result<(), RunError> {
        let path = options.state_dir()?;
        let store = Journal::open(&path, JournalOptions::default())
            .and_then(|journal| Store::<Orchestration>::new(journal.bootstrap_from(&self.file)));
        let version = store
            .map_err(|source| RunError::State { path, source })?
            .view()
            .version();
        let done = format!(
            "restored the state; its version is {version}. Start the server, and remove the nodes of the former managers"
        );
        writeln!(io::stdout(), "{done}").map_err(RunError::Serve)
    }
}
