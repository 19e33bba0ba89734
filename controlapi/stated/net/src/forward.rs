//! Sends requests to the leader, so that clients can use any member of a cluster.
//!
//! Each member answers reads from its own copy of the state, if that is as [fresh](Freshness) as the client asks. It sends all other
//! requests to the leader as they are: the same path, headers and messages.
//!
//! # Identity
//! The leader checks roles and handles a request as if its client were connected to the leader. The headers in `caller_headers.rs` name
//! the client. The leader accepts them only from managers.
//!
//! # Changes of the leader
//! Without a leader, a request waits for the next one. It is sent again only if the last leader certainly has not made the change: it
//! was not reached, or has rejected the request because it did not lead any more. If the connection breaks after the request was sent, or
//! the leader does not answer and another one takes its place, the client learns that the outcome is unknown. A read is sent again
//! in that case, too.
//!
//! A forwarded request names the term for which it is sent, and the leader lets it write only in that term. So once a later leader has
//! answered a read, a request that the network has held back cannot take effect any more.
//!
//! # Reads after writes
//! A response names the leader's version. The member that forwarded the request waits a moment until it has that version, too. If it is
//! still behind, `local_copy.rs` remembers the version, and reads wait for it. So a client finds what it has written.

mod caller_headers;
mod cancellations;
mod connections;
mod lane;
mod one_task;
mod padding;
mod reads;
mod relayed;
mod sendable;

use std::sync::Arc;
use std::time::Duration;

use controlapi_rpc::Freshness;
use controlapi_rpc::statehouse::VERSION_HEADER;
use proposer::{AbortReason, Peer, Term};
use store_core::{Store, Version};
use store_objects::Orchestration;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{HeaderValue, Request, Response};

pub(super) use self::caller_headers::take_caller;
use controlapi::Refusal;
use controlapi::internal::{is_of_other_cluster, is_without_leader, unreadable};
use stated_grpc::term::Validity;
use stated_manager::cluster::{Cluster, Leader, ManagerStatus};
use stated_manager::demotion::Demotion;
use stated_manager::member_name::full_address;
use stated_manager::shutdown::Shutdown;

use self::connections::Connections;
use self::sendable::Sendable;
use super::caller::Sender;
use super::local_copy::LocalCopy;
use super::routes::{Answer, Routes, refuse};

/// The reads that the leader answers if a member's own copy is not fresh enough, by the beginning of their path.
const QUERIES: [&str; 2] = [
    "/docker.swarmkit.v1.Control/Get",
    "/docker.swarmkit.v1.Control/List",
];

/// Only the leader answers it, because it may write. A replaced leader's key may no longer unlock any manager.
const UNLOCK_KEY: &str = "/docker.swarmkit.v1.CA/GetUnlockKey";

/// The reads that a member always answers itself, once its copy is fresh enough. So a change of the leader does not end them.
const STREAMS: [&str; 2] = ["/docker.swarmkit.v1.Watch/", "/statehouse.v1.Store/Save"];

/// The methods that a member answers from any state that it has.
const OF_ANY_STATE: [&str; 2] = [
    "/docker.swarmkit.v1.CA/GetRootCACertificate",
    "/statehouse.v1.Store/Digest",
];

/// The methods that every member answers itself, even if it has no state.
const ANYWHERE: [&str; 5] = [
    "/docker.swarmkit.v1.Health/",
    "/grpc.",
    "/statehouse.v1.Backup/",
    "/statehouse.v1.Lock/",
    "/statehouse.v1.Store/Status",
];

/// Header of a forwarded request with the term for which it is sent.
const TERM_HEADER: &str = "statehouse-term";

/// How long a request waits for a leader. Electing one usually takes two seconds.
const LEADER_WAIT: Duration = Duration::from_secs(10);
/// Pause before asking the same leader again. It may have changed its role without a notification here yet.
const PAUSE: Duration = Duration::from_millis(50);
/// How long a leader may take to answer once another one is known. If it still runs, it rejects everything at once.
const LAST_RESPONSES: Duration = Duration::from_millis(200);
/// How long a response waits until this member has the leader's version. Usually a few milliseconds.
const CATCH_UP: Duration = Duration::from_secs(5);

/// Why a request has found no leader, if no better reason is known.
const NO_LEADER: AbortReason = AbortReason::NotLeader { leader: None };

/// Has requests handled by the member that can.
pub(super) struct Forward {
    routes: Routes,
    store: Store<Orchestration>,
    cluster: Cluster,
    demotion: Demotion,
    connections: Connections,
    pub(super) copy: Arc<LocalCopy>,
    /// Begins shortly before the process drops the requests that are still running.
    aborted: Option<Shutdown>,
}

impl Forward {
    pub(super) fn new(
        routes: Routes,
        store: Store<Orchestration>,
        cluster: &Cluster,
        demotion: &Demotion,
        aborted: Option<Shutdown>,
    ) -> Self {
        Self {
            routes,
            copy: Arc::new(LocalCopy::new(store.clone())),
            store,
            connections: Connections::new(cluster.clone()),
            cluster: cluster.clone(),
            demotion: demotion.clone(),
            aborted,
        }
    }

    pub(super) fn answer(self: &Arc<Self>, request: Request<Body>, sender: Sender) -> Answer {
        let path = request.uri().path();
        if is_in(path, &ANYWHERE) {
            return self.routes.answer(request);
        }
        let is_query = is_in(path, &QUERIES) && !sender.is_forwarded;
        if is_query || is_in(path, &STREAMS) || is_in(path, &OF_ANY_STATE) {
            return self.read(request, sender.caller).unwrap_or_else(refuse);
        }
        let forward = Arc::clone(self);
        if sender.is_forwarded {
            return Box::pin(async move { Ok(forward.handle(request).await) });
        }
        let mut request = Sendable::new(request, sender.caller);
        Box::pin(async move {
            Ok(tokio::select! {
                biased;
                response = forward.send(&mut request) => response,
                status = forward.aborted() => status.into_http(),
            })
        })
    }

    /// Waits until the process gives up the running requests. If it only closed their connections, clients would report `Unavailable`.
    async fn aborted(&self) -> Status {
        match &self.aborted {
            Some(aborted) => aborted.begun().await,
            None => std::future::pending().await,
        }
        Status::deadline_exceeded(
            "this manager has shut down; the change may have been made, or may still be made; read the state before you repeat it",
        )
    }

    /// Handles a request as the leader.
    async fn lead(&self, request: Request<Body>) -> Response<Body> {
        let path = request.uri().path();
        if (is_in(path, &QUERIES) || path == UNLOCK_KEY)
            && let Err(reason) = Box::pin(self.confirm_leadership()).await
        {
            return unreadable(reason).into_http();
        }
        let Ok(response) = self.routes.answer(request).await;
        response
    }

    /// Makes sure that no other leader has committed anything. A leader that was paused or is cut off does not know that by itself.
    async fn confirm_leadership(&self) -> Result<(), AbortReason> {
        let mut cluster = self.cluster.clone();
        let lost = async {
            while cluster.leader() == Leader::Here {
                cluster.changed().await;
            }
        };
        tokio::select! {
            biased;
            reached = self.copy.reach(Freshness::Latest) => reached,
            () = lost => Err(NO_LEADER),
        }
    }

    /// Handles a request that another member has sent here, because this one leads.
    async fn handle(&self, request: Request<Body>) -> Response<Body> {
        let sent_for = request.headers().get(TERM_HEADER);
        let sent_for = sent_for.and_then(number).map(Term::new);
        let mut response = if let Some(validity) = Validity::at_arrival(&self.store, sent_for) {
            validity.scope(self.lead(request)).await
        } else {
            // The sender tries the next leader. Forwarding the request again could go round in circles.
            Status::from(Refusal::Aborted(NO_LEADER)).into_http()
        };
        let version = HeaderValue::from(self.store.view().version().get());
        response.headers_mut().insert(VERSION_HEADER, version);
        response
    }

    /// Has a client's request handled by the leader, here or elsewhere.
    ///
    /// Each request allocates this future, so it keeps the large parts that few requests need in boxes.
    async fn send(&self, request: &mut Sendable) -> Response<Body> {
        if let Err(status) = request.receive().await {
            return status.into_http();
        }
        let end = Instant::now() + LEADER_WAIT;
        if let Some(response) = self.attempt(request).await {
            return response;
        }
        Box::pin(self.send_again(request, end)).await
    }

    /// Sends a request to the current leader. Returns `None` if it may go to the next one.
    async fn attempt(&self, request: &mut Sendable) -> Option<Response<Body>> {
        let response = match self.cluster.leader() {
            Leader::Here => self.lead(request.next()).await,
            Leader::At { address, .. } => Box::pin(self.send_to(&address, request)).await?,
            Leader::Unknown => return None,
        };
        (!is_without_leader(response.headers())).then_some(response)
    }

    /// Repeats a request until a leader handles it, until `end`, or until this member's log has failed.
    ///
    /// A read does not wait if the quorum was lost long ago, so that health checks get their answer in time.
    async fn send_again(&self, request: &mut Sendable, end: Instant) -> Response<Body> {
        let is_query = is_in(request.path(), &QUERIES);
        let is_hopeless = || {
            self.store.failure().is_some()
                || (is_query
                    && self.copy.leaderless_for() > LEADER_WAIT
                    && self.why_no_leader() != NO_LEADER)
        };
        let mut cluster = self.cluster.clone();
        while request.can_be_sent()
            && !is_hopeless()
            && timeout_at(end, changed_or_pause(&mut cluster))
                .await
                .is_ok()
        {
            if let Some(response) = self.attempt(request).await {
                return response;
            }
        }
        let reason = self.why_no_leader();
        if is_query {
            unreadable(reason).into_http()
        } else {
            Status::from(Refusal::Aborted(reason)).into_http()
        }
    }

    /// Returns why a request has found no leader: this member's log has failed, disks hang, or too few members answer.
    fn why_no_leader(&self) -> AbortReason {
        if let Some(failure) = self.store.failure() {
            return failure;
        }
        let mut voters = self.cluster.members();
        voters.retain(|member| member.is_voter);
        let named = |is_named: fn(&ManagerStatus) -> bool| -> Vec<_> {
            let named = voters.iter().filter(|member| is_named(member));
            named
                .map(|member| Peer::new(full_address(&member.node, &member.address)))
                .collect()
        };
        let hanging = named(|member| member.is_flush_overdue);
        let missing = named(|member| !member.is_in_contact);
        let (answering, members) = (voters.len() - missing.len(), voters.len());
        if !hanging.is_empty() {
            AbortReason::FlushOverdue {
                hanging: hanging.into(),
                missing: missing.into(),
            }
        } else if answering > members / 2 {
            NO_LEADER
        } else {
            AbortReason::NoQuorum {
                answering,
                members,
                missing,
            }
        }
    }

    /// Waits until this member no longer follows a leader.
    async fn doubted(&self, leader: &str) {
        let mut cluster = self.cluster.clone();
        while matches!(cluster.leader(), Leader::At { address, .. } if address == leader) {
            cluster.changed().await;
        }
    }

    /// Waits until another member leads, and then a moment for the last responses of the old leader.
    async fn replaced(&self, leader: &str) {
        let mut cluster = self.cluster.clone();
        loop {
            match cluster.leader() {
                Leader::Unknown => {}
                Leader::At { address, .. } if address == leader => {}
                Leader::Here | Leader::At { .. } => break,
            }
            cluster.changed().await;
        }
        sleep(LAST_RESPONSES).await;
    }

    /// Returns the newest term that this member knows.
    fn term(&self) -> Term {
        let member = self.cluster.member();
        member.map_or_else(Term::default, |member| member.log.term())
    }

    /// Waits until another member leads, and returns the error for a write that was sent for `term` and has no answer.
    async fn unanswered(&self, leader: &str, term: Term) -> Status {
        const WHY: &str = "it does not answer, and another manager leads now";
        self.replaced(leader).await;
        // The state of a later term has the change if it is ever made. With that state here, the client's next read is final.
        if self.term() > term
            && timeout(CATCH_UP, self.copy.reach(Freshness::Latest)).await == Ok(Ok(()))
        {
            return Status::deadline_exceeded(format!(
                "the leader at {leader} was lost ({WHY}); the change may have been made, so read the state before you repeat it"
            ));
        }
        let (leader, why) = (leader.to_owned(), WHY.to_owned());
        Refusal::LeaderLost { leader, why }.into()
    }

    /// Sends a request to the leader. `None` if it was not reached, or has not answered a read.
    async fn send_to(&self, leader: &str, request: &mut Sendable) -> Option<Response<Body>> {
        let is_query = is_in(request.path(), &QUERIES);
        // A leader that is frozen or cut off neither completes nor refuses a connection.
        let connected = tokio::select! {
            biased;
            connected = self.connections.to(leader, request.lane()) => connected,
            () = self.doubted(leader) => return None,
        };
        let mut connection = match connected {
            Ok(connection) => connection,
            Err(error) => {
                tracing::debug!(leader, "cannot connect to the leader: {error}");
                return None;
            }
        };
        let (term, mut next) = (self.term(), request.next());
        next.headers_mut().insert(TERM_HEADER, term.get().into());
        let response = tokio::select! {
            response = connection.send(next, &request.caller) => response,
            () = self.doubted(leader), if is_query => return None,
            status = self.unanswered(leader, term), if !is_query => return Some(status.into_http()),
        };
        let mut response = match response {
            Ok(response) => response,
            Err(error) if error.was_not_sent() || is_query => return None,
            Err(error) => return Some(error.status(leader).into_http()),
        };
        // The client has passed the same check here. So a restore has replaced the root, and this manager gets a new certificate.
        if is_of_other_cluster(response.headers()) {
            self.connections.reset().await;
            return None;
        }
        let version = response.headers_mut().remove(VERSION_HEADER);
        if let Some(version) = version.as_ref().and_then(number).map(Version::new) {
            if !is_query {
                // Ends early if the store closes.
                tokio::select! {
                    _ = timeout(CATCH_UP, self.store.wait_for(version)) => {}
                    () = self.demotion.begun() => {}
                }
            }
            self.copy.relay(version);
        }
        Some(response)
    }
}

/// Waits for a change of the leader, or a moment.
async fn changed_or_pause(cluster: &mut Cluster) {
    let _ = timeout(PAUSE, cluster.changed()).await;
}

/// Returns the number in a header.
fn number(header: &HeaderValue) -> Option<u64> {
    header.to_str().ok()?.parse().ok()
}

/// Whether a path begins with one of these texts.
fn is_in(path: &str, starts: &[&str]) -> bool {
    starts.iter().any(|start| path.starts_with(start))
}
