//! Compares commands with the writes of hiqlite, and measures the reconciler. `cargo xtask bench commands` runs it.
//!
//! Both clusters have three members in this process, connect over TLS, and flush each write on a majority before they answer.

mod ours;
mod peer;
mod reconciler;

use std::net::TcpListener;
use std::time::{Duration, Instant};

use anyhow::Result;
use tokio::task::JoinSet;

/// Each write replaces one of these rows.
const KEYS: u32 = 10_000;
const VALUE_BYTES: usize = 256;
/// The cases take turns, so that other load on the machine hits all alike.
const ROUNDS: usize = 5;
const ROUND: Duration = Duration::from_secs(1);

/// A member that takes writes.
trait Writer: Clone + Send + Sync + 'static {
    fn put(&self, key: u32, value: String) -> impl Future<Output = Result<()>> + Send;
}

#[tokio::main]
async fn main() -> Result<()> {
    reconciler::measure().await?;
    // Beside the program, because the directory for temporary files may be in memory.
    let dir = tempfile::tempdir_in(std::env::current_exe()?.with_file_name(""))?;
    let (ours, peer) = (
        ours::start(dir.path()).await?,
        peer::start(dir.path()).await?,
    );
    println!(
        "\n| in flight | leader, writes/s | follower | follower / leader | hiqlite, leader | hiqlite, follower | leader / hiqlite |"
    );
    println!("|---|---|---|---|---|---|---|");
    for in_flight in [1, 64, 512] {
        let mut rates = [const { Vec::new() }; 4];
        for _ in 0..ROUNDS {
            for (case, leads) in [true, false].into_iter().enumerate() {
                rates[case].push(rate(ours::member(&ours, leads)?, in_flight).await?);
                rates[2 + case].push(rate(peer::member(&peer, leads).await?, in_flight).await?);
            }
        }
        let [leader, follower, peer, peer_follower] = rates.map(|mut rates| {
            rates.sort_by(f64::total_cmp);
            rates[ROUNDS / 2]
        });
        let (share, factor) = (100.0 * follower / leader, leader / peer);
        println!(
            "| {in_flight} | {leader:.0} | {follower:.0} | {share:.0} % | {peer:.0} | {peer_follower:.0} | {factor:.1} |"
        );
    }
    dir.close()?;
    // The orderly shutdown of hiqlite takes longer than the measurement.
    std::process::exit(0)
}

/// Returns writes per second.
async fn rate(member: &impl Writer, in_flight: u32) -> Result<f64> {
    let (began, mut clients) = (Instant::now(), JoinSet::new());
    for client in 0..in_flight {
        let member = member.clone();
        clients.spawn(async move {
            let mut writes = 0;
            while began.elapsed() < ROUND {
                member
                    .put(
                        (writes * in_flight + client) % KEYS,
                        "x".repeat(VALUE_BYTES),
                    )
                    .await?;
                writes += 1;
            }
            Ok(writes)
        });
    }
    let writes = clients.join_all().await.into_iter().sum::<Result<u32>>()?;
    Ok(f64::from(writes) / began.elapsed().as_secs_f64())
}

fn free_address() -> Result<String> {
    Ok(TcpListener::bind("127.0.0.1:0")?.local_addr()?.to_string())
}
