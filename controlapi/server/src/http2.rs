//! Speaks HTTP/2 with the clients, and ends the requests whose deadline has passed.

mod arrivals;
mod repoll_on_wake;
mod short_writes;

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use controlapi_manager::cluster::{Cluster, STREAM_WINDOW};
use futures_util::{FutureExt as _, Stream, StreamExt as _};
use hyper::body::Incoming;
use hyper::server::conn::http2::Builder;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::sync::watch;
use tokio::time::timeout;
use tonic::body::Body;
use tonic::codegen::http::{HeaderMap, Request};
use tonic::{Status, TimeoutExpired};

use self::arrivals::Arrivals;
use self::repoll_on_wake::RepollOnWake;
use self::short_writes::{ShortWrites, Writers};
use super::caller::Origin;
use super::connection::Connection;
use super::limits::Limits;
use super::listeners::ClientStream;
use super::requests::connection_window;
use super::routes::Answer;

/// A connection may always have this many requests that were cancelled before the server could read them.
const CANCELLED_MIN: u32 = 1_024;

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
    limits: &Limits,
    mut ending: watch::Receiver<()>,
) -> impl Future<Output = ()> + use<> {
    let (origin, arrivals) = (connection.origin(), Arrivals::default());
    let mut short = ShortWrites::new(arrivals.clone(), writers);
    let cancelled_max = limits.connection_requests_max.max(CANCELLED_MIN);
    let mut settings = Builder::new(arrivals.clone());
    settings
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(connection_window(limits))
        .max_concurrent_streams(limits.connection_requests_max)
        // Further cancellations close the connection, which all clients of a follower share.
        .max_pending_accept_reset_streams(cancelled_max as usize)
        // That limit counts over the life of a connection, which may be months.
        .max_local_error_reset_streams(None)
        .auto_date_header(false);
    let service = service_fn(move |request: Request<Incoming>| {
        let time = time_allowed(request.headers());
        let answer = handler(arrivals.sort(request), &origin);
        let Some(time) = time else { return answer };
        let expired = |_| Ok(Status::cancelled(TimeoutExpired(()).to_string()).into_http());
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

/// Returns how long the client waits for the response. A header that is not valid sets no limit.
fn time_allowed(headers: &HeaderMap) -> Option<Duration> {
    let text = headers.get("grpc-timeout")?.to_str().ok()?;
    let (number, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    let number = number.parse().ok().filter(|_| number.len() <= 8)?;
    Some(match unit {
        "H" => Duration::from_hours(number),
        "M" => Duration::from_mins(number),
        "S" => Duration::from_secs(number),
        "m" => Duration::from_millis(number),
        "u" => Duration::from_micros(number),
        "n" => Duration::from_nanos(number),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_has_up_to_eight_digits_and_a_unit() {
        let time = |text: &str| {
            let mut headers = HeaderMap::new();
            headers.insert("grpc-timeout", text.parse().unwrap());
            time_allowed(&headers).map(|time| time.as_secs_f64())
        };
        let valid = ["99999999H", "2M", "3S", "4m", "5u", "6n"];
        let seconds = [99_999_999.0 * 3_600.0, 120.0, 3.0, 4e-3, 5e-6, 6e-9];
        assert_eq!(valid.map(time), seconds.map(Some));
        for invalid in ["", "S", "7", "7s", "-7S", "100000000S", "7\u{e9}"] {
            assert_eq!(time(invalid), None, "{invalid}");
        }
    }
}
