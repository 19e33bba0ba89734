//! Simulated workers: they join a cluster, stay connected, and pretend to run their tasks.
//! `controlapi/stated/testing/src/worker.rs` shows what a worker does.
//!
//! ```sh
//! stated --listen-remote 127.0.0.1:2377
//! statectl cluster join-token worker --quiet     # prints TOKEN
//! cargo run -p stated --example workers -- --token TOKEN --count 100 127.0.0.1:2377
//! ```

use std::future::pending;
use std::time::Instant;

use clap::Parser;
use proposer::Loopback;
use stated::bootstrap;
use stated::server::{self, Limits, Listeners, Remote};
use stated_testing::worker;
use store_core::{Query, Read as _, Store};
use store_objects::IdSource;
use store_objects::wire::Cluster;
use tempfile::TempDir;

/// Connect simulated workers to a cluster
#[derive(Parser)]
struct Options {
    /// Remote port of a manager. Default: the example starts a manager itself, and ends once the workers are connected
    #[arg(value_name = "HOST:PORT", requires = "token")]
    address: Option<String>,

    /// Join token, which `statectl cluster join-token worker` prints
    #[arg(long, requires = "address")]
    token: Option<String>,

    /// Number of workers
    #[arg(long, default_value_t = 10)]
    count: usize,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let Options {
        address,
        token,
        count,
    } = Options::parse();
    let directory = tempfile::tempdir()?;
    let stays = address.is_some();
    let (address, token) = match address.zip(token) {
        Some(manager) => manager,
        None => serve(&directory)?,
    };
    let begun = Instant::now();
    let mut workers = worker::start_all(&address, &token, count)
        .await
        .map_err(anyhow::Error::from_boxed)?;
    println!(
        "{count} workers are connected after {:.1?}",
        begun.elapsed()
    );
    if stays && let Some(end) = workers.join_next().await {
        anyhow::bail!("a worker has lost its session: {}", end?.message());
    }
    Ok(())
}

/// Starts a manager whose state is in memory. Returns its remote port, and the token for workers.
fn serve(directory: &TempDir) -> anyhow::Result<(String, String)> {
    let store = Store::new(Loopback::new())?;
    bootstrap(&store, &IdSource::new())?;
    let view = store.view();
    let cluster = view.find(Query::<Cluster>::all()).next();
    let root = cluster.and_then(|cluster| cluster.root_ca.clone());
    let tokens = root.unwrap_or_default().join_tokens.unwrap_or_default();
    let (local, file) = server::bind(&directory.path().join("stated.sock"))?;
    let remote = Remote::bind("127.0.0.1:0", None)?;
    let address = remote.address().to_owned();
    let listeners = Listeners {
        remote: Some(remote),
        ..local.into()
    };
    tokio::spawn(async move {
        let served = server::serve(store, listeners, pending(), Limits::default()).await;
        drop(file);
        served
    });
    Ok((address, tokens.worker))
}
