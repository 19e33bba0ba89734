//! A member with a store, on a machine that may fail.

use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{self, Sender, TryRecvError};
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use proposer::testing::Random;
use proposer::{
    AbortReason, Accepted, Caller, Change, Cluster, HistoryError, Key, Limits, LogHealth, Proposal,
    Proposer, Rejected, Replica, StartError, Version,
};
use serde::{Deserialize, Serialize};
use store_core::{
    Meta, Object, Schema, Store, StoreOptions, TransactionError, UpdateError, WriteTx, schema,
};
use store_service::{Commands, ExecuteError, Receipt, Refusal, TypedCommand};
use tokio::time::{Instant, sleep};

use crate::base::leadership::Leadership;
use crate::base::sync::lock;
use crate::member::Member;
use crate::member::thread::{Started, live};
use crate::shared::stored_positions::Stored;
use crate::simulation::disk::{self, Disk};
use crate::simulation::leaders::Leaders;
use crate::simulation::network::{self, Links};
use crate::simulation::power::Power;
use crate::storage::checkpoints::Checkpoints;
use crate::{ClusterId, InProcess, MemberId, Raft, RaftOptions, Storage};

/// The time of day, as the time since 1970.
const TODAY: Duration = Duration::from_hours(500_000);
/// How far the clocks of the machines differ: less than the lifetime of a receipt.
const CLOCK_ERROR_SECS_MAX: usize = 120;
/// The start of a lone voter waits for its disk, and no other fault or repair happens meanwhile. So a hang ends after this time.
const START_HANG_MAX: Duration = Duration::from_secs(30);
/// Election timeouts from the range that `stated` allows, above all its ends.
const ELECTION_TIMEOUTS_MS: [u64; 5] = [400, 400, 900, 2_000, 2_000];

/// A list of numbers, to which clients append.
#[derive(Clone, Debug, Serialize, Deserialize, Object)]
pub(super) struct Register {
    #[key]
    pub(super) name: String,
    meta: Meta,
    pub(super) numbers: Vec<u64>,
}

impl Register {
    pub(super) fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            meta: Meta::default(),
            numbers: Vec::new(),
        }
    }
}

#[derive(Debug)]
pub(super) struct Registers;

schema! {
    pub(super) enum AnyObject for Registers { Register, Receipt }
}

impl Schema for Registers {
    type Any = AnyObject;
}

/// Appends a number to a register, and returns a fencing token. The version decides whether it refuses, so a second run would often
/// decide otherwise.
#[derive(Serialize, Deserialize)]
pub(super) struct Append(pub(super) String, pub(super) u64);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("declined")]
pub(super) struct Declined {
    pub(super) number: u64,
    pub(super) token: u64,
}

impl Refusal for Declined {}

impl TypedCommand for Append {
    type Schema = Registers;
    type Reply = u64;
    type Error = Declined;

    fn execute(&self, tx: &mut WriteTx<'_, Registers>) -> Result<u64, ExecuteError<Declined>> {
        tx.modify(&*self.0, |register: &mut Register| {
            register.numbers.push(self.1);
        })?;
        let (number, token) = (self.1, tx.version().get());
        if (number + token).is_multiple_of(4) {
            return Err(Declined { number, token }.into());
        }
        Ok(token)
    }
}

pub(super) type RegisterStore = Store<Registers>;

/// A machine, and what it keeps without power.
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(super) struct Node {
    pub(super) id: MemberId,
    pub(super) disk: Disk,
    states: Arc<Checkpoints>,
    stored: Arc<Stored>,
    pub(super) process: Option<Process>,
    /// Whether a leader was asked to remove the member, and none has added it since.
    pub(super) may_be_removed: bool,
    /// Whether a replacement names the member. Such a request may still be under way after it has failed.
    pub(super) is_in_replacement: bool,
    /// The backup from which the first three members found the cluster, if they do.
    pub(super) backup: Option<PathBuf>,
    /// The survivor and the cluster of a force, which stay set.
    pub(super) force: Option<(MemberId, ClusterId)>,
    /// The members in the list of a later member, if it has one.
    pub(super) listed: Vec<MemberId>,
    /// Whether each start names member 1 in `take_over_from`.
    pub(super) takes_over: bool,
    /// The number of members with which it waits for an `init`, if it does.
    pub(super) awaits_init: Option<usize>,
    /// Whether each start has another election timeout.
    pub(super) has_any_timeout: bool,
    /// Whether the member starts with a table that the others do not know.
    pub(super) has_later_release: bool,
    leaders: Leaders,
    random: Random,
}

/// A running member.
#[derive(Clone)]
pub(super) struct Process {
    pub(super) member: Arc<Member>,
    pub(super) store: RegisterStore,
    pub(super) commands: Commands<Append>,
    pub(super) power: Power,
}

/// A member that runs on the simulation's thread.
pub(super) struct Simulated {
    raft: Raft,
    started: Sender<Started>,
}

impl Proposer for Simulated {
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        let setup = lock(&self.raft.setup).take().ok_or(StartError::Started)?;
        let (shared, started) = (Arc::clone(&self.raft.shared), self.started.clone());
        tokio::spawn(async move {
            tokio::select! {
                biased;
                () = live(setup, &shared, replica, &started) => {}
                () = shared.peers.flushes.run_for(Duration::MAX) => {}
            }
        });
        Ok(())
    }

    fn propose(&self, proposal: Proposal, caller: Caller) -> Result<Accepted, Rejected> {
        self.raft.propose(proposal, caller)
    }

    fn history(
        &self,
        after: Version,
        through: Version,
        bytes_max: usize,
    ) -> Result<Vec<Change>, HistoryError> {
        self.raft.history(after, through, bytes_max)
    }

    fn limits(&self) -> Limits {
        self.raft.limits()
    }

    fn health(&self) -> LogHealth {
        self.raft.health()
    }

    fn key(&self) -> Option<Key> {
        self.raft.key()
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        self.raft.cluster()
    }

    fn stop(&self) {
        self.raft.stop();
    }
}

impl Node {
    pub(super) fn new(id: u64, leaders: &Leaders, random: &mut Random) -> Self {
        Self {
            id: MemberId::new(id),
            disk: Disk::new(Random::new(random.number())),
            states: Arc::new(Checkpoints::open(None, None).unwrap()),
            stored: Arc::default(),
            process: None,
            may_be_removed: false,
            is_in_replacement: false,
            backup: None,
            force: None,
            listed: Vec::new(),
            takes_over: false,
            awaits_init: None,
            has_any_timeout: false,
            has_later_release: false,
            leaders: leaders.clone(),
            random: Random::new(random.number()),
        }
    }

    /// Returns a snapshot of this machine, which must have no power.
    pub(super) fn copy(&self) -> Self {
        Self {
            disk: self.disk.copy(),
            states: self.durable_states(),
            ..Self::new(self.id.get(), &self.leaders, &mut self.random.clone())
        }
    }

    pub(super) fn address(&self) -> String {
        format!("node-{}", self.id)
    }

    /// Returns the member, before its start.
    pub(super) fn open(
        &mut self,
        network: &InProcess,
        links: &Links,
        mut options: RaftOptions,
        power: &Power,
    ) -> Result<Raft, StartError> {
        if self.has_any_timeout {
            let ms = ELECTION_TIMEOUTS_MS[self.random.below(ELECTION_TIMEOUTS_MS.len())];
            options.election_timeout = Duration::from_millis(ms);
        }
        let address = self.address();
        network.reconnect(&address);
        let transport = network::Connected {
            network: network.member(&address),
            links: links.clone(),
            power: power.clone(),
        };
        let storage = Storage {
            log: Arc::new(disk::Connected(self.disk.log())),
            disk: None,
            vault: None,
            states: Arc::clone(&self.states),
            stored: Arc::clone(&self.stored),
            owner: Arc::default(),
            name: address,
            process: proposer::process::Process::current(),
        };
        let mut member = Raft::builder(self.id)
            .transport(transport)
            .storage(storage)
            .options(options);
        let first = [1, 2, 3].map(|id| (MemberId::new(id), format!("node-{id}")));
        if let Some((survivor, ended)) = self.force {
            member = member.force_new_cluster_from(survivor, ended);
        }
        if self.takes_over {
            member = member.take_over_from(MemberId::new(1));
        }
        let listed = self.listed.iter().map(|id| (*id, format!("node-{id}")));
        let listed: Vec<_> = listed.collect();
        match &self.backup {
            None if let Some(count) = self.awaits_init => {
                member.members(&first[..count]).open_for_init()
            }
            None if !listed.is_empty() => member.members(&listed).join(),
            Some(backup) => member.members(&first).backup(backup).open(),
            None if self.id.get() == 1 => member.bootstrap(),
            None => member.join(),
        }
    }

    pub(super) async fn start(&mut self, network: &InProcess, links: &Links, options: RaftOptions) {
        self.try_start(network, links, options).await.unwrap();
    }

    pub(super) async fn try_start(
        &mut self,
        network: &InProcess,
        links: &Links,
        options: RaftOptions,
    ) -> Result<(), StartError> {
        let power = Power::on();
        let mut raft = self.open(network, links, options, &power)?;
        if self.has_later_release {
            let shared = Arc::get_mut(&mut raft.shared).unwrap();
            // The format of the table, the length of its name, and its name.
            shared.later_formats = Some(b"\x01\0\0\0\x05later".to_vec());
        }
        let (started, member) = mpsc::channel();
        // Each reading may be earlier than the one before, and than those of other machines.
        let jumps = Mutex::new(Random::new(self.random.number()));
        let jump = move || Duration::from_secs(lock(&jumps).below(CLOCK_ERROR_SECS_MAX) as u64);
        let options = StoreOptions {
            clock: Arc::new(move || SystemTime::UNIX_EPOCH + TODAY + jump()),
            ..StoreOptions::default()
        };
        let store = Store::with_options(Simulated { raft, started }, options).unwrap();
        let began = Instant::now();
        let member = loop {
            if began.elapsed() > START_HANG_MAX {
                self.disk.resume();
            }
            match member.try_recv() {
                Ok(started) => break Arc::clone(started?.0.get().unwrap()),
                Err(TryRecvError::Empty) => sleep(Duration::from_millis(1)).await,
                Err(TryRecvError::Disconnected) => panic!("the member ends while it starts"),
            }
        };
        if !self.has_any_timeout {
            let role = member.shared.reported.subscribe();
            self.leaders.watch(self.id.get(), power.clone(), role);
        }
        self.process = Some(Process {
            member,
            commands: Commands::new(&store),
            store,
            power,
        });
        Ok(())
    }

    pub(super) fn check_end(&self) {
        let has_ended = self.process.as_ref().is_some_and(Process::is_removed);
        assert!(
            self.may_be_removed || !has_ended,
            "member {} ends, but was not removed",
            self.id
        );
    }

    /// Checks that a later member has a state only if that contains the first transaction, which was committed before its addition.
    pub(super) fn check_state(&self) {
        if let Some(Process { store, .. }) = &self.process
            && self.id.get() > 1
            && store.cluster().unwrap().has_state()
        {
            let version = store.view().version();
            assert!(version > Version::ZERO, "no state passes for an empty one");
        }
    }

    /// Ends the process. Its memory is lost, and what the disk has not written.
    pub(super) fn lose_power(&mut self, network: &InProcess) {
        self.check_end();
        let Some(process) = self.process.take() else {
            return;
        };
        process.power.fail();
        network.isolate(&self.address());
        self.disk.lose_power();
        // This file is never flushed.
        if self.random.one_in(4) {
            self.stored = Arc::default();
        }
        self.states = self.durable_states();
    }

    fn durable_states(&self) -> Arc<Checkpoints> {
        let states = Checkpoints::open(None, None).unwrap();
        if let Some(saved) = self.states.newest() {
            states.keep(saved).unwrap();
        }
        Arc::new(states)
    }
}

impl Process {
    pub(super) fn leads(&self) -> bool {
        *self.member.shared.reported.borrow() == Leadership::Leads
    }

    /// Whether the store has ended because the member was removed.
    pub(super) fn is_removed(&self) -> bool {
        self.store.failure() == Some(AbortReason::Removed)
    }

    /// Refuses the proposals whose version is a multiple of `every`, but none that were built on them; 0 refuses none.
    pub(super) fn refuse_every(&self, every: u64) {
        let refuse_every = &self.member.shared.refuse_every;
        refuse_every.store(every, Ordering::Relaxed);
    }

    /// Returns the number of proposals that the member has skipped.
    pub(super) fn skipped(&self) -> u64 {
        self.member.shared.skipped.load(Ordering::Relaxed)
    }

    /// Appends a number to a register.
    pub(super) async fn append(
        &self,
        name: &str,
        number: u64,
    ) -> Result<Version, TransactionError<UpdateError>> {
        let append = |register: &mut Register| register.numbers.push(number);
        let done = self
            .store
            .update_async(|tx| tx.modify(name, append).map(drop));
        done.await.map(|done| done.version)
    }
}
