//! A watch as a response that does not end: one message for each transaction.
//!
//! The response reads the watch only as fast as the client does. A client that falls behind the watch's buffer gets a reset.

use std::convert::Infallible;
use std::time::Duration;

use axum::body::Body;
use futures_util::stream;
use store_core::{EventBatch, Follow, Followed, Position, Schema};
use tokio::time::timeout;

/// A larger transaction, such as a restore, is sent as a reset: one message could otherwise contain the whole table.
const CHANGES_MAX: usize = 1_000;
/// Interval of messages on an idle stream. They keep proxies from closing it, and reveal clients that are gone.
const KEEPALIVE: Duration = Duration::from_secs(15);

/// Returns the response. `message` gets the changes up to a position, or `None` for a reset.
pub(crate) fn body<S: Schema>(
    follow: Follow<S>,
    keepalive: &'static str,
    message: impl Fn(Position, Option<&EventBatch<S>>) -> String + Send + 'static,
) -> Body {
    Body::from_stream(stream::unfold(
        (follow.skipping_ahead(), message),
        move |(mut follow, message)| async move {
            let text = match timeout(KEEPALIVE, follow.recv_async()).await {
                Ok(Ok(Followed::Changes(batch))) if batch.events().len() <= CHANGES_MAX => {
                    message(batch.position(), Some(&batch))
                }
                Ok(next) => message(next.ok()?.position(), None),
                Err(_) => keepalive.to_owned(),
            };
            Some((Ok::<_, Infallible>(text), (follow, message)))
        },
    ))
}
