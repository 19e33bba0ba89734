//! The commands of `stated` that do not run the server.

use super::import_options::{Import, Restore};
use super::reference::Reference;

/// A command that does not run the server.
#[derive(Clone, Debug, clap::Subcommand)]
pub(super) enum Command {
    /// Work with the configuration
    #[command(subcommand)]
    Config(ConfigCommand),
    /// Continue a cluster with the state of this manager only, after most managers were lost for good
    ///
    /// Run it while the server is stopped, then start the server as before and join new managers. Changes that only lost managers had are
    /// gone. Never start those again with their state directories.
    #[command(long_flag = "force-new-cluster")]
    ForceNewCluster,
    Import(Import),
    Restore(Restore),
    #[command(flatten)]
    Reference(Reference),
}

/// The commands for the configuration.
#[derive(Clone, Copy, Debug, clap::Subcommand)]
pub(super) enum ConfigCommand {
    /// Check the options of the command line, the environment and the file, without starting the server
    Check,
}
