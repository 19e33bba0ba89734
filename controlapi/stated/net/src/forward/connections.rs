//! Connections to the leader, shared by all clients of this member.
//!
//! No client may close or block such a connection. These are the counters of h2 0.4.20, hyper and our server that could:
//!
//! | counter | limit | why no client reaches it |
//! |---|---|---|
//! | empty DATA frames | 100 in all | `padding.rs` sends none, and neither does the leader |
//! | small DATA frames that are unread or were ignored, at the leader | 1 GiB; each costs what it lacks of 256 bytes | `padding.rs` |
//! | the same at the follower | the same | 1 024 windows full of the shortest log messages cost 400 MiB; [`Lane::requests_in_life`] |
//! | requests that are cancelled before the leader accepts them | 1 024 at once | they take room, like those in progress |
//! | concurrent streams | 1 024 | further requests get another connection |
//! | streams that are reset for an error, or refused | none | both sides switch the limit off |
//! | stream IDs | 2^30 | [`Lane::requests_in_life`] |
//! | headers of a request | 64 KiB, or 6 CONTINUATION frames | the follower takes 16 KiB, which are at most 4 frames |
//! | headers of a response | 64 MiB | the leader shortens the text of a status |
//! | trailers for a stream that the leader has forgotten | none allowed | no trailers are forwarded |
//! | CONNECT, or a request without a path | none allowed | every request is forwarded as a POST with a path |
//! | the window of the connection | 2 GiB | the windows of unread streams add up to 512 MiB at most |
//! | time for the answer to a ping | 10 s | h2 sends it before all queued data, so only a leader that stands still misses it |
//! | unread responses at the leader | half of `--send-mib-max` | the follower reads single messages at once; each stream counts alone |

use std::error::Error;
use std::future::poll_fn;
use std::io;
use std::sync::Arc;

use controlapi::Refusal;
use http_body_util::Full;
use stated_manager::cluster::{Cluster, ConnectError};
use tokio::sync::Mutex;
use tokio::time::Instant;
use tonic::body::Body;
use tonic::codegen::Bytes;
use tonic::codegen::http::header::CONTENT_LENGTH;
use tonic::codegen::http::{Method, Request, Response, Uri};
use tonic::transport::{Channel, Error as TransportError};
use tonic::{Status, TimeoutExpired};
use tower::Service as _;

use super::PAUSE;
use super::caller_headers::add_caller;
use super::cancellations::Cancellations;
use super::lane::Lane;
use super::padding::padded;
use super::relayed::{Relayed, read_ahead};
use crate::caller::Caller;
use crate::deadline;
use crate::limits::MEMBER_REQUESTS;
use crate::requests::{HEADER_BYTES, is_stream};

/// The connections to the current leader.
pub(super) struct Connections {
    cluster: Cluster,
    lanes: [Mutex<Open>; Lane::COUNT],
}

/// The connections of one lane.
#[derive(Default)]
struct Open {
    leader: String,
    /// The cluster in the certificate with which the connections were opened. A restore can replace it.
    cluster: String,
    /// Each connection, and how many requests it has had.
    connections: Vec<(Connection, usize)>,
    /// The last failure to connect, and its time. Thousands of workers may wait for a dead leader, and one attempt answers for all.
    failure: Option<(ConnectError, Instant)>,
}

/// A connection to the leader.
#[derive(Clone)]
pub(super) struct Connection {
    channel: Channel,
    leader: String,
    lane: Lane,
    /// Cloned by each request in progress.
    in_use: Arc<()>,
    cancelled: Arc<Cancellations>,
    /// Locked while a probe is in progress.
    probing: Arc<Mutex<()>>,
}

impl Connections {
    pub(super) fn new(cluster: Cluster) -> Self {
        Self {
            cluster,
            lanes: Default::default(),
        }
    }

    /// Lets the next request connect again, with the certificate that this manager has then.
    pub(super) async fn reset(&self) {
        for lane in &self.lanes {
            lane.lock().await.connections.clear();
        }
    }

    /// Returns a connection to the leader that has room for a request.
    pub(super) async fn to(&self, leader: &str, lane: Lane) -> Result<Connection, ConnectError> {
        // Others wait while one request connects, instead of opening connections, too.
        let mut open = self.lanes[lane as usize].lock().await;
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
        // Such a connection closes when its last request ends.
        open.connections
            .retain(|(_, requests)| *requests < lane.requests_in_life());
        for (connection, requests) in &mut open.connections {
            let unread = connection.cancelled.unread();
            // The leader lets further requests wait, perhaps behind streams that never end.
            if connection.requests() + unread < MEMBER_REQUESTS as usize {
                *requests += 1;
                return Ok(connection.clone());
            }
            if unread > 0 {
                connection.probe();
            }
        }
        if let Some((error, time)) = &open.failure
            && error.address == leader
            && time.elapsed() < PAUSE
        {
            return Err(error.clone());
        }
        let configure = |endpoint| lane.configure(endpoint);
        let connected = self.cluster.connect_with(leader, &configure).await;
        let note = |error: &ConnectError| open.failure = Some((error.clone(), Instant::now()));
        let connection = Connection {
            channel: connected.inspect_err(note)?,
            leader: leader.to_owned(),
            lane,
            in_use: Arc::default(),
            cancelled: Arc::default(),
            probing: Arc::default(),
        };
        open.connections.push((connection.clone(), 1));
        Ok(connection)
    }
}

impl Connection {
    /// Returns the number of requests in progress.
    fn requests(&self) -> usize {
        Arc::strong_count(&self.in_use) - 1
    }

    /// Sends a request that nobody cancels. Its answer shows that the leader has read the cancelled requests, which frees their room.
    fn probe(&self) {
        let Ok(probing) = Arc::clone(&self.probing).try_lock_owned() else {
            return;
        };
        let mut connection = self.clone();
        let empty = Full::new(Bytes::from_static(&[0; HEADER_BYTES]));
        let mut request = Request::new(Body::new(empty));
        *request.uri_mut() = Uri::from_static("/docker.swarmkit.v1.Health/Check");
        tokio::spawn(async move {
            // After a failure, the next request that finds no room probes again.
            let _ = connection.send(request, &Caller::Local).await;
            drop(probing);
        });
    }

    /// Sends a request with the identity of its client, and returns the response.
    pub(super) async fn send(
        &mut self,
        request: Request<Body>,
        caller: &Caller,
    ) -> Result<Response<Body>, SendError> {
        let (head, body) = request.into_parts();
        let path = head.uri.path();
        let mut request = Request::new(if is_stream(path) { padded(body) } else { body });
        *request.method_mut() = Method::POST;
        // Without a path, tonic panics in the task that serves the whole channel.
        if path.starts_with('/') {
            *request.uri_mut() = head.uri;
        }
        *request.version_mut() = head.version;
        *request.headers_mut() = head.headers;
        request.headers_mut().remove(CONTENT_LENGTH);
        add_caller(request.headers_mut(), caller);
        poll_fn(|context| self.channel.poll_ready(context))
            .await
            .map_err(SendError)?;
        let unanswered = self.cancelled.begin();
        let response = self.channel.call(request).await.map_err(SendError)?;
        unanswered.answered();
        let in_use = Arc::clone(&self.in_use);
        let response = Relayed::response(response, self.leader.clone(), in_use);
        if self.lane.has_response_streams() {
            return Ok(response);
        }
        Ok(read_ahead(response).await)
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
