//! The commands `stated import` and `stated restore`, and their options.

use std::path::PathBuf;

use controlapi_rpc::SocketAddress;

/// Take over a swarm: turn the directory of a stopped Docker manager into a state directory
///
/// Afterwards, start the server at the manager's address. The workers come back by themselves, and their containers keep running. A
/// swarm with autolock needs `--unlock-key-file`, and stays locked. See docs/server/migrating.md.
#[derive(Clone, Debug, clap::Args)]
// The directory comes first, because `--engine` would take it for its address.
#[command(override_usage = "stated import <SWARM-DIRECTORY> [OPTIONS]")]
pub(super) struct Import {
    /// Directory of the Docker manager, usually `/var/lib/docker/swarm`
    #[arg(value_name = "SWARM-DIRECTORY")]
    pub(super) source: PathBuf,

    /// Change nothing; list what was found, what cannot be imported, and which containers would restart. Docker may be running
    #[arg(long)]
    pub(super) dry_run: bool,

    /// Also make this machine's engine a worker with its old node ID, paired with the new manager
    ///
    /// The manager's directory is kept as `SWARM-DIRECTORY.before-import`, for the way back. ADDRESS is the engine's socket, for the
    /// command that starts the server.
    #[arg(long, value_name = "ADDRESS", num_args = 0..=1, default_missing_value = "unix:///var/run/docker.sock")]
    pub(super) engine: Option<SocketAddress>,
}

/// Fill an empty state directory from a backup of any size, while the server is stopped
///
/// For a running cluster, use `statectl restore`, which takes up to 1023 MiB.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct Restore {
    /// The backup from `statectl save`; `/dev/stdin` reads it from a pipe
    ///
    /// To salvage the damaged state directory of a standalone server, give its path instead. It stays unchanged.
    pub(super) file: PathBuf,
}
