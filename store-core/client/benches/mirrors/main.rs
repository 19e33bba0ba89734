//! `cargo xtask bench mirrors` compares 1 000 mirrors with as many watches of etcd: the delay of a change, and the server's memory.
//!
//! Each server is one process with a durable log. Each watcher has a TCP connection of its own, and decodes the same JSON.

mod etcd;
mod ours;

use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use std::{env, fs};

use serde::{Deserialize, Serialize};
use statehouse::prelude::*;
use tokio::runtime::Runtime;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

const WATCHERS: u64 = 1_000;
const ROUNDS: usize = 3;
/// It includes two rounds of heartbeats.
const ROUND_TIME: Duration = Duration::from_secs(10);

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Order {
    #[key]
    agent: u64,
    number: u64,
    text: String,
    meta: Meta,
}

/// A watcher reports the number of each new order, and when it had that order.
type Reports = UnboundedSender<(u64, Instant)>;

trait System: Sized {
    /// Returns the command that starts a server in its working directory.
    fn server(port: u16) -> Command;
    async fn connect(url: &str) -> Result<Self, Failure>;
    async fn write(&mut self, order: &Order) -> Result<(), Failure>;
    /// Returns once the watch is open.
    async fn watch(url: &str, agent: u64, reports: Reports) -> Result<(), Failure>;
}

struct Server(Child);

impl Server {
    fn resident_mib(&self) -> Result<f64, Failure> {
        let status = fs::read_to_string(format!("/proc/{}/status", self.0.id()))?;
        let kib = status
            .split_whitespace()
            .skip_while(|word| *word != "VmRSS:")
            .nth(1);
        Ok(kib.ok_or("the server has ended")?.parse::<f64>()? / 1024.0)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

fn order(agent: u64, number: u64) -> Order {
    Order {
        agent,
        number,
        text: "x".repeat(200),
        meta: Meta::default(),
    }
}

/// Spreads the watchers over this many agents. Returns the median and the 99th percentile of the delays, and the memory before and after.
async fn measure<S: System>(agents: u64) -> Result<[f64; 4], Failure> {
    let (dir, address) = (
        tempfile::tempdir()?,
        std::net::TcpListener::bind("127.0.0.1:0")?.local_addr()?,
    );
    let (server, url) = (
        Server(S::server(address.port()).current_dir(&dir).spawn()?),
        format!("http://{address}"),
    );
    while tokio::net::TcpStream::connect(address).await.is_err() {
        server.resident_mib()?;
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    let (mut writer, (reports, mut arrivals)) = (S::connect(&url).await?, unbounded_channel());
    for agent in 0..agents {
        writer.write(&order(agent, 0)).await?;
    }
    let before = server.resident_mib()?;
    for watcher in 0..WATCHERS {
        S::watch(&url, watcher % agents, reports.clone()).await?;
    }
    let (began, mut delays) = (Instant::now(), Vec::new());
    for number in (1..).take_while(|_| began.elapsed() < ROUND_TIME) {
        // Both systems get the same number of writes: ten a second for all watchers, or two hundred for one.
        let (sent, interval) = (
            Instant::now(),
            Duration::from_millis(if agents == 1 { 100 } else { 5 }),
        );
        writer.write(&order(number % agents, number)).await?;
        for _ in 0..WATCHERS / agents {
            let (seen, at) = tokio::time::timeout(ROUND_TIME, arrivals.recv())
                .await?
                .ok_or("the watchers have ended")?;
            assert_eq!(seen, number);
            delays.push(at - sent);
        }
        tokio::time::sleep_until((sent + interval).into()).await;
    }
    delays.sort();
    let ms = |percent: usize| delays[delays.len() * percent / 100].as_secs_f64() * 1e3;
    Ok([ms(50), ms(99), before, server.resident_mib()?])
}

fn main() -> Result<(), Failure> {
    if let Ok(port) = env::var(ours::PORT) {
        return Runtime::new()?.block_on(ours::serve(port.parse()?));
    }
    let found = Command::new("etcd")
        .arg("--version")
        .stdout(Stdio::null())
        .status();
    found.map_err(|error| format!("cannot run etcd: {error}; apt-get install etcd-server"))?;
    println!(
        "| a change concerns | system | median, ms | 99th percentile, ms | MiB before | MiB with the watchers |\n|---|---|---|---|---|---|"
    );
    for (case, agents) in [("one watcher", WATCHERS), ("all watchers", 1)] {
        let (mut ours, mut theirs) = (Vec::new(), Vec::new());
        for _ in 0..ROUNDS {
            // The watchers end with their runtime.
            ours.push(Runtime::new()?.block_on(measure::<ours::Statehouse>(agents))?);
            theirs.push(Runtime::new()?.block_on(measure::<etcd::Etcd>(agents))?);
        }
        for (system, mut rounds) in [("Statehouse", ours), ("etcd", theirs)] {
            let medians = [0, 1, 2, 3].map(|column| {
                rounds.sort_by(|one, other| one[column].total_cmp(&other[column]));
                format!("{:.2}", rounds[ROUNDS / 2][column])
            });
            println!("| {case} | {system} | {} |", medians.join(" | "));
        }
    }
    Ok(())
}
