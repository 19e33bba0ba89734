//! One program for a journal, for a `Deployment` on PostgreSQL, and for a `StatefulSet`. The guide "Running in Kubernetes" explains it.

mod service;
#[cfg(test)]
mod tests;

use std::time::Duration;

use clap::Parser;
use statehouse::cli::{StoreCommand, StoreSettings};
use statehouse::service::{Failure, Shutdown, compare_members};
use tracing_subscriber::EnvFilter;

/// Runs jobs
#[derive(Parser)]
#[command(name = "jobs")]
struct Settings {
    #[command(flatten)]
    store: StoreSettings,
    /// Where to serve the API and the probes
    #[arg(long, env, default_value = "0.0.0.0:8100")]
    listen_http: String,
    /// Where to serve the probes and the metrics, which show no objects
    #[arg(long, env, default_value = "0.0.0.0:8101")]
    listen_monitoring: String,
    /// Where to serve the live page, which shows all objects
    #[arg(long, env, default_value = "127.0.0.1:8102")]
    listen_page: String,
    #[command(subcommand)]
    command: Option<StoreCommand>,
}

#[tokio::main]
async fn main() -> std::io::Result<()> {
    let settings = Settings::parse();
    if let Some(command) = &settings.command {
        command.run_and_exit::<service::Tables>(&settings.store);
    }
    let shutdown = Shutdown::on_sigterm(Duration::from_secs(4))?;
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| "info,openraft=off".into());
    let log = tracing_subscriber::fmt().with_env_filter(filter);
    log.with_ansi(false).init();
    let served = serve(settings, shutdown).await;
    let served = served.inspect_err(|error| eprintln!("error: {error}"));
    std::process::exit(served.is_err().into())
}

async fn serve(settings: Settings, shutdown: Shutdown) -> Result<(), Failure> {
    let Some(open) = settings.store.open_until(shutdown.begun()).await? else {
        return Ok(());
    };
    let store = open.store();
    let release = env!("CARGO_PKG_VERSION");
    tokio::spawn(compare_members(store, release, Duration::from_mins(10)));

    let (api, inspector, work) = service::build(store, &shutdown);
    let api = listen(&settings.listen_http, api, &shutdown);
    let metrics = inspector.monitoring();
    let metrics = listen(&settings.listen_monitoring, metrics, &shutdown);
    let page = inspector.without_token().router(); // By default, only the pod itself reaches this port.
    let page = listen(&settings.listen_page, page, &shutdown);
    tokio::select! {
        served = async { tokio::try_join!(api, metrics, page) } => served.map(drop)?,
        () = shutdown.deadline() => {} // A stalled client would block the shutdown forever.
        failure = work => return Err(failure), // The store has stopped.
    }
    store.close(); // A leader hands over here.
    Ok(())
}

async fn listen(address: &str, routes: axum::Router, shutdown: &Shutdown) -> Result<(), Failure> {
    let listener = tokio::net::TcpListener::bind(address).await;
    let listener = listener.map_err(|error| format!("cannot listen at {address}: {error}"))?;
    let server = axum::serve(listener, routes);
    Ok(server.with_graceful_shutdown(shutdown.begun()).await?)
}
