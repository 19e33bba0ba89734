//! All subcommands as one type.

use clap::Subcommand;
use store_core::Schema;

use crate::init_command::InitCommand;
use crate::service_command::ServiceCommand;
use crate::settings::StoreSettings;
use crate::terminal::exit_with;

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
            // These need no settings.
            Self::Service(ServiceCommand::Data(command)) => command.run_and_exit::<S>(),
            Self::Service(command) => match settings.socket() {
                Ok(socket) => command.run_and_exit::<S>(socket),
                Err(error) => exit_with(Err(error)),
            },
        }
    }
}
