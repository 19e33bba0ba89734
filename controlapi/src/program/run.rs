//! Runs the server: from its options to its shutdown.

use std::env;
use std::error::Error;
use std::io::{self, IsTerminal as _, Write as _};
use std::net::SocketAddr;
use std::path::Path;
use std::process;
use std::thread;
use std::time::Duration;

use clap::CommandFactory as _;
use control_rpc::{SocketAddress, defaults};
use futures_util::FutureExt as _;
use store_core::Store;
use store_objects::Orchestration;
use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::oneshot;
use tokio::task;
use tokio::time::timeout;
use tracing_subscriber::{EnvFilter, reload};

use super::docker_socket;
use super::error::RunError;
use super::import;
use super::log_health;
use super::machine;
use super::open;
use super::options::Options;
use super::service_manager;
use super::settings::{Settings, Tool};
use super::unlock;
use crate::manager::cluster::{Cluster, Leader};
use crate::manager::revocations;
use crate::server::docker::DockerSocket;
use crate::server::inspect::InspectPort;
use crate::server::listeners::Listeners;
use crate::server::monitoring::MonitoringPort;
use crate::server::remote::Remote;
use crate::server::{open_files, serve_as, socket};
use crate::services::leading::Duties;

/// Time for the log to finish pending writes: one or two flushes, unless the disk hangs.
const CLOSE_MAX: Duration = Duration::from_secs(2);

/// Runs the server like [`run_with`], with only the basic options.
///
/// # Errors
/// If the server cannot start, or fails while serving.
pub fn run(options: &Options) -> Result<(), RunError> {
    run_with(&options.clone().into())
}

/// Runs the server until a signal stops it. If the settings have a command such as `import`, runs that instead.
///
/// # Errors
/// If the server cannot start, or fails while serving.
///
/// # Blocking
/// Until the server has stopped.
pub fn run_with(settings: &Settings) -> Result<(), RunError> {
    match &settings.tool {
        Some(Tool::Import(import)) => import::run(settings, import),
        Some(Tool::Reference(reference)) => reference.write(Settings::command()),
        None => serve(settings),
    }
}

fn serve(settings: &Settings) -> Result<(), RunError> {
    let options = &settings.options;
    let state_dir = options.state_dir()?;
    let address = options.listen()?;
    docker_socket::check_inherited(settings, &address)?;

    open_files::raise_limit();
    let workers = runtime(Builder::new_multi_thread())?;
    start_log(options, &workers)?;
    let monitoring = options.monitoring()?;
    let limit = options.drain().saturating_add(3 * CLOSE_MAX);
    let signal = || stop_signal(limit).map_err(RunError::Serve);
    // Before the remote port opens, so that nodes turn to another manager at once.
    let Some((vault, mut opened)) = unlock::wait(settings, monitoring.as_ref(), signal)? else {
        return Ok(());
    };
    machine::check(settings, &vault, &workers)?;
    let remote = options.remote()?;
    let inspect = settings.listen_inspect.as_deref();
    let inspect = inspect.map(InspectPort::bind).transpose()?;
    let store_options = monitoring.as_ref().map(MonitoringPort::store_options);
    let store_options = store_options.unwrap_or_default();
    let state = match &remote {
        Some(remote) => open::member(
            settings,
            &vault,
            &mut opened.socket,
            remote,
            &workers,
            store_options,
        )?,
        None => open::alone(&vault, store_options)?,
    };
    let (store, manager) = (state.store, state.manager);
    let (listener, file) = opened.socket.map_or_else(|| settings.bind(), Ok)?;
    let version = store.view().version().get();
    let (docker, docker_file) = match opened.docker {
        Some((socket, file)) => (Some(DockerSocket { version, ..socket }), Some(file)),
        None => docker_socket::bind(settings, &address, version)?.unzip(),
    };
    settings.store_for_networks(&store)?;
    let machine = machine::serve(
        settings,
        &store,
        &manager,
        remote.as_ref(),
        docker_file.as_ref(),
    );
    let metrics = monitoring.as_ref().and_then(|port| port.address().ok());
    let greeting = greeting(
        &state_dir,
        &address,
        remote.as_ref().map(Remote::address),
        metrics,
        docker_file.as_ref(),
        inspect.as_ref(),
        version,
    );
    let listeners = Listeners {
        local: listener,
        remote,
        monitoring,
    };
    let (has_docker, has_remote) = (docker.is_some(), listeners.remote.is_some());
    let limits = settings.limits().within_open_files(has_docker, has_remote);
    // Timeouts run in a separate runtime on this thread, because requests can occupy all workers for long.
    let main = runtime(Builder::new_current_thread())?;
    let signal = opened.signal.map_or_else(signal, Ok)?;
    let (end, end_requested) = oneshot::channel::<()>();
    let end_requested = Box::pin(async { drop(end_requested.await) });
    let ended = main.block_on(async {
        let serving = serve_as(
            store.clone(),
            manager.clone(),
            Duties::NodesAndTasks,
            listeners,
            docker,
            end_requested,
            limits,
        );
        let mut serving = workers.spawn(serving);
        // The server works without stdout.
        let _ = io::stdout().write_all(greeting.as_bytes());
        let _page = inspect.map(|port| workers.spawn(port.serve(store.clone(), manager.demotion().clone()).boxed()));
        let failure = tokio::select! {
            result = &mut serving => return served(result),
            _ = signal => {
                tracing::info!("shutting down; running requests may finish, a second signal aborts them");
                None
            }
            error = log_health::failure(state.journal.as_ref(), &store, &state_dir) => Some(error),
            reason = manager.membership.stay(options.join.as_deref()) => Some(RunError::Removed { path: state_dir.clone(), reason }),
            error = machine => Some(error),
            () = service_manager::ready(&store) => None,
            never = log_health::watch_for_stalls(&store, manager.cluster()) => match never {},
        };
        list_revocations(&store).await;
        shut_down(manager.cluster(), failure, end, serving, options.drain()).await
    });
    // Aborts the remaining requests, so that nothing is written while the log closes.
    workers.shutdown_background();
    close(&main, store);
    main.shutdown_background();
    drop((file, docker_file));
    ended
}

/// Hands the leadership over, tells the server to `end`, and gives its requests the time `drain`.
///
/// Returns the `failure` that caused this, if any.
async fn shut_down(
    cluster: &Cluster,
    failure: Option<RunError>,
    end: oneshot::Sender<()>,
    serving: task::JoinHandle<io::Result<()>>,
    drain: Duration,
) -> Result<(), RunError> {
    if let Some(failure) = &failure {
        tracing::error!(node = cluster.node(), "shutting down: {failure}");
    }
    service_manager::stopping();
    hand_over(cluster).await;
    drop(end);
    let result = timeout(drain, serving).await;
    if result.is_err() {
        tracing::warn!(?drain, "requests are still running; aborting them");
    }
    match failure {
        Some(failure) => Err(failure),
        None => result.map_or(Ok(()), served),
    }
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

/// Starts to log to stderr.
fn start_log(options: &Options, workers: &Runtime) -> Result<(), RunError> {
    let log = tracing_subscriber::fmt()
        .with_env_filter(log_filter(options)?)
        .with_writer(io::stderr)
        .with_ansi(io::stderr().is_terminal())
        .with_filter_reloading();
    let filter = log.reload_handle();
    log.init();
    if options.config.is_some() {
        let hangup = {
            let _context = workers.enter();
            signal(SignalKind::hangup()).map_err(RunError::Serve)?
        };
        workers.spawn(reload_log_filter(hangup, filter).boxed());
    }
    Ok(())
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
            let options = Settings::read(env::args_os())?.options;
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

/// Completes the list of revoked certificates, because the next start may be one of a release that reads only the list.
async fn list_revocations(store: &Store<Orchestration>) {
    if revocations::has_records(store) {
        // Fails on a follower. The leader lists the records.
        let _ = timeout(CLOSE_MAX, store.update_async(revocations::list)).await;
    }
}

/// Lets the others go on at once, instead of noticing later that the leader is gone.
async fn hand_over(cluster: &Cluster) {
    if let Some(member) = cluster.member()
        && cluster.leader() == Leader::Here
        && !matches!(timeout(CLOSE_MAX, member.log.hand_over()).await, Ok(Ok(_)))
    {
        tracing::warn!("cannot hand over the leadership; the other managers elect a new leader");
    }
}

fn runtime(mut builder: Builder) -> Result<Runtime, RunError> {
    builder.enable_all().build().map_err(RunError::Serve)
}

/// Closes the store, but waits at most [`CLOSE_MAX`].
fn close(runtime: &Runtime, store: Store<Orchestration>) {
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
fn greeting(
    state_dir: &Path,
    address: &SocketAddress,
    remote: Option<&str>,
    metrics: Option<SocketAddr>,
    docker: Option<&socket::SocketFile>,
    inspect: Option<&InspectPort>,
    version: u64,
) -> String {
    let host = match defaults::socket() {
        // A shell does not have the variables of a systemd unit.
        Ok(default) if default == *address && env::var_os("RUNTIME_DIRECTORY").is_none() => {
            String::new()
        }
        _ => format!("STATE_HOST={} ", socket::for_shell(address)),
    };
    let remote = remote.map(|remote| format!("nodes join at: {remote}\n"));
    let metrics = metrics.map(|metrics| format!("metrics: http://{metrics}/metrics\n"));
    let page = inspect.map(|port| port.greeting.clone());
    let others = [remote, metrics, page, docker.map(docker_socket::greeting)];
    let others: String = others.into_iter().flatten().collect();
    format!(
        "state: {} (version {version})\nlistening: {address}\n{others}try: {host}statectl service ls\n",
        state_dir.display()
    )
}
