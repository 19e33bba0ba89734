//! Serves Docker's HTTP API on a socket of its own. The crate `controlapi-docker` translates; this file owns the connections.
//!
//! Each connection gets a gRPC connection to this server, in memory. So its requests take the same path as all others.
//!
//! The connections last as long as the process, while the gRPC server behind them changes: at `swarm init`, `join`, `leave` and `unlock`.
//! A request that arrives between two gRPC servers waits for the next one.

mod shared_connection;

use std::future::pending;
use std::io;
use std::os::unix::net::UnixListener;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use controlapi_docker::{BodyLimits, Change, DockerApi, RawStream, Reply, RequestFilter};
use futures_util::FutureExt as _;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use stated_grpc::clients::Call;
use stated_grpc::store::quota_warning;
use stated_manager::demotion::Demotion;
use stated_manager::shutdown::{self, Shutdown, ShutdownTrigger};
use store_core::Store;
use store_objects::Orchestration;
use tokio::io::{DuplexStream, duplex};
use tokio::net::UnixStream;
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::timeout;
use tokio_stream::StreamExt as _;
use tokio_stream::wrappers::UnixListenerStream;
use tonic::body::Body;
use tonic::transport::{Channel, Endpoint};

use self::shared_connection::SharedConnection;
use super::connection::Connection;
use super::incoming::incoming;
use super::limits::Limits;
use super::requests::ResponseBody;
use super::revocable::unless_demoted;

/// Bytes that a gRPC connection in memory buffers, and that a stream may receive before its client reads them.
const BUFFER_BYTES: u32 = 512 << 10;
/// Memory that a list reserves until its size is known: enough for 10,000 tasks.
const LIST_BYTES: usize = 32 << 20;
/// Time for the last responses after the gRPC server has stopped. Streams of the engine would never end.
const LAST_RESPONSES: Duration = Duration::from_secs(1);

/// The socket for Docker's clients.
#[derive(Debug)]
pub struct DockerSocket {
    pub listener: UnixListener,
    /// The socket of the engine beside this manager.
    pub engine: Option<PathBuf>,
}

/// The task that serves a [`DockerSocket`].
pub struct DockerServer {
    pub translator: Arc<Translator>,
    stop: ShutdownTrigger,
    accepting: JoinHandle<()>,
}

/// Answers the requests of all connections.
pub struct Translator {
    /// The socket of the engine beside this manager.
    pub(super) engine: Option<PathBuf>,
    backend: watch::Sender<Arc<Backend>>,
    /// Answers for a demoted manager that counts as a worker. It has none of the cluster's events.
    as_worker: Option<DockerApi>,
    stopped: Shutdown,
}

/// The gRPC server that requests go to.
struct Backend {
    api: DockerApi,
    /// `None` without a store.
    demotion: Option<Demotion>,
    grpc: mpsc::Sender<DuplexStream>,
    ended: Shutdown,
}

impl DockerServer {
    /// Serves the socket on the current runtime. Requests wait for the first [`Translator::attach`] or [`Translator::detach`].
    ///
    /// `changes` gets `swarm init`, `join` and `leave`. Without it, they are refused.
    pub fn start(
        DockerSocket { listener, engine }: DockerSocket,
        changes: Option<&mpsc::Sender<(Change, Reply)>>,
        limits: &Limits,
    ) -> io::Result<Self> {
        let listener = UnixListenerStream::new(tokio::net::UnixListener::from_std(listener)?);
        let mut accepted = incoming(listener, limits);
        let bodies = BodyLimits::new(
            (limits.receive_mib_max as usize) << 20,
            Duration::from_secs(limits.receive_seconds.into()),
        );
        let api = || DockerApi::without_cluster(engine.clone(), bodies.clone(), changes.cloned());
        let (stop, stopped) = shutdown::channel();
        let translator = Arc::new(Translator {
            backend: watch::Sender::new(Backend::none(api(), shutdown::channel().1)),
            as_worker: (changes.is_some() && engine.is_some()).then(api),
            engine,
            stopped,
        });
        let shared = Arc::clone(&translator);
        let accepting = async move {
            let mut connections = JoinSet::new();
            let accepting = async {
                while let Some((stream, permit)) = accepted.next().await {
                    let connection = Connection::for_http1(stream, permit);
                    connections.spawn(Arc::clone(&shared).serve(connection).boxed());
                    while connections.try_join_next().is_some() {}
                }
            };
            tokio::select! {
                () = accepting => {}
                () = shared.stopped.begun() => {}
            }
            drop(accepted);
            shared.backend.borrow().api.end_events();
            while connections.join_next().await.is_some() {}
        };
        Ok(Self {
            translator,
            stop,
            accepting: tokio::spawn(accepting.boxed()),
        })
    }

    /// Closes the socket, and each connection after its current request.
    pub fn stop(&self) {
        self.stop.begin();
    }

    /// Stops, and gives the connections a moment to end.
    pub async fn finish(self) {
        self.stop();
        let _ = timeout(LAST_RESPONSES, self.accepting).await;
    }
}

impl Translator {
    /// Sends requests to a gRPC server until it has `ended`, and returns the connections that it must serve. The events of its store
    /// begin now. A locked manager has no `store` and no `demotion`.
    pub(super) fn attach(
        &self,
        node: String,
        store: Option<&Store<Orchestration>>,
        demotion: Option<Demotion>,
        ended: &Shutdown,
    ) -> mpsc::Receiver<DuplexStream> {
        let version = store.map_or(0, |store| store.view().version().get());
        // The backend outlives its server, and must not keep the state directory open.
        let store = store.map(Store::downgrade);
        let warning = move || quota_warning(&store.as_ref()?()?);
        let (grpc, in_memory) = mpsc::channel(1);
        let backend = Arc::new(Backend {
            api: self
                .backend
                .borrow()
                .api
                .for_node(Some(node))
                .with_warning(warning),
            demotion,
            grpc,
            ended: ended.clone(),
        });
        self.backend.send_replace(Arc::clone(&backend));
        let recording = async move {
            tokio::select! {
                biased;
                () = backend.ended.begun() => {}
                () = backend.api.record_events(backend.channel(), version, Box::pin(pending())) => {}
            }
        };
        tokio::spawn(recording.boxed());
        in_memory
    }

    /// Answers as a server that manages no cluster.
    pub fn detach(&self) {
        let api = self.backend.borrow().api.for_node(None);
        self.backend
            .send_replace(Backend::none(api, self.stopped.clone()));
    }

    /// Waits for a backend that has not ended. Returns the last backend if the process stops first.
    async fn backend(&self) -> Arc<Backend> {
        let mut backends = self.backend.subscribe();
        let next = backends.wait_for(|backend| !backend.ended.has_begun());
        tokio::select! {
            biased;
            () = next.map(drop) => {}
            () = self.stopped.begun() => {}
        }
        Arc::clone(&self.backend.borrow())
    }

    async fn serve(self: Arc<Self>, connection: Connection<UnixStream>) {
        let (origin, control) = (connection.origin(), OwnChannel::default());
        let (takeover, mut raw_streams) = mpsc::channel::<RawStream>(1);
        let answer = service_fn(|mut request: Request<Incoming>| {
            request.extensions_mut().insert(takeover.clone());
            let call = Call::new(origin.clients.clone(), origin.client.clone());
            self.answer(call, &control, request)
        });
        let connection = SharedConnection::new(connection);
        let mut serving = http1::Builder::new()
            .title_case_headers(true)
            .half_close(true)
            .max_buf_size(RequestFilter::HEAD_BYTES_MAX)
            .serve_connection(TokioIo::new(connection.clone()), answer)
            .with_upgrades();
        // The client sees an error itself.
        tokio::select! {
            _ = &mut serving => {}
            () = connection.abandoned() => {}
            Some(stream) = raw_streams.recv() => {
                if let Some(http1::Parts { io, read_buf, .. }) = serving.into_parts() {
                    // Like an upgraded connection, it does not delay the shutdown.
                    tokio::spawn(async move { stream.relay(&read_buf, io.into_inner()).await }.boxed());
                }
            }
            () = self.stopped.begun() => {
                std::pin::Pin::new(&mut serving).graceful_shutdown();
                let _ = serving.await;
            }
        }
    }

    /// Answers a request once there is memory for the response.
    async fn answer(
        &self,
        call: Call,
        control: &OwnChannel,
        request: Request<Incoming>,
    ) -> Result<Response<ResponseBody>, !> {
        let mut request = request.map(axum::body::Body::new);
        let in_progress = call.client.begin();
        // An upgraded connection keeps this one, so that it is not closed as idle.
        request
            .extensions_mut()
            .insert(Arc::new(call.client.begin()));
        call.reserve(if DockerApi::is_list(&request) {
            LIST_BYTES
        } else {
            0
        })
        .await;
        let is_exempt = DockerApi::is_always_answered(&request);
        let method = request.method().clone();
        let backend = self.backend().await;
        let (mut api, mut demotion) = (&backend.api, backend.demotion.as_ref());
        if let Some((as_worker, own)) = self.as_worker.as_ref().zip(demotion)
            && own.check().is_err()
        {
            (api, demotion) = (as_worker, None);
        }
        let answer = api.answer(control.to(&backend), request);
        let response = match demotion {
            Some(demotion) if !is_exempt => unless_demoted(demotion, method, answer).await,
            _ => answer.await.map(Body::new),
        };
        Ok(response.map(|body| ResponseBody::new(body, call, (None, in_progress))))
    }
}

/// The gRPC connection of one client, and the backend that it leads to.
#[derive(Default)]
struct OwnChannel(Mutex<Option<(Weak<Backend>, Channel)>>);

impl OwnChannel {
    fn to(&self, backend: &Arc<Backend>) -> Channel {
        let mut own = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        own.take_if(|(old, _)| old.as_ptr() != Arc::as_ptr(backend));
        let (_, channel) = own.get_or_insert_with(|| (Arc::downgrade(backend), backend.channel()));
        channel.clone()
    }
}

impl Backend {
    /// Returns a backend without a gRPC server.
    fn none(api: DockerApi, ended: Shutdown) -> Arc<Self> {
        Arc::new(Self {
            api,
            demotion: None,
            grpc: mpsc::channel(1).0,
            ended,
        })
    }

    /// Returns a channel to the server, which connects when it is used.
    fn channel(&self) -> Channel {
        let grpc = self.grpc.clone();
        let connect = tower::service_fn(move |_| {
            let grpc = grpc.clone();
            async move {
                let (client, server) = duplex(BUFFER_BYTES as usize);
                let sent = grpc.send(server).await;
                sent.map(|()| TokioIo::new(client))
                    .map_err(|_| io::Error::other("the server is shutting down"))
            }
        });
        Endpoint::from_static("http://localhost")
            .initial_stream_window_size(BUFFER_BYTES)
            .connect_with_connector_lazy(connect)
    }
}
