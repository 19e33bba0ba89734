//! The proposer of a member.

pub(crate) mod builder;
pub(crate) mod cluster;
mod init;

use std::future::Future;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, OnceLock, mpsc};
use std::{fmt, io};

use futures_util::FutureExt as _;
use proposer::internal::files::system_error;
use proposer::internal::threads::{self, Joinable};
use proposer::process::Process;
use proposer::{
    AbortReason, Accepted, Caller, Change, Cluster, HistoryError, Key, Limits, LogHealth, MemberId,
    Proposal, Proposer, Rejected, Replica, RequestError, StartError, Term, Version,
};
use proposer_journal::internal::Vault;
use tokio::runtime::Handle;
use tokio::sync::mpsc::unbounded_channel;
use tokio::sync::{oneshot, watch};

use crate::base::cluster_id::ClusterId;
use crate::base::leadership::Leadership;
use crate::base::member_change::MemberChange;
use crate::base::options::RaftOptions;
use crate::base::request::Request;
use crate::base::sync::lock;
use crate::member::protocol::changes;
use crate::member::takeover::{MemberSlot, await_member};
use crate::member::thread::{Begin, Setup, run, works_for};
use crate::member::{Member, MemberStatus};
use crate::shared::MemberState;
use crate::shared::bursts::Burst;
use crate::shared::intake::Role;
use crate::storage::Storage;
use crate::storage::first_state::BackupFile;
use crate::transport::Transport;

/// One member of a Raft cluster, as the replicated log of a store.
///
/// Each transaction is in the logs of a majority before it is applied. Proposals that queue up in the meantime share an entry of the
/// log. Only the leader accepts proposals; the others apply what it commits.
///
/// ```no_run
/// # use std::sync::Arc;
/// # use proposer_raft::{MemberId, Raft};
/// # use store_core::{Schema, Store};
/// # fn start<Tables: Schema>() -> Result<(), Box<dyn std::error::Error>> {
/// let members = [(1, "10.0.0.1:7100"), (2, "10.0.0.2:7100"), (3, "10.0.0.3:7100")].map(|(id, at)| (MemberId::new(id), at));
/// let raft = Arc::new(Raft::builder(MemberId::new(1)).members(&members).dir("data").open()?);
/// let store = Store::<Tables>::new(Arc::clone(&raft))?; // This starts the member.
/// println!("{:?}", raft.members());
/// # Ok(())
/// # }
/// ```
///
/// | to | call | or, for special cases |
/// |---|---|---|
/// | start or restart a member | [`builder`](Self::builder) | |
/// | list the members | [`members`](Self::members) | |
/// | change the members | [`replace_member`](Self::replace_member), [`add_member`](Self::add_member), [`remove_member`](Self::remove_member) | [`add`](Self::add) and the other single steps |
/// | read linearizably | `Store::view_latest` | [`catch_up`](Self::catch_up) without a store |
/// | know whether this member leads | `Store::leading_term` | [`leadership`](Self::leadership) and [`leading_term`](Self::leading_term) without a store |
/// | let another member lead | [`hand_over`](Self::hand_over) | |
/// | change the key of the directory | [`set_key`](Self::set_key) | |
///
/// Dropping the last handle stops the member.
///
/// A member belongs to the process that has opened its storage. In a forked child, the start and all requests fail, the member counts as
/// not running, and dropping it touches no file. So a daemon forks first, and then opens the member.
pub struct Raft {
    pub(crate) shared: Arc<MemberState>,
    /// Taken by the start.
    pub(crate) setup: Mutex<Option<Setup>>,
    running: Mutex<Option<Running>>,
    thread: OnceLock<Joinable>,
    /// The process that has opened the storage. Check it before taking a lock, which a forked child may never get.
    process: Process,
    /// Held while a thread of the user changes the key.
    key_change: Mutex<()>,
    /// The keys of the directory. A backup may ask for them after the member has stopped.
    vault: Option<Arc<Vault>>,
}

struct Running {
    member: MemberSlot,
    runtime: Handle,
}

/// Answers a request. If the request ends with its member, says why.
struct Reply<A> {
    sender: Option<oneshot::Sender<Result<A, RequestError>>>,
    shared: Arc<MemberState>,
    /// The answer if the cluster has removed this member, unless that is an error.
    if_removed: Option<A>,
}

impl<A> Reply<A> {
    fn send(&mut self, answer: Result<A, RequestError>) {
        if let Some(sender) = self.sender.take() {
            // If nobody waits for the answer, it is dropped.
            let _ = sender.send(answer);
        }
    }
}

impl<A> Drop for Reply<A> {
    fn drop(&mut self) {
        if self.sender.is_some() && self.shared.is_removed() {
            let answer = self.if_removed.take();
            self.send(answer.ok_or(RequestError::Removed));
        }
    }
}

/// # Members
impl Raft {
    /// Returns all members of the cluster, as far as this one knows them, in the order of their IDs. Empty if it is not running.
    #[must_use]
    pub fn members(&self) -> Vec<MemberStatus> {
        self.ask(Member::status).unwrap_or_default()
    }

    /// Returns the ID of this member's cluster. It needs no quorum, and works before the start, too. `None` if the member belongs to no
    /// cluster yet, or has stopped.
    #[must_use]
    pub fn cluster_id(&self) -> Option<ClusterId> {
        self.process.check().ok()?;
        let unstarted = lock(&self.setup)
            .as_ref()
            .and_then(|setup| setup.storage.cluster_id());
        unstarted.or_else(|| {
            self.ask(|member| member.dialer.log.cluster())?
                .map(ClusterId)
        })
    }

    /// Replaces a member, whether it runs or not, by a new one with a vote. The new member may have the address of the old one.
    ///
    /// The new member first gets the whole state. Then one change of the voters gives it a vote, and takes that of the old member. So
    /// the cluster survives as many failures as before at every moment, and nothing is lost if the new member never answers.
    ///
    /// Works and fails like [`Raft::add_member`] and [`Raft::remove_member`]. Also fails if `old` is no member, unless `new` already votes.
    pub fn replace_member(
        &self,
        old: MemberId,
        new: MemberId,
        address: impl Into<String>,
    ) -> Request<()> {
        self.change(MemberChange {
            add: Some((new, address.into())),
            remove: Some(old),
        })
    }

    /// Adds a member with a vote. Start it first, with an ID that was never used. It gets its vote once it has the whole state.
    ///
    /// Like [`Raft::remove_member`] and [`Raft::replace_member`], this works on any member, including the new one, and waits for an
    /// election. It is idempotent: after an error, the change may be incomplete or even complete, and repeating the call is safe.
    ///
    /// Fails if another member has the ID or the address, or if no leader completes the change within
    /// [`commit_timeout`](RaftOptions::commit_timeout). A transfer of the state is not interrupted, however long it takes.
    /// If the new member does not answer, the call fails, and the member stays listed without a vote until a later call succeeds.
    pub fn add_member(&self, id: MemberId, address: impl Into<String>) -> Request<()> {
        self.change(MemberChange {
            add: Some((id, address.into())),
            remove: None,
        })
    }

    /// Removes a member, which may be this one or the leader. A leader hands over first. Succeeds if the cluster has no such member.
    ///
    /// Works on any member, like [`Raft::add_member`]. Fails if too few of the remaining voters answer to commit anything.
    ///
    /// The removed member ends with [`AbortReason::Removed`] as soon as it reaches another member, also after a restart.
    pub fn remove_member(&self, id: MemberId) -> Request<()> {
        self.change(MemberChange {
            add: None,
            remove: Some(id),
        })
    }

    /// Also looks for another member at `address`, until that member says where it is. Needs no leader.
    ///
    /// Members tell each other their addresses. If all have moved at once, give each the address of one of the others. When there is a
    /// leader again, store the new addresses with [`Raft::add`].
    pub fn look_for(&self, id: MemberId, address: impl Into<String>) {
        if self.process.is_current() {
            self.shared.peers.suggest(id.get(), address.into());
        }
    }

    /// Keeps this member running if the cluster [removes](Raft::remove) it. Call it before the start.
    ///
    /// A removed member then receives nothing, and continues when the leader [adds](Raft::add) it again. It does not learn of its
    /// removal, so the program must find that out in another way.
    pub fn outlive_removal(&self) {
        self.shared.outlives_removal.store(true, Ordering::Relaxed);
    }
}

/// # Leadership and reads
impl Raft {
    /// Hands the leadership to another voter. Returns false if no other one answers.
    ///
    /// Fails if this member is not the leader, or the other one does not take over in time. An ordinary election follows then.
    pub fn hand_over(&self) -> Request<bool> {
        self.request(async move |member| member.hand_over().await)
    }

    /// Returns a receiver of `tokio::sync::watch` that says who leads, and wakes on changes. Whatever must run once per cluster, such as
    /// control loops, belongs on the leader.
    ///
    /// Changes in quick succession are seen as one. When it reports [`Leads`](Leadership::Leads), the replica knows it, too.
    ///
    /// A leader that is cut off reports `Follows(None)` after twice the [`election_timeout`](RaftOptions::election_timeout). The others
    /// wait longer before they elect another one. A leader that hands over reports `Follows(None)` before its successor is asked.
    /// A process that was paused notices only afterwards, so fence with [`Raft::leading_term`].
    #[must_use]
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        if !self.process.is_current() {
            return watch::Sender::default().subscribe();
        }
        self.shared.reported.subscribe()
    }

    /// Returns the term that this member leads, while [`Raft::leadership`] says that it does.
    ///
    /// Each term has one leader, and later leaders have greater terms. So it is a fencing token: send it with each request to another
    /// system, and let that reject terms below the greatest one that it has seen. It also grows in
    /// [restores and forced new clusters](crate#fencing).
    #[must_use]
    pub fn leading_term(&self) -> Option<Term> {
        self.process.check().ok()?;
        self.shared.leading_term()
    }

    /// Returns the newest term that this member knows; zero if it is not running.
    ///
    /// If you send requests to the leader yourself, send this term with them, and let the leader refuse them unless it is its
    /// [`leading_term`](Raft::leading_term). A request that the network has delayed then cannot take effect after an election.
    #[must_use]
    pub fn term(&self) -> Term {
        Term::new(
            self.ask(|member| member.metrics().current_term)
                .unwrap_or(0),
        )
    }

    /// Waits until this member has applied everything that any member had committed before the call. So a snapshot taken afterwards is
    /// a linearizable read, on any member. With a store, `Store::view_latest` does both.
    ///
    /// Fails if the leader does not answer within [`commit_timeout`](RaftOptions::commit_timeout).
    pub fn catch_up(&self) -> Request<()> {
        self.request(async move |member| member.catch_up().await)
    }
}

/// # The log
impl Raft {
    /// Saves the state of this member, and removes the log before it. The member does this by itself when its log has grown.
    ///
    /// Call it on all members before you install a release that no longer reads the old records in the log.
    ///
    /// While the state cannot be saved, the member logs the cause and tries again every second, and the request keeps waiting.
    pub fn compact_now(&self) -> Request<()> {
        self.request(async move |member| member.compact_now().await)
    }

    /// Changes the key, encrypts a plain directory, or with `None` decrypts it. Changing the key rewrites one small file.
    /// It concerns only this member, and needs no quorum.
    ///
    /// # Errors
    /// If the member is not running on a disk, or the disk has no room for a copy of the largest file. Call it again then. After an error
    /// or a crash, either the old or the new key opens the directory.
    ///
    /// # Blocking
    /// Blocks until all files are converted. Commits continue meanwhile.
    pub fn set_key(&self, key: Option<&Key>) -> io::Result<()> {
        self.process.check().map_err(io::Error::other)?;
        let _change = lock(&self.key_change);
        self.ask(|member| Arc::clone(&member.storage.states))
            .ok_or_else(|| {
                io::Error::new(io::ErrorKind::NotConnected, "the member is not running")
            })?
            .set_key(key)
            .map_err(system_error)
    }

    /// Says that more proposals are about to follow, until the returned value is dropped. They then share a log entry, so the members
    /// flush less often and send fewer messages.
    ///
    /// A server begins a burst when several requests have arrived, and ends it when it has submitted their transactions. Proposals wait
    /// until no burst is open, but at most 5 ms, and less if many of them wait. So end the burst before you wait for a commit.
    pub fn burst(&self) -> Burst {
        self.shared.bursts.begin()
    }
}

/// # Single steps on the leader
///
/// Prefer these to [`Raft::add_member`] and its siblings only if your program decides about its members on the leader. They fail on other
/// members, so a former leader changes nothing.
impl Raft {
    /// Adds a member, which then receives the log but has no vote. If the cluster has the member, changes its address.
    pub fn add(&self, id: MemberId, address: impl Into<String>) -> Request<()> {
        let address = address.into();
        self.request(async move |member| member.add(id, address).await)
    }

    /// Gives a member a vote, once it has the log.
    ///
    /// Fails if this member is not the leader, or the other one does not answer.
    pub fn promote(&self, id: MemberId) -> Request<()> {
        self.request(async move |member| member.promote(id).await)
    }

    /// Takes the vote of a member. It still receives the log.
    ///
    /// Fails if this member is not the leader, or the other one is, or if too few of the remaining voters answer to commit anything.
    pub fn demote(&self, id: MemberId) -> Request<()> {
        self.request(async move |member| member.demote(id).await)
    }

    /// Removes a member. Fails like [`Raft::demote`].
    ///
    /// The removed member ends with [`AbortReason::Removed`] as soon as it reaches another member, also after a restart. To use its storage
    /// again, [add](Raft::add) it first and start it afterwards.
    pub fn remove(&self, id: MemberId) -> Request<()> {
        self.request(async move |member| member.remove(id).await)
    }
}

impl Raft {
    fn new(
        id: MemberId,
        transport: Arc<dyn Transport>,
        storage: Storage,
        options: RaftOptions,
        begin: Begin,
        backup: Option<BackupFile>,
    ) -> Self {
        let (confirm, confirmations) = unbounded_channel();
        let shared = MemberState::new(
            id.get(),
            options,
            storage.disk_state(),
            Arc::clone(&storage.stored),
            confirm,
        );
        let (vault, process) = (storage.vault.clone(), storage.process);
        let setup = Setup {
            transport,
            storage,
            begin,
            backup,
            confirmations,
        };
        Self {
            shared: Arc::new(shared),
            setup: Mutex::new(Some(setup)),
            running: Mutex::new(None),
            thread: OnceLock::new(),
            process,
            key_change: Mutex::default(),
            vault,
        }
    }

    fn change(&self, change: MemberChange) -> Request<()> {
        let only_leaves =
            change.add.is_none() && change.remove == Some(MemberId::new(self.shared.id));
        self.request_or(only_leaves.then_some(()), async move |member| {
            changes::request(&member, &change).await
        })
    }

    /// Returns `None` if the member is not running.
    fn ask<A>(&self, question: impl FnOnce(&Member) -> A) -> Option<A> {
        self.process.check().ok()?;
        Some(question(lock(&self.running).as_ref()?.member.get()?))
    }

    /// Stops the member at once and ends its replica, without a handover.
    pub(crate) fn kill(&self) {
        self.shared.is_killed.store(true, Ordering::Relaxed);
        self.stop();
    }

    fn request<A: Send + 'static, F>(
        &self,
        request: impl FnOnce(Arc<Member>) -> F + Send + 'static,
    ) -> Request<A>
    where
        F: Future<Output = Result<A, RequestError>> + Send + 'static,
    {
        self.request_or(None, request)
    }

    fn request_or<A: Send + 'static, F>(
        &self,
        if_removed: Option<A>,
        request: impl FnOnce(Arc<Member>) -> F + Send + 'static,
    ) -> Request<A>
    where
        F: Future<Output = Result<A, RequestError>> + Send + 'static,
    {
        let (sender, receiver) = oneshot::channel();
        if let Err(reason) = self.process.check() {
            let _ = sender.send(Err(RequestError::Failed(reason.to_string())));
            return Request(receiver);
        }
        let mut reply = Reply {
            sender: Some(sender),
            shared: Arc::clone(&self.shared),
            if_removed,
        };
        if let Some(running) = &*lock(&self.running)
            && !self.shared.is_removed()
        {
            let member = await_member(Arc::clone(&running.member), Arc::clone(&self.shared));
            let answer = async move { request(member.await?).await };
            running
                .runtime
                .spawn(answer.map(move |answer| reply.send(answer)).boxed());
        }
        Request(receiver)
    }
}

impl Proposer for Raft {
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        self.process
            .check_start(format_args!("the storage of member {}", self.shared.id))?;
        let setup = lock(&self.setup).take().ok_or(StartError::Started)?;
        let shared = Arc::clone(&self.shared);
        let (sender, started) = mpsc::channel();
        let thread = threads::builder("raft").spawn(move || run(setup, &shared, replica, &sender));
        let failed = |source| StartError::Io {
            path: "the thread of the member".to_owned(),
            source,
        };
        let thread = thread.map_err(failed)?;
        let has_died = |_| Err(failed(io::Error::other("it panicked during the start")));
        let (member, runtime) = match started.recv().unwrap_or_else(has_died) {
            Ok(started) => started,
            Err(error) => {
                // The thread uses the storage until it ends.
                let _ = thread.join();
                return Err(error);
            }
        };
        *lock(&self.running) = Some(Running { member, runtime });
        self.thread.get_or_init(|| Joinable::new(thread));
        Ok(())
    }

    fn propose(&self, proposal: Proposal, _: Caller) -> Result<Accepted, Rejected> {
        if let Err(reason) = self.process.check() {
            return Err(Rejected { proposal, reason });
        }
        let accepted = self.shared.accept(proposal)?;
        self.shared.queued.notify_one();
        Ok(accepted)
    }

    fn history(
        &self,
        after: Version,
        through: Version,
        bytes_max: usize,
    ) -> Result<Vec<Change>, HistoryError> {
        let own = self.process.check();
        own.map_err(|reason| HistoryError::Failed(reason.to_string()))?;
        let mut changes = lock(&self.shared.history).between(after, through)?;
        // The reader decodes all that it gets, and objects take more memory than their bytes.
        let mut bytes = 0;
        let last = changes.iter().position(|change| {
            bytes += change.payload.encoded_len();
            bytes >= bytes_max
        });
        if let Some(last) = last {
            changes.truncate(last + 1);
        }
        Ok(changes)
    }

    fn limits(&self) -> Limits {
        Limits {
            payload_bytes_max: Some(self.shared.options.admission().payload_limit()),
            encodes_payloads: true,
            is_read_replica: false,
            process: Some(self.process),
        }
    }

    fn health(&self) -> LogHealth {
        if !self.process.is_current() {
            return LogHealth::default();
        }
        let overdue_flush = self.shared.peers.flushes.overdue();
        // Only a storage on disk has a vault.
        let mut stats = self.vault.as_ref().map(|_| self.shared.log_stats().clone());
        if let Some(stats) = &mut stats {
            stats.standstill = self
                .shared
                .pulse
                .standstill(&self.shared.peers.flushes.clock);
            stats.full_disk = lock(&self.shared.intake).full_disk();
        }
        LogHealth {
            overdue_flush,
            stats,
        }
    }

    fn key(&self) -> Option<Key> {
        self.vault.as_ref()?.key()
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        Some(self)
    }

    fn stop(&self) {
        // A forked child has no thread to stop, and must not wake that of its parent.
        if !self.process.is_current() {
            return;
        }
        lock(&self.shared.intake).end(AbortReason::Stopped);
        self.shared.stopping.notify_one();
        // Under the lock, because this handle keeps the storage open, and another caller must not return meanwhile.
        *lock(&self.running) = None;
        if let Some(thread) = self.thread.get().filter(|_| !works_for(&self.shared)) {
            thread.join(|| drop(lock(&self.key_change)));
        }
    }
}

impl Drop for Raft {
    fn drop(&mut self) {
        self.stop();
    }
}

impl fmt::Debug for Raft {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let role = self
            .process
            .check()
            .map_or_else(Role::Ended, |()| lock(&self.shared.intake).role().clone());
        let role = match role {
            Role::New => "not started".to_owned(),
            Role::Leader(term) => format!("leader of term {term}"),
            Role::Follower(_) => "follower".to_owned(),
            Role::Ended(reason) => reason.to_string(),
        };
        f.debug_struct("Raft")
            .field("id", &self.shared.id)
            .field("role", &role)
            .finish_non_exhaustive()
    }
}
