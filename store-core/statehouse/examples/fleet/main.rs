//! The service of the guide "Agents". `cargo run -p statehouse --example fleet -- --help` lists its settings.

mod routes;
mod tables;
#[cfg(test)]
mod tests;

use std::time::Duration;

use clap::Parser;
use statehouse::cli::{StoreCommand, StoreSettings};
use statehouse::inspect::{command_route, serve};
use statehouse::prelude::*;
use statehouse::service::{Service, Shutdown};

use crate::tables::{Agent, Job, Tables, Token};

/// Gives jobs to a fleet of agents
#[derive(Parser)]
struct Args {
    /// Where to serve the agents
    #[arg(long, default_value = "127.0.0.1:8100")]
    listen: String,
    /// Where to serve the operator. This port needs no token, so keep the agents away from it
    #[arg(long, default_value = "127.0.0.1:8102")]
    listen_operator: String,
    #[command(flatten)]
    store: StoreSettings,
    #[command(subcommand)]
    command: Option<StoreCommand>,
}

#[tokio::main]
async fn main() {
    let args = Args::parse();
    if let Some(command) = &args.command {
        command.run_and_exit::<Tables>(&args.store);
    }
    let log = statehouse::cli::start_log();
    let served = run(args).await;
    drop(log); // This writes its last lines.
    if let Err(error) = served {
        eprintln!("error: {error}");
        std::process::exit(1);
    }
}

async fn run(args: Args) -> Result<(), Failure> {
    let shutdown = Shutdown::on_sigterm(Duration::from_secs(5))?;
    let Some(open) = args.store.open_until::<Tables>(shutdown.begun()).await? else {
        return Ok(());
    };
    let store = open.store();
    let mut service = Service::new(store, &shutdown);
    let commands = tables::commands(store, &mut service);
    let agents = routes::for_agents(store, &commands, &shutdown);
    serve(&mut service, &args.listen, agents).await?;
    let page = Inspector::new(store).service(&service).commands(&commands);
    let page = page.table::<Agent>().table::<Token>().table::<Job>();
    let operator = command_route(commands).nest_service("/inspect", page.without_token().router());
    serve(&mut service, &args.listen_operator, operator).await?;
    service.run().await
}
