//! A replicated service as the program of a `StatefulSet`. The guide "Running in Kubernetes" explains it and the files beside it.

mod service;
mod settings;
#[cfg(test)]
mod tests;

use std::io::{self, IsTerminal as _};
use std::process;
use std::sync::Arc;
use std::time::Duration;

use clap::Parser as _;
use statehouse::cli::AdminSocket;
use statehouse::inspect::{Feed, probes};
use statehouse::prelude::*;
use statehouse::service::compare_members;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::SetOnce;
use tracing_subscriber::EnvFilter;

use crate::service::{Job, Tables};
use crate::settings::{Command, Settings};

/// How long requests may take after SIGTERM. A stalled client would block the shutdown forever.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(4);

/// Set once the service is to stop.
type Stop = Arc<SetOnce<()>>;

fn main() {
    let settings = Settings::parse();
    match &settings.command {
        Some(Command::Admin(command)) => command.run_and_exit(settings.socket()),
        Some(Command::Data(command)) => command.run_and_exit::<Tables>(),
        None => run(settings),
    }
}

/// Ends the process itself, because dropping the runtime would wait for a start that SIGTERM has interrupted.
#[tokio::main]
async fn run(settings: Settings) -> ! {
    // First, because the first process of a container ignores each signal for which it has no handler.
    let (mut terminate, stop) = (
        signal(SignalKind::terminate()).expect("a runtime"),
        Stop::default(),
    );
    let stopping = Arc::clone(&stop);
    tokio::spawn(async move { terminate.recv().await.map(|()| stopping.set(())) });

    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| "info,openraft=off".into());
    let log = tracing_subscriber::fmt().with_env_filter(filter);
    log.with_ansi(io::stdout().is_terminal()).init();
    if let Err(error) = serve(settings, stop).await {
        eprintln!("error: {error}");
        process::exit(1);
    }
    process::exit(0)
}

async fn serve(settings: Settings, stop: Stop) -> Result<(), Failure> {
    let stopped = || {
        let stop = Arc::clone(&stop);
        async move { *stop.wait().await }
    };
    let of_member = settings.clone();
    let start = tokio::task::spawn_blocking(move || {
        let raft = Arc::new(of_member.open()?);
        Ok::<_, Failure>((Store::new(Arc::clone(&raft))?, raft))
    });
    let (store, raft) = tokio::select! {
        started = start => started??,
        () = stopped() => return Ok(()), // An interrupted start is as safe as a crash.
    };
    store.set_quota(Some(u64::from(settings.quota_mib) << 20));
    let _admin = AdminSocket::new(&store)
        .member(&raft)
        .listen(settings.socket())?;
    tokio::spawn(compare_members(
        &store,
        env!("CARGO_PKG_VERSION"),
        Duration::from_mins(10),
    ));

    let (commands, reconciler) = (
        Commands::new(&store),
        Reconciler::new(&store, service::waiting()),
    );
    let inspector = Inspector::new(&store)
        .table::<Job>()
        .commands(&commands)
        .reconciler("jobs", reconciler.status());
    let routes = service::routes(commands, Feed::new(&store).stop_on(stopped()))
        .merge(probes(&store))
        .nest_service("/inspect", inspector.stop_on(stopped()).router());
    let listener = TcpListener::bind(&settings.listen_http).await;
    let listener =
        listener.map_err(|error| format!("cannot listen at {}: {error}", settings.listen_http))?;
    let deadline = async {
        stopped().await;
        tokio::time::sleep(DRAIN_TIMEOUT).await;
    };
    tokio::select! {
        served = axum::serve(listener, routes).with_graceful_shutdown(stopped()) => served?,
        () = deadline => {}
        end = reconciler.run(|item| service::run_job(&store, item)) => return Err(end.into()), // The store has stopped.
    }
    store.close(); // A leader hands over here.
    Ok(())
}
