//! Sends requests to the leader, so that clients can use any member of a cluster.
//!
//! Each member answers reads from its own copy of the state ([`READS`]). It sends all other requests to the leader as they are: the
//! same path, headers and bytes.
//!
//! # Identity
//! The leader checks roles and handles a request as if its client were connected to the leader. The headers in `caller_headers.rs` name
//! the client. The leader accepts them only from managers.
//!
//! # Changes of the leader
//! Without a leader, a request waits for the next one. It is sent again only if the last leader certainly has not made the change: it
//! was not reached, or has rejected the request because it did not lead any more. If the connection breaks after the request was sent, or
//! the leader does not answer and another one takes its place, the client learns that the outcome is unknown.
//!
//! # Reads after writes
//! A response names the leader's version. The member that forwarded the request waits until it has that version, too. So a client that
//! continues with reads finds what it has written.

mod caller_headers;
mod cancellations;
mod connections;
mod relayed;
mod sendable;

use std::sync::Arc;
use std::time::Duration;

use control_rpc::statehouse::VERSION_HEADER;
use proposer::{AbortReason, Peer};
use store_core::{Store, Version};
use store_objects::Orchestration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{HeaderValue, Request, Response};

pub(super) use self::caller_headers::take_caller;
use control_core::Refusal;
use control_core::plumbing::{is_of_other_cluster, is_without_leader};
use controlapi_manager::cluster::{Cluster, Leader, ManagerStatus};
use controlapi_manager::demotion::Demotion;
use controlapi_manager::member_name::full_address;

use self::connections::Connections;
use self::sendable::Sendable;
use super::caller::Sender;
use super::limits::Limits;
use super::routes::{Answer, Routes, refuse};

/// The methods that every member answers from its own state, by the beginning of their path.
const READS: [&str; 6] = [
    "/docker.swarmkit.v1.CA/GetRootCACertificate",
    "/docker.swarmkit.v1.Control/Get",
    "/docker.swarmkit.v1.Control/List",
    "/docker.swarmkit.v1.Watch/",
    // Also without a leader, so that the state can be saved when most members are lost.
    "/statehouse.v1.Store/Save",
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

/// How long a request waits for a leader. Electing one usually takes two seconds.
const LEADER_WAIT: Duration = Duration::from_secs(10);
/// Pause before asking the same leader again. It may have changed its role without a notification here yet.
const PAUSE: Duration = Duration::from_millis(50);
/// How long a leader may take to answer once another one is known. If it still runs, it rejects everything at once.
const LAST_RESPONSES: Duration = Duration::from_millis(200);
/// How long a response waits until this member has the leader's version. Usually a few milliseconds.
const CATCH_UP: Duration = Duration::from_secs(5);

/// Has requests handled by the member that can.
pub(super) struct Forward {
    routes: Routes,
    store: Store<Orchestration>,
    cluster: Cluster,
    demotion: Demotion,
    connections: Connections,
}

impl Forward {
    pub(super) fn new(
        routes: Routes,
        store: Store<Orchestration>,
        cluster: Cluster,
        demotion: Demotion,
        limits: &Limits,
    ) -> Self {
        Self {
            routes,
            store,
            connections: Connections::new(cluster.clone(), limits),
            cluster,
            demotion,
        }
    }

    pub(super) fn answer(self: &Arc<Self>, request: Request<Body>, sender: Sender) -> Answer {
        let path = request.uri().path();
        let is_in = |starts: &[&str]| starts.iter().any(|start| path.starts_with(start));
        if is_in(&READS) && !self.store.view().has_state() {
            return refuse(Status::unavailable(
                "this manager has not received the state yet; try again, or ask another manager",
            ));
        }
        if is_in(&READS) || is_in(&ANYWHERE) {
            return self.routes.answer(request);
        }
        let forward = Arc::clone(self);
        if sender.is_forwarded {
            return Box::pin(async move { Ok(forward.handle(request).await) });
        }
        let mut request = Sendable::new(request, sender.caller);
        Box::pin(async move { Ok(forward.send(&mut request).await) })
    }

    /// Handles a request that another member has sent here, because this one leads.
    async fn handle(&self, request: Request<Body>) -> Response<Body> {
        let Ok(mut response) = if matches!(self.cluster.leader(), Leader::Here) {
            self.routes.answer(request).await
        } else {
            // The sender tries the next leader. Forwarding the request again could go round in circles.
            Ok(no_leader())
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
        let Ok(response) = match self.cluster.leader() {
            Leader::Here => self.routes.answer(request.next()).await,
            Leader::At { address, .. } => Ok(Box::pin(self.send_to(&address, request)).await?),
            Leader::Unknown => return None,
        };
        (!is_without_leader(response.headers())).then_some(response)
    }

    /// Repeats a request until a leader handles it, or until `end`.
    async fn send_again(&self, request: &mut Sendable, end: Instant) -> Response<Body> {
        let mut cluster = self.cluster.clone();
        while request.can_be_sent()
            && timeout_at(end, changed_or_pause(&mut cluster))
                .await
                .is_ok()
        {
            if let Some(response) = self.attempt(request).await {
                return response;
            }
        }
        self.without_leader().await
    }

    /// Returns the response to a request that has found no leader in time. It names the members that do not answer or whose
    /// disks hang, if they are the reason.
    async fn without_leader(&self) -> Response<Body> {
        let (own, mut voters) = (self.cluster.node(), self.cluster.members());
        voters.retain(|member| member.is_voter);
        let all = voters.len();
        let hanging = voters.iter().filter(|member| member.is_flush_overdue);
        let hanging: Box<[_]> = hanging
            .map(|member| Peer::new(full_address(&member.node, &member.address)))
            .collect();
        let mut probes = JoinSet::new();
        for ManagerStatus { node, address, .. } in voters {
            if node == own {
                continue;
            }
            let cluster = self.cluster.clone();
            probes.spawn(async move {
                let connected = cluster.probe(&node, &address).await;
                connected
                    .err()
                    .map(|_| Peer::new(full_address(&node, &address)))
            });
        }
        let missing: Vec<_> = probes.join_all().await.into_iter().flatten().collect();
        if !hanging.is_empty() {
            let reason = AbortReason::FlushOverdue {
                hanging,
                missing: missing.into(),
            };
            return Status::from(Refusal::Aborted(reason)).into_http();
        }
        let answering = all - missing.len();
        if answering > all / 2 {
            return no_leader();
        }
        let reason = AbortReason::NoQuorum {
            answering,
            members: all,
            missing,
        };
        Status::from(Refusal::Aborted(reason)).into_http()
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

    /// Sends a request to the leader. `None` if it was not reached.
    async fn send_to(&self, leader: &str, request: &mut Sendable) -> Option<Response<Body>> {
        // A leader that is frozen or cut off neither completes nor refuses a connection.
        let connected = tokio::select! {
            biased;
            connected = self.connections.to(leader) => connected,
            () = self.doubted(leader) => return None,
        };
        let mut connection = match connected {
            Ok(connection) => connection,
            Err(error) => {
                tracing::debug!(leader, "cannot connect to the leader: {error}");
                return None;
            }
        };
        let response = tokio::select! {
            response = connection.send(request.next(), &request.caller) => response,
            () = self.replaced(leader) => {
                let refusal = Refusal::LeaderLost {
                    leader: leader.to_owned(),
                    why: "it does not answer, and another manager leads now".to_owned(),
                };
                return Some(Status::from(refusal).into_http());
            }
        };
        let mut response = match response {
            Ok(response) => response,
            Err(error) if error.was_not_sent() => return None,
            Err(error) => return Some(error.status(leader).into_http()),
        };
        // The client has passed the same check here. So a restore has replaced the root, and this manager gets a new certificate.
        if is_of_other_cluster(response.headers()) {
            self.connections.reset().await;
            return None;
        }
        let version = response.headers_mut().remove(VERSION_HEADER);
        let version = version.and_then(|version| version.to_str().ok()?.parse().ok());
        if let Some(version) = version {
            // Ends early if the store closes. After the limit, the client may read an older state.
            tokio::select! {
                _ = timeout(CATCH_UP, self.store.wait_for(Version::new(version))) => {}
                () = self.demotion.begun() => {}
            }
        }
        Some(response)
    }
}

/// Waits for a change of the leader, or a moment.
async fn changed_or_pause(cluster: &mut Cluster) {
    let _ = timeout(PAUSE, cluster.changed()).await;
}

/// Returns the response to a request that found no leader.
fn no_leader() -> Response<Body> {
    Status::from(Refusal::Aborted(AbortReason::NotLeader { leader: None })).into_http()
}
