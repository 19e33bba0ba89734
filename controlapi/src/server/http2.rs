//! Speaks HTTP/2 with the clients, and ends the requests whose deadline has passed.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{FutureExt as _, Stream, StreamExt as _};
use hyper::body::Incoming;
use hyper::server::conn::http2::Builder;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::sync::watch;
use tokio::time::timeout;
use tonic::body::Body;
use tonic::codegen::http::{HeaderMap, Request};
use tonic::{Status, TimeoutExpired};

use super::caller::Origin;
use super::connection::Connection;
use super::limits::Limits;
use super::listeners::ClientStream;
use super::requests::connection_window;
use super::routes::Answer;
use crate::manager::cluster::STREAM_WINDOW;

pub(super) type Handler = Arc<dyn Fn(Request<Body>, &Origin) -> Answer + Send + Sync>;

/// Serves connections until `end` completes. Then accepts no more requests, and returns when all connections have closed.
///
/// # Cancel safety
/// After the future is dropped, the connections close as after `end`.
pub(super) async fn serve(
    connections: impl Stream<Item = Connection<ClientStream>>,
    handler: Handler,
    limits: &Limits,
    end: impl Future<Output = ()>,
) {
    let mut settings = Builder::new(TokioExecutor::new());
    settings
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(connection_window(limits))
        .max_concurrent_streams(limits.connection_requests_max)
        // That limit counts over the life of a connection, which may be months.
        .max_local_error_reset_streams(None)
        .auto_date_header(false);
    let ending = watch::Sender::new(());
    let accepting = connections.take_until(end).for_each(async |connection| {
        let serving = serve_one(
            connection,
            Arc::clone(&handler),
            settings.clone(),
            ending.subscribe(),
        );
        tokio::spawn(serving.boxed());
    });
    accepting.await;
    ending.send_replace(());
    ending.closed().await;
}

async fn serve_one(
    connection: Connection<ClientStream>,
    handler: Handler,
    settings: Builder<TokioExecutor>,
    mut ending: watch::Receiver<()>,
) {
    let origin = connection.origin();
    let service = service_fn(move |request: Request<Incoming>| {
        let time = time_allowed(request.headers());
        let answer = handler(request.map(Body::new), &origin);
        let Some(time) = time else { return answer };
        let expired = |_| Ok(Status::cancelled(TimeoutExpired(()).to_string()).into_http());
        Box::pin(timeout(time, answer).map(move |answered| answered.unwrap_or_else(expired)))
    });
    let mut serving = pin!(settings.serve_connection(TokioIo::new(connection), service));
    let served = tokio::select! {
        served = &mut serving => served,
        _ = ending.changed() => {
            serving.as_mut().graceful_shutdown();
            serving.await
        }
    };
    if let Err(error) = served {
        tracing::debug!("a connection has failed: {error:?}");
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
