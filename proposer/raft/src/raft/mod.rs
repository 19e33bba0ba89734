//! The proposer of a member.

pub(crate) mod cluster;
pub(crate) mod open;

use std::future::Future;
use std::marker::PhantomData;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, mpsc};
use std::thread::{self, JoinHandle};
use std::time::Duration;
use std::{fmt, io};

use futures_util::FutureExt as _;
use proposer::erased::{self, PayloadType};
use proposer::{
    AbortReason, Change, Cluster, HistoryError, Key, Payload, Proposal, Proposer, Quorum, Rejected,
    Replica, StartError, Term, Version,
};
use tokio::runtime::Handle;
use tokio::sync::mpsc::unbounded_channel;
use tokio::sync::{oneshot, watch};

use crate::base::leadership::Leadership;
use crate::base::member_id::MemberId;
use crate::base::options::RaftOptions;
use crate::base::request::{Request, RequestError};
use crate::base::sync::lock;
use crate::member::thread::{Begin, Setup, run};
use crate::member::{Member, MemberStatus};
use crate::shared::MemberState;
use crate::shared::intake::Role;
use crate::storage::Storage;
use crate::transport::Transport;

/// A log that several members replicate. This is one of them.
///
/// Each transaction is in the logs of a majority before it is applied. Proposals that queue up in the meantime share an entry of the
/// log. Only the leader accepts proposals; the others apply what it commits.
///
/// Keep a handle in an `Arc` to change the membership while a store uses the log. Dropping the last handle stops the member.
pub struct Raft<T: Payload> {
    pub(crate) shared: Arc<MemberState>,
    /// Taken by the start.
    pub(crate) setup: Mutex<Option<Setup>>,
    running: Mutex<Option<Running>>,
    /// The member itself does not know the type: see [`erased`].
    payload: PhantomData<fn() -> T>,
}

struct Running {
    member: Arc<Member>,
    runtime: Handle,
    thread: JoinHandle<()>,
}

/// Answers a request. If the request ends with its member, says why.
struct Reply<A> {
    sender: Option<oneshot::Sender<Result<A, RequestError>>>,
    shared: Arc<MemberState>,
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
            self.send(Err(RequestError::Removed));
        }
    }
}

impl<T: Payload> Raft<T> {
    /// Returns the first member of a new cluster, which leads as soon as it is started. If the storage is not empty, the member
    /// continues where it stopped.
    ///
    /// Use it only once for each cluster. A member that has lost its storage would begin another cluster: remove it, and let a new one
    /// [join](Raft::join).
    #[must_use]
    pub fn bootstrap(
        id: MemberId,
        transport: impl Transport,
        storage: Storage,
        options: RaftOptions,
    ) -> Self {
        Self::new(id, transport, storage, options, Begin::Bootstrap)
    }

    /// Returns a member that waits until the leader of a cluster [adds](Raft::add) it. If the storage is not empty, the member
    /// continues where it stopped.
    #[must_use]
    pub fn join(
        id: MemberId,
        transport: impl Transport,
        storage: Storage,
        options: RaftOptions,
    ) -> Self {
        Self::new(id, transport, storage, options, Begin::Join)
    }

    /// Returns a member that continues as the only one of its cluster. Use it after a majority was lost for good, because the remaining
    /// members can no longer commit. If several remain, choose the one with the newest log.
    ///
    /// The member keeps all transactions in its log. Those that only lost members had are gone, even if they were acknowledged. So begin a
    /// new epoch, for example with `store_core::Store::update_in_new_epoch`: watches must not resume as if nothing had happened.
    ///
    /// Never start the lost members again with their storage. This member ignores them, but together they may still have a quorum, and
    /// continue the old cluster.
    ///
    /// If there are no other members, this does the same as [`Raft::bootstrap`]. The start fails if the storage is empty, or the
    /// cluster still has a quorum.
    #[must_use]
    pub fn force_new_cluster(
        id: MemberId,
        transport: impl Transport,
        storage: Storage,
        options: RaftOptions,
    ) -> Self {
        Self::new(id, transport, storage, options, Begin::Alone)
    }

    fn new(
        id: MemberId,
        transport: impl Transport,
        storage: Storage,
        options: RaftOptions,
        begin: Begin,
    ) -> Self {
        let (confirm, confirmations) = unbounded_channel();
        let shared = MemberState::new(
            id.get(),
            options,
            PayloadType::of::<T>(),
            storage.disk_state(),
            Arc::clone(&storage.stored),
            confirm,
        );
        let setup = Setup {
            transport: Arc::new(transport),
            storage,
            begin,
            confirmations,
        };
        Self {
            shared: Arc::new(shared),
            setup: Mutex::new(Some(setup)),
            running: Mutex::new(None),
            payload: PhantomData,
        }
    }

    /// Returns all members of the cluster, as far as this one knows them, in the order of their IDs. Empty if it is not running.
    #[must_use]
    pub fn members(&self) -> Vec<MemberStatus> {
        let running = lock(&self.running);
        let members = running.as_ref().map(|running| running.member.status());
        members.unwrap_or_default()
    }

    /// Returns a receiver of `tokio::sync::watch` that says who leads, and wakes on changes. Whatever must run once per cluster, such as
    /// control loops, belongs on the leader.
    ///
    /// Changes in quick succession are seen as one. When it reports [`Leads`](Leadership::Leads), the replica knows it, too.
    ///
    /// A leader that is cut off reports `Follows(None)` after twice the [`election_timeout`](RaftOptions::election_timeout). The others
    /// wait longer before they elect another one. A process that was paused notices only afterwards, so fence with [`Raft::leading_term`].
    #[must_use]
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.shared.reported.subscribe()
    }

    /// Returns the term that this member leads, while [`Raft::leadership`] says that it does.
    ///
    /// Each term has one leader, and later leaders have greater terms. So it is a fencing token: send it with each request to another
    /// system, and let that reject terms below the greatest one that it has seen.
    #[must_use]
    pub fn leading_term(&self) -> Option<Term> {
        self.shared.leading_term()
    }

    /// Also looks for another member at `address`, until that member says where it is. Needs no leader.
    ///
    /// Members tell each other their addresses. If all have moved at once, give each the address of one of the others. When there is a
    /// leader again, store the new addresses with [`Raft::add`].
    pub fn look_for(&self, id: MemberId, address: impl Into<String>) {
        self.shared.peers.suggest(id.get(), address.into());
    }

    /// Adds a member, which then receives the log but has no vote. If the cluster has the member, changes its address.
    ///
    /// Fails if this member is not the leader.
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

    /// Keeps this member running if the cluster [removes](Raft::remove) it. Call it before the start.
    ///
    /// A removed member then receives nothing, and continues when the leader [adds](Raft::add) it again. It does not learn of its
    /// removal, so the program must find that out in another way.
    pub fn outlive_removal(&self) {
        self.shared.outlives_removal.store(true, Ordering::Relaxed);
    }

    /// Hands the leadership to another voter. Returns false if no other one answers.
    ///
    /// Fails if this member is not the leader, or the other one does not take over in time.
    pub fn hand_over(&self) -> Request<bool> {
        self.request(async move |member| member.hand_over().await)
    }

    /// Waits until this member has applied everything that any member had committed before the call. So a snapshot taken afterwards is
    /// a linearizable read, on any member.
    ///
    /// Fails if the leader does not answer within [`commit_timeout`](RaftOptions::commit_timeout).
    pub fn catch_up(&self) -> Request<()> {
        self.request(async move |member| member.catch_up().await)
    }

    /// Saves the state of this member, and removes the log before it. The member does this by itself when its log has grown.
    ///
    /// Call it on all members before you install a release that no longer reads what earlier ones have written.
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
        let states = lock(&self.running)
            .as_ref()
            .map(|running| Arc::clone(&running.member.states));
        states
            .ok_or_else(|| {
                io::Error::new(io::ErrorKind::NotConnected, "the member is not running")
            })?
            .set_key(key)
    }

    /// Returns the newest term; zero if the member is not running.
    pub(crate) fn term(&self) -> Term {
        let running = lock(&self.running);
        Term::new(
            running
                .as_ref()
                .map_or(0, |running| running.member.metrics().current_term),
        )
    }

    fn request<A: Send + 'static, F>(&self, request: impl FnOnce(Arc<Member>) -> F) -> Request<A>
    where
        F: Future<Output = Result<A, RequestError>> + Send + 'static,
    {
        let (sender, receiver) = oneshot::channel();
        let mut reply = Reply {
            sender: Some(sender),
            shared: Arc::clone(&self.shared),
        };
        if let Some(running) = &*lock(&self.running)
            && !self.shared.is_removed()
        {
            let answer = request(Arc::clone(&running.member));
            running
                .runtime
                .spawn(answer.map(move |answer| reply.send(answer)).boxed());
        }
        Request(receiver)
    }
}

impl<T: Payload> Proposer<T> for Raft<T> {
    fn start(&self, replica: Arc<dyn Replica<T>>) -> Result<(), StartError> {
        let setup = lock(&self.setup).take().ok_or(StartError::Started)?;
        let shared = Arc::clone(&self.shared);
        let (sender, started) = mpsc::channel();
        let thread = thread::Builder::new()
            .name("raft".to_owned())
            .spawn(move || run(setup, &shared, erased::replica(replica), &sender));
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
        *lock(&self.running) = Some(Running {
            member,
            runtime,
            thread,
        });
        Ok(())
    }

    fn propose(&self, proposal: Proposal<T>) -> Result<(), Rejected<T>> {
        erased::propose(proposal, |proposal| {
            let ended = self.shared.accept(proposal)?;
            drop(ended);
            self.shared.queued.notify_one();
            Ok(())
        })
    }

    fn changes_between(
        &self,
        after: Version,
        through: Version,
    ) -> Result<Vec<Change<T>>, HistoryError> {
        self.first_changes_between(after, through, usize::MAX)
    }

    fn first_changes_between(
        &self,
        after: Version,
        through: Version,
        bytes: usize,
    ) -> Result<Vec<Change<T>>, HistoryError> {
        let encoded = lock(&self.shared.history).between(after, through)?;
        let (mut changes, mut size) = (Vec::new(), 0);
        for Change {
            version,
            epoch,
            payload,
        } in encoded
        {
            size += payload.bytes().len();
            let payload = T::decode(payload.bytes())
                .map_err(|error| HistoryError::Failed(error.to_string()))?;
            changes.push(Change {
                version,
                epoch,
                payload,
            });
            if size >= bytes {
                break;
            }
        }
        Ok(changes)
    }

    fn quorum(&self) -> Option<&dyn Quorum> {
        Some(&*self.shared)
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        Some(self)
    }

    fn overdue_flush(&self) -> Option<Duration> {
        self.shared.peers.flushes.overdue()
    }

    fn payload_bytes_max(&self) -> Option<usize> {
        Some(self.shared.options.payload_bytes_max)
    }

    fn stop(&self) {
        lock(&self.shared.intake).end(AbortReason::Stopped);
        self.shared.stopping.notify_one();
        let running = lock(&self.running).take();
        if let Some(Running { thread, .. }) = running
            // A callback on the member's own thread may drop the last handle.
            && thread.thread().id() != thread::current().id()
        {
            let _ = thread.join();
        }
    }
}

impl<T: Payload> Drop for Raft<T> {
    fn drop(&mut self) {
        self.stop();
    }
}

impl<T: Payload> fmt::Debug for Raft<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let role = match lock(&self.shared.intake).role() {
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
