//! A table, and members in this process that replicate it.

#![allow(dead_code, reason = "each test uses only part of this module")]

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use proposer_raft::{InProcess, MemberId, Raft, RaftOptions, Storage, Transport};
use serde::{Deserialize, Serialize};
use store_core::{
    Changes, CreateError, Meta, Object, Schema, Store, TransactionError, Version, schema,
};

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

pub(crate) type Log = Arc<Raft<Changes<Jobs>>>;

/// A member with its store.
pub(crate) struct Node {
    pub(crate) id: MemberId,
    pub(crate) address: String,
    pub(crate) raft: Log,
    pub(crate) store: Store<Jobs, Log>,
}

impl Node {
    /// Starts a member. The first one begins the cluster.
    pub(crate) fn start(
        id: u64,
        transport: impl Transport,
        storage: Storage,
        options: RaftOptions,
    ) -> Self {
        let address = transport.address();
        let begin = if id == 1 { Raft::bootstrap } else { Raft::join };
        let id = MemberId::new(id);
        let raft = Arc::new(begin(id, transport, storage, options));
        Self {
            id,
            address,
            store: Store::open(Arc::clone(&raft)).unwrap(),
            raft,
        }
    }

    pub(crate) fn leads(&self) -> bool {
        let members = self.raft.members();
        members
            .iter()
            .any(|member| member.is_leader && member.id == self.id)
    }
}

/// Members that reach each other within this process.
pub(crate) struct Cluster {
    pub(crate) network: InProcess,
    pub(crate) nodes: Vec<Node>,
    pub(crate) options: RaftOptions,
}

impl Cluster {
    /// Starts members in memory that all have a vote.
    pub(crate) fn start(count: u64, options: RaftOptions) -> Self {
        Self::with(count, options, &|_| Storage::in_memory().unwrap())
    }

    /// Starts members that all have a vote.
    pub(crate) fn with(count: u64, options: RaftOptions, storage: &dyn Fn(u64) -> Storage) -> Self {
        let mut cluster = Self {
            network: InProcess::new(),
            nodes: Vec::new(),
            options,
        };
        for id in 1..=count {
            cluster.join(id, storage(id));
        }
        cluster
    }

    /// Adds a member with a vote.
    pub(crate) fn join(&mut self, id: u64, storage: Storage) {
        let node = self.node(id, storage);
        if let Some(first) = self.nodes.first() {
            first.raft.add(node.id, &*node.address).wait().unwrap();
            first.raft.promote(node.id).wait().unwrap();
        }
        self.nodes.push(node);
    }

    /// Starts a member with this storage.
    pub(crate) fn node(&self, id: u64, storage: Storage) -> Node {
        let transport = self.network.member(&format!("node-{id}"));
        Node::start(id, transport, storage, self.options.clone())
    }

    /// Waits until a member leads, other than the one with this address.
    pub(crate) fn leader_besides(&self, other: &str) -> &Node {
        until("a leader", || {
            let mut nodes = self.nodes.iter();
            nodes.find(|node| node.address != other && node.leads())
        })
    }

    /// Creates a job on whichever member accepts it, and returns its version.
    pub(crate) fn create(&self, id: &str) -> Version {
        until("a commit", || {
            self.nodes.iter().find_map(|node| {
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

    /// Waits until all members have a version, and checks that they have the same state.
    pub(crate) fn assert_agreement(&self, version: Version) {
        let states = self.nodes.iter().map(|node| {
            until("the newest version", || {
                let view = node.store.view();
                (view.version() >= version).then(|| (view.version(), view.digest()))
            })
        });
        let states: Vec<_> = states.collect();
        assert!(
            states.windows(2).all(|pair| pair[0] == pair[1]),
            "{states:?}"
        );
    }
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

/// Waits for a condition.
pub(crate) fn until<T>(what: &str, mut condition: impl FnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(value) = condition() {
            return value;
        }
        assert!(
            began.elapsed() < PATIENCE,
            "timeout while waiting for {what}"
        );
        std::thread::sleep(Duration::from_millis(5));
    }
}
