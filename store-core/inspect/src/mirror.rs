//! The task that sends the events of one [`Feed::stream`](crate::Feed::stream).
//!
//! A server does not poll the body of a client that stops reading. So a task holds the snapshot and the watch, and the body only one event.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::http::StatusCode;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::digest::{SHA256, digest};
use serde::Serialize;
use serde_json::json;
use store_core::{
    EventBatch, Followed, Kind, Position, Query, Read as _, ResultChange, Schema, Snapshot, Store,
    ViewError, Watch,
};
use store_service::internal::check_finite;
use tokio::sync::mpsc::Sender;
use tokio::time::{Instant, sleep, timeout};

use crate::changes::{CHECK_TIME, Check, Item, Source};
use crate::encoders::Encoders;
use crate::error::{FAILED, HttpError};
use crate::key_text::KeyText;
use crate::limits::{PAGE_BYTES, ROWS_MAX};
use crate::output::{Show, no_json_form, one_line};

/// A portion of the result takes no further object once its JSON has this size.
const PORTION_BYTES: usize = 128 << 10;
/// How long an event waits for a client that does not read.
const SEND_TIME: Duration = Duration::from_secs(30);
/// Within a result, an event also waits this long for each byte before it, because buffers may hold those: a link of 4 kB/s makes progress.
const SEND_TIME_PER_BYTE: Duration = Duration::from_micros(250);
/// The limit of that sum, because the stream holds a snapshot meanwhile.
const SEND_TIME_MAX: Duration = Duration::from_mins(5);
/// A transaction with at most this many changes and bytes is encoded by the stream's task, which is faster than waking another thread.
const SMALL: (usize, usize) = (32, 16 << 10);
/// The pause after a failed read. Some logs refuse reads during an election instead of delaying them.
const READ_PAUSE: Duration = Duration::from_millis(200);

const HIDDEN_KEY: &str = "a stream identifies each object by its primary key, which the map of this feed hides; keep the key field in the \
    map, or call `Feed::public_keys` if clients may know the keys";

/// Whether the caller may still read.
pub(crate) type IsAllowed = dyn Fn() -> bool + Send + Sync;

pub(crate) struct Mirror<O, S: Schema> {
    pub(crate) store: Store<S>,
    pub(crate) query: Query<O>,
    pub(crate) show: Arc<Show<O>>,
    /// Whether `show` may hide fields.
    pub(crate) is_mapped: bool,
    /// Whether the JSON of an object shows its primary key. `None` if the keys are public anyway.
    pub(crate) shows_key: Option<fn(&O, &str) -> bool>,
    /// Set once an object has passed that check. Checking each one would take longer than sending it.
    pub(crate) is_key_shown: AtomicBool,
    /// What follows the position in an event ID, if the feed is resumable.
    pub(crate) id_suffix: Option<String>,
    pub(crate) is_allowed: Arc<IsAllowed>,
    pub(crate) client: Sender<String>,
    /// When the request arrived.
    pub(crate) began: Instant,
    pub(crate) encoders: Encoders,
}

/// Why a stream ends.
enum End {
    Unread,
    Revoked,
    Unavailable,
    /// The store has taken back the snapshot of a result.
    Lagged,
    /// A mistake of the program.
    Failed(HttpError),
}

impl<O: Kind<S, Key: Serialize>, S: Schema> Mirror<O, S> {
    pub(crate) async fn run(self: Arc<Self>, last_id: Option<String>) {
        let error = match self.follow(last_id).await {
            Err(End::Unread | End::Revoked) => return,
            Ok(()) | Err(End::Unavailable) => HttpError::unavailable(),
            Err(End::Lagged) => HttpError::new(
                StatusCode::SERVICE_UNAVAILABLE,
                "the store has changed too much while the result was sent: connect again, and read faster",
            ),
            Err(End::Failed(error)) => {
                tracing::warn!(table = O::TABLE, "cannot stream a query: {error}");
                error
            }
        };
        let data = json!({ "type": "error", "message": error.to_string() });
        // The stream ends either way.
        let _ = self
            .client
            .send_timeout(format!("data: {data}\n\n"), SEND_TIME)
            .await;
    }

    async fn follow(self: &Arc<Self>, last_id: Option<String>) -> Result<(), End> {
        // After this read, the member has everything that the client has seen elsewhere.
        let latest = timeout(CHECK_TIME, read_latest(self.store.clone())).await;
        let latest = latest.map_err(|_| End::Unavailable)?;
        let latest = latest.map_err(|error| End::Failed(error.into()))?;
        let after = last_id.and_then(|id| self.position_of(&id));
        let after = after.filter(|at| at.epoch == latest.epoch && at.version <= latest.version);
        let follow = || self.store.follow(Watch::query(self.query.clone()));
        let store = self.store.clone();
        let mut source = Source::new(follow().after(after), Duration::ZERO, move || {
            let latest = read_latest(store.clone());
            async { Some(Check::Latest(latest.await.ok()?.version)) }
        });
        while let Some(item) = source.next().await {
            let mut patience = SEND_TIME;
            let fields = match item {
                Item::Heartbeat(checked) => {
                    let elapsed = (checked - self.began).as_millis();
                    format!(r#""type":"heartbeat","elapsed_ms":{elapsed}"#)
                }
                Item::Followed(Followed::Snapshot(view)) => {
                    patience = self.send_result(view).await?;
                    r#""type":"complete""#.to_owned()
                }
                Item::Followed(Followed::Changes(batch)) => {
                    // An object without a JSON form may be corrected by now. A client that resumes would meet it at each attempt, so
                    // the newest result decides whether the stream fails.
                    let Ok(Some(changes)) = self.encode(batch).await else {
                        source.restart(follow());
                        continue;
                    };
                    if self.is_mapped && changes.is_empty() {
                        continue;
                    }
                    format!(r#""type":"changes","changes":[{changes}]"#)
                }
            };
            let position = source.position.expect("all these items have a position");
            let id = self
                .id_suffix
                .as_ref()
                .map(|suffix| format!("id: {position}{suffix}\n"));
            let id = id.unwrap_or_default();
            self.send(
                format!("{id}data: {{{fields},\"position\":\"{position}\"}}\n\n"),
                patience,
            )
            .await?;
        }
        Ok(())
    }

    /// Returns the position in an event ID of this revision and query.
    fn position_of(&self, id: &str) -> Option<Position> {
        id.strip_suffix(self.id_suffix.as_ref()?)?.parse().ok()
    }

    /// Returns how long the next event may wait.
    async fn send_result(self: &Arc<Self>, view: Snapshot<S>) -> Result<Duration, End> {
        let mut patience = SEND_TIME;
        let (version, page, next) = (view.version(), VecDeque::new(), None);
        let mut loan = self.store.lend(version, Rest { view, page, next });
        // The empty ID keeps a client from resuming with a part of the result.
        self.send("id:\ndata: {\"type\":\"reset\"}\n\n".to_owned(), patience)
            .await?;
        loop {
            let mirror = Arc::clone(self);
            let next = self.encoders.run(move || {
                let portion = loan.with(|rest| mirror.portion(rest)).transpose()?;
                Ok((portion, loan))
            });
            let portion;
            (portion, loan) = next.await.map_err(End::Failed)?;
            let (changes, is_last) = portion.ok_or(End::Lagged)?;
            self.send(
                format!("data: {{\"type\":\"portion\",\"changes\":[{changes}]}}\n\n"),
                patience,
            )
            .await?;
            let bytes = u32::try_from(changes.len()).unwrap_or(u32::MAX);
            patience = SEND_TIME_MAX.min(patience + SEND_TIME_PER_BYTE * bytes);
            if is_last {
                return Ok(patience);
            }
        }
    }

    /// Returns the next changes of a result, and whether they are the last.
    fn portion(&self, rest: &mut Rest<O, S>) -> Result<(String, bool), HttpError> {
        if rest.page.is_empty() {
            let (query, after) = (self.query.clone(), rest.next.as_deref());
            let page = rest.view.page_by_index(query, ROWS_MAX, after)?;
            (rest.page, rest.next) = (page.objects.into(), page.next);
        }
        let mut list = String::new();
        while list.len() < PORTION_BYTES
            && let Some(object) = rest.page.pop_front()
        {
            add(
                &mut list,
                &self.key_text(&object)?,
                Some(&(self.show)(&object)?),
            );
        }
        Ok((list, rest.page.is_empty() && rest.next.is_none()))
    }

    async fn encode(self: &Arc<Self>, batch: EventBatch<S>) -> Result<Option<String>, HttpError> {
        let objects = batch.iter().filter_map(|event| event.object().of::<O>());
        if batch.events().len() <= SMALL.0
            && objects.map(|object| object.encoded_len()).sum::<usize>() <= SMALL.1
        {
            return self.changes(&batch);
        }
        let mirror = Arc::clone(self);
        self.encoders.run(move || mirror.changes(&batch)).await
    }

    /// Returns `None` if the whole result must take the place of the transaction.
    fn changes(&self, batch: &EventBatch<S>) -> Result<Option<String>, HttpError> {
        let mut list = String::new();
        for change in batch.results(&self.query) {
            match change {
                _ if list.len() > PAGE_BYTES => return Ok(None),
                ResultChange::Entered(new) => {
                    add(&mut list, &self.key_text(new)?, Some(&(self.show)(new)?));
                }
                ResultChange::Changed { old, new } => {
                    // Equal keys can have different texts, such as one instant in two time zones.
                    let old_key = self.key_text(old)?;
                    let new_key = self.key_text(new)?;
                    let json = (self.show)(new)?;
                    if old_key != new_key {
                        add(&mut list, &old_key, None);
                    } else if self.is_mapped && (self.show)(old).is_ok_and(|it| it == json) {
                        continue;
                    }
                    add(&mut list, &new_key, Some(&json));
                }
                ResultChange::Left { old, new } => match old.or(new) {
                    Some(object) => add(&mut list, &self.key_text(object)?, None),
                    None => return Ok(None),
                },
            }
        }
        Ok(Some(list))
    }

    /// Returns the key by which the client identifies an object. Fails if the map hides it.
    fn key_text(&self, object: &O) -> Result<KeyText, HttpError> {
        if let Some(shows_key) = self.shows_key
            && !self.is_key_shown.load(Ordering::Relaxed)
        {
            if !shows_key(object, &(self.show)(object)?) {
                return Err(HttpError::coded(
                    StatusCode::INTERNAL_SERVER_ERROR,
                    FAILED,
                    HIDDEN_KEY,
                ));
            }
            self.is_key_shown.store(true, Ordering::Relaxed);
        }
        check_finite::<serde_json::Error>(object.key()).map_err(no_json_form::<O>)?;
        Ok(KeyText::of(object.key()))
    }

    async fn send(&self, event: String, patience: Duration) -> Result<(), End> {
        let room = timeout(patience, self.client.reserve()).await;
        let room = room.ok().and_then(Result::ok).ok_or(End::Unread)?;
        // After the wait, and on a state that is at least as new as the event.
        if !(self.is_allowed)() {
            return Err(End::Revoked);
        }
        room.send(event);
        Ok(())
    }
}

/// Adds a put to a list of changes, or a delete if there is no object.
fn add(list: &mut String, key: &KeyText, json: Option<&str>) {
    let comma = if list.is_empty() { "" } else { "," };
    let text = json!(key.text).to_string();
    let Some(json) = json else {
        return list.extend([comma, r#"{"delete":"#, &text, "}"]);
    };
    let mark = if key.is_ambiguous_string() {
        r#","is_string":true"#
    } else {
        ""
    };
    list.extend([
        comma,
        r#"{"put":"#,
        &text,
        mark,
        r#","object":"#,
        &one_line(json),
        "}",
    ]);
}

/// Returns the end of the event IDs of a query. `keys` identifies that query.
pub(crate) fn id_suffix(revision: u64, build: u64, keys: &[u8]) -> String {
    let hash = digest(&SHA256, &[&build.to_le_bytes(), keys].concat());
    format!(
        "/{revision}/{}",
        URL_SAFE_NO_PAD.encode(&hash.as_ref()[..9])
    )
}

/// The part of a result that is not sent yet.
struct Rest<O, S: Schema> {
    view: Snapshot<S>,
    page: VecDeque<Arc<O>>,
    next: Option<String>,
}

/// Repeats a linearizable read until it succeeds. Fails only on a read replica.
async fn read_latest<S: Schema>(store: Store<S>) -> Result<Position, ViewError> {
    loop {
        match store.view_latest().await {
            Ok(view) => return Ok(view.position()),
            Err(error) if error.is_read_replica => return Err(error),
            Err(_) => sleep(READ_PAUSE).await,
        }
    }
}
