//! A cluster within the process of a test, whose members the test can stop, restart and cut off.
//!
//! ```
//! # use serde::{Deserialize, Serialize};
//! # use store_core::{Meta, Object, Read as _, schema};
//! # #[derive(Clone, Debug, Serialize, Deserialize, Object)]
//! # struct Job { #[key] id: u64, meta: Meta }
//! # schema! { struct Tables { Job } }
//! use proposer_raft::testing::TestCluster;
//! use store_core::Store;
//!
//! let cluster = TestCluster::start(Store::<Tables>::new);
//! let leader = cluster.leader();
//! leader.store.update(|tx| tx.create(Job { id: 1, meta: Meta::default() }))?;
//!
//! cluster.stop(leader.id);
//! assert_eq!(cluster.leader().store.view_latest().wait()?.len::<Job>(), 1);
//! assert_eq!(cluster.restart(leader.id).store.view_latest().wait()?.len::<Job>(), 1);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! Each member has a thread of its own, and runs in real time. So the methods may block in an async test as well as in a plain one. Do not
//! pause tokio's clock in such a test: the test's timeouts would expire while it waits for the members.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use std::{fmt, io, thread};

use proposer::{MemberId, StartError};
use tempfile::TempDir;

use crate::base::leadership::Leadership;
use crate::base::sync::lock;
use crate::raft::Raft;
use crate::raft::builder::RaftBuilder;
use crate::storage::Storage;
use crate::transport::in_process::InProcess;

/// How long a test waits for the cluster. Long enough for a busy machine.
const PATIENCE: Duration = Duration::from_mins(1);
const POLL: Duration = Duration::from_millis(5);

type Configure = dyn Fn(MemberId, RaftBuilder) -> RaftBuilder + Send + Sync;
type Open<S> = dyn Fn(Arc<Raft>) -> Result<S, StartError> + Send + Sync;

/// Members in this process. Their IDs count from 1, and member N has the address `member-N`. Dropping the cluster stops them.
///
/// `S` is what runs on each member: a store, or a whole service that contains one.
pub struct TestCluster<S> {
    network: InProcess,
    first: Vec<(MemberId, String)>,
    configure: Box<Configure>,
    open: Box<Open<S>>,
    state: Mutex<State<S>>,
}

struct State<S> {
    running: BTreeMap<MemberId, Arc<TestMember<S>>>,
    /// The storages in memory, which outlast a stop.
    storages: BTreeMap<MemberId, Storage>,
    /// The directories of members that have a key, because only files are encrypted.
    dirs: BTreeMap<MemberId, TempDir>,
    /// The addresses that are cut off.
    cut_off: BTreeSet<String>,
}

/// One run of a member. A restart makes a new one.
#[derive(Debug)]
#[non_exhaustive]
pub struct TestMember<S> {
    /// Its ID.
    pub id: MemberId,
    /// The address at which the others reach it.
    pub address: String,
    /// Its store.
    pub store: S,
    /// Its log.
    pub raft: Arc<Raft>,
}

impl<S> TestCluster<S> {
    /// Starts three members with storages in memory, and waits until they all follow one leader.
    ///
    /// `open` opens the store of a member, at each start. In the simplest case, it is `Store::<Tables>::new`.
    ///
    /// # Panics
    /// If a member does not start, or no cluster is bootstrapped within a minute.
    pub fn start(
        open: impl Fn(Arc<Raft>) -> Result<S, StartError> + Send + Sync + 'static,
    ) -> Self {
        Self::start_with(3, |_, builder| builder, open)
    }

    /// Like [`start`](Self::start), with any number of members. At each start of a member, `configure` may give it options, a directory, a
    /// key or a backup. A member that has a key at its first start, and no directory, gets a temporary one.
    ///
    /// # Panics
    /// Like [`start`](Self::start).
    pub fn start_with(
        members: u64,
        configure: impl Fn(MemberId, RaftBuilder) -> RaftBuilder + Send + Sync + 'static,
        open: impl Fn(Arc<Raft>) -> Result<S, StartError> + Send + Sync + 'static,
    ) -> Self {
        let first = (1..=members).map(MemberId::new).map(|id| (id, address(id)));
        let cluster = Self {
            network: InProcess::new(),
            first: first.collect(),
            configure: Box::new(configure),
            open: Box::new(open),
            state: Mutex::new(State {
                running: BTreeMap::new(),
                storages: BTreeMap::new(),
                dirs: BTreeMap::new(),
                cut_off: BTreeSet::new(),
            }),
        };
        let started: Vec<_> = cluster
            .first
            .iter()
            .map(|(id, _)| cluster.restart(*id))
            .collect();
        for member in started {
            let mut caught_up = member.raft.catch_up();
            until("the cluster is bootstrapped", || {
                let answer = caught_up.0.try_recv().ok()?;
                answer
                    .inspect_err(|_| caught_up = member.raft.catch_up())
                    .ok()
            });
        }
        cluster
    }

    /// Waits until a member leads that runs and is not cut off, and returns it.
    ///
    /// # Panics
    /// If none leads within a minute.
    #[must_use]
    pub fn leader(&self) -> Arc<TestMember<S>> {
        until("a member leads", || {
            let members = self.connected();
            // A former leader may not have heard of its successor yet.
            let term = members.iter().map(|member| member.raft.term()).max()?;
            members
                .into_iter()
                .find(|member| member.raft.leading_term() == Some(term))
        })
    }

    /// Waits until a member that runs and is not cut off follows a leader, and returns it.
    ///
    /// # Panics
    /// If none does within a minute.
    #[must_use]
    pub fn follower(&self) -> Arc<TestMember<S>> {
        until("a member follows the leader", || {
            let leader = self.leader();
            self.connected().into_iter().find(|member| {
                matches!(&*member.raft.leadership().borrow(), Leadership::Follows(Some(peer)) if peer.name() == leader.address)
            })
        })
    }

    /// Returns a member that runs.
    ///
    /// # Panics
    /// If it is stopped, or was never started.
    #[must_use]
    pub fn member(&self, id: MemberId) -> Arc<TestMember<S>> {
        let member = lock(&self.state).running.get(&id).cloned();
        member.unwrap_or_else(|| panic!("member {id} does not run"))
    }

    /// Returns all members that were started and not stopped, in the order of their IDs.
    #[must_use]
    pub fn members(&self) -> Vec<Arc<TestMember<S>>> {
        lock(&self.state).running.values().cloned().collect()
    }

    /// Stops a member as a crash would: it does not hand over, and its store ends. Its storage stays. Does nothing if it does not run.
    pub fn stop(&self, id: MemberId) {
        let member = lock(&self.state).running.remove(&id);
        if let Some(member) = member {
            member.raft.kill();
        }
    }

    /// Starts a member with the storage that it had, and stops it first if it runs. A member that was cut off stays cut off.
    ///
    /// With a new ID, this starts a member with an empty storage, which waits for [`Raft::add_member`] or [`Raft::replace_member`].
    ///
    /// # Panics
    /// If the member does not start.
    pub fn restart(&self, id: MemberId) -> Arc<TestMember<S>> {
        let started = self.restart_with(id, |builder| {
            let mut members = self.first.clone();
            if members.iter().all(|(first, _)| *first != id) {
                members.push((id, address(id)));
            }
            builder.members(&members).open_or_create()
        });
        started.unwrap_or_else(|error| panic!("member {id} does not start: {error}"))
    }

    /// Like [`restart`](Self::restart), but `build` finishes the builder, for example with
    /// [`force_new_cluster_from`](RaftBuilder::force_new_cluster_from). It may replace the transport or the storage.
    ///
    /// # Errors
    /// If the member does not start.
    pub fn restart_with(
        &self,
        id: MemberId,
        build: impl FnOnce(RaftBuilder) -> Result<Raft, StartError>,
    ) -> Result<Arc<TestMember<S>>, StartError> {
        self.stop(id);
        let mut builder = (self.configure)(id, Raft::builder(id));
        if builder.settings.transport.is_none() {
            builder = builder.transport(self.network.member(&address(id)));
        }
        if builder.settings.storage.is_none() && builder.settings.dir.is_none() {
            let stored = self.with_storage(id, builder);
            builder = stored.map_err(|source| StartError::Io {
                path: format!("the storage of member {id}"),
                source,
            })?;
        }
        let raft = Arc::new(build(builder)?);
        let address = lock(&raft.setup)
            .as_ref()
            .map(|setup| setup.transport.address());
        let member = Arc::new(TestMember {
            id,
            address: address.ok_or(StartError::Started)?,
            store: (self.open)(Arc::clone(&raft))?,
            raft,
        });
        lock(&self.state).running.insert(id, Arc::clone(&member));
        Ok(member)
    }

    /// Breaks all connections of a member, and prevents new ones. The member keeps running.
    pub fn cut_off(&self, id: MemberId) {
        let address = self.address(id);
        self.network.isolate(&address);
        lock(&self.state).cut_off.insert(address);
    }

    /// Lets a member that was cut off connect again.
    pub fn reconnect(&self, id: MemberId) {
        let address = self.address(id);
        self.network.reconnect(&address);
        lock(&self.state).cut_off.remove(&address);
    }

    /// Returns the network of the members, to make a transport with another address or with faults of your own.
    #[must_use]
    pub const fn network(&self) -> &InProcess {
        &self.network
    }

    fn address(&self, id: MemberId) -> String {
        let state = lock(&self.state);
        state
            .running
            .get(&id)
            .map_or_else(|| address(id), |member| member.address.clone())
    }

    fn connected(&self) -> Vec<Arc<TestMember<S>>> {
        let state = lock(&self.state);
        let members = state.running.values();
        members
            .filter(|member| !state.cut_off.contains(&member.address))
            .cloned()
            .collect()
    }

    /// Gives a member the storage that it had, or a new one.
    fn with_storage(&self, id: MemberId, builder: RaftBuilder) -> io::Result<RaftBuilder> {
        let State { storages, dirs, .. } = &mut *lock(&self.state);
        if !storages.contains_key(&id) && !dirs.contains_key(&id) {
            match builder.settings.key {
                Some(_) => drop(dirs.insert(id, tempfile::tempdir()?)),
                None => drop(storages.insert(id, Storage::in_memory()?)),
            }
        }
        Ok(match dirs.get(&id) {
            Some(dir) => builder.dir(dir),
            None => builder.storage(storages[&id].clone()),
        })
    }
}

impl<S> Drop for TestCluster<S> {
    fn drop(&mut self) {
        for member in self.members() {
            self.stop(member.id);
        }
    }
}

impl<S> fmt::Debug for TestCluster<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = lock(&self.state);
        f.debug_struct("TestCluster")
            .field("running", &state.running.keys())
            .field("cut_off", &state.cut_off)
            .finish_non_exhaustive()
    }
}

fn address(id: MemberId) -> String {
    format!("member-{id}")
}

fn until<A>(what: &str, mut condition: impl FnMut() -> Option<A>) -> A {
    let began = Instant::now();
    loop {
        if let Some(answer) = condition() {
            return answer;
        }
        assert!(
            began.elapsed() < PATIENCE,
            "not true after {PATIENCE:?}: {what}"
        );
        thread::sleep(POLL);
    }
}
