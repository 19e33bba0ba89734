//! The parts of the server that last through all phases of the process: its sockets, its port for metrics, and its signals.
//!
//! So no client finds a socket missing between two phases, and a container that has mounted the Docker socket keeps it.

use std::future::pending;
use std::io::{self, Write as _};
use std::os::unix::net::UnixListener;
use std::process;
use std::sync::Arc;
use std::time::Duration;

use controlapi_docker::{Change, Reply};
use controlapi_rpc::unlock_key::LOCKED;
use stated_net::docker::{DockerServer, Translator};
use stated_net::inspect::InspectPort;
use stated_net::listeners::Listeners;
use stated_net::monitoring::MonitoringPort;
use stated_net::remote::Remote;
use stated_net::socket::SocketFile;
use stated_net::storeless::{self, Reason};
use store_core::StoreOptions;
use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::error::RunError;
use super::phase::Phase;
use super::settings::Settings;
use super::{docker_socket, service_manager};

/// Time for the log to finish pending writes: one or two flushes, unless the disk hangs.
pub(super) const CLOSE_MAX: Duration = Duration::from_secs(2);

pub(super) struct Process {
    /// Runs the Docker socket. Each phase has runtimes of its own, whose end aborts the tasks of that phase.
    pub(super) runtime: Runtime,
    pub(super) signal: StopSignal,
    pub(super) changes: Changes,
    monitoring: Option<MonitoringPort>,
    local: Option<UnixListener>,
    local_file: Option<SocketFile>,
    docker: Option<(DockerServer, SocketFile)>,
}

/// The first signal to stop. `None` until the sockets are open; a signal then ends the process at once.
pub(super) struct StopSignal(Option<oneshot::Receiver<()>>);

/// The requests `swarm init`, `join` and `leave`. The current phase takes them one at a time, so they never overlap.
pub(super) struct Changes(Option<mpsc::Receiver<(Change, Reply)>>);

impl Process {
    pub(super) fn new(settings: &Settings, runtime: Runtime) -> Result<Self, RunError> {
        Ok(Self {
            runtime,
            signal: StopSignal(None),
            changes: Changes(None),
            monitoring: settings.monitoring()?,
            local: None,
            local_file: None,
            docker: None,
        })
    }

    /// Listens on the main socket, unless the process does so already.
    pub(super) fn bind(&mut self, settings: &Settings) -> Result<(), RunError> {
        if self.local.is_none() {
            let (listener, file) = settings.bind()?;
            (self.local, self.local_file) = (Some(listener), Some(file));
        }
        Ok(())
    }

    /// Listens on both sockets and handles signals, unless the process does so already.
    pub(super) fn open(&mut self, settings: &Settings) -> Result<(), RunError> {
        if self.signal.0.is_some() {
            return Ok(());
        }
        self.bind(settings)?;
        if let Some((socket, file)) = docker_socket::bind(settings, &settings.listen()?)? {
            let (changes, received) = settings.await_cluster.then(|| mpsc::channel(1)).unzip();
            self.changes = Changes(received);
            let has_remote = settings.listen_remote.is_some() || settings.await_cluster;
            let limits = settings.limits().within_open_files(true, has_remote);
            let _context = self.runtime.enter();
            let server = DockerServer::start(socket, changes.as_ref(), &limits);
            self.docker = Some((server.map_err(RunError::Serve)?, file));
        }
        let limit = settings.drain().saturating_add(3 * CLOSE_MAX);
        self.signal.0 = Some(stop_signal(limit).map_err(RunError::Serve)?);
        Ok(())
    }

    pub(super) fn translator(&self) -> Option<Arc<Translator>> {
        let (server, _) = self.docker.as_ref()?;
        Some(Arc::clone(&server.translator))
    }

    pub(super) fn docker_file(&self) -> Option<&SocketFile> {
        self.docker.as_ref().map(|(_, file)| file)
    }

    pub(super) fn store_options(&self) -> StoreOptions {
        let options = self.monitoring.as_ref().map(MonitoringPort::store_options);
        options.unwrap_or_default()
    }

    /// Returns handles of the listeners for one phase. The sockets must be open.
    pub(super) fn listeners(&self, remote: Option<Remote>) -> Result<Listeners, RunError> {
        let local = self
            .local
            .as_ref()
            .expect("a socket because the phase has opened it");
        let monitoring = self.monitoring.as_ref().map(MonitoringPort::try_clone);
        Ok(Listeners {
            local: local.try_clone().map_err(RunError::Serve)?,
            remote,
            monitoring: monitoring.transpose().map_err(RunError::Serve)?,
        })
    }

    /// Prints the `state` of the directory, where the server listens, and a first `command` to try. Warns of flawed settings.
    pub(super) fn greet(
        &self,
        settings: &Settings,
        state: &str,
        address_for_nodes: Option<&str>,
        inspect: Option<&InspectPort>,
        command: &str,
    ) -> Result<(), RunError> {
        let (path, address) = (settings.state_dir()?, settings.listen()?);
        for flaw in settings.flaws() {
            tracing::warn!("{}", settings.explain(&flaw));
        }
        let metrics = self
            .monitoring
            .as_ref()
            .and_then(|port| port.address().ok());
        let metrics = metrics.map(|address| format!("metrics: http://{address}/metrics\n"));
        let remote = address_for_nodes.map(|address| format!("nodes join at: {address}\n"));
        let page = inspect.map(|port| port.greeting.clone());
        let docker = self.docker_file().map(docker_socket::greeting);
        let others: String = [remote, metrics, page, docker]
            .into_iter()
            .flatten()
            .collect();
        let text = format!(
            "state: {} ({state})\nlistening: {address}\n{others}try: {command}\n",
            path.display()
        );
        // The server works without stdout.
        let _ = io::stdout().write_all(text.as_bytes());
        Ok(())
    }

    /// Serves without a store, until `requests` or a signal ends that. Returns `None` once the server is unlocked.
    pub(super) fn idle(
        &mut self,
        settings: &Settings,
        reason: Reason,
        requests: impl AsyncFnOnce(&mut Changes) -> Phase,
    ) -> Result<Option<Phase>, RunError> {
        let status = match &reason {
            Reason::Locked(_) => LOCKED.to_owned(),
            Reason::Waiting(text) => text.clone(),
        };
        let (
            Listeners {
                local, monitoring, ..
            },
            docker,
        ) = (self.listeners(None)?, self.translator());
        let limits = settings.limits().within_open_files(docker.is_some(), false);
        let serving = storeless::serve(
            &local,
            docker.as_deref(),
            monitoring.as_ref(),
            &limits,
            reason,
        );
        // Dropping this runtime closes all connections to the main socket.
        let next = runtime(Builder::new_current_thread())?.block_on(async {
            tokio::select! {
                served = serving => served.map(|()| None).map_err(RunError::Serve),
                next = requests(&mut self.changes) => Ok(Some(next)),
                () = self.signal.received() => Ok(Some(Phase::End)),
                never = service_manager::idle(&status) => match never {},
            }
        });
        service_manager::busy();
        next
    }

    /// Lets the listeners close with the current phase, which is the last.
    pub(super) fn refuse_clients(&mut self) {
        (self.local, self.changes) = (None, Changes(None));
        if let Some((server, _)) = &self.docker {
            server.stop();
        }
    }

    /// Sends the last responses, and removes the files of the sockets.
    pub(super) fn close(mut self) {
        self.refuse_clients();
        if let Some((server, _file)) = self.docker {
            self.runtime.block_on(server.finish());
        }
        self.runtime.shutdown_background();
    }
}

impl StopSignal {
    /// Waits for the signal. The process must end once this has returned.
    pub(super) async fn received(&mut self) {
        match &mut self.0 {
            Some(signal) => drop(signal.await),
            None => pending().await,
        }
    }
}

impl Changes {
    /// Waits for the next request whose client is still there.
    pub(super) async fn next(&mut self) -> (Change, Reply) {
        while let Some(requests) = &mut self.0
            && let Some((change, reply)) = requests.recv().await
        {
            if !reply.is_abandoned() {
                return (change, reply);
            }
        }
        pending().await
    }
}

pub(super) fn runtime(mut builder: Builder) -> Result<Runtime, RunError> {
    builder.enable_all().build().map_err(RunError::Serve)
}

/// Returns a receiver that completes on the first signal to stop.
///
/// The process exits at once on a second signal, and at the latest `limit` after the first. This runs on its own thread,
/// which never logs: all other threads may be blocked, for example by a disk that hangs.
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
    proposer::internal::threads::builder("signals")
        .spawn(move || runtime.block_on(watch))
        .map_err(proposer::internal::threads::not_started)?;
    Ok(first)
}

#[cfg(test)]
mod tests {
    use std::{env, thread};

    use rustix::process::{Signal, getpid, kill_process};

    use super::*;

    /// Tells a child process of the test how many signals it is to get.
    const SIGNALS: &str = "TESTS_STOP_SIGNALS";

    /// Regression: the server did not handle signals while all threads were busy.
    #[test]
    fn the_process_exits_in_time_while_all_other_threads_are_blocked() {
        if let Ok(signals) = env::var(SIGNALS) {
            let is_twice = signals == "2";
            let _ignored = stop_signal(Duration::from_hours(is_twice.into())).unwrap();
            kill_process(getpid(), Signal::TERM).unwrap();
            if is_twice {
                // Two pending signals of the same kind would count as one.
                kill_process(getpid(), Signal::INT).unwrap();
            }
            // If the process outlives this, it ends with status 0.
            return thread::sleep(Duration::from_mins(1));
        }
        for signals in ["1", "2"] {
            let mut child = process::Command::new(env::current_exe().unwrap());
            child
                .arg("the_process_exits_in_time_while")
                .env(SIGNALS, signals);
            let ended = child.output().unwrap();
            assert_eq!(ended.status.code(), Some(1), "{signals} signals: {ended:?}");
        }
    }
}
