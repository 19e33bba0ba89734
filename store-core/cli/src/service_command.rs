//! All subcommands but `init` as one type. A program that mounts it may have an `init` of its own.

use std::path::Path;

use clap::Subcommand;
use store_core::Schema;

use crate::admin::{AdminCommand, ObjectCommand, RestoreCommand};
use crate::command::DataCommand;

/// Operate the running service, and check its data
#[derive(Clone, Debug, Subcommand)]
#[non_exhaustive]
pub enum ServiceCommand {
    /// `status`, `backup`, `member`, `hand-over`, `compact` and `rewrite`.
    #[command(flatten)]
    Admin(AdminCommand),
    #[expect(
        missing_docs,
        reason = "a comment would replace the help of the command"
    )]
    Restore(RestoreCommand),
    /// `get`, `list`, `history`, `put` and `delete`.
    #[command(flatten)]
    Object(ObjectCommand),
    /// `check`, `export` and `import`.
    #[command(flatten)]
    Data(DataCommand),
}

impl ServiceCommand {
    /// Runs the command for the tables of `S`, or on the service that [listens](crate::AdminSocket) at `socket`. Ends the process: with
    /// status 0, or with a message and status 1.
    pub fn run_and_exit<S: Schema>(&self, socket: impl AsRef<Path>) -> ! {
        match self {
            Self::Admin(command) => command.run_and_exit(socket),
            Self::Restore(command) => command.run_and_exit(socket),
            Self::Object(command) => command.run_and_exit(socket),
            Self::Data(command) => command.run_and_exit::<S>(),
        }
    }
}
