//! Lets engines find each other.
//!
//! Engines exchange names and addresses by gossip, and look for their first peer at port 7946 of each manager. An engine on the manager's
//! machine answers there itself. Without one, the manager forwards the connections to another engine.
//!
//! # The port
//! An engine opens the port when its first session message brings the network keys. The forwarder has the port only while no node has an
//! address of this machine, and an engine at a new address gets that message [`HEAD_START`] after its address is committed.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::FutureExt as _;
use stated_manager::addresses::is_local;
use stated_manager::gossip::HEAD_START;
use store_core::{Change, Event, Followed, Query, Read as _, Store, Watch};
use store_objects::wire::Node;
use store_objects::wire::node_status::State;
use store_objects::{Orchestration, pairing};
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{Instant, interval, sleep, timeout};

use super::open_port::{self, Visitor};

const PORT: u16 = 7_946;
/// Number of engines to try for one connection, and the timeout for each. An engine waits ten seconds for its answer.
const TARGETS_MAX: usize = 8;
const CONNECT_MAX: Duration = Duration::from_secs(1);
/// Lifetime of a connection. An engine exchanges its state once, and disconnects.
const EXCHANGE_MAX: Duration = Duration::from_secs(20);
/// How often to try a port that is taken, and how often to repeat a warning.
const RETRY_EVERY: Duration = Duration::from_secs(5);
const WARN_EVERY: Duration = Duration::from_mins(5);

/// Forwards gossip at an address of this machine, until the store closes.
pub async fn forward(store: Store<Orchestration>, listen: IpAddr) {
    let forwarder = Arc::new(Mutex::default());
    let mut port = JoinSet::new();
    let mut retry = interval(RETRY_EVERY);
    let mut nodes = store.follow(Watch::table::<Node>()).skipping_ahead();
    loop {
        tokio::select! {
            next = nodes.recv_async() => match next {
                Ok(next) => lock(&forwarder).follow(&next),
                Err(_) => return,
            },
            _ = retry.tick() => {}
        }
        if !lock(&forwarder).needs_port() {
            port.shutdown().await;
        } else if port.is_empty() {
            match TcpListener::bind((listen, PORT)).await {
                Ok(listener) => {
                    let forwarder = Arc::clone(&forwarder);
                    let visit = move |stream, visitor| serve(Arc::clone(&forwarder), stream, visitor).boxed();
                    port.spawn(open_port::serve(listener, "the port for gossip", Arc::new(visit)).boxed());
                }
                Err(error) => lock(&forwarder).warn(&format!("cannot listen on port {PORT}: {error}; stop the program that has it, or let this machine's engine join")),
            }
        }
    }
}

#[derive(Default)]
struct Forwarder {
    /// The engines on this machine by id, with whether they are up.
    local: BTreeMap<String, bool>,
    /// The engines elsewhere that are up, by id.
    remote: BTreeMap<String, IpAddr>,
    warned: Option<Instant>,
}

impl Forwarder {
    fn follow(&mut self, next: &Followed<Orchestration>) {
        match next {
            Followed::Snapshot(view) => {
                (self.local, self.remote) = Default::default();
                view.find(Query::<Node>::all())
                    .for_each(|node| self.note(&node.id, Some(node)));
            }
            Followed::Changes(batch) => {
                batch
                    .iter()
                    .filter_map(Event::of::<Node>)
                    .for_each(|change| {
                        let node = change.object();
                        self.note(
                            &node.id,
                            (!matches!(change, Change::Deleted(_))).then_some(node),
                        );
                    });
            }
        }
    }

    fn note(&mut self, id: &str, node: Option<&Node>) {
        self.local.remove(id);
        let before = self.remote.remove(id);
        let status = node
            .filter(|node| !pairing::is_manager_process(node))
            .and_then(|node| node.status.as_ref());
        let Some((Ok(address), is_up)) =
            status.map(|status| (status.addr.parse(), status.state() != State::Down))
        else {
            return;
        };
        // Such an engine has reached its own manager over loopback, so it runs on that manager's machine.
        if IpAddr::is_loopback(&address) && node.and_then(pairing::manager_of).is_some() {
            return;
        }
        if before != Some(address) && is_local(address) {
            self.local.insert(id.to_owned(), is_up);
        } else if is_up {
            self.remote.insert(id.to_owned(), address);
        }
    }

    /// Whether to listen. Warns if the port is kept for an engine that is down.
    fn needs_port(&mut self) -> bool {
        if let Some(id) = self.local.keys().next()
            && !self.local.values().any(|is_up| *is_up)
        {
            self.warn(&format!("node {id} on this machine is down, and port {PORT} is kept for it; start its engine, or remove the node"));
        }
        self.local.is_empty() && !self.remote.is_empty()
    }

    fn warn(&mut self, problem: &str) {
        if self.remote.len() > 1
            && self
                .warned
                .is_none_or(|warned| warned.elapsed() > WARN_EVERY)
        {
            self.warned = Some(Instant::now());
            tracing::warn!(
                "engines cannot find each other through this manager, which overlay networks need: {problem}"
            );
        }
    }
}

fn lock(forwarder: &Mutex<Forwarder>) -> MutexGuard<'_, Forwarder> {
    forwarder.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Forwards one connection.
async fn serve(forwarder: Arc<Mutex<Forwarder>>, stream: TcpStream, visitor: Visitor) {
    let Ok(from) = stream.peer_addr().map(|from| from.ip().to_canonical()) else {
        return;
    };
    let engines: Vec<_> = lock(&forwarder).remote.values().copied().collect();
    if engines.contains(&from) {
        visitor.trust();
    }
    let others = targets(engines, from, &mut fastrand::Rng::new());
    if let Err(problem) = relay(stream, others).await {
        lock(&forwarder).warn(&problem);
    }
}

/// Connects an engine with the first other one that answers. Engines that start together need a second round.
async fn relay(mut engine: TcpStream, others: Vec<IpAddr>) -> Result<(), String> {
    let mut result = Ok(());
    for (tried, other) in others.iter().cycle().take(TARGETS_MAX).enumerate() {
        if tried >= others.len() {
            sleep(HEAD_START).await;
        }
        match timeout(CONNECT_MAX, TcpStream::connect((*other, PORT)))
            .await
            .unwrap_or_else(|late| Err(late.into()))
        {
            Ok(mut other) => {
                // The engines notice a broken exchange, and repeat it.
                let _ = timeout(EXCHANGE_MAX, copy_bidirectional(&mut engine, &mut other)).await;
                return Ok(());
            }
            Err(error) => {
                result = Err(format!(
                    "the engine at {other} does not answer: {error}; open ports {PORT} (TCP, UDP) and 4789 (UDP) between all machines"
                ));
            }
        }
    }
    result
}

/// Returns the engines to try for the engine at `from`, in that order. `engines` are in the order of their ids.
///
/// Engines come back every minute, so the choice is random. It prefers engines with lower ids: then all exchanges lead to the first
/// engine, and separate groups merge in one round.
fn targets(mut engines: Vec<IpAddr>, from: IpAddr, random: &mut fastrand::Rng) -> Vec<IpAddr> {
    let own = engines.iter().position(|address| *address == from);
    engines.retain(|address| *address != from);
    let (lower, higher) = engines.split_at_mut(own.unwrap_or_default());
    random.shuffle(lower);
    random.shuffle(higher);
    engines.truncate(TARGETS_MAX);
    engines
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    /// Regression: all engines exchanged their whole state with the same engine, each minute.
    #[test]
    fn one_round_joins_all_engines_and_burdens_none() {
        let engines: Vec<IpAddr> = (0..300).map(|n| Ipv4Addr::from_bits(n).into()).collect();
        for seed in 0..5 {
            let mut random = fastrand::Rng::with_seed(seed);
            let mut exchanges = BTreeMap::<_, usize>::new();
            for from in &engines {
                let targets = targets(engines.clone(), *from, &mut random);
                assert!(targets.len() == TARGETS_MAX && !targets.contains(from));
                assert!(targets[0] < *from || *from == engines[0], "seed {seed}");
                *exchanges.entry(targets[0]).or_default() += 1;
            }
            assert!(exchanges.values().all(|count| *count < 20), "seed {seed}");
        }
    }
}
