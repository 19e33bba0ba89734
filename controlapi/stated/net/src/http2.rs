//! Speaks HTTP/2 with the clients, and ends the requests whose deadline has passed.

mod repoll_on_wake;
mod request_sorter;
mod short_writes;

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;

use futures_util::{FutureExt as _, Stream, StreamExt as _};
use hyper::body::Incoming;
use hyper::server::conn::http2::Builder;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use stated_manager::cluster::{Cluster, STREAM_WINDOW, WINDOW_MAX};
use tokio::sync::watch;
use tokio::time::timeout;
use tonic::body::Body;
use tonic::codegen::http::Request;

pub(crate) use self::repoll_on_wake::RepollOnWake;
use self::request_sorter::RequestSorter;
use self::short_writes::{ShortWrites, Writers};
use super::caller::{Caller, Origin};
use super::connection::Connection;
use super::deadline;
use super::limits::{Limits, MEMBER_REQUESTS};
use super::listeners::ClientStream;
use super::requests::{connection_window, has_response_stream};
use super::routes::Answer;

/// The window of each stream of another member, which lets a write of 1 MB arrive in a few round trips. A node's stream of logs takes
/// this much memory while its subscriber does not read.
const MEMBER_WINDOW: u32 = 512 << 10;
/// A connection may always have this many requests that were cancelled before the server could read them.
const CANCELLED_MIN: u32 = MEMBER_REQUESTS;
/// The server resets this many invalid streams of a client without a certificate, and then closes its connection. Resets that the client
/// does not read would otherwise use up the memory (RUSTSEC-2024-0003).
const ANONYMOUS_ERRORS_MAX: usize = 1_024;

pub(super) type Handler = Arc<dyn Fn(Request<Body>, &Origin) -> Answer + Send + Sync>;

/// Serves connections until `end` completes. Then accepts no more requests, and returns when all connections have closed.
///
/// # Cancel safety
/// After the future is dropped, the connections close as after `end`.
pub(super) async fn serve(
    connections: impl Stream<Item = Connection<ClientStream>>,
    handler: Handler,
    cluster: &Cluster,
    limits: &Limits,
    end: impl Future<Output = ()>,
) {
    let writers = Writers::new(cluster.clone());
    let ending = watch::Sender::new(());
    let accepting = connections.take_until(end).for_each(async |connection| {
        let serving = serve_one(
            connection,
            Arc::clone(&handler),
            Arc::clone(&writers),
            cluster,
            limits,
            ending.subscribe(),
        );
        tokio::spawn(serving.boxed());
    });
    accepting.await;
    ending.send_replace(());
    ending.closed().await;
}

fn serve_one(
    connection: Connection<ClientStream>,
    handler: Handler,
    writers: Arc<Writers>,
    cluster: &Cluster,
    limits: &Limits,
    mut ending: watch::Receiver<()>,
) -> impl Future<Output = ()> + use<> {
    let (origin, sorter) = (connection.origin(), RequestSorter::default());
    let mut short = ShortWrites::new(sorter.clone(), writers);
    let cancelled_max = limits.connection_requests_max.max(CANCELLED_MIN);
    let mut settings = Builder::new(sorter.clone());
    let is_member = is_member(&origin.caller, cluster);
    let (requests_max, stream_window, window) = if is_member {
        (cancelled_max, MEMBER_WINDOW, WINDOW_MAX)
    } else {
        let window = connection_window(limits);
        (limits.connection_requests_max, STREAM_WINDOW, window)
    };
    settings
        .initial_stream_window_size(stream_window)
        .initial_connection_window_size(window)
        .max_concurrent_streams(requests_max)
        // Further cancellations close the connection, which all clients of a follower share.
        .max_pending_accept_reset_streams(cancelled_max as usize)
        // That limit counts over the life of a connection, which may be months for a client that we know.
        .max_local_error_reset_streams(origin.caller.is_anonymous().then_some(ANONYMOUS_ERRORS_MAX))
        .auto_date_header(false);
    let service = service_fn(move |mut request: Request<Incoming>| {
        if is_member && has_response_stream(request.uri().path()) {
            let (client, closed) = origin.clients.add_forwarded();
            request.extensions_mut().insert(client);
            sorter.end_next_on(closed);
        }
        let time = deadline::time_allowed(request.headers());
        let answer = handler(sorter.sort(request), &origin);
        let Some(time) = time else { return answer };
        let expired = |_| Ok(deadline::exceeded().into_http());
        Box::pin(timeout(time, answer).map(move |answered| answered.unwrap_or_else(expired)))
    });
    async move {
        let mut serving = pin!(settings.serve_connection(TokioIo::new(connection), service));
        let mut end = pin!(ending.changed().fuse());
        let wakes = RepollOnWake::default();
        let served = poll_fn(|context| {
            if end.as_mut().poll(context).is_ready() {
                serving.as_mut().graceful_shutdown();
            }
            short.poll_with(serving.as_mut(), &wakes, context)
        });
        if let Err(error) = served.await {
            tracing::debug!("a connection has failed: {error:?}");
        }
    }
}

/// Whether a client is a member of the log, which forwards the requests of its own clients.
fn is_member(caller: &Caller, cluster: &Cluster) -> bool {
    let Caller::Remote(peer) = caller else {
        return false;
    };
    peer.get().and_then(Option::as_ref).is_some_and(|peer| {
        let members = cluster.members();
        members.iter().any(|it| it.node == peer.identity.node)
    })
}
