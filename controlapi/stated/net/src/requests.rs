//! Limits the requests of all connections together: their number, and the memory of requests and responses.

mod back_pressure;
mod counted_body;
mod decoded_size;
mod request_body;
mod response_body;

use std::mem::take;
use std::sync::{Arc, Mutex};

use controlapi_authority::MANAGER;
use stated_grpc::clients::{Call, Class, Client, InProgress};
use stated_manager::cluster::{STREAM_WINDOW, WINDOW_MAX};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::Request;

use self::counted_body::{CountedBody, DecodeMemory};
use self::decoded_size::DecodedSize;
pub(super) use self::decoded_size::HEADER_BYTES;
use self::request_body::{HeldMemory, ReceiveMemory, RequestBody};
pub(super) use self::response_body::ResponseBody;
use super::caller::{Caller, Origin, Sender};
use super::incoming::Warning;
use super::limits::Limits;

/// Returns the bytes that a client may send on all streams of a connection before the server reads them: enough for all
/// streams. With less, requests that wait for memory could stop the one that has it.
pub(super) fn connection_window(limits: &Limits) -> u32 {
    let streams = limits.connection_requests_max;
    streams.saturating_mul(STREAM_WINDOW).min(WINDOW_MAX)
}

/// The methods whose requests are streams. Their messages are small, and may arrive after hours: a node sends each line of a log when
/// it is written.
const STREAMS: [&str; 4] = [
    "/docker.swarmkit.v1.LogBroker/PublishLogs",
    "/statehouse.v1.Backup/Check",
    "/statehouse.v1.Store/Digest",
    "/statehouse.v1.Store/Restore",
];

/// Whether the requests of a method are streams. All others have one message.
pub(super) fn is_stream(path: &str) -> bool {
    STREAMS.contains(&path)
}

/// The methods whose responses are streams.
const RESPONSE_STREAMS: [&str; 8] = [
    "/docker.swarmkit.v1.Dispatcher/Assignments",
    "/docker.swarmkit.v1.Dispatcher/Session",
    "/docker.swarmkit.v1.Dispatcher/Tasks",
    "/docker.swarmkit.v1.LogBroker/ListenSubscriptions",
    "/docker.swarmkit.v1.Logs/SubscribeLogs",
    "/docker.swarmkit.v1.Watch/Watch",
    "/statehouse.v1.Store/Digest",
    "/statehouse.v1.Store/Save",
];

/// Whether the responses of a method are streams. All others have one message.
pub(super) fn has_response_stream(path: &str) -> bool {
    RESPONSE_STREAMS.contains(&path)
}

/// The streams that each worker keeps open.
const WORKER_STREAMS: [&str; 3] = [
    "/docker.swarmkit.v1.Dispatcher/Assignments",
    "/docker.swarmkit.v1.Dispatcher/Session",
    "/docker.swarmkit.v1.LogBroker/ListenSubscriptions",
];

/// The places and the memory that are left for requests.
#[derive(Debug)]
pub(super) struct RequestLimits {
    manager_requests: Arc<Semaphore>,
    worker_requests: Arc<Semaphore>,
    /// For clients without a certificate.
    anonymous_requests: Arc<Semaphore>,
    /// For [`WORKER_STREAMS`]. Further ones count as requests.
    worker_streams: Arc<Semaphore>,
    connection_refused: Mutex<Warning>,
    memory: ReceiveMemory,
    decoded: DecodeMemory,
}

impl RequestLimits {
    pub(super) fn new(limits: &Limits) -> Self {
        let streams = limits.workers() as usize * WORKER_STREAMS.len();
        let permits = || Arc::new(Semaphore::new(limits.requests_max as usize));
        Self {
            manager_requests: permits(),
            worker_requests: permits(),
            anonymous_requests: permits(),
            worker_streams: Arc::new(Semaphore::new(streams)),
            connection_refused: Mutex::default(),
            memory: ReceiveMemory::new(limits),
            decoded: DecodeMemory::new(limits),
        }
    }

    /// Counts a request towards the limits, and applies the limits on memory and time to its body.
    ///
    /// A forwarded stream brings a [`Client`] of its own as an extension.
    pub(super) fn admit(
        &self,
        request: &mut Request<Body>,
        origin: &Origin,
        sender: &Sender,
    ) -> Result<Admitted, Status> {
        let in_progress = self.begin(request, origin, sender)?;
        let forwarded = request.extensions_mut().remove::<Client>();
        let client = forwarded.unwrap_or_else(|| origin.client.clone());
        let call = Call::new(origin.clients.clone(), client);
        let held = HeldMemory::default();
        let body = take(request.body_mut());
        *request.body_mut() = self.limit_body(request.uri().path(), body, &call, &held);
        Ok(Admitted {
            call,
            in_progress,
            _memory: held,
        })
    }

    /// Counts a request as in progress until the returned guards are dropped.
    fn begin(
        &self,
        request: &Request<Body>,
        Origin {
            clients, client, ..
        }: &Origin,
        sender: &Sender,
    ) -> Result<(Option<OwnedSemaphorePermit>, InProgress), Status> {
        let peer = sender.peer.as_ref();
        let is_manager = matches!(sender.caller, Caller::Local)
            || peer.is_some_and(|peer| peer.identity.roles.iter().any(|role| role == MANAGER));
        let permits = if is_manager {
            &self.manager_requests
        } else if peer.is_some() {
            &self.worker_requests
        } else {
            &self.anonymous_requests
        };
        let take = |permits: &Arc<Semaphore>| Arc::clone(permits).try_acquire_owned().ok();
        let is_worker_stream = WORKER_STREAMS.contains(&request.uri().path());
        let permit = is_worker_stream
            .then_some(&self.worker_streams)
            .and_then(take);
        let permit = permit.or_else(|| take(permits));
        // Connections without another request in progress are exempt. So a few clients with many requests do not lock out others.
        if permit.is_none() && client.idle_since().is_none() {
            return Err(Status::unavailable(
                "too many requests are in progress; try again later, or start the server with a higher --requests-max",
            ));
        }
        // Before the admission, so that the next client does not replace this one as idle.
        let in_progress = client.begin();
        let class = if is_manager || sender.is_forwarded {
            Class::Manager
        } else if peer.is_some() {
            Class::Worker
        } else {
            // The connection stays pending, so it takes no place from a node.
            return Ok((permit, in_progress));
        };
        if !clients.admit(client, class) {
            let warning = self.connection_refused.lock();
            if warning.is_ok_and(|mut warning| warning.is_due()) {
                tracing::warn!(
                    "the remote port is full and refuses clients; start the server with a higher --workers-max, and allow it enough open files"
                );
            }
            return Err(Status::unavailable(
                "this manager has too many connections; use another manager, or start this one with a higher --connections-max or --workers-max",
            ));
        }
        Ok((permit, in_progress))
    }

    /// Returns a body that adds its memory to `held`.
    fn limit_body(&self, path: &str, body: Body, call: &Call, held: &HeldMemory) -> Body {
        let (size, is_stream) = (DecodedSize::of(path), is_stream(path));
        match size {
            Some(size) if is_stream => Body::new(CountedBody::stream(body, size)),
            Some(size) => {
                let body = RequestBody::new(body, call.clone(), self.memory.clone(), held.clone());
                let (body, memory) = (Body::new(body.ending_in_time()), self.decoded.clone());
                Body::new(CountedBody::single(body, size, memory, held.clone()))
            }
            None => Body::new(RequestBody::new(
                body,
                call.clone(),
                self.memory.clone(),
                held.clone(),
            )),
        }
    }
}

/// The place and the memory that a request holds until it has a response.
pub(super) struct Admitted {
    call: Call,
    in_progress: (Option<OwnedSemaphorePermit>, InProgress),
    _memory: HeldMemory,
}

impl Admitted {
    pub(super) fn call(&self) -> Call {
        self.call.clone()
    }

    /// Releases the memory of the request. It counts as in progress until the client has received the returned body.
    pub(super) fn respond(self, body: Body) -> Body {
        Body::new(ResponseBody::new(body, self.call, self.in_progress))
    }
}
