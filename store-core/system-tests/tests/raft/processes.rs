//! Three processes with disks and TLS, which are killed and cut off while clients send commands.
//!
//! `CLUSTER_ROUNDS` sets the number of faults; `cargo xtask verify commands` does that.

mod machine;
mod member;
mod network;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::{env, thread};

use proposer_raft::Authority;

use crate::support::until;
use machine::Machine;
use network::Network;

const CLIENTS: usize = 6;
/// Commands that must succeed during each fault, and after it.
const PROGRESS: u64 = 20;

/// Stops the clients, also after a panic.
struct Stop<'a>(&'a AtomicBool);

impl Drop for Stop<'_> {
    fn drop(&mut self) {
        self.0.store(true, SeqCst);
    }
}

#[test]
fn commands_apply_once_across_kills_and_partitions() {
    if let Ok(setup) = env::var(member::SETUP) {
        return member::run(serde_json::from_str(&setup).unwrap());
    }
    let rounds = env::var("CLUSTER_ROUNDS").map_or(2, |rounds| rounds.parse().unwrap());
    let (dir, network) = (tempfile::tempdir().unwrap(), Network::start());
    let machines = [0, 1, 2].map(|place| {
        let own = dir.path().join(place.to_string());
        Authority::open(dir.path().join("key"))
            .unwrap()
            .certify(&own)
            .unwrap();
        Machine::new(place, own, &network)
    });
    let (newest, has_ended) = (&AtomicU64::new(0), &AtomicBool::new(false));
    let tokens: BTreeMap<_, _> = thread::scope(|scope| {
        let (stop, machines) = (Stop(has_ended), &machines);
        let clients: Vec<_> = (0..CLIENTS)
            .map(|name| scope.spawn(move || client(name, machines, newest, has_ended)))
            .collect();
        let progress = || {
            let target = newest.load(SeqCst) + PROGRESS;
            until("progress", || (newest.load(SeqCst) > target).then_some(()));
        };
        for round in 0..rounds {
            progress();
            let leader = (0..3).max_by_key(|place| machines[*place].term()).unwrap();
            // Every fifth fault hits a follower.
            let victim = (leader + usize::from(round % 5 == 4)) % 3;
            if round % 2 == 0 {
                machines[victim].kill();
                progress();
                machines[victim].start();
            } else {
                network.cut_off(Some(victim));
                progress();
                network.cut_off(None);
            }
        }
        drop(stop);
        clients
            .into_iter()
            .flat_map(|client| client.join().unwrap())
            .collect()
    });
    let acknowledged: Vec<_> = tokens.into_iter().collect();
    for machine in &machines {
        let followed = until("the last line", || {
            Some(machine.lines()).filter(|lines| lines.last() >= acknowledged.last())
        });
        assert!(
            followed == acknowledged,
            "each command is applied and followed once"
        );
    }
    let term = machines.iter().map(Machine::term).max().unwrap();
    println!(
        "{rounds} faults, {term} terms, {} commands",
        acknowledged.len()
    );
}

/// Repeats each command on one member after the other until it succeeds. Returns the tokens with the texts.
fn client(
    name: usize,
    machines: &[Machine],
    newest: &AtomicU64,
    has_ended: &AtomicBool,
) -> Vec<(u64, String)> {
    let (mut tokens, mut machines) = (Vec::new(), machines.iter().cycle().skip(name));
    let mut machine = machines.next().unwrap();
    while !has_ended.load(SeqCst) {
        let (text, before) = (format!("{name}-{}", tokens.len()), newest.load(SeqCst));
        let token = until("an answer", || {
            let token = machine.append(&text);
            if token.is_none() || tokens.len() % 16 == 15 {
                machine = machines.next()?;
            }
            token
        });
        assert!(token > before, "token {token} follows {before}");
        newest.fetch_max(token, SeqCst);
        tokens.push((token, text));
    }
    tokens
}
