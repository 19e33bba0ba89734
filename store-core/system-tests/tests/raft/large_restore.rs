//! A restore is one large entry. The members encoded, decoded and applied it on their own threads, so the leader lost its leadership.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::thread;
use std::time::Duration;

use proposer_raft::{RaftOptions, Storage};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use store_core::{Meta, Object, Read as _, Store, schema};

use crate::support::*;

#[derive(Debug, Default, Serialize, Deserialize, Object)]
struct Row {
    #[key]
    id: u32,
    meta: Meta,
    #[serde(serialize_with = "encode", deserialize_with = "decode")]
    text: String,
}
schema! { struct Rows { Row } }

/// The text of the one object that the hooks look at.
const SLOW: &str = "slow";
/// Longer than an election, and than the timeout for an answer.
const DECODING: Duration = Duration::from_secs(6);

static IS_RESTORING: AtomicBool = AtomicBool::new(false);
static DECODINGS: AtomicUsize = AtomicUsize::new(0);
/// The names of the threads that have worked on that object during the restore.
static THREADS: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// The text of an object whose decoding waits for this lock.
const GATED: &str = "gated";
static GATE: Mutex<()> = Mutex::new(());
static IS_AT_GATE: AtomicBool = AtomicBool::new(false);
/// Held by the test that uses the gate.
static GATE_USER: Mutex<()> = Mutex::new(());

/// Returns whether a thread of a member works on the slow object.
fn note(text: &str) -> bool {
    if text != SLOW || !IS_RESTORING.load(SeqCst) {
        return false;
    }
    let name = thread::current().name().unwrap_or_default().to_owned();
    THREADS.lock().unwrap().push(name.clone());
    name != "client"
}

fn encode<S: Serializer>(text: &str, out: S) -> Result<S::Ok, S::Error> {
    note(text);
    text.serialize(out)
}

fn decode<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    String::deserialize(from).inspect(|text| {
        if text == GATED {
            IS_AT_GATE.store(true, SeqCst);
            drop(GATE.lock());
        }
        if note(text) {
            DECODINGS.fetch_add(1, SeqCst);
            thread::sleep(DECODING);
        }
    })
}

/// Returns a backup of another history with these texts, and the digest of its state.
fn backup(texts: impl IntoIterator<Item = String>) -> (Vec<u8>, store_core::Digest) {
    let (store, mut saved) = (
        Store::<Rows>::new(proposer::Loopback::new()).unwrap(),
        Vec::new(),
    );
    for (id, text) in (0..).zip(texts) {
        store
            .submit(|tx| {
                tx.create(Row {
                    id,
                    text,
                    ..Row::default()
                })
            })
            .wait()
            .unwrap();
    }
    store.save(&mut saved).unwrap();
    (saved, store.view().digest())
}

/// Writes until the follower has applied the restore, and leaves the restored objects. Each write must succeed.
fn write_beside(leader: &Store<Rows>, follower: &Store<Rows>, id: u32) {
    while follower.partial_view().len::<Row>() == 0 {
        let row = || Row {
            id,
            ..Row::default()
        };
        leader.update(|tx| tx.create(row())).unwrap();
        leader.update(|tx| tx.delete::<Row>(&id)).unwrap();
    }
}

/// Restores a backup on three members, and lets some clients write at once. Then checks a member that was away, and a restart.
fn restore(
    texts: impl IntoIterator<Item = String>,
    election_timeout: Duration,
    writers: u32,
    restoring: impl Fn(bool),
) {
    let (dir, (saved, digest)) = (tempfile::tempdir().unwrap(), backup(texts));
    let (base, options) = (
        dir.path().to_owned(),
        RaftOptions {
            election_timeout,
            ..RaftOptions::default()
        },
    );
    let cluster = Cluster::<Rows>::start_with(
        3,
        move |id, member| {
            member
                .storage(Storage::open(base.join(id.to_string())).unwrap())
                .options(options.clone())
        },
        Store::new,
    );
    let (leader, away) = (cluster.leader(), cluster.follower().id);
    cluster.stop(away);
    let (store, client) = (
        leader.store.clone(),
        proposer::internal::threads::builder("client"),
    );
    let elections = || leader.store.cluster().unwrap().stats().elections;
    let before = elections();
    restoring(true);
    let (restored, follower) = (
        client.spawn(move || store.restore(&*saved)),
        cluster.follower(),
    );
    restored.unwrap().join().unwrap().unwrap();
    thread::scope(|scope| {
        for writer in 0..writers {
            let (leader, follower) = (&leader.store, &follower.store);
            scope.spawn(move || write_beside(leader, follower, u32::MAX - writer));
        }
    });
    let version = leader.store.view().version();
    let check = |member: &Node<Rows>| {
        until("the restore", || {
            (member.store.view().version() == version).then_some(())
        });
        restoring(false);
        assert_eq!(member.store.view().digest(), digest);
    };
    check(&follower);
    check(&cluster.restart(away));
    assert_eq!(
        elections() - before,
        1,
        "only the leap of the term needs an election"
    );
    check(&cluster.restart(follower.id));
}

#[test]
#[ignore = "outlasts timeouts: cargo xtask ci ignored"]
fn an_entry_whose_decoding_outlasts_an_election_timeout_is_committed() {
    let texts = [SLOW.to_owned(), "x".repeat(1 << 20), "y".repeat(1 << 20)];
    restore(texts, Duration::from_secs(1), 0, |is| {
        IS_RESTORING.store(is, SeqCst);
    });
    assert_eq!(DECODINGS.load(SeqCst), 1, "the leader sends the entry once");
    assert!(!THREADS.lock().unwrap().contains(&"raft".to_owned()));
}

/// openraft held back the answers of a follower until it had loaded the state, so a leader without the third member lost its quorum.
#[test]
#[ignore = "waits for an election: cargo xtask ci ignored"]
fn a_member_that_loads_a_state_answers_heartbeats_and_votes() {
    let _user = GATE_USER.lock();
    let cluster = Cluster::<Rows>::start(Store::new);
    let away = cluster.follower().id;
    cluster.stop(away);
    let (leader, other) = (cluster.leader(), cluster.follower());
    leader
        .store
        .update(|tx| {
            tx.create(Row {
                text: GATED.into(),
                ..Row::default()
            })
        })
        .unwrap();
    let digest = other.store.view_latest().wait().unwrap().digest();
    leader.raft.compact_now().wait().unwrap();

    let gate = GATE.lock().unwrap();
    IS_AT_GATE.store(false, SeqCst);
    let back = cluster.restart(away);
    until("the load", || IS_AT_GATE.load(SeqCst).then_some(()));
    cluster.cut_off(other.id);
    leader.store.view_latest().wait().unwrap();
    cluster.reconnect(other.id);
    cluster.stop(leader.id);
    until("the vote", || {
        other
            .raft
            .members()
            .iter()
            .any(|it| it.is_leader && it.id == other.id)
            .then_some(())
    });
    drop(gate);
    assert_eq!(back.store.view_latest().wait().unwrap().digest(), digest);
}

#[test]
fn a_new_member_gets_no_vote_while_it_loads_the_state() {
    let _user = GATE_USER.lock();
    let cluster = Cluster::<Rows>::start_with(1, |_, member| member, Store::new);
    let leader = cluster.leader();
    let row = || Row {
        text: GATED.into(),
        ..Row::default()
    };
    leader.store.update(|tx| tx.create(row())).unwrap();
    leader.raft.compact_now().wait().unwrap();

    let (new, gate) = (cluster.restart(TWO), GATE.lock().unwrap());
    let added = leader.raft.add_member(TWO, &*new.address);
    let status = || leader.raft.members().into_iter().find(|it| it.id == TWO);
    until("an answer", || status()?.answers.filter(|answers| *answers));
    // The load lasts for many of the leader's checks.
    thread::sleep(Duration::from_secs(1));
    let has_voted_early = status().unwrap().is_voter;
    drop(gate);
    added.wait().unwrap();
    assert_eq!((has_voted_early, status().unwrap().is_voter), (false, true));
}

/// The member's thread waits for the thread that applies a large entry, so that thread must not wait for the member.
#[test]
fn the_waker_of_a_restore_may_close_the_store() {
    use std::sync::{Arc, mpsc};
    use std::task::{Context, Wake, Waker};

    struct Closes(Store<Rows>, mpsc::Sender<()>);
    impl Wake for Closes {
        fn wake(self: Arc<Self>) {
            self.0.close();
            self.1.send(()).unwrap();
        }
    }
    let cluster = Cluster::<Rows>::start_with(1, |_, member| member, Store::new);
    let (store, (sender, closed)) = (cluster.leader().store.clone(), mpsc::channel());
    let waker = Waker::from(Arc::new(Closes(store.clone(), sender)));
    let mut next = std::pin::pin!(store.wait_for(store.view().version().next()).into_future());
    assert!(
        next.as_mut()
            .poll(&mut Context::from_waker(&waker))
            .is_pending()
    );
    thread::spawn(move || store.restore(&*backup(["x".repeat(1_200_000)]).0));
    if closed.recv_timeout(PATIENCE).is_err() {
        std::mem::forget(cluster);
        panic!("closing the store hangs");
    }
}

#[test]
fn a_backup_that_does_not_fit_is_refused_before_the_term_leaps() {
    let cluster = Cluster::<Rows>::start_with(1, |_, member| member, Store::new);
    let store = cluster.leader().store.clone();
    let term = store.leading_term();
    store.set_quota(Some(100));
    store.restore(&*backup(["x".repeat(100)]).0).unwrap_err();
    assert_eq!(store.leading_term(), term);
}

mod full_size {
    use super::*;

    #[test]
    #[ignore = "needs 3 GB of memory: cargo xtask verify"]
    fn a_backup_of_300_mb_is_restored() {
        let texts = std::iter::repeat_n("x".repeat(5_000), 60_000);
        restore(texts, RaftOptions::default().election_timeout, 4, drop);
    }
}
