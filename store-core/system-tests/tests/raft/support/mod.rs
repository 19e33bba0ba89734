//! A table, and members in this process that replicate it.

#![allow(dead_code, reason = "each test uses only part of this module")]

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use proposer::testing::report_progress;
use proposer_raft::testing::{TestCluster, TestMember};
use proposer_raft::{MemberId, RaftBuilder, RaftOptions, StartError, Storage};
use serde::{Deserialize, Serialize};
use store_core::{CreateError, Meta, Object, Schema, Store, TransactionError, Version, schema};

/// Timeout for every wait. Long enough for a busy machine.
pub(crate) const PATIENCE: Duration = Duration::from_mins(1);

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
pub(crate) struct Job {
    #[key]
    pub(crate) id: String,
    meta: Meta,
}

impl Job {
    pub(crate) fn new(id: impl Into<String>) -> Self {
        Self {
            id: id.into(),
            meta: Meta::default(),
        }
    }
}

#[derive(Debug)]
pub(crate) struct Jobs;

schema! {
    /// An object of any kind.
    pub enum AnyObject for Jobs { Job }
}

impl Schema for Jobs {
    type Any = AnyObject;
}

pub(crate) type Cluster<S = Jobs> = TestCluster<Store<S>>;
pub(crate) type Node<S = Jobs> = Arc<TestMember<Store<S>>>;

pub(crate) const ONE: MemberId = MemberId::new(1);
pub(crate) const TWO: MemberId = MemberId::new(2);
pub(crate) const THREE: MemberId = MemberId::new(3);
pub(crate) const FOUR: MemberId = MemberId::new(4);

/// Starts members in memory.
pub(crate) fn in_memory(count: u64, options: RaftOptions) -> Cluster {
    Cluster::start_with(
        count,
        move |_, member| member.options(options.clone()),
        Store::new,
    )
}

/// Starts members whose storages are below `dir`, and are named by their IDs.
pub(crate) fn on_disk(count: u64, dir: &Path, options: RaftOptions) -> Cluster {
    let dir = dir.to_owned();
    let storage = move |id: MemberId| Storage::open(dir.join(id.to_string())).unwrap();
    Cluster::start_with(
        count,
        move |id, member| member.storage(storage(id)).options(options.clone()),
        Store::new,
    )
}

/// Steps that many tests take.
pub(crate) trait Steps {
    /// Starts a new member, and gives it a vote.
    fn join(&self, id: MemberId) -> Node;

    /// Creates a job on whichever member accepts it, and returns its version.
    fn create(&self, id: &str) -> Version;

    /// Waits until all running members have a version, and checks that they have the same state.
    fn assert_agreement(&self, version: Version);

    fn stop_all(&self);

    /// Starts a member as the survivor of the cluster that it belongs to.
    fn force(&self, id: MemberId) -> Result<Node, StartError>;
}

impl Steps for Cluster {
    fn join(&self, id: MemberId) -> Node {
        let node = self.restart_with(id, RaftBuilder::join).unwrap();
        self.leader()
            .raft
            .add_member(id, &*node.address)
            .wait()
            .unwrap();
        node
    }

    fn create(&self, id: &str) -> Version {
        until("a commit", || {
            self.members().iter().find_map(|node| {
                match node.store.update(|tx| tx.create(Job::new(id))) {
                    Ok(done) => Some(done.version),
                    // An earlier attempt, whose outcome was unknown.
                    Err(TransactionError::Rejected(CreateError::Exists { .. })) => {
                        Some(node.store.view().version())
                    }
                    Err(_) => None,
                }
            })
        })
    }

    fn assert_agreement(&self, version: Version) {
        let states = self.members().into_iter().map(|node| {
            until("the newest version", || {
                let view = node.store.view();
                // A new member learns that it has a state only after it has applied a group of entries.
                let is_complete = view.version() >= version && view.has_state();
                is_complete.then(|| (view.position(), view.digest()))
            })
        });
        let states: Vec<_> = states.collect();
        assert!(
            states.windows(2).all(|pair| pair[0] == pair[1]),
            "{states:?}"
        );
    }

    fn stop_all(&self) {
        for node in self.members() {
            self.stop(node.id);
        }
    }

    fn force(&self, id: MemberId) -> Result<Node, StartError> {
        let mut ended = None;
        self.restart_with(id, |member| {
            ended = member.join()?.cluster_id();
            Err(StartError::Started)
        })
        .unwrap_err();
        let ended = ended.expect("a member of a cluster");
        self.restart_with(id, |member| member.force_new_cluster_from(id, ended).join())
    }
}

/// Lets a leader that is cut off append up to `count` entries.
pub(crate) fn write_in_vain(leader: &Node, count: usize) {
    for job in 0..count {
        drop(
            leader
                .store
                .submit(|tx| tx.upsert(Job::new(format!("in vain {job}")))),
        );
    }
    // The member answers after it has taken the proposals.
    let _refused = leader.raft.promote(FOUR).wait();
}

/// Returns all files below a directory, in the order of their names.
pub(crate) fn files_in(dir: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in dir.read_dir().unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(files_in(&path));
        } else {
            files.push(path);
        }
    }
    files.sort();
    files
}

/// Copies all files below a directory.
pub(crate) fn copy(from: &Path, to: &Path) {
    for file in files_in(from) {
        let new = to.join(file.strip_prefix(from).unwrap());
        fs::create_dir_all(new.parent().unwrap()).unwrap();
        fs::copy(file, new).unwrap();
    }
}

/// Waits for a condition. Reaching it counts as progress of a simulation.
pub(crate) fn until<T>(what: &str, mut condition: impl FnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(value) = condition() {
            report_progress();
            return value;
        }
        assert!(
            began.elapsed() < PATIENCE,
            "timeout while waiting for {what}"
        );
        std::thread::sleep(Duration::from_millis(5));
    }
}
