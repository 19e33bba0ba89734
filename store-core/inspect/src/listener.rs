//! Accepts the connections of HTTP clients. They never get the files that the log and the probes need, and a silent one ends.
//!
//! All listeners of a process share the places for clients. Beyond those, a listener has a few spare places, on which it answers only the
//! probes and the metrics. A new connection then displaces the oldest spare one, so no probe waits behind silent clients.

use std::collections::VecDeque;
use std::pin::pin;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use axum::Router;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn};
use axum::response::{IntoResponse as _, Response};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use hyper_util::service::TowerToHyperService;
use socket2::{SockRef, TcpKeepalive};
use store_core::ProblemReporter;
use store_service::Shutdown;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep_until, timeout};
use tower_http::timeout::RequestBodyTimeoutLayer;

use crate::error::{HttpError, negotiate, wants_json};
use crate::open_files::raise_file_limit;

/// How long a connection may be without a request, and a body without a byte. Proxies and clients keep idle connections for up to 90 s,
/// and one that the server closes first may fail a request.
const SILENCE_MAX: Duration = Duration::from_mins(2);
/// The problem ends this long after the last connection that had no place.
const CALM_AFTER: Duration = Duration::from_secs(30);
/// The last parts of the paths that a spare place answers.
const MONITORING: [&str; 3] = ["/healthz", "/readyz", "/metrics"];

/// How many connections there may be.
#[derive(Clone)]
pub(crate) struct Room {
    clients: Arc<Semaphore>,
    clients_max: usize,
    spare_max: usize,
}

impl Room {
    pub(crate) fn of_process() -> Self {
        static ROOM: LazyLock<Room> = LazyLock::new(|| {
            let files = raise_file_limit().and_then(|files| u32::try_from(files).ok());
            Room::of(files.unwrap_or(1 << 20).min(1 << 28) as usize)
        });
        ROOM.clone()
    }

    /// The log, the program's own calls and the spare places keep a quarter of the files, or half of them if there are few.
    fn of(files: usize) -> Self {
        let clients_max = files - (files / 4).max(128).min(files / 2);
        Self {
            clients: Arc::new(Semaphore::new(clients_max)),
            clients_max,
            spare_max: (files / 32).clamp(2, 64),
        }
    }
}

/// Serves the routes until the shutdown, and then answers the accepted requests.
pub(crate) async fn listen(
    mut listener: TcpListener,
    routes: Router,
    room: Room,
    reporter: ProblemReporter,
    shutdown: Shutdown,
) {
    let routes = routes.layer(RequestBodyTimeoutLayer::new(SILENCE_MAX));
    let monitoring = routes.clone().layer(from_fn(only_monitoring));
    let (mut connections, mut spare) = (JoinSet::new(), VecDeque::<AbortHandle>::new());
    let (mut begun, mut calm_at) = (pin!(shutdown.begun()), None);
    loop {
        let stream = tokio::select! {
            biased;
            () = &mut begun => break,
            Some(_) = connections.join_next() => continue,
            () = sleep_until(calm_at.unwrap_or_else(Instant::now)), if calm_at.is_some() => {
                reporter.clear();
                calm_at = None;
                continue;
            }
            // This one waits after an error, such as a lack of files.
            (stream, _) = axum::serve::Listener::accept(&mut listener) => stream,
        };
        if let Ok(place) = Arc::clone(&room.clients).try_acquire_owned() {
            let answered = answer(stream, routes.clone(), true, shutdown.clone());
            connections.spawn(async move {
                answered.await;
                drop(place);
            });
            continue;
        }
        reporter.count_turned_away();
        if calm_at.replace(Instant::now() + CALM_AFTER).is_none() {
            let details = format!(
                "this member turns requests down, because its clients have all of their {} connections",
                room.clients_max
            );
            tracing::warn!("{details}");
            reporter.report(details);
        }
        spare.retain(|it| !it.is_finished());
        if spare.len() >= room.spare_max
            && let Some(oldest) = spare.pop_front()
        {
            oldest.abort();
            // Its file must be closed before the next one is opened.
            while !oldest.is_finished() {
                connections.join_next().await;
            }
        }
        let answered = answer(stream, monitoring.clone(), false, shutdown.clone());
        spare.push_back(connections.spawn(answered));
    }
    drop(listener);
    while connections.join_next().await.is_some() {}
}

/// Answers the requests of one connection. Its client notices any error.
async fn answer(stream: TcpStream, routes: Router, keeps_alive: bool, shutdown: Shutdown) {
    // These fail only for a connection that has ended. The probes of TCP end a stream whose client has lost power.
    _ = stream.set_nodelay(true);
    _ = SockRef::from(&stream).set_tcp_keepalive(&TcpKeepalive::new().with_time(SILENCE_MAX));
    let mut begun = pin!(shutdown.begun());
    // The timer of hyper begins only once the first bytes have shown the version of HTTP.
    let mut first = [0];
    tokio::select! {
        biased;
        peeked = timeout(SILENCE_MAX, stream.peek(&mut first)) => if peeked.is_err() { return },
        () = &mut begun => return,
    }
    let mut builder = Builder::new(TokioExecutor::new());
    builder
        .http1()
        .timer(TokioTimer::new())
        .header_read_timeout(SILENCE_MAX)
        .keep_alive(keeps_alive);
    let (stream, routes) = (TokioIo::new(stream), TowerToHyperService::new(routes));
    let mut connection = pin!(builder.serve_connection_with_upgrades(stream, routes));
    tokio::select! {
        biased;
        _ = connection.as_mut() => return,
        () = begun => connection.as_mut().graceful_shutdown(),
    }
    _ = connection.await;
}

async fn only_monitoring(request: Request, next: Next) -> Response {
    let path = request.uri().path();
    if MONITORING.iter().any(|end| path.ends_with(end)) {
        return next.run(request).await;
    }
    let text = "this server has too many connections; try again, or ask another one";
    let refusal = HttpError::new(StatusCode::SERVICE_UNAVAILABLE, text);
    negotiate(refusal.into_response(), wants_json(request.headers()))
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use axum::body::{Body, Bytes};
    use axum::routing::{get, post};
    use futures_util::stream::pending;
    use store_core::{Meta, Object, ProblemKind, Store, schema};
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::time::{pause, resume, sleep};

    use super::*;

    #[derive(Debug, serde::Serialize, serde::Deserialize, Object)]
    struct Job {
        #[key]
        id: u64,
        meta: Meta,
    }
    schema! { struct Tables { Job } }

    const STREAM: &str = "GET /stream HTTP/1.1\r\nhost: x\r\n\r\n";
    const PROBE: &str = "GET /healthz HTTP/1.1\r\nhost: x\r\n\r\n";

    async fn start(room: Room) -> (Store<Tables>, SocketAddr) {
        let store = Store::in_memory().unwrap();
        let idle = async || Body::from_stream(pending::<std::io::Result<Bytes>>());
        let routes = crate::probes(&store)
            .route("/stream", get(idle))
            .route("/body", post(async |_: Bytes| ()));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let reporter = store.reporter_of(ProblemKind::TooManyConnections);
        tokio::spawn(listen(
            listener,
            routes,
            room,
            reporter,
            Shutdown::default(),
        ));
        (store, address)
    }

    async fn send(address: SocketAddr, bytes: &str) -> TcpStream {
        let mut client = TcpStream::connect(address).await.unwrap();
        client.write_all(bytes.as_bytes()).await.unwrap();
        client
    }

    async fn status(client: &mut TcpStream) -> String {
        let mut line = [0; 12];
        client.read_exact(&mut line).await.unwrap();
        String::from_utf8_lossy(&line[9..]).into_owned()
    }

    async fn skip(time: Duration) {
        pause();
        sleep(time).await;
        resume();
    }

    #[tokio::test]
    async fn a_silent_connection_ends_and_an_idle_stream_does_not() {
        let (_store, address) = start(Room::of(1_024)).await;
        let body = "POST /body HTTP/1.1\r\nhost: x\r\ncontent-length: 9\r\n\r\nhalf";
        let mut silent = Vec::new();
        for bytes in ["", "GET /hea", body, PROBE] {
            silent.push(send(address, bytes).await);
        }
        let mut stream = send(address, STREAM).await;
        assert_eq!(status(&mut stream).await, "200");
        for mut client in silent {
            // The server may not have read the last bytes before a skip.
            let mut rest = Vec::new();
            let mut end = pin!(client.read_to_end(&mut rest));
            let ends = async {
                while timeout(Duration::from_millis(50), &mut end).await.is_err() {
                    skip(SILENCE_MAX).await;
                }
            };
            timeout(Duration::from_hours(10), ends).await.unwrap();
        }
        let mut rest = Vec::new();
        pause();
        let end = timeout(Duration::from_hours(24), stream.read_to_end(&mut rest));
        end.await.unwrap_err();
    }

    #[tokio::test]
    async fn surplus_clients_are_turned_down_and_keep_no_probe_waiting() {
        let (store, address) = start(Room::of(8)).await;
        let mut clients = Vec::new();
        for expected in ["200", "200", "200", "200", "503"] {
            let client = clients.push_mut(send(address, STREAM).await);
            assert_eq!(status(client).await, expected);
        }
        for _ in 0..20 {
            clients.push(send(address, "").await);
        }
        assert_eq!(status(&mut send(address, PROBE).await).await, "200");
        assert_eq!(store.health()[0].kind, ProblemKind::TooManyConnections);
        assert_eq!(store.turned_away(), 22);

        drop(clients);
        while status(&mut send(address, STREAM).await).await != "200" {}
        skip(2 * CALM_AFTER).await;
        assert_eq!(store.health(), []);
    }
}
