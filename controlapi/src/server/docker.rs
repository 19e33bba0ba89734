//! Serves Docker's HTTP API on a socket of its own. The crate `control-docker` translates; this file owns the connections.
//!
//! Each connection gets a gRPC connection to this server, in memory. So its requests take the same path as all others.

mod shared_connection;

use std::convert::Infallible;
use std::io;
use std::os::unix::net::UnixListener;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use control_docker::{BodyLimits, DockerApi, RawStream, RequestFilter};
use futures_util::FutureExt as _;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use tokio::io::{DuplexStream, duplex};
use tokio::net::UnixStream;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_stream::StreamExt as _;
use tokio_stream::wrappers::UnixListenerStream;
use tonic::body::Body;
use tonic::transport::server::Connected as _;
use tonic::transport::{Channel, Endpoint};

use self::shared_connection::SharedConnection;
use super::connection::Connection;
use super::incoming::incoming;
use super::limits::Limits;
use super::requests::ResponseBody;
use super::revocable::unless_demoted;
use crate::manager::demotion::Demotion;
use crate::manager::shutdown::Shutdown;
use crate::services::clients::Call;

/// Bytes that a gRPC connection in memory buffers, and that a stream may receive before its client reads them.
const BUFFER_BYTES: u32 = 512 << 10;
/// Memory that a list reserves until its size is known: enough for 10,000 tasks.
const LIST_BYTES: usize = 32 << 20;
/// Time for the last responses after the gRPC server has stopped. Streams of the engine would never end.
const LAST_RESPONSES: Duration = Duration::from_secs(1);

/// The socket for Docker's clients.
#[derive(Debug)]
pub(crate) struct DockerSocket {
    pub(crate) listener: UnixListener,
    /// The socket of the engine beside this manager.
    pub(crate) engine: Option<PathBuf>,
    /// Events begin after this version.
    pub(crate) version: u64,
}

/// The tasks that serve a [`DockerSocket`]. Dropping this value aborts them.
#[derive(Default)]
pub(super) struct DockerServer(JoinSet<()>);

impl DockerServer {
    /// Serves the socket, if there is one. Also returns the connections that the gRPC server must serve. A locked manager has no
    /// `demotion`.
    pub(super) fn start(
        socket: Option<DockerSocket>,
        node: String,
        demotion: Option<Demotion>,
        limits: &Limits,
        shutdown: &Shutdown,
    ) -> io::Result<(Self, Option<mpsc::Receiver<DuplexStream>>)> {
        let Some(DockerSocket {
            listener,
            engine,
            version,
        }) = socket
        else {
            return Ok((Self::default(), None));
        };
        let listener = UnixListenerStream::new(tokio::net::UnixListener::from_std(listener)?);
        let mut accepted = incoming(listener, limits);
        let bodies = BodyLimits::new(
            (limits.receive_mib_max as usize) << 20,
            Duration::from_secs(limits.receive_seconds.into()),
        );
        let (grpc, in_memory) = mpsc::channel(1);
        let translator = Arc::new(Translator {
            api: DockerApi::new(node, engine, bodies),
            demotion,
            grpc,
            shutdown: shutdown.clone(),
        });
        let mut server = Self::default();
        server.0.spawn(
            async move {
                let mut connections = JoinSet::new();
                let accepting = async {
                    while let Some((stream, place)) = accepted.next().await {
                        let connection = Connection::for_http1(stream, place);
                        connections.spawn(Arc::clone(&translator).serve(connection).boxed());
                        while connections.try_join_next().is_some() {}
                    }
                };
                let end = Box::pin(translator.shutdown.begun());
                tokio::select! {
                    () = accepting => {}
                    () = translator.api.record_events(translator.channel(), version, end) => {}
                }
                drop(accepted);
                while connections.join_next().await.is_some() {}
            }
            .boxed(),
        );
        Ok((server, Some(in_memory)))
    }

    /// Gives the connections a moment to end, after the shutdown has begun.
    pub(super) async fn finish(mut self) {
        let _ = timeout(LAST_RESPONSES, self.0.join_next()).await;
    }
}

struct Translator {
    api: DockerApi,
    demotion: Option<Demotion>,
    grpc: mpsc::Sender<DuplexStream>,
    shutdown: Shutdown,
}

impl Translator {
    async fn serve(self: Arc<Self>, connection: Connection<UnixStream>) {
        let (origin, control) = (connection.connect_info(), self.channel());
        let (takeover, mut raw_streams) = mpsc::channel::<RawStream>(1);
        let answer = service_fn(|mut request: Request<Incoming>| {
            request.extensions_mut().insert(takeover.clone());
            let call = Call::new(origin.clients.clone(), origin.client.clone());
            self.answer(call, control.clone(), request)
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
            () = self.shutdown.begun() => {
                std::pin::Pin::new(&mut serving).graceful_shutdown();
                let _ = serving.await;
            }
        }
    }

    /// Answers a request once there is memory for the response.
    async fn answer(
        &self,
        call: Call,
        control: Channel,
        request: Request<Incoming>,
    ) -> Result<Response<ResponseBody>, Infallible> {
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
        let answer = self.api.answer(control, request);
        let response = match &self.demotion {
            Some(demotion) if !is_exempt => unless_demoted(demotion, method, answer).await,
            _ => answer.await.map(Body::new),
        };
        Ok(response.map(|body| ResponseBody::new(body, call, (None, in_progress))))
    }

    /// Returns a channel to this server, which connects when it is used.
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
