//! The changes of a table as a response that does not end: one line of JSON for each transaction.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use futures_util::stream;
use serde_json::json;
use store_core::{Follow, Followed, Schema};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::timeout;

use crate::table::AnyTable;

/// A larger transaction, such as a restore, is sent as a reset: one line could otherwise contain the whole table.
const CHANGES_MAX: usize = 1_000;
/// Interval of empty lines on an idle stream. They keep proxies from closing it, and reveal clients that are gone.
const KEEPALIVE: Duration = Duration::from_secs(15);

/// Returns the response, which holds `permit` as long as the client reads.
pub(crate) fn body<S: Schema>(
    table: Arc<dyn AnyTable<S>>,
    follow: Follow<S>,
    permit: OwnedSemaphorePermit,
) -> Body {
    Body::from_stream(stream::unfold(
        (table, follow, permit),
        |(table, mut follow, permit)| async {
            let line = match timeout(KEEPALIVE, follow.recv_async()).await {
                Ok(next) => line(&*table, &next.ok()?),
                Err(_) => String::new(),
            };
            Some((Ok::<_, Infallible>(line + "\n"), (table, follow, permit)))
        },
    ))
}

fn line<S: Schema>(table: &dyn AnyTable<S>, next: &Followed<S>) -> String {
    let position = next.position().to_string();
    match next {
        Followed::Changes(batch) if batch.events().len() <= CHANGES_MAX => {
            let changes: Vec<_> = batch
                .iter()
                .filter_map(|event| table.change(event))
                .collect();
            json!({ "position": position, "changes": changes }).to_string()
        }
        _ => json!({ "position": position, "reset": true }).to_string(),
    }
}
