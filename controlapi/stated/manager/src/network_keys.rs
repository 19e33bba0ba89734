//! The keys with which engines encrypt their gossip and their encrypted networks.
//!
//! Engines need exactly three keys for each use, and encrypt with the middle one. So a new key is everywhere before it is used.
//!
//! The cluster's `encryption_key_lamport_clock` is the second of the last rotation, so a change of leader restarts no timer. If a clock
//! that was ahead has written it, the leader sets it back. The Lamport times of the keys only order them, and never go back.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use ring::rand::{SecureRandom as _, SystemRandom};
use store_core::{Query, Read, Store, UpdateError, WriteTx};
use store_objects::Orchestration;
use store_objects::wire::{Cluster, EncryptionKey, Node};
use tokio::time::sleep;

use super::background::write_each;

const SUBSYSTEMS: [&str; 2] = ["networking:gossip", "networking:ipsec"];
const KEYS: usize = 3;
/// For AES-128.
const KEY_BYTES: usize = 16;
/// Age of the newest key at which the oldest is replaced: SwarmKit's.
const ROTATE_AFTER: Duration = Duration::from_hours(12);
/// How far the last rotation may lie in the future, because the clocks of managers differ.
const AHEAD_MAX: Duration = Duration::from_hours(1);
/// How often the leader looks at the age.
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// Keeps the keys fresh until the store accepts no more writes.
pub async fn rotate(store: Store<Orchestration>) {
    loop {
        let due = renewed(&store.view(), store.now());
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

/// Returns the cluster with new keys if they are due and an engine uses them, or with a corrected time of the last rotation.
fn renewed(state: &impl Read<Schema = Orchestration>, now: SystemTime) -> Option<Cluster> {
    let is_attached = |node: &Arc<Node>| !node.attachments.is_empty();
    state.find(Query::<Cluster>::all()).find_map(|cluster| {
        if cluster.encryption_key_lamport_clock > seconds(now + AHEAD_MAX) {
            return Some(Cluster {
                encryption_key_lamport_clock: seconds(now),
                ..Cluster::clone(cluster)
            });
        }
        (is_due(cluster, now) && state.find(Query::<Node>::all()).any(is_attached))
            .then(|| with_new_keys(Cluster::clone(cluster), now))
    })
}

fn is_due(cluster: &Cluster, now: SystemTime) -> bool {
    seconds(now).saturating_sub(cluster.encryption_key_lamport_clock) >= ROTATE_AFTER.as_secs()
}

/// Replaces the oldest key of each use, and creates those that are missing.
pub(crate) fn with_new_keys(mut cluster: Cluster, now: SystemTime) -> Cluster {
    cluster.encryption_key_lamport_clock = seconds(now);
    let keys = &mut cluster.network_bootstrap_keys;
    keys.sort_by_key(|key| key.lamport_time);
    let mut time = keys.last().map_or(0, |key| key.lamport_time);
    for subsystem in SUBSYSTEMS {
        if let Some(oldest) = keys.iter().position(|key| key.subsystem == subsystem) {
            keys.remove(oldest);
        }
        for _ in keys.iter().filter(|key| key.subsystem == subsystem).count()..KEYS {
            // Engines tell all keys apart by their time.
            time = seconds(now).max(time + 1);
            keys.push(EncryptionKey {
                subsystem: subsystem.to_owned(),
                key: random_key(KEY_BYTES),
                lamport_time: time,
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
    use proposer::Loopback;
    use store_objects::wire::NetworkAttachment;

    use super::*;

    /// Regression: after a clock was far ahead for a moment, the keys rotated only if one manager led for 12 hours at a stretch.
    #[test]
    fn keys_rotate_twice_a_day_after_the_clock_was_ahead() {
        let (store, start) = (
            Store::<Orchestration>::new(Loopback::new()).unwrap(),
            SystemTime::now(),
        );
        let id = || "id".to_owned();
        let cluster = with_new_keys(
            Cluster {
                id: id(),
                ..Cluster::default()
            },
            start,
        );
        store.update(|tx| tx.create(cluster.clone())).unwrap();
        let node = Node {
            id: id(),
            attachments: vec![NetworkAttachment::default()],
            ..Node::default()
        };
        store.update(|tx| tx.create(node.clone())).unwrap();
        let mut keys = cluster.network_bootstrap_keys;
        let rotates = |hours: &u64| {
            let Some(cluster) = renewed(&store.view(), start + Duration::from_hours(*hours)) else {
                return false;
            };
            store.update(|tx| tx.update(cluster.clone())).unwrap();
            let before = std::mem::replace(&mut keys, cluster.network_bootstrap_keys);
            assert!(keys.is_sorted_by(|one, next| one.lamport_time < next.lamport_time));
            before != keys
        };
        let rotations: Vec<_> = [2_400].into_iter().chain(1..40).filter(rotates).collect();
        assert_eq!(rotations, [2_400, 13, 25, 37]);
    }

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
