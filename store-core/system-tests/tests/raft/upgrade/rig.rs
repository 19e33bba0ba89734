//! A cluster whose members can each run another release of a program.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use proposer_raft::{InProcess, Leadership, MemberId, Raft, RaftBuilder, RaftOptions, Storage};
use store_core::{Kind, Object as _, Read as _, Schema, Store, WriteError, WriteTx};

use crate::support::until;

pub(super) const ALL: [u64; 3] = [1, 2, 3];

/// The tables of one release.
pub(super) trait Release: Schema {
    type Job: Kind<Self, Key = str>;

    /// Writes the job with this ID, as this release would.
    fn write(tx: &mut WriteTx<'_, Self>, id: &str) -> Result<(), WriteError>;
}

/// A member, whatever release it runs.
pub(super) trait Member {
    fn release(&self) -> &'static str;
    fn leads(&self) -> bool;
    /// Adds a member with a vote. This one must lead.
    fn admit(&self, id: u64);
    /// Returns the version, or `None` if the job may not be committed. Then it can be written again.
    fn write(&self, id: &str) -> Option<u64>;
    fn version(&self) -> u64;
    /// Returns the fields of a job after its ID and metadata.
    fn job(&self, id: &str) -> Option<String>;
    /// Returns all objects, with their metadata.
    fn state(&self) -> Vec<String>;
    fn failure(&self) -> Option<String>;
    /// Returns whether a linearizable read succeeds.
    fn reads(&self) -> bool;
    fn compact(&self);
    /// Returns whether all old jobs are rewritten.
    fn rewrite(&self) -> bool;
    /// Returns whether another member leads now.
    fn hand_over(&self) -> bool;
}

impl<S: Release> Member for (Arc<Raft>, Store<S>) {
    fn release(&self) -> &'static str {
        std::any::type_name::<S>()
    }

    fn leads(&self) -> bool {
        *self.0.leadership().borrow() == Leadership::Leads
    }

    fn admit(&self, id: u64) {
        let member = MemberId::new(id);
        self.0.add(member, address(id)).wait().unwrap();
        self.0.promote(member).wait().unwrap();
    }

    fn write(&self, id: &str) -> Option<u64> {
        Some(self.1.update(|tx| S::write(tx, id)).ok()?.version.get())
    }

    fn version(&self) -> u64 {
        self.1.view().version().get()
    }

    fn job(&self, id: &str) -> Option<String> {
        let job = self.1.try_view().ok()?.get::<S::Job>(id)?.clone();
        let (text, meta) = (format!("{job:?}"), format!("{:?}", job.meta()));
        let (_, fields) = text.split_once(&meta).unwrap();
        Some(fields.trim_matches([',', ' ', '}']).replace('"', "'"))
    }

    fn state(&self) -> Vec<String> {
        let mut objects = Vec::new();
        self.1
            .partial_view()
            .for_each(|object| objects.push(format!("{object:?}")));
        objects
    }

    fn failure(&self) -> Option<String> {
        self.1.failure().map(|reason| reason.to_string())
    }

    fn reads(&self) -> bool {
        self.1.view_latest().wait().is_ok()
    }

    fn compact(&self) {
        self.0.compact_now().wait().unwrap();
    }

    fn rewrite(&self) -> bool {
        self.1.rewrite::<S::Job>().is_ok()
    }

    fn hand_over(&self) -> bool {
        self.0.hand_over().wait() == Ok(true)
    }
}

pub(super) fn address(id: u64) -> String {
    format!("member-{id}")
}

pub(super) struct Cluster {
    pub(super) members: BTreeMap<u64, Box<dyn Member>>,
    pub(super) network: InProcess,
    dir: tempfile::TempDir,
}

impl Cluster {
    /// Starts three members. The first one leads.
    pub(super) fn of<S: Release>() -> Self {
        let mut cluster = Self {
            members: BTreeMap::new(),
            network: InProcess::new(),
            dir: tempfile::tempdir().unwrap(),
        };
        cluster.start::<S>(&ALL);
        cluster.members[&1].admit(2);
        cluster.members[&1].admit(3);
        cluster
    }

    /// Starts members one after the other, and stops each one first if it runs.
    pub(super) fn start<S: Release>(&mut self, ids: &[u64]) {
        for &id in ids {
            self.try_start::<S>(id).unwrap();
        }
    }

    /// Starts one member, or returns why its store does not open.
    pub(super) fn try_start<S: Release>(&mut self, id: u64) -> Result<(), String> {
        self.members.remove(&id);
        let begin = if id == 1 {
            RaftBuilder::bootstrap
        } else {
            RaftBuilder::join
        };
        let options = RaftOptions {
            commit_timeout: Duration::from_secs(2),
            ..RaftOptions::default()
        };
        let member = Raft::builder(MemberId::new(id)).options(options);
        let member = member.transport(self.network.member(&address(id)));
        let storage = Storage::open(self.dir.path().join(id.to_string())).unwrap();
        let raft = Arc::new(begin(member.storage(storage)).unwrap());
        let store = Store::<S>::new(Arc::clone(&raft)).map_err(|error| error.to_string())?;
        self.members.insert(id, Box::new((raft, store)));
        Ok(())
    }

    /// Commits a job on one of these members, and waits until they all have it. Returns the ID of the member that leads.
    pub(super) fn commit(&self, job: &str, seen_by: &[u64]) -> u64 {
        let (leader, version) = until("a leader that commits", || {
            let leader = seen_by.iter().find(|id| self.members[*id].leads())?;
            Some((*leader, self.members[leader].write(job)?))
        });
        self.wait_for(version, seen_by);
        leader
    }

    /// Lets a member with this release lead, and commits a job there. Returns its version.
    pub(super) fn commit_with<S: Release>(&self, job: &str) -> u64 {
        until("a leader with this release", || {
            let leader = self.members.values().find(|member| member.leads())?;
            if leader.release() == std::any::type_name::<S>() {
                return leader.write(job);
            }
            leader.hand_over();
            None
        })
    }

    pub(super) fn wait_for(&self, version: u64, ids: &[u64]) {
        for id in ids {
            assert_eq!(self.outcome(*id, version), Ok(()), "member {id}");
        }
    }

    /// Waits until a member has a version, or has stopped.
    pub(super) fn outcome(&self, id: u64, version: u64) -> Result<(), String> {
        let member = &self.members[&id];
        until("a version or a failure", || {
            let reached = (member.version() >= version).then_some(Ok(()));
            reached.or_else(|| member.failure().map(Err))
        })
    }

    /// Waits until all members have a version, and checks that they have the same objects.
    pub(super) fn assert_agreement(&self, version: u64) {
        self.wait_for(version, &ALL);
        for id in [2, 3] {
            assert_eq!(
                self.members[&id].state(),
                self.members[&1].state(),
                "member {id}"
            );
        }
    }
}
