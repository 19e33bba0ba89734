//! Why the program ends with an error, and its exit code then.

use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use controlapi::Refusal;
use controlapi_rpc::NoDefaultPath;
use proposer::{RestoreError, StartError};
use proposer_journal::internal::ADVICE;
use stated_manager::bootstrap::BootstrapError;
use stated_manager::engine::EngineError;
use stated_manager::join::JoinError;
use stated_manager::tls::TlsError;
use stated_net::remote::RemoteError;
use stated_net::socket::BindError;
use store_core::TransactionError;

pub(super) const WRONG_KEY: &str = "the unlock key is wrong; a manager that was down while the key was rotated needs the previous one";

/// Follows the library's advice for a damaged journal, which names a function.
const SALVAGE: &str =
    ". For this server, move the state directory aside, and run `stated restore` with its new path";

/// Why the server could not start, or stopped with an error.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// Invalid log filter.
    #[error("invalid log filter: {0}; write a level such as `info`, or a list of target=level")]
    Filter(String),
    /// The environment names no default directories.
    #[error("{0}; set one of them, or pass --state-dir and --listen")]
    NoDefaultPath(#[from] NoDefaultPath),
    /// The state directory cannot be read or written.
    #[error("cannot use the state directory {}: {source}{}", path.display(), advice(source))]
    State {
        /// The directory.
        path: PathBuf,
        /// The cause.
        source: StartError,
    },
    /// The state directory is encrypted, and there is no key.
    #[error("the state directory {} is locked; add --unlock-key-file FILE, which may be /dev/stdin", path.display())]
    Locked {
        /// The directory.
        path: PathBuf,
    },
    /// The state directory is encrypted with another key.
    #[error("--unlock-key-file does not unlock {}: {WRONG_KEY}", path.display())]
    WrongKey {
        /// The directory.
        path: PathBuf,
    },
    /// The file with the unlock key cannot be read, or has no key.
    #[error("cannot use --unlock-key-file: {0}")]
    KeyFile(String),
    /// The state directory is that of a manager.
    #[error(
        "the state directory {} belongs to a manager of a cluster; start it with --listen-remote HOST:PORT, or with --engine if it had one",
        path.display()
    )]
    Member {
        /// The directory.
        path: PathBuf,
    },
    /// The state directory of a server that is to join has a state already.
    #[error(
        "the state directory {} is not empty, and a server that joins gets the cluster's state; choose another one with --state-dir",
        path.display()
    )]
    NotEmpty {
        /// The directory.
        path: PathBuf,
    },
    /// The server was about to bootstrap a cluster at an address that belongs to one.
    #[error(
        "a manager at {caller} calls {address} as a member of its cluster, but {} has no state of a manager; no cluster was bootstrapped. \
         First check --state-dir, and that its volume is mounted. \
         If this manager has lost its disk, add --join with another manager's address, and set STATED_TOKEN to the token of \
         `statectl cluster join-token manager`, then demote and remove the old node. To bootstrap a new cluster anyway, which has none of \
         the old one's data, stop the old managers, or start this server once with --listen-remote 127.0.0.1:0",
        path.display()
    )]
    ClusterExists {
        /// The state directory.
        path: PathBuf,
        /// The address of this server.
        address: String,
        /// The machine that calls it.
        caller: IpAddr,
    },
    /// The server has a certificate, but was interrupted before it was a member.
    #[error(
        "the server with the state directory {} has not joined its cluster yet; repeat --join, with the token in STATED_TOKEN",
        path.display()
    )]
    NotJoined {
        /// The directory.
        path: PathBuf,
    },
    /// The state directory is not that of a manager.
    #[error(
        "{} is not the state directory of a manager, so there is no cluster to continue; check --state-dir, and that its volume is \
         mounted. If they are right, start the server without --force-new-cluster; in an empty directory, it begins with no data",
        path.display()
    )]
    NoManager {
        /// The directory.
        path: PathBuf,
    },
    /// The manager cannot continue alone.
    #[error("cannot continue with this manager alone: {0}")]
    Recovery(#[source] StartError),
    /// The other managers cannot be removed from the state.
    #[error("cannot remove the other managers: {0}")]
    Removal(#[source] TransactionError<Refusal>),
    /// The file with the manager's certificate cannot be used.
    #[error("cannot use the manager's certificate in {}: {source}", path.display())]
    Certificate {
        /// The file.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// The remote port has no valid certificate.
    #[error(transparent)]
    Tls(TlsError),
    /// The server cannot join a cluster.
    #[error(transparent)]
    Join(#[from] JoinError),
    /// The engine of this machine cannot be used.
    #[error(transparent)]
    Engine(#[from] EngineError),
    /// The options name other address pools than the cluster has.
    #[error(
        "the cluster takes its subnets from {0}, which is fixed since its first start; leave out --default-addr-pool, and create networks with --subnet"
    )]
    AddressPools(String),
    /// The cluster has another port for overlay networks.
    #[error(
        "the cluster's overlay networks use UDP port {0}, which is fixed since a second node has joined; leave out --data-path-port, or bootstrap a new cluster with it"
    )]
    DataPathPort(u32),
    /// The cluster has removed this manager.
    #[error(
        "this manager was removed from its cluster ({reason}); to join again, choose an empty directory in place of {}",
        path.display()
    )]
    Removed {
        /// The state directory.
        path: PathBuf,
        /// The cluster's answer.
        reason: String,
    },
    /// A swarm cannot be imported. Neither its directory nor the state directory has changed.
    #[error("cannot import the swarm: {0}")]
    Import(String),
    /// A backup cannot be restored. The state directory has not changed.
    #[error("cannot restore the backup: {0}")]
    Restore(String),
    /// The server has begun to leave its cluster, and now lacks `--await-cluster`.
    #[error(
        "`docker swarm leave` was interrupted in the state directory {}; start the server with --await-cluster, which completes it",
        path.display()
    )]
    Leaving {
        /// The directory.
        path: PathBuf,
    },
    /// The objects that every cluster has cannot be written.
    #[error("cannot create the initial objects: {0}")]
    Bootstrap(#[from] TransactionError<BootstrapError>),
    /// The socket cannot be used.
    #[error(transparent)]
    Bind(#[from] BindError),
    /// The socket for Docker's clients cannot be used.
    #[error("cannot serve Docker's API: {0}")]
    DockerSocket(String),
    /// The remote port cannot be opened.
    #[error(transparent)]
    Remote(#[from] RemoteError),
    /// The log has failed, so nothing can be written.
    #[error(
        "the log in {} has failed: {reason}{}",
        path.display(),
        advice_after_failure(reason)
    )]
    Log {
        /// The state directory.
        path: PathBuf,
        /// The cause.
        reason: String,
    },
    /// Completions or manual pages cannot be written.
    #[error("cannot write to {target}: {source}")]
    Output {
        /// A directory, or `stdout`.
        target: String,
        /// The cause.
        source: io::Error,
    },
    /// The operating system returned an error while serving.
    #[error("serving failed: {0}")]
    Serve(#[source] io::Error),
}

/// Returns the error of a journal's start. A damaged member has two of the same variants, and must not be salvaged.
pub(super) fn of_journal(path: &Path, mut source: StartError) -> RunError {
    if let StartError::Incomplete { what, .. }
    | StartError::Restore {
        source: RestoreError::Damaged { what, .. },
        ..
    } = &mut source
    {
        what.push_str(SALVAGE);
    }
    let path = path.to_owned();
    RunError::State { path, source }
}

/// Returns what to do about an error, if its own text does not say so.
fn advice(error: &StartError) -> &'static str {
    match error {
        StartError::Locked { .. } => "; stop it, or choose another directory with --state-dir",
        StartError::Damaged { .. } | StartError::Tampered { .. } => SALVAGE,
        _ => "",
    }
}

/// Returns what to do after the log has failed, unless the reason has the advice for a damaged member.
fn advice_after_failure(reason: &str) -> &'static str {
    if reason.contains(ADVICE) {
        ""
    } else {
        "; fix the cause, then start the server again"
    }
}

impl RunError {
    /// Returns the exit code for this error, as listed in `--help`.
    pub fn exit_code(&self) -> ExitCode {
        ExitCode::from(match self {
            Self::Serve(_) | Self::Output { .. } => 1,
            Self::Filter(_)
            | Self::KeyFile(_)
            | Self::AddressPools(_)
            | Self::DataPathPort(_)
            | Self::NoDefaultPath(_) => 2,
            Self::State { .. }
            | Self::Locked { .. }
            | Self::WrongKey { .. }
            | Self::Member { .. }
            | Self::NotEmpty { .. }
            | Self::NotJoined { .. }
            | Self::Leaving { .. }
            | Self::NoManager { .. }
            | Self::Recovery(_)
            | Self::Removal(_)
            | Self::Restore(_)
            | Self::Certificate { .. }
            | Self::Bootstrap(_)
            | Self::Log { .. } => 3,
            Self::Bind(_) | Self::DockerSocket(_) | Self::Remote(_) | Self::Tls(_) => 4,
            Self::ClusterExists { .. } | Self::Join(_) | Self::Engine(_) | Self::Removed { .. } => {
                5
            }
            Self::Import(_) => 6,
        })
    }
}
