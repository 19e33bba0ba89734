//! Tests that reach inside: openraft's own suite for storages, faults that the acceptance rule must survive, and requests of an
//! unknown kind.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use openraft::StorageError;
use openraft::testing::log::{StoreBuilder, Suite};
use proposer::testing::{Blob, End, Recorder};
use proposer::{Proposer, Replica, StartError, Term};
use proposer_journal::internal::{EntryId, EntryKind, SharedEntry};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy, duplex, split};

use crate::base::types::Types;
use crate::shared::MemberState;
use crate::storage::driver::Driver;
use crate::storage::growth::Growth;
use crate::storage::log::{Log, OnDurable};
use crate::storage::log_store::LogStore;
use crate::storage::state_machine::StateMachine;
use crate::testing::TestCluster;
use crate::{Connection, InProcess, Raft, RaftOptions, Storage, Transport, TransportFuture};

/// Makes storages in memory or on disk.
struct Builder {
    on_disk: bool,
}

/// A log that may begin with any entry. The suite of openraft begins some logs with entry 1. Real ones begin with entry 0, and the log
/// on disk insists.
struct Padded(Arc<dyn Log>);

impl Padded {
    fn pad(&self, entries: &[SharedEntry]) -> io::Result<()> {
        let next = self.0.last().map_or(0, |last| last.index + 1);
        let first = entries.first().map_or(next, |first| first.id.index);
        let blank = |index| SharedEntry {
            id: EntryId {
                term: Term::ZERO,
                index,
            },
            kind: EntryKind::Blank,
            payload: bytes::Bytes::new(),
        };
        let blanks = (next..first).map(blank).collect();
        self.0.append_and_flush(blanks, Box::new(drop))
    }
}

impl Log for Padded {
    fn append(&self, entries: Vec<SharedEntry>, on_durable: OnDurable) -> io::Result<()> {
        self.pad(&entries)?;
        self.0.append(entries, on_durable)
    }

    fn append_and_flush(&self, entries: Vec<SharedEntry>, on_durable: OnDurable) -> io::Result<()> {
        self.pad(&entries)?;
        self.0.append_and_flush(entries, on_durable)
    }

    fn last(&self) -> Option<EntryId> {
        self.0.last()
    }

    fn purged(&self) -> Option<EntryId> {
        self.0.purged()
    }

    fn read(&self, range: Range<u64>, bytes: usize) -> io::Result<Vec<SharedEntry>> {
        self.0.read(range, bytes)
    }

    fn truncate_after(&self, last: Option<u64>) -> io::Result<()> {
        self.0.truncate_after(last)
    }

    fn purge_to(&self, last: EntryId) -> io::Result<()> {
        self.0.purge_to(last)
    }

    fn vote(&self) -> Option<Arc<[u8]>> {
        self.0.vote()
    }

    fn save_vote(&self, vote: &[u8]) -> io::Result<()> {
        self.0.save_vote(vote)
    }

    fn cluster(&self) -> Option<u64> {
        self.0.cluster()
    }

    fn save_cluster(&self, id: u64) -> io::Result<()> {
        self.0.save_cluster(id)
    }

    fn committed(&self) -> Option<Arc<[u8]>> {
        self.0.committed()
    }

    fn save_committed(&self, last: &[u8]) -> io::Result<()> {
        self.0.save_committed(last)
    }
}

type Built = (TempDir, LogStore, StateMachine);

impl StoreBuilder<Types, LogStore, StateMachine, TempDir> for Builder {
    async fn build(&self) -> Result<Built, StorageError<Types>> {
        let dir = tempfile::tempdir().unwrap();
        let storage = if self.on_disk {
            Storage::open(dir.path()).unwrap()
        } else {
            Storage::in_memory().unwrap()
        };
        let shared = Arc::new(MemberState::new(
            0,
            RaftOptions::default(),
            storage.disk_state(),
            Arc::default(),
            tokio::sync::mpsc::unbounded_channel().0,
        ));
        let driver = Driver::new(Arc::clone(&shared), Arc::new(Recorder::new()));
        let (driver, states) = (Arc::new(driver), storage.states);
        let growth = Growth::new(Arc::clone(&driver), Arc::clone(&states));
        let machine = StateMachine::open(driver, states, Arc::new(growth), false).unwrap();
        let log = LogStore::new(Arc::new(Padded(storage.log)), shared);
        Ok((dir, log, machine))
    }
}

#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn the_storages_pass_the_suite_of_openraft() {
    for on_disk in [false, true] {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_all().build().unwrap();
        runtime
            .block_on(Suite::test_all(Builder { on_disk }))
            .unwrap();
    }
}

#[expect(clippy::needless_pass_by_value, reason = "`TestCluster` calls it so")]
fn record(raft: Arc<Raft>) -> Result<Arc<Recorder>, StartError> {
    let recorder = Arc::new(Recorder::new());
    raft.start(Arc::clone(&recorder) as Arc<dyn Replica>)?;
    Ok(recorder)
}

/// A leader can refuse a proposal and accept the next one, which was built on it: openraft does so when it has lost its quorum for a
/// moment. All members must skip the second one.
#[test]
fn what_was_built_on_a_refused_proposal_is_skipped_by_all() {
    let options = RaftOptions {
        // One entry for each proposal, so that refusing one lets the next ones through.
        group_entries_max: 1,
        ..RaftOptions::default()
    };
    let cluster =
        TestCluster::start_with(3, move |_, member| member.options(options.clone()), record);
    let first = cluster.leader();
    let (leader, recorder) = (&first.raft, &first.store);
    leader.shared.refuse_every.store(50, Ordering::Relaxed);
    // The leader may refuse a proposal before the next one is built on it. And it reports both as aborted before it skips the second.
    let began = Instant::now();
    while leader.shared.skipped.load(Ordering::Relaxed) == 0 {
        assert!(
            began.elapsed() < Duration::from_mins(1),
            "without the rule, members would have applied what was reported as aborted"
        );
        let ids: Vec<_> = (0..600)
            .filter_map(|seed| recorder.submit(leader, Blob::new(seed, 40)).ok())
            .collect();
        for id in ids {
            recorder.wait(id);
        }
    }
    let ends = recorder.ends();
    let count = |is: fn(&End) -> bool| ends.iter().filter(|(_, end)| is(end)).count();
    let (applied, aborted) = (
        count(|end| *end == End::Applied),
        count(|end| matches!(end, End::Aborted(_))),
    );
    assert!(
        applied > 0 && aborted > 0,
        "{applied} applied, {aborted} aborted"
    );
    let began = Instant::now();
    for member in cluster.members() {
        let other = &member.store;
        while other.log_position() != recorder.log_position() {
            assert!(
                began.elapsed() < Duration::from_mins(1),
                "the members agree"
            );
            std::thread::sleep(Duration::from_millis(5));
        }
        assert_eq!(other.payloads(), recorder.payloads());
    }
    for member in cluster.members() {
        member.raft.stop();
        member.store.assert_kept();
    }
}

/// Gives changes of the members and roll calls a kind that no member knows.
struct WithUnknownKinds<T>(T);

impl<T: Transport> Transport for WithUnknownKinds<T> {
    fn address(&self) -> String {
        self.0.address()
    }

    fn connect<'a>(&'a self, address: &'a str) -> TransportFuture<'a, Connection> {
        Box::pin(async move {
            let (mut far, (here, near)) = (self.0.connect(address).await?, duplex(1 << 16));
            tokio::spawn(async move {
                let (mut requests, mut to_near) = split(near);
                let (mut answers, mut to_far) = split(far.stream());
                let send = async {
                    while let Ok(len) = requests.read_u32_le().await {
                        let mut frame = vec![0; len as usize];
                        requests.read_exact(&mut frame).await?;
                        frame[0] = if matches!(frame[0], 14 | 17) {
                            99
                        } else {
                            frame[0]
                        };
                        to_far
                            .write_all(&[&len.to_le_bytes(), &*frame].concat())
                            .await?;
                    }
                    Ok(0)
                };
                tokio::select! {
                    result = send => result,
                    received = copy(&mut answers, &mut to_near) => received,
                }
            });
            Ok(Connection::new(here))
        })
    }

    fn accept(&self) -> TransportFuture<'_, TransportFuture<'static, Connection>> {
        self.0.accept()
    }
}

#[test]
fn a_request_of_an_unknown_kind_is_refused() {
    let network = InProcess::new();
    let transport = move |id| WithUnknownKinds(network.member(&format!("member-{id}")));
    let options = RaftOptions {
        commit_timeout: Duration::from_millis(500),
        ..RaftOptions::default()
    };
    let cluster = TestCluster::start_with(
        3,
        move |id, member| member.transport(transport(id)).options(options.clone()),
        record,
    );
    // On a busy machine, an attempt may end during an election.
    let is_refused = |_| {
        let follower = cluster.follower();
        let removed = follower.raft.remove_member(follower.id).wait();
        removed.is_err_and(|error| error.to_string().contains("unknown kind of request: 99"))
    };
    assert!((0..100).any(is_refused));
    assert_eq!(cluster.leader().raft.members().len(), 3);
}

#[test]
fn members_that_refuse_the_roll_call_count_for_the_quorum_of_a_force() {
    let network = InProcess::new();
    let transport = move |id| WithUnknownKinds(network.member(&format!("member-{id}")));
    let cluster =
        TestCluster::start_with(3, move |id, member| member.transport(transport(id)), record);
    let (own, ended) = (cluster.follower().id, cluster.leader().raft.cluster_id());
    let force = || {
        cluster.restart_with(own, |it| {
            it.force_new_cluster_from(own, ended.unwrap()).join()
        })
    };
    let error = force().err().unwrap().to_string();
    assert!(error.contains("3 of 3 members can continue"), "{error}");
    for other in cluster.members() {
        cluster.stop(other.id);
    }
    assert!(force().is_ok());
}
