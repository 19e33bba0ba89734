//! `statectl manual`: the help of all commands, as pages for `man`.

use std::path::PathBuf;
use std::{fs, io};

/// Arguments of `manual`.
#[derive(Debug, clap::Args)]
pub(super) struct Manual {
    /// Directory for the pages; created if missing
    #[arg(value_name = "DIR")]
    directory: PathBuf,
}

impl Manual {
    /// Writes the pages.
    pub(super) fn write<Cli: clap::CommandFactory>(&self) -> io::Result<()> {
        let directory = &self.directory;
        fs::create_dir_all(directory)
            .and_then(|()| clap_mangen::generate_to(Cli::command(), directory))
            .map_err(|error| io::Error::other(format!("{}: {error}", directory.display())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::Cli;

    #[test]
    fn each_command_has_a_page_with_its_options() {
        let parent = tempfile::tempdir().unwrap();
        let manual = Manual {
            directory: parent.path().join("man1"),
        };
        manual.write::<Cli>().unwrap();
        let page = fs::read_to_string(manual.directory.join("statectl-service-create.1"));
        assert!(page.unwrap().contains(r"\-\-replicas"));
    }
}
