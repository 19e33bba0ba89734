//! The service of the guide "Agents". `cargo run -p statehouse --example fleet -- --help` lists its settings.

mod liveness;
mod routes;
mod tables;
#[cfg(test)]
mod tests;

use std::time::Duration;

use clap::Parser;
use statehouse::cli::{StoreCommand, StoreSettings};
use statehouse::inspect::{command_route, probes};
use statehouse::prelude::*;
use statehouse::service::{Shutdown, while_leading};
use tokio::net::TcpListener;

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
    tracing_subscriber::fmt()
        .with_env_filter("info,openraft=off")
        .init();
    if let Err(error) = run(args).await {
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
    let commands = Commands::new(store);
    let agents = routes::for_agents(store, &commands, &shutdown).merge(probes(store));
    let page = Inspector::new(store)
        .table::<Agent>()
        .table::<Token>()
        .table::<Job>()
        .without_token();
    let operator =
        command_route(commands).nest_service("/inspect", page.stop_on(shutdown.begun()).router());
    let serve = async |address: &str, routes| -> Result<(), Failure> {
        let listener = TcpListener::bind(address).await;
        let listener = listener.map_err(|error| format!("cannot listen at {address}: {error}"))?;
        println!("listening at {address}");
        Ok(axum::serve(listener, routes)
            .with_graceful_shutdown(shutdown.begun())
            .await?)
    };
    let serving = async {
        tokio::try_join!(
            serve(&args.listen, agents),
            serve(&args.listen_operator, operator)
        )
    };
    tokio::select! {
        served = serving => {
            served?;
        }
        () = shutdown.deadline() => {}
        end = while_leading(store, |_| liveness::find_silent_agents(store)) => return Err(end.into()),
    }
    store.close();
    Ok(())
}
