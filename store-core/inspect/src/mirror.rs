//! The task that sends the events of one [`Feed::stream`](crate::Feed::stream).
//!
//! A server does not poll the body of a client that stops reading. So a task holds the snapshot and the watch, and the body only one event.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use serde::Serialize;
use serde_json::json;
use store_core::{
    EventBatch, Followed, Kind, Position, Query, Read as _, ResultChange, Schema, Snapshot, Store,
    Watch,
};
use tokio::sync::mpsc::Sender;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use crate::changes::{CHECK_TIME, Check, Item, Source};
use crate::error::HttpError;
use crate::limits::{PAGE_BYTES, ROWS_MAX};
use crate::output::{Show, one_line};
use crate::table::key_text;

/// A portion of the result takes no further object once its JSON has this size.
const PORTION_BYTES: usize = 128 << 10;
/// How long an event waits for a client that does not read.
const SEND_TIME: Duration = Duration::from_secs(30);
/// The pause after a failed read. Some logs refuse reads during an election instead of delaying them.
const READ_PAUSE: Duration = Duration::from_millis(200);

pub(crate) struct Mirror<O, S: Schema> {
    pub(crate) store: Store<S>,
    pub(crate) query: Query<O>,
    pub(crate) show: Arc<Show<O>>,
    pub(crate) revision: Option<u64>,
    pub(crate) client: Sender<String>,
}

/// Why a stream ends.
enum End {
    Unread,
    Unavailable,
    /// A mistake of the program.
    Failed(HttpError),
}

impl<O: Kind<S, Key: Serialize>, S: Schema> Mirror<O, S> {
    pub(crate) async fn run(self: Arc<Self>, last_id: Option<String>) {
        let error = match self.follow(last_id).await {
            Err(End::Unread) => return,
            Ok(()) | Err(End::Unavailable) => HttpError::unavailable(),
            Err(End::Failed(error)) => {
                tracing::warn!(table = O::TABLE, "cannot stream a query: {error}");
                error
            }
        };
        let data = json!({ "type": "error", "message": error.to_string() });
        // The stream ends either way.
        let _ = self.send(format!("data: {data}\n\n")).await;
    }

    async fn follow(self: &Arc<Self>, last_id: Option<String>) -> Result<(), End> {
        // After this read, the member has everything that the client has seen elsewhere.
        let latest = timeout(CHECK_TIME, read_latest(self.store.clone())).await;
        let latest = latest.map_err(|_| End::Unavailable)?;
        let after = last_id.and_then(|id| self.position_of(&id));
        let after = after.filter(|at| at.epoch == latest.epoch && at.version <= latest.version);
        let follow = || self.store.follow(Watch::query(self.query.clone()));
        let store = self.store.clone();
        let mut source = Source::new(follow().after(after), Duration::ZERO, move || {
            let latest = read_latest(store.clone());
            async { Some(Check::Latest(latest.await.version)) }
        });
        while let Some(item) = source.next().await {
            let fields = match item {
                Item::Heartbeat => r#""type":"heartbeat""#.to_owned(),
                Item::Followed(Followed::Snapshot(view)) => {
                    self.send_result(view).await?;
                    r#""type":"complete""#.to_owned()
                }
                Item::Followed(Followed::Changes(batch)) => {
                    let Some(changes) = self.changes(&batch).map_err(End::Failed)? else {
                        source.restart(follow());
                        continue;
                    };
                    format!(r#""type":"changes","changes":[{changes}]"#)
                }
            };
            let position = source.position.expect("all these items have a position");
            let id = self
                .revision
                .map(|revision| format!("id: {position}/{revision}\n"));
            let id = id.unwrap_or_default();
            self.send(format!(
                "{id}data: {{{fields},\"position\":\"{position}\"}}\n\n"
            ))
            .await?;
        }
        Ok(())
    }

    /// Returns the position in an event ID of this revision.
    fn position_of(&self, id: &str) -> Option<Position> {
        id.strip_suffix(&format!("/{}", self.revision?))?
            .parse()
            .ok()
    }

    async fn send_result(self: &Arc<Self>, view: Snapshot<S>) -> Result<(), End> {
        // The empty ID keeps a client from resuming with a part of the result.
        self.send("id:\ndata: {\"type\":\"reset\"}\n\n".to_owned())
            .await?;
        let mut rest = Rest {
            view,
            page: VecDeque::new(),
            next: None,
        };
        loop {
            let mirror = Arc::clone(self);
            let portion = blocking(move || Ok((mirror.portion(&mut rest)?, rest)));
            let changes;
            (changes, rest) = portion.await.map_err(End::Failed)?;
            self.send(format!(
                "data: {{\"type\":\"portion\",\"changes\":[{changes}]}}\n\n"
            ))
            .await?;
            if rest.page.is_empty() && rest.next.is_none() {
                return Ok(());
            }
        }
    }

    fn portion(&self, rest: &mut Rest<O, S>) -> Result<String, HttpError> {
        if rest.page.is_empty() {
            let (query, after) = (self.query.clone(), rest.next.as_deref());
            let page = rest.view.page_by_index(query, ROWS_MAX, after)?;
            (rest.page, rest.next) = (page.objects.into(), page.next);
        }
        let mut list = String::new();
        while list.len() < PORTION_BYTES
            && let Some(object) = rest.page.pop_front()
        {
            self.add(&mut list, object.key(), Some(&object))?;
        }
        Ok(list)
    }

    /// Returns `None` if the whole result must take the place of the transaction.
    fn changes(&self, batch: &EventBatch<S>) -> Result<Option<String>, HttpError> {
        let mut list = String::new();
        for change in batch.results(&self.query) {
            match change {
                _ if list.len() > PAGE_BYTES => return Ok(None),
                ResultChange::Entered(new) | ResultChange::Changed { new, .. } => {
                    self.add(&mut list, new.key(), Some(new))?;
                }
                ResultChange::Left { old, new } => match old.or(new) {
                    Some(object) => self.add(&mut list, object.key(), None)?,
                    None => return Ok(None),
                },
            }
        }
        Ok(Some(list))
    }

    /// Adds a put to a list of changes, or a delete if there is no object.
    fn add(&self, list: &mut String, key: &O::Key, object: Option<&O>) -> Result<(), HttpError> {
        let comma = if list.is_empty() { "" } else { "," };
        let key = json!(key_text(key)).to_string();
        match object.map(&*self.show).transpose()? {
            Some(json) => list.extend([
                comma,
                r#"{"put":"#,
                &key,
                r#","object":"#,
                &one_line(&json),
                "}",
            ]),
            None => list.extend([comma, r#"{"delete":"#, &key, "}"]),
        }
        Ok(())
    }

    async fn send(&self, event: String) -> Result<(), End> {
        let sent = self.client.send_timeout(event, SEND_TIME).await;
        sent.map_err(|_| End::Unread)
    }
}

/// The part of a result that is not sent yet.
struct Rest<O, S: Schema> {
    view: Snapshot<S>,
    page: VecDeque<Arc<O>>,
    next: Option<String>,
}

/// Repeats a linearizable read until it succeeds.
async fn read_latest<S: Schema>(store: Store<S>) -> Position {
    loop {
        match store.view_latest().await {
            Ok(view) => return view.position(),
            Err(_) => sleep(READ_PAUSE).await,
        }
    }
}

/// Runs a scan outside of tokio's workers, because a filter may read a whole table for one page.
pub(crate) async fn blocking<T: Send + 'static>(
    scan: impl FnOnce() -> Result<T, HttpError> + Send + 'static,
) -> Result<T, HttpError> {
    let failed = |_| HttpError::new(StatusCode::INTERNAL_SERVER_ERROR, "the query has panicked");
    spawn_blocking(scan).await.map_err(failed)?
}
