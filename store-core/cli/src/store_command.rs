//! All subcommands as one type.

use std::path::Path;

use clap::Subcommand;
use store_core::Schema;

#[cfg(feature = "postgres")]
use crate::halt_commands::{RescuedCommand, ResumeCommand};
use crate::init_command::InitCommand;
use crate::service_command::ServiceCommand;
use crate::settings::{StoreSettings, key_of, store_options_of};
use crate::{command, input};

/// Create and operate the service, and check its data
#[derive(Clone, Debug, Subcommand)]
#[command(about = None, long_about = None)]
#[non_exhaustive]
pub enum StoreCommand {
    #[expect(
        missing_docs,
        reason = "a comment would replace the help of the command"
    )]
    Init(InitCommand),
    #[cfg(feature = "postgres")]
    #[expect(missing_docs, reason = "as above")]
    Resume(ResumeCommand),
    #[cfg(feature = "postgres")]
    #[expect(missing_docs, reason = "as above")]
    Rescued(RescuedCommand),
    /// All other subcommands.
    #[command(flatten)]
    Service(ServiceCommand),
}

impl StoreCommand {
    /// Runs the command for the tables of `S` and the service with these settings. Ends the process: with status 0, or with a message and
    /// status 1.
    pub fn run_and_exit<S: Schema>(&self, settings: &StoreSettings) -> ! {
        match self {
            Self::Init(command) => command.run_and_exit::<S>(settings),
            #[cfg(feature = "postgres")]
            Self::Resume(command) => command.run_and_exit::<S>(settings),
            #[cfg(feature = "postgres")]
            Self::Rescued(command) => command.run_and_exit::<S>(settings),
            Self::Service(ServiceCommand::Data(command)) => {
                command::run_and_exit::<S>(command, key_of(settings), store_options_of(settings))
            }
            Self::Service(command) => match settings.socket() {
                Ok(socket) => command.run_and_exit::<S>(socket),
                Err(error) => input::finish(backup_of(command), Err(error)),
            },
        }
    }
}

/// Returns the file that a command sends to the service, or an empty path.
fn backup_of(command: &ServiceCommand) -> &Path {
    match command {
        ServiceCommand::Restore(restore) => &restore.file,
        _ => Path::new(""),
    }
}
