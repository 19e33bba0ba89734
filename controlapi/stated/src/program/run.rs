//! Runs the server: from its options to its shutdown.

use std::env;
use std::error::Error;
use std::io::{self, IsTerminal as _};
use std::sync::Arc;
use std::time::Duration;

use clap::CommandFactory as _;
use controlapi_rpc::{SocketAddress, defaults};
use futures_util::FutureExt as _;
use stated_grpc::leading::Duties;
use stated_manager::cluster::{Cluster, Leader};
use stated_net::inspect::InspectPort;
use stated_net::{open_files, serve_as, socket};
use store_cli::Log;
use store_core::Store;
use store_objects::Orchestration;
use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::oneshot;
use tokio::task;
use tokio::time::timeout;
use tracing_subscriber::{EnvFilter, reload};

use super::command::{Command, ConfigCommand};
use super::error::RunError;
use super::phase::{Phase, Start};
use super::process::{CLOSE_MAX, Process, runtime};
use super::settings::Settings;
use super::{
    docker_socket, identity, import, log_filter, log_health, machine, open, recovery,
    service_manager, swarm,
};

/// Time after `--drain-seconds` in which the clients of unfinished writes learn that their outcome is unknown.
const LAST_RESPONSES: Duration = Duration::from_millis(250);

/// Runs the server until a signal stops it. If the settings have a command such as `import`, runs that instead.
///
/// # Errors
/// If the server cannot start, or fails while serving.
///
/// # Blocking
/// Until the server has stopped.
pub fn run(settings: &Settings) -> Result<(), RunError> {
    match &settings.command {
        Some(Command::Config(ConfigCommand::Check)) => settings.check(),
        Some(Command::ForceNewCluster) => recovery::force_new_cluster(settings),
        Some(Command::Import(import)) => import::run(settings, import),
        Some(Command::Restore(restore)) => import::restore(settings, &restore.file),
        Some(Command::Reference(reference)) => reference.write(Settings::command()),
        None => serve(settings),
    }
}

/// Goes through the phases, until a signal or an error ends the process.
fn serve(settings: &Settings) -> Result<(), RunError> {
    import::check_no_restore(&settings.state_dir()?)?;
    docker_socket::check_inherited(settings, &settings.listen()?)?;
    open_files::raise_limit();
    let lasting = runtime(Builder::new_multi_thread())?;
    let _log = start_log(settings, &lasting)?;
    let mut process = Process::new(settings, lasting)?;
    let mut next = Ok(Phase::Begin);
    let ended = loop {
        next = match next {
            // The remote port is closed meanwhile, so that nodes turn to another manager at once.
            Ok(Phase::Begin) => swarm::begin(settings, &mut process),
            Ok(Phase::Wait) => swarm::wait(settings, &mut process),
            Ok(Phase::Serve(mut start)) => {
                let served = swarm::enrolled(settings)
                    .and_then(|settings| serve_store(&settings, &mut process, &mut start));
                served.or_else(|error| swarm::after_failure(settings, &process, start, error))
            }
            Ok(Phase::Leave(departure)) => swarm::leave(settings, &process, departure),
            Ok(Phase::Recover(vault, init, reply)) => {
                Ok(swarm::recover(settings, vault, &init, reply))
            }
            Ok(Phase::End) => break Ok(()),
            Err(error) => break Err(error),
        };
    };
    process.close();
    ended
}

/// Opens the store, and serves it until the next phase is due.
fn serve_store(
    settings: &Settings,
    process: &mut Process,
    start: &mut Start,
) -> Result<Phase, RunError> {
    let vault = Arc::clone(&start.vault);
    let workers = runtime(Builder::new_multi_thread())?;
    machine::check(settings, &vault, &workers)?;
    let remote = start
        .remote
        .take()
        .map_or_else(|| settings.remote(), |remote| Ok(Some(remote)))?;
    let inspect = settings.listen_inspect.as_deref();
    let inspect = inspect.map(InspectPort::bind).transpose()?;
    let store_options = process.store_options();
    let state = match &remote {
        Some(remote) => {
            // First, so that early clients wait instead of failing, and because founding and joining are final.
            if identity::read(&vault)?.is_none() {
                process.bind(settings)?;
            }
            open::member(settings, &vault, remote, &workers, store_options)?
        }
        None => open::alone(&vault, store_options)?,
    };
    let (store, manager) = (state.store, state.manager);
    store.set_soft_quota(settings.quota_mib.map(|mib| u64::from(mib) << 20));
    swarm::entered(settings)?;
    process.open(settings)?;
    settings.store_for_networks(&store)?;
    let machine = machine::serve(settings, &store, &manager, process.docker_file());
    let member = swarm::Member {
        settings,
        vault: &vault,
        store: &store,
        manager: &manager,
    };
    let version = format!("version {}", store.view().version().get());
    let command = first_command(&settings.listen()?);
    let advertised = manager.cluster().member().map(|it| it.advertised().address);
    process.greet(
        settings,
        &version,
        advertised.as_deref(),
        inspect.as_ref(),
        &command,
    )?;
    let docker = process.translator();
    let limits = settings
        .limits()
        .within_open_files(docker.is_some(), remote.is_some());
    let listeners = process.listeners(remote)?;
    // Timeouts run in a separate runtime on this thread, because requests can occupy all workers for long.
    let main = runtime(Builder::new_current_thread())?;
    let (end, end_requested) = oneshot::channel::<()>();
    let end_requested = Box::pin(async { drop(end_requested.await) });
    let state_dir = settings.state_dir()?;
    let next = main.block_on(async {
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
        let _page = inspect.map(|port| workers.spawn(port.serve(store.clone(), manager.demotion().clone())));
        let next = tokio::select! {
            result = &mut serving => return served(result).map(|()| Phase::End),
            () = process.signal.received() => {
                tracing::info!("shutting down; running requests may finish, a second signal aborts them");
                Ok(Phase::End)
            }
            error = log_health::failure(state.journal.as_ref(), &store, &state_dir) => Err(error),
            reason = manager.membership.stay(settings.join.as_deref()) => member.removed(reason),
            next = member.attend(&mut start.entry, &mut process.changes, machine) => next,
            () = service_manager::ready(&store) => Ok(Phase::End),
            never = log_health::watch_for_stalls(&store, manager.cluster()) => match never {},
        };
        if let Ok(Phase::Leave(departure)) = &next {
            swarm::release_engine(settings, departure).await;
        }
        shut_down(process, manager.cluster(), next, end, serving, settings.drain()).await
    });
    // Aborts the remaining requests, so that nothing is written while the log closes, or after the next phase has moved the files.
    workers.shutdown_timeout(if is_last(&next) {
        Duration::ZERO
    } else {
        CLOSE_MAX
    });
    close(&main, store);
    main.shutdown_background();
    next
}

/// Hands the leadership over, tells the server to `end`, and gives its requests the time `drain`.
///
/// Returns the `next` phase, or the failure that caused this.
async fn shut_down(
    process: &mut Process,
    cluster: &Cluster,
    next: Result<Phase, RunError>,
    end: oneshot::Sender<()>,
    serving: task::JoinHandle<io::Result<()>>,
    drain: Duration,
) -> Result<Phase, RunError> {
    if let Err(failure) = &next {
        tracing::error!(node = cluster.node(), "shutting down: {failure}");
    }
    if is_last(&next) {
        service_manager::stopping();
    } else {
        service_manager::busy();
    }
    hand_over(cluster).await;
    if is_last(&next) {
        process.refuse_clients();
    }
    drop(end);
    let result = timeout(drain.saturating_add(LAST_RESPONSES), serving).await;
    if result.is_err() {
        tracing::warn!(?drain, "requests are still running; aborting them");
    }
    let next = next?;
    result.map_or(Ok(()), served).map(|()| next)
}

/// Whether the process ends after the current phase.
const fn is_last(next: &Result<Phase, RunError>) -> bool {
    matches!(next, Ok(Phase::End) | Err(_))
}

/// Starts to log to stderr.
fn start_log(settings: &Settings, workers: &Runtime) -> Result<Log, RunError> {
    let output = Log::to(io::stderr());
    let log = tracing_subscriber::fmt()
        .with_env_filter(log_filter::parse(&settings.log)?)
        .with_writer(output.writer())
        .with_ansi(io::stderr().is_terminal())
        // Its report of a failed write would go to the same output, and panic there.
        .log_internal_errors(false)
        .with_filter_reloading();
    let filter = log.reload_handle();
    log.init();
    if settings.config.is_some() {
        let hangup = {
            let _context = workers.enter();
            signal(SignalKind::hangup()).map_err(RunError::Serve)?
        };
        workers.spawn(reload_log_filter(hangup, filter).boxed());
    }
    Ok(output)
}

/// Reads the options again at each signal, and uses their log filter. All others need a restart.
async fn reload_log_filter<S>(mut hangup: Signal, current: reload::Handle<EnvFilter, S>) {
    while hangup.recv().await.is_some() {
        let reload = || {
            let settings = Settings::read(env::args_os())?;
            current.reload(log_filter::parse(&settings.log)?)?;
            if let Err(flaw) = log_filter::check(&settings.log) {
                tracing::warn!("{flaw}");
            }
            Ok::<_, Box<dyn Error>>(settings.log)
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

/// Lets the others go on at once, instead of noticing later that the leader is gone.
async fn hand_over(cluster: &Cluster) {
    if let Some(member) = cluster.member()
        && cluster.leader() == Leader::Here
        && !matches!(timeout(CLOSE_MAX, member.log.hand_over()).await, Ok(Ok(_)))
    {
        tracing::warn!("cannot hand over the leadership; the other managers elect a new leader");
    }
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

/// Returns a first command to try.
fn first_command(address: &SocketAddress) -> String {
    let host = match defaults::socket() {
        // A shell does not have the variables of a systemd unit.
        Ok(default) if default == *address && env::var_os("RUNTIME_DIRECTORY").is_none() => {
            String::new()
        }
        _ => format!("STATE_HOST={} ", socket::for_shell(address)),
    };
    format!("{host}statectl service ls")
}
