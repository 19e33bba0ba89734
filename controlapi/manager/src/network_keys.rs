//! The keys with which engines encrypt their gossip and their encrypted networks.
//!
//! Engines need exactly three keys for each use, and encrypt with the middle one. So a new key is everywhere before it is used.
//!
//! The Lamport time of a key is the second of its creation. Its age is therefore stored, and a change of leader restarts no timer. Engines
//! need ascending times, so keys from a clock that was ahead stay in the future. The leader then goes by how long it has seen them.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use ring::rand::{SecureRandom as _, SystemRandom};
use store_core::{Query, Read, Store, UpdateError, WriteTx};
use store_objects::Orchestration;
use store_objects::wire::{Cluster, EncryptionKey, Node};
use tokio::time::{Instant, sleep};

use super::background::write_each;

const SUBSYSTEMS: [&str; 2] = ["networking:gossip", "networking:ipsec"];
const KEYS: usize = 3;
/// For AES-128.
const KEY_BYTES: usize = 16;
/// Age of the newest key at which the oldest is replaced: SwarmKit's.
const ROTATE_AFTER: Duration = Duration::from_hours(12);
/// How often the leader looks at the age.
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// Keeps the keys fresh until the store accepts no more writes.
pub async fn rotate(store: Store<Orchestration>) {
    let mut seen_since = Instant::now();
    loop {
        let seen_for = seen_since.elapsed();
        let due = renewed(&store.view(), store.now(), seen_for);
        if due.is_some() {
            seen_since = Instant::now();
        }
        // A write that is repeated, or comes after another change, is out of sequence. So the keys never rotate twice at once.
        let write =
            |tx: &mut WriteTx<'_, Orchestration>, due: &Cluster| match tx.update(due.clone()) {
                Ok(_) | Err(UpdateError::OutOfSequence { .. }) => Ok(()),
                Err(error) => Err(error),
            };
        if !write_each(&store, due.as_slice(), write).await {
            return;
        }
        sleep(CHECK_EVERY).await;
    }
}

/// Returns the cluster with new keys, if they are due and an engine uses them.
fn renewed(
    state: &impl Read<Schema = Orchestration>,
    now: SystemTime,
    seen_for: Duration,
) -> Option<Cluster> {
    let cluster = state
        .find(Query::<Cluster>::all())
        .find(|cluster| is_due(cluster, now) || seen_for >= ROTATE_AFTER)?;
    let is_attached = |node: &Arc<Node>| !node.attachments.is_empty();
    state
        .find(Query::<Node>::all())
        .any(is_attached)
        .then(|| with_new_keys(Cluster::clone(cluster), now))
}

fn is_due(cluster: &Cluster, now: SystemTime) -> bool {
    seconds(now).saturating_sub(cluster.encryption_key_lamport_clock) >= ROTATE_AFTER.as_secs()
}

/// Replaces the oldest key of each use, and creates those that are missing.
pub(crate) fn with_new_keys(mut cluster: Cluster, now: SystemTime) -> Cluster {
    let (keys, clock) = (
        &mut cluster.network_bootstrap_keys,
        &mut cluster.encryption_key_lamport_clock,
    );
    keys.sort_by_key(|key| key.lamport_time);
    for subsystem in SUBSYSTEMS {
        if let Some(oldest) = keys.iter().position(|key| key.subsystem == subsystem) {
            keys.remove(oldest);
        }
        for _ in keys.iter().filter(|key| key.subsystem == subsystem).count()..KEYS {
            // Engines tell all keys apart by their time.
            *clock = seconds(now).max(*clock + 1);
            keys.push(EncryptionKey {
                subsystem: subsystem.to_owned(),
                key: random_key(KEY_BYTES),
                lamport_time: *clock,
                ..EncryptionKey::default()
            });
        }
    }
    cluster
}

/// # Panics
/// If the operating system provides no random numbers.
pub(crate) fn random_key(bytes: usize) -> Vec<u8> {
    let mut key = vec![0; bytes];
    SystemRandom::new()
        .fill(&mut key)
        .expect("a key because the operating system provides random numbers");
    key
}

pub fn seconds(time: SystemTime) -> u64 {
    time.duration_since(SystemTime::UNIX_EPOCH)
        .unwrap_or_default()
        .as_secs()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_age_decides_and_a_rotation_keeps_the_two_newest_keys() {
        let start = SystemTime::now();
        assert!(is_due(&Cluster::default(), start));
        let first = with_new_keys(Cluster::default(), start);
        assert!(!is_due(&first, start + Duration::from_hours(11)));
        let later = start + Duration::from_hours(100);
        assert!(is_due(&first, later));
        let second = with_new_keys(first.clone(), later);
        assert!(!is_due(&second, later), "missed rotations are not made up");
        for subsystem in SUBSYSTEMS {
            let [old, new] = [&first, &second].map(|cluster| {
                cluster
                    .network_bootstrap_keys
                    .iter()
                    .filter(|key| key.subsystem == subsystem)
                    .collect::<Vec<_>>()
            });
            assert_eq!((old.len(), new.len()), (3, 3));
            assert_eq!(old[1..], new[..2]);
        }
        // The clock was ahead, and is corrected.
        assert!(!is_due(&second, start));
        assert!(
            with_new_keys(second, start)
                .network_bootstrap_keys
                .is_sorted_by(|one, next| one.lamport_time < next.lamport_time)
        );
    }
}
