//! `stated completions` and `stated manual`, which describe the command line to shells and to `man`.

use std::fs;
use std::io::{self, Write as _};
use std::path::PathBuf;

use clap_complete::Shell;

use super::error::RunError;

#[derive(Clone, Debug, clap::Subcommand)]
pub(super) enum Reference {
    /// Print a script that completes commands in a shell
    Completions {
        /// Shell to generate the script for
        shell: Shell,
    },
    /// Write a manual page for each command
    Manual {
        /// Directory for the pages; created if missing
        #[arg(value_name = "DIR")]
        directory: PathBuf,
    },
}

impl Reference {
    /// Writes the description of `command`.
    pub(super) fn write(&self, mut command: clap::Command) -> Result<(), RunError> {
        let (written, target) = match self {
            Self::Completions { shell } => {
                // The generator panics if it cannot write.
                let mut script = Vec::new();
                clap_complete::generate(*shell, &mut command, "stated", &mut script);
                (io::stdout().write_all(&script), "stdout".to_owned())
            }
            Self::Manual { directory } => (
                fs::create_dir_all(directory)
                    .and_then(|()| clap_mangen::generate_to(command, directory)),
                directory.display().to_string(),
            ),
        };
        written.map_err(|source| RunError::Output { target, source })
    }
}
