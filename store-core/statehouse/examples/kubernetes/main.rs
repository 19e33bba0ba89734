//! One program for a journal, for a `Deployment` on PostgreSQL, and for a `StatefulSet`. The guide "Running in Kubernetes" explains it.

mod service;
#[cfg(test)]
mod tests;

use std::time::Duration;

use clap::Parser;
use statehouse::cli::{StoreCommand, StoreSettings};
use statehouse::inspect::serve;
use statehouse::service::{Failure, Service, Shutdown};

/// Runs jobs
#[derive(Parser)]
#[command(name = "jobs")]
struct Settings {
    #[command(flatten)]
    store: StoreSettings,
    /// Where to serve the API and the probes
    #[arg(long, env, default_value = "[::]:8100")]
    listen_http: String,
    /// Where to serve the probes and the metrics, which show no objects
    #[arg(long, env, default_value = "[::]:8101")]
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
    let log = statehouse::cli::start_log();
    let served = run(settings, shutdown).await;
    drop(log); // This writes its last lines.
    let served = served.inspect_err(|error| eprintln!("error: {error}"));
    std::process::exit(served.is_err().into())
}

async fn run(settings: Settings, shutdown: Shutdown) -> Result<(), Failure> {
    let Some(open) = settings.store.open_until(shutdown.begun()).await? else {
        return Ok(());
    };
    let mut service = Service::new(open.store(), &shutdown);
    let (api, inspector) = service::build(open.store(), &mut service);
    serve(&mut service, &settings.listen_http, api).await?;
    let metrics = inspector.monitoring();
    serve(&mut service, &settings.listen_monitoring, metrics).await?;
    let page = inspector.without_token().router(); // By default, only the pod itself reaches this port.
    serve(&mut service, &settings.listen_page, page).await?;
    service.run().await // At the shutdown, a leader hands over.
}
