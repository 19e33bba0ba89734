//! Opens many streams of one kind through a follower, and ends them in one way.

use std::future::poll_fn;
use std::time::Duration;

use controlapi_rpc::dispatcher_client::DispatcherClient;
use futures_util::future::join_all;
use futures_util::{StreamExt as _, stream};
use http_body::Frame;
use http_body_util::{BodyExt as _, StreamBody};
use hyper::Request;
use prost::Message as _;
use stated_testing::managers::Manager;
use stated_testing::worker::{Credentials, Worker, connect};
use stated_testing::{PATIENCE, create_config};
use store_objects::IdSource;
use store_objects::wire::node_spec::Availability;
use store_objects::wire::{AssignmentsRequest, PublishLogsMessage, SessionRequest};
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};
use tonic::body::Body;
use tonic::codegen::{Bytes, Service as _};
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};

use super::bystanders::join;
use super::{socket, subscription};

/// The number of streams on one connection of the client.
const BATCH: usize = 250;
/// The time after which an impatient client gives up.
const MOMENT: Duration = Duration::from_millis(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Unary,
    ServerStream,
    ClientStream,
    Session,
}

pub(super) const KINDS: [Kind; 4] = [
    Kind::Unary,
    Kind::ServerStream,
    Kind::ClientStream,
    Kind::Session,
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// A session has no end of its own, so its client leaves after the first message.
    Normal,
    CancelledEarly,
    /// After the headers of the response. A stream of requests has none before its end, and is cancelled after its first message.
    CancelledLate,
    Deadline,
    ConnectionDropped,
    Refused,
}

pub(super) const ENDS: [End; 6] = [
    End::Normal,
    End::CancelledEarly,
    End::CancelledLate,
    End::Deadline,
    End::ConnectionDropped,
    End::Refused,
];

/// The owner of a follower's socket, and a worker of that follower.
#[derive(Clone)]
pub(super) struct Noise {
    socket: Endpoint,
    address: String,
    root: Vec<u8>,
    own: Credentials,
    subscription: String,
    /// The worker's session, which each batch resumes.
    session: String,
}

impl Noise {
    /// Returns clients that publish their logs for this subscription.
    pub(super) async fn new(follower: &Manager, subscription: &str) -> Self {
        let (root, own) = join(follower, Availability::Drain).await;
        Self {
            socket: socket(follower),
            address: follower.server.remote().to_owned(),
            root,
            own,
            subscription: subscription.to_owned(),
            session: String::new(),
        }
    }

    pub(super) async fn make(&mut self, kind: Kind, end: End, count: usize) {
        for done in (0..count).step_by(BATCH) {
            let noise = self.clone();
            // The end of a runtime closes its connection without a word.
            let batch = spawn_blocking(move || {
                let mut runtime = tokio::runtime::Builder::new_current_thread();
                let batch = noise.batch(kind, end, BATCH.min(count - done));
                runtime.enable_all().build().unwrap().block_on(batch)
            });
            self.session = batch.await.unwrap();
        }
    }

    /// Returns the ID of the session.
    async fn batch(&self, kind: Kind, end: End, count: usize) -> String {
        let mut session = self.session.clone();
        let channel = if matches!(kind, Kind::Unary | Kind::ServerStream) {
            self.socket.connect().await.unwrap()
        } else {
            let channel = connect(&self.address, &self.root, Some(&self.own));
            channel.await.unwrap()
        };
        if kind == Kind::Session {
            let worker = Worker::open(DispatcherClient::new(channel.clone()), "noisy", &session);
            session = worker.await.unwrap().session.session_id;
        }
        let calls = (0..count).map(|_| {
            let request = self.request(kind, end, &session);
            tokio::spawn(timeout(PATIENCE, call(channel.clone(), request, kind, end)))
        });
        let calls: Vec<_> = calls.collect();
        if end != End::ConnectionDropped {
            for called in join_all(calls).await {
                called.unwrap().unwrap();
            }
        }
        // Lets the requests or their cancellations leave.
        sleep(5 * MOMENT).await;
        session
    }

    fn request(&self, kind: Kind, end: End, session: &str) -> Request<Body> {
        let is_refused = end == End::Refused;
        let valid = |id: &str| if is_refused { "-" } else { id }.to_owned();
        let (method, message) = match kind {
            Kind::Unary => {
                let request = create_config(&valid(&IdSource::new().next()), 1);
                ("Control/CreateConfig", request.encode_to_vec())
            }
            Kind::ServerStream => {
                let mut request = subscription("none", end != End::Normal);
                request.selector.take_if(|_| is_refused);
                ("Logs/SubscribeLogs", request.encode_to_vec())
            }
            Kind::ClientStream => {
                let request = PublishLogsMessage {
                    subscription_id: valid(&self.subscription),
                    ..PublishLogsMessage::default()
                };
                ("LogBroker/PublishLogs", request.encode_to_vec())
            }
            Kind::Session if is_refused => {
                let session_id = valid(session);
                let request = AssignmentsRequest { session_id };
                ("Dispatcher/Assignments", request.encode_to_vec())
            }
            Kind::Session => {
                let request = SessionRequest {
                    session_id: valid(session),
                    description: None,
                };
                ("Dispatcher/Session", request.encode_to_vec())
            }
        };
        let length = u32::try_from(message.len()).unwrap().to_be_bytes();
        let parts = [&[0][..], &length, &message].map(Bytes::copy_from_slice);
        let stays_open = kind == Kind::ClientStream && end != End::Normal;
        // Like an engine, hyper ends such a body with an empty frame.
        let frames = stream::iter(parts.map(|part| Ok::<_, !>(Frame::data(part))));
        let frames = frames.chain(stream::pending().take(stays_open.into()));
        let mut request = Request::post(format!("/docker.swarmkit.v1.{method}"));
        if end == End::Deadline {
            request = request.header("grpc-timeout", "10m");
        }
        request.body(Body::new(StreamBody::new(frames))).unwrap()
    }
}

async fn call(mut channel: Channel, request: Request<Body>, kind: Kind, end: End) {
    poll_fn(|context| channel.poll_ready(context))
        .await
        .unwrap();
    let response = channel.call(request);
    match (end, kind) {
        (End::CancelledEarly, _) => drop(timeout(MOMENT, response).await),
        (End::CancelledLate, Kind::ClientStream) => drop(timeout(50 * MOMENT, response).await),
        (End::Deadline, _) => drop(response.await),
        (End::ConnectionDropped, _) => {
            let _kept = response.await;
            std::future::pending::<()>().await;
        }
        (End::CancelledLate, _) => {
            let status = Status::from_header_map(response.await.unwrap().headers());
            assert!(status.is_none(), "{status:?}");
        }
        (End::Refused, _) => {
            let status = Status::from_header_map(response.await.unwrap().headers()).unwrap();
            let codes = [Code::InvalidArgument, Code::NotFound];
            assert!(codes.contains(&status.code()), "{status}");
        }
        (End::Normal, Kind::Session) => {
            let first = response.await.unwrap().frame().await;
            assert!(first.unwrap().unwrap().is_data());
        }
        (End::Normal, _) => {
            let (head, body) = response.await.unwrap().into_parts();
            let body = body.collect().await.unwrap();
            let status = Status::from_header_map(body.trailers().unwrap_or(&head.headers));
            assert_eq!(status.as_ref().unwrap().code(), Code::Ok, "{status:?}");
        }
    }
}
