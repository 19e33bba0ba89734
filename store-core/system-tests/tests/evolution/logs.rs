//! The three logs, as an operator handles them.

use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use proposer::{MemberId, Proposer};
use proposer_journal::{Journal, JournalOptions};
use proposer_postgres::Postgres;
use proposer_raft::{InProcess, Raft, RaftOptions, Storage};
use tempfile::TempDir;

use crate::site::Site;

/// Each method acts on the log that was last opened for a member.
pub(crate) trait Logs {
    fn members(&self) -> usize;
    fn open(&mut self, member: usize) -> Arc<dyn Proposer>;
    /// Completes the service once all members run for the first time.
    fn found(&self) {}
    fn compact(&self, member: usize);
    fn hand_over(&self, _leader: usize) {}
}

pub(crate) struct Journals(TempDir, Option<Arc<Journal>>);

impl Journals {
    pub(crate) fn new() -> Self {
        Self(tempfile::tempdir().unwrap(), None)
    }
}

impl Logs for Journals {
    fn members(&self) -> usize {
        1
    }

    fn open(&mut self, _: usize) -> Arc<dyn Proposer> {
        self.1 = None;
        let journal = Journal::open_or_create(&self.0, JournalOptions::default()).unwrap();
        self.1.insert(Arc::new(journal)).clone()
    }

    fn compact(&self, _: usize) {
        self.1.as_ref().unwrap().compact_now().unwrap();
    }
}

pub(crate) struct Members {
    network: InProcess,
    storages: [Storage; 3],
    logs: [Option<Arc<Raft>>; 3],
}

impl Members {
    pub(crate) fn new() -> Self {
        Self {
            network: InProcess::new(),
            storages: std::array::from_fn(|_| Storage::in_memory().unwrap()),
            logs: Default::default(),
        }
    }

    fn log(&self, member: usize) -> &Raft {
        self.logs[member].as_ref().unwrap()
    }
}

impl Logs for Members {
    fn members(&self) -> usize {
        3
    }

    fn open(&mut self, member: usize) -> Arc<dyn Proposer> {
        self.logs[member] = None;
        let options = RaftOptions {
            election_timeout: Duration::from_millis(150),
            commit_timeout: Duration::from_secs(2),
            ..RaftOptions::default()
        };
        let id = member as u64 + 1;
        let builder = Raft::builder(MemberId::new(id)).options(options);
        let builder = builder
            .transport(self.network.member(&id.to_string()))
            .storage(self.storages[member].clone());
        let raft = if member == 0 {
            builder.bootstrap()
        } else {
            builder.join()
        };
        self.logs[member].insert(Arc::new(raft.unwrap())).clone()
    }

    fn found(&self) {
        for id in 2..=3 {
            let add = |at| {
                self.log(at)
                    .add_member(MemberId::new(id), id.to_string())
                    .wait()
                    .ok()
            };
            until("a new member", || (0..3).find_map(add));
        }
    }

    fn compact(&self, member: usize) {
        self.log(member).compact_now().wait().unwrap();
    }

    fn hand_over(&self, leader: usize) {
        _ = self.log(leader).hand_over().wait();
    }
}

pub(crate) struct Instances(Site, [Option<Arc<Postgres>>; 3]);

impl Instances {
    pub(crate) fn new(site: Site) -> Self {
        Self(site, Default::default())
    }
}

impl Logs for Instances {
    fn members(&self) -> usize {
        3
    }

    fn open(&mut self, member: usize) -> Arc<dyn Proposer> {
        let database = self.0.database().options(crate::site::hasty());
        let log = if self.1[0].is_none() {
            database.create()
        } else {
            database.open()
        };
        self.1[member].insert(Arc::new(log)).clone()
    }

    /// Only the leader can.
    fn compact(&self, _: usize) {
        _ = self.1.iter().flatten().any(|log| log.compact_now().is_ok());
    }

    fn hand_over(&self, leader: usize) {
        let cluster = self.1[leader].as_ref().unwrap().cluster().unwrap();
        _ = cluster.as_instances().unwrap().hand_over();
    }
}

pub(crate) fn until<T>(what: &str, mut attempt: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + Duration::from_mins(1);
    loop {
        if let Some(result) = attempt() {
            return result;
        }
        assert!(Instant::now() < deadline, "waited in vain for {what}");
        thread::sleep(Duration::from_millis(5));
    }
}
