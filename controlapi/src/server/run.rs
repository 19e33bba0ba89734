//! Runs the server: from its options to its shutdown.

use std::env;
use std::error::Error;
use std::io::{self, IsTerminal as _, Write as _};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{self, ExitCode};
use std::thread;
use std::time::Duration;

use control_rpc::{NoDefaultPath, SocketAddress, defaults};
use proposer::StartError;
use store_core::TransactionError;
use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::oneshot;
use tokio::task::{self, JoinSet};
use tokio::time::timeout;
use tracing_subscriber::{EnvFilter, reload};

use super::cluster::Leader;
use super::join::JoinError;
use super::leading::{run_control_loops, step_down_when_wedged};
use super::listeners::Listeners;
use super::log_health;
use super::membership::Membership;
use super::monitoring::MonitoringPort;
use super::open::{self, ServerStore};
use super::options::Options;
use super::remote::RemoteError;
use super::service_manager;
use super::socket::{self, BindError};
use super::tls::TlsError;
use crate::background::panicked;
use crate::bootstrap::BootstrapError;
use crate::refusal::Refusal;

/// Time for the log to finish pending writes: one or two flushes, unless the disk hangs.
const CLOSE_MAX: Duration = Duration::from_secs(2);

/// Runs the server until a signal stops it.
///
/// # Errors
/// If the server cannot start, or fails while serving.
///
/// # Blocking
/// Until the server has stopped.
pub fn run(options: &Options) -> Result<(), RunError> {
    let log = tracing_subscriber::fmt()
        .with_env_filter(log_filter(options)?)
        .with_writer(io::stderr)
        .with_ansi(io::stderr().is_terminal())
        .with_filter_reloading();
    let filter = log.reload_handle();
    log.init();
    let state_dir = options.state_dir()?;
    let address = options.listen()?;

    let mut remote = options.remote()?;
    let workers = Builder::new_multi_thread()
        .enable_all()
        .build()
        .map_err(RunError::Serve)?;
    if options.config.is_some() {
        let hangup = {
            let _context = workers.enter();
            signal(SignalKind::hangup()).map_err(RunError::Serve)?
        };
        workers.spawn(reload_log_filter(hangup, filter));
    }
    let monitoring = options.monitoring()?;
    let store_options = monitoring
        .as_ref()
        .map(MonitoringPort::store_options)
        .unwrap_or_default();
    let (store, log) = match &mut remote {
        Some(remote) => open::member(options, &state_dir, remote, &workers, store_options)?,
        None => open::alone(&state_dir, store_options)?,
    };
    let (listener, file) = socket::bind(address.path())?;
    let cluster = remote.as_ref().map(|remote| remote.cluster.clone());
    let cluster = cluster.unwrap_or_default();
    let remote_address = remote.as_ref().map(|remote| remote.address().to_owned());
    let metrics = monitoring.as_ref().and_then(|port| port.address().ok());
    let listeners = Listeners {
        local: listener,
        remote,
        monitoring,
    };
    let limits = options
        .limits
        .within_open_files(1 + u64::from(listeners.remote.is_some()));
    // Timeouts run in a separate runtime on this thread, because requests can occupy all workers for long.
    let main = Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(RunError::Serve)?;
    let signal = stop_signal(options.drain().saturating_add(2 * CLOSE_MAX));
    let signal = signal.map_err(RunError::Serve)?;
    let mut loops = JoinSet::new();
    let run_loops = run_control_loops(store.clone(), cluster.clone());
    loops.spawn_on(run_loops, workers.handle());
    let membership = Membership::new(store.clone(), cluster.clone());
    let ended = main.block_on(async {
        let (end, end_requested) = oneshot::channel::<()>();
        let end_requested = async { drop(end_requested.await) };
        let mut serving = workers.spawn(super::serve(store.clone(), listeners, end_requested, limits));
        print_startup(&state_dir, &address, remote_address.as_deref(), metrics, store.view().version().get());
        let failure = tokio::select! {
            result = &mut serving => return served(result),
            _ = signal => {
                tracing::info!("shutting down; running requests may finish, a second signal aborts them");
                None
            }
            reason = log_health::failure(&log, &store) => Some(RunError::Log { path: state_dir.clone(), reason }),
            reason = membership.stay() => Some(RunError::Removed { path: state_dir.clone(), reason }),
            panic = panicked(&mut loops) => Some(RunError::Serve(panic)),
            () = service_manager::ready(&store) => None,
            never = step_down_when_wedged(&store, &cluster) => match never {},
        };
        service_manager::stopping();
        // The others go on at once, instead of noticing later that the leader is gone.
        if let Some(member) = cluster.member()
            && cluster.leader() == Leader::Here
            && !matches!(timeout(CLOSE_MAX, member.log.hand_over()).await, Ok(Ok(_)))
        {
            tracing::warn!("cannot hand over the leadership; the other managers elect a new leader");
        }
        drop(end);
        let result = timeout(options.drain(), serving).await;
        if result.is_err() {
            tracing::warn!(drain = ?options.drain(), "requests are still running; aborting them");
        }
        match failure {
            Some(failure) => Err(failure),
            None => result.map_or(Ok(()), served),
        }
    });
    // Aborts the remaining requests, so that nothing is written while the log closes.
    workers.shutdown_background();
    close(&main, store);
    main.shutdown_background();
    drop(file);
    ended
}

impl Options {
    /// Checks what can be checked without starting the server, and prints that the options are valid.
    ///
    /// # Errors
    /// If the server could not start with these options.
    pub fn check(&self) -> Result<(), RunError> {
        log_filter(self)?;
        let (state_dir, address) = (self.state_dir()?, self.listen()?);
        let text = format!(
            "the configuration is valid\nstate: {}\nlistening: {address}\n",
            state_dir.display()
        );
        io::stdout()
            .write_all(text.as_bytes())
            .map_err(RunError::Serve)
    }
}

fn log_filter(options: &Options) -> Result<EnvFilter, RunError> {
    // The consensus engine repeats its warnings as long as a manager is away. The member logs that once a minute.
    let filter = EnvFilter::try_new(format!("openraft=off,{}", options.log));
    filter.map_err(|error| RunError::Filter(error.to_string()))
}

/// Reads the options again at each signal, and uses their log filter. All others need a restart.
async fn reload_log_filter<S>(mut hangup: Signal, current: reload::Handle<EnvFilter, S>) {
    while hangup.recv().await.is_some() {
        let reload = || {
            let options = Options::read(env::args_os())?;
            current.reload(log_filter(&options)?)?;
            Ok::<_, Box<dyn Error>>(options.log)
        };
        match reload() {
            Ok(filter) => tracing::info!(
                filter,
                "the log filter was read again; other options need a restart"
            ),
            Err(error) => {
                tracing::warn!("cannot read the options again, so nothing changes: {error}");
            }
        }
    }
}

/// Closes the store, but waits at most [`CLOSE_MAX`].
fn close(runtime: &Runtime, store: ServerStore) {
    let version = store.view().version().get();
    let closing = runtime.spawn_blocking(move || store.close());
    let closed = runtime.block_on(async { timeout(CLOSE_MAX, closing).await });
    if closed.is_err() {
        tracing::warn!("the log is still busy; changes that it has not acknowledged may be lost");
    }
    tracing::info!(version, "stopped");
}

/// Converts the result of the serving task.
fn served(ended: Result<io::Result<()>, task::JoinError>) -> Result<(), RunError> {
    ended
        .unwrap_or_else(|panic| Err(panic.into()))
        .map_err(RunError::Serve)
}

/// Returns a receiver that completes on the first signal to stop.
///
/// The process exits at once on a second signal, and at the latest `limit` after the first. This runs on its own thread,
/// which never logs: all other threads may be blocked, for example by a full stderr pipe.
fn stop_signal(limit: Duration) -> io::Result<oneshot::Receiver<()>> {
    let runtime = Builder::new_current_thread().enable_all().build()?;
    let context = runtime.enter();
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    drop(context);
    let (sender, first) = oneshot::channel();
    let watch = async move {
        let mut next = async || {
            tokio::select! {
                _ = terminate.recv() => {}
                _ = interrupt.recv() => {}
            }
        };
        next().await;
        // Fails if the server is already shutting down because the log has failed.
        let _ = sender.send(());
        let _ = timeout(limit, next()).await;
        process::exit(1);
    };
    thread::Builder::new()
        .name("signals".to_owned())
        .spawn(move || runtime.block_on(watch))?;
    Ok(first)
}

/// Prints where the server listens, and a first command to try.
fn print_startup(
    state_dir: &Path,
    address: &SocketAddress,
    remote: Option<&str>,
    metrics: Option<SocketAddr>,
    version: u64,
) {
    let host = match defaults::socket() {
        Ok(default) if default == *address => String::new(),
        _ => format!("STATE_HOST={address} "),
    };
    let remote = remote.map(|remote| format!("nodes join at: {remote}\n"));
    let metrics = metrics.map(|metrics| format!("metrics: http://{metrics}/metrics\n"));
    let others = remote.unwrap_or_default() + &metrics.unwrap_or_default();
    let text = format!(
        "state: {} (version {version})\nlistening: {address}\n{others}try: {host}statectl service ls\n",
        state_dir.display()
    );
    // The server works without stdout.
    let _ = io::stdout().write_all(text.as_bytes());
}

/// Why the server could not start, or stopped with an error.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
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
    /// The state directory is that of a manager.
    #[error(
        "the state directory {} belongs to a manager of a cluster; start it with --listen-remote HOST:PORT",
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
    /// The server was about to found a cluster at an address that belongs to one.
    #[error(
        "a manager at {caller} calls {address} as a member of its cluster, but {} has no state of a manager; no cluster was founded. \
         If this manager has lost its disk, add the --join and --token that `statectl cluster join-token manager` prints on another \
         manager, then demote and remove the old node. To found a new cluster anyway, stop the old managers, or start this server \
         once with --listen-remote 127.0.0.1:0",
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
        "the server with the state directory {} has not joined its cluster yet; repeat --join and --token",
        path.display()
    )]
    NotJoined {
        /// The directory.
        path: PathBuf,
    },
    /// The state directory is not that of a manager.
    #[error(
        "{} is not the state directory of a manager, so there is no cluster to continue; start the server without --force-new-cluster",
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
    /// The objects that every cluster has cannot be written.
    #[error("cannot create the initial objects: {0}")]
    Bootstrap(#[from] TransactionError<BootstrapError>),
    /// The socket cannot be used.
    #[error(transparent)]
    Bind(#[from] BindError),
    /// The remote port cannot be opened.
    #[error(transparent)]
    Remote(#[from] RemoteError),
    /// The log has failed, so nothing can be written.
    #[error(
        "the log in {} has failed: {reason}; fix the cause, then start the server again",
        path.display()
    )]
    Log {
        /// The state directory.
        path: PathBuf,
        /// The cause.
        reason: String,
    },
    /// The operating system returned an error while serving.
    #[error("serving failed: {0}")]
    Serve(#[source] io::Error),
}

/// Returns what to do about an error, if its own text does not say so.
const fn advice(error: &StartError) -> &'static str {
    match error {
        StartError::Locked { .. } => "; stop it, or choose another directory with --state-dir",
        _ => "",
    }
}

impl RunError {
    /// Returns the exit code for this error, as listed in `--help`.
    #[must_use]
    pub fn exit_code(&self) -> ExitCode {
        ExitCode::from(match self {
            Self::Serve(_) => 1,
            Self::Filter(_) | Self::NoDefaultPath(_) => 2,
            Self::State { .. }
            | Self::Member { .. }
            | Self::NotEmpty { .. }
            | Self::NotJoined { .. }
            | Self::NoManager { .. }
            | Self::Recovery(_)
            | Self::Removal(_)
            | Self::Certificate { .. }
            | Self::Bootstrap(_)
            | Self::Log { .. } => 3,
            Self::Bind(_) | Self::Remote(_) | Self::Tls(_) => 4,
            Self::ClusterExists { .. } | Self::Join(_) | Self::Removed { .. } => 5,
        })
    }
}
