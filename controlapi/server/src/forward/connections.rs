//! Connections to the leader, shared by all clients of this member.
//!
//! The leader closes a connection on which too many requests were cancelled before it has read them. So such requests take room on their
//! connection, like those in progress, and further requests get another connection.

use std::error::Error;
use std::future::poll_fn;
use std::io;
use std::sync::Arc;

use control_core::Refusal;
use controlapi_manager::cluster::{Cluster, ConnectError};
use tokio::sync::Mutex;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tonic::transport::{Channel, Error as TransportError};
use tonic::{Status, TimeoutExpired};
use tower::Service as _;

use super::caller_headers::add_caller;
use super::cancellations::Cancellations;
use super::relayed::Relayed;
use crate::caller::Caller;
use crate::deadline;
use crate::limits::Limits;

/// The connections to the current leader.
pub(super) struct Connections {
    cluster: Cluster,
    /// Requests per connection. The leader lets further ones wait, perhaps behind streams that never end.
    requests_max: usize,
    open: Mutex<Open>,
}

#[derive(Default)]
struct Open {
    leader: String,
    /// The cluster in the certificate with which the connections were opened. A restore can replace it.
    cluster: String,
    connections: Vec<Connection>,
}

/// A connection to the leader.
#[derive(Clone)]
pub(super) struct Connection {
    channel: Channel,
    leader: String,
    /// Cloned by each request in progress.
    in_use: Arc<()>,
    cancelled: Arc<Cancellations>,
}

impl Connections {
    pub(super) fn new(cluster: Cluster, limits: &Limits) -> Self {
        Self {
            cluster,
            requests_max: limits.connection_requests_max as usize,
            open: Mutex::default(),
        }
    }

    /// Lets the next request connect again, with the certificate that this manager has then.
    pub(super) async fn reset(&self) {
        self.open.lock().await.connections.clear();
    }

    /// Returns a connection to the leader that has room for a request.
    pub(super) async fn to(&self, leader: &str) -> Result<Connection, ConnectError> {
        // Others wait while one request connects, instead of opening connections, too.
        let mut open = self.open.lock().await;
        if let Some(member) = self.cluster.member() {
            let own = &member.tls.current().credentials.identity.cluster;
            if open.cluster != *own {
                open.cluster.clone_from(own);
                open.connections.clear();
            }
        }
        if open.leader != leader {
            leader.clone_into(&mut open.leader);
            open.connections.clear();
        }
        let has_room = |connection: &Connection| {
            connection.requests() + connection.cancelled.unread() < self.requests_max
        };
        // Only the answer to a further request could show that the leader has read the cancelled ones.
        open.connections
            .retain(|connection| connection.requests() > 0 || has_room(connection));
        let free = open
            .connections
            .iter()
            .find(|connection| has_room(connection));
        if let Some(connection) = free {
            return Ok(connection.clone());
        }
        let connection = Connection {
            channel: self.cluster.connect(leader).await?,
            leader: leader.to_owned(),
            in_use: Arc::default(),
            cancelled: Arc::default(),
        };
        open.connections.push(connection.clone());
        Ok(connection)
    }
}

impl Connection {
    /// Returns the number of requests in progress.
    fn requests(&self) -> usize {
        Arc::strong_count(&self.in_use) - 1
    }

    /// Sends a request with the identity of its client, and returns the response.
    pub(super) async fn send(
        &mut self,
        request: Request<Body>,
        caller: &Caller,
    ) -> Result<Response<Body>, SendError> {
        let (head, body) = request.into_parts();
        let mut request = Request::new(body);
        *request.method_mut() = head.method;
        *request.uri_mut() = head.uri;
        *request.version_mut() = head.version;
        *request.headers_mut() = head.headers;
        add_caller(request.headers_mut(), caller);
        poll_fn(|context| self.channel.poll_ready(context))
            .await
            .map_err(SendError)?;
        let unanswered = self.cancelled.begin();
        let response = self.channel.call(request).await.map_err(SendError)?;
        unanswered.answered();
        let in_use = Arc::clone(&self.in_use);
        Ok(Relayed::response(response, self.leader.clone(), in_use))
    }
}

/// Why there is no response from the leader.
#[derive(Debug)]
pub(super) struct SendError(TransportError);

impl SendError {
    /// Whether the leader certainly has not received the request.
    pub(super) fn was_not_sent(&self) -> bool {
        self.causes().any(|cause| {
            let http = cause.downcast_ref::<hyper::Error>();
            cause.is::<tonic::ConnectError>() || http.is_some_and(hyper::Error::is_canceled)
        })
    }

    /// Returns the error for the client.
    pub(super) fn status(&self, leader: &str) -> Status {
        // The channel obeys the client's deadline, too.
        if self.causes().any(<dyn Error>::is::<TimeoutExpired>) {
            return deadline::exceeded();
        }
        let cause = self.causes().last().unwrap_or(&self.0);
        let io = cause
            .downcast_ref::<h2::Error>()
            .map_or_else(|| cause.downcast_ref(), h2::Error::get_io);
        let why = match io.map(io::Error::kind) {
            // The text of rustls speaks of its own manual.
            Some(io::ErrorKind::UnexpectedEof) => "its connection has ended".to_owned(),
            _ => cause.to_string(),
        };
        let leader = leader.to_owned();
        Refusal::LeaderLost { leader, why }.into()
    }

    fn causes(&self) -> impl Iterator<Item = &(dyn Error + 'static)> {
        std::iter::successors(self.0.source(), |&error| error.source())
    }
}
