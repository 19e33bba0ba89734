//! What the clients of a program's own routes see of a table.

use std::fmt;
use std::future::pending;
use std::sync::Arc;

use axum::body::Body;
use axum::http::{HeaderMap, Uri};
use axum::response::Response;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use serde::Serialize;
use serde_json::Value;
use store_core::internal::offline::{self, describe_query, is_one_scan};
use store_core::{Kind, Object, Query, Read as _, Schema, Store};
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::changes::{Stop, either};
use crate::encoders::{Encoders, blocking};
use crate::error::HttpError;
use crate::mirror::{IsAllowed, Mirror, id_suffix};
use crate::output::{self, Show};
use crate::page_token::Seal;
use crate::query::{PageRequest, Secrecy};

/// Nobody can try all secrets of this size.
const SECRET_BYTES_MIN: usize = 16;
/// A worker of tokio writes this much JSON in a fifth of a millisecond.
const IN_PLACE_BYTES_MAX: usize = 128 << 10;

/// Serves the queries of one table over HTTP, as [streams](Feed::stream) and in [pages](Feed::page).
///
/// Make it once, and give it to your handlers as their state. Clones are cheap, and keep the store open.
#[must_use]
pub struct Feed<O, S: Schema> {
    store: Store<S>,
    show: Arc<Show<O>>,
    is_mapped: bool,
    /// Encrypts the page tokens of a mapped feed. `None` if the program has declared its keys public.
    seal: Option<Arc<Seal>>,
    shows_key: fn(&O, &str) -> bool,
    revision: Option<u64>,
    stop: Stop,
    is_allowed: Arc<IsAllowed>,
    bad_secret: Option<HttpError>,
    encoders: Encoders,
}

impl<O: Kind<S>, S: Schema> Feed<O, S> {
    /// Returns a feed that shows all fields of the objects.
    pub fn new(store: &Store<S>) -> Self
    where
        O: Serialize,
    {
        Self {
            store: store.clone(),
            show: Arc::new(output::whole),
            is_mapped: false,
            seal: Some(Seal::of_process()),
            shows_key,
            revision: None,
            stop: pending().boxed().shared(),
            is_allowed: Arc::new(|| true),
            bad_secret: None,
            encoders: Encoders::new(),
        }
    }

    /// Sends what `show` returns in place of each object. The result must depend on the object alone. Clients see only the result, also in
    /// the tokens of [pages](crate#pages-of-a-mapped-feed).
    ///
    /// A stream identifies each object by its primary key. So it fails unless the result has the key field, or the keys are
    /// [public](Feed::public_keys). It omits a change that leaves the result equal.
    pub fn map<T: Serialize>(mut self, show: impl Fn(&O) -> T + Send + Sync + 'static) -> Self {
        self.show = Arc::new(move |object| output::mapped(object, &show(object)));
        self.is_mapped = true;
        self
    }

    /// Lets all servers with this secret read each other's [encrypted page tokens](crate#pages-of-a-mapped-feed), also after a restart.
    ///
    /// If the secret has fewer than 16 bytes, this logs an error, and each page fails with it.
    pub fn page_secret(mut self, secret: impl AsRef<[u8]>) -> Self {
        let secret = secret.as_ref();
        let advice = format!(
            "the secret for page tokens needs at least {SECRET_BYTES_MIN} bytes; make one with `openssl rand -hex 32`"
        );
        self.bad_secret =
            (secret.len() < SECRET_BYTES_MIN).then(|| HttpError::bad_setting(&advice));
        self.seal = Some(Arc::new(Seal::new(secret)));
        self
    }

    /// Declares that clients may know the primary keys, and the keys of the indexes that order the pages. Streams and page tokens then
    /// contain them, even if the [map](Feed::map) leaves them out, and the tokens work on every server.
    pub fn public_keys(mut self) -> Self {
        self.seal = None;
        self
    }

    /// Lets a client that reconnects continue after its last event, on any member. By default, it gets the whole result again.
    ///
    /// An event ID has `revision`, and a hash of the program's build and of the query's keys. Any other ID gets the whole result, so those
    /// keys may depend on the caller, and a release may change a filter or the table. Change the revision if a setting changes the result.
    /// Do not resume if a filter or the map depends on the caller or on the time, because the ID cannot identify a closure.
    pub const fn resumable(mut self, revision: u64) -> Self {
        self.revision = Some(revision);
        self
    }

    /// Ends all streams when `signal` completes, and later ones at once. A graceful shutdown would otherwise wait for them forever. The signals
    /// of several calls add up.
    ///
    /// Give the shutdown a deadline, too. The server keeps the connection of a client that does not read, even after its stream has ended.
    pub fn stop_on(mut self, signal: impl Future<Output = ()> + Send + 'static) -> Self {
        self.stop = either(self.stop, signal.boxed());
        self
    }

    /// Returns a feed whose streams also end once the object with this key is deleted, or is no longer valid.
    ///
    /// A stream is authenticated only when it begins. So call this in its handler, with the object of the caller's token. The stream asks
    /// each such condition before each event, and so at least at each heartbeat. A condition may therefore depend on the time.
    pub fn while_valid<T: Kind<S>>(
        &self,
        key: &T::Key,
        is_valid: impl Fn(&T) -> bool + Send + Sync + 'static,
    ) -> Self {
        let (query, store, earlier) = (
            Query::<T>::key(key),
            self.store.clone(),
            Arc::clone(&self.is_allowed),
        );
        let holds = move || {
            store
                .try_view()
                .is_ok_and(|view| view.find(query.clone()).any(|it| is_valid(it)))
        };
        Self {
            is_allowed: Arc::new(move || earlier() && holds()),
            ..self.clone()
        }
    }

    /// Serves a query's result and then its changes, as server-sent events. [Streams](crate#streams) describes the events and the limits.
    ///
    /// The status is always 200, because any other status ends an `EventSource` for good.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    #[must_use]
    pub fn stream(&self, query: Query<O>, headers: &HeaderMap) -> Response
    where
        O::Key: Serialize,
    {
        let last_id = headers.get("last-event-id");
        let last_id = last_id.and_then(|id| Some(id.to_str().ok()?.to_owned()));
        let ((client, mut events), stop) = (mpsc::channel(1), self.stop.clone());
        let id_suffix = self
            .revision
            .map(|it| id_suffix(it, offline::build_of(&self.store), &describe_query(&query)));
        let mirror = Arc::new(Mirror {
            store: self.store.clone(),
            query,
            show: Arc::clone(&self.show),
            is_mapped: self.is_mapped,
            shows_key: (self.is_mapped && self.seal.is_some()).then_some(self.shows_key),
            is_key_shown: false.into(),
            id_suffix,
            is_allowed: Arc::clone(&self.is_allowed),
            client: client.clone(),
            began: Instant::now(),
            encoders: self.encoders.clone(),
        });
        tokio::spawn(async move {
            tokio::select! {
                biased;
                () = stop => {}
                () = client.closed() => {}
                () = mirror.run(last_id) => {}
            }
        });
        let events = stream::poll_fn(move |context| events.poll_recv(context));
        let events = stream::iter(["retry: 1000\n\n".to_owned()]).chain(events);
        let body = Body::from_stream(events.map(Ok::<_, !>));
        output::stream("text/event-stream", body)
    }

    /// Serves a page of a query's result, like [`query_page`](crate::query_page).
    ///
    /// # Errors
    /// Like [`query_page`](crate::query_page).
    pub async fn page(&self, query: Query<O>, uri: &Uri) -> Result<Response, HttpError> {
        self.bad_secret.clone().map_or(Ok(()), Err)?;
        let request = PageRequest::new(&self.store, uri).await?;
        // Changing threads takes longer than a small page. But a filter or a map may take any time.
        if !self.is_mapped
            && is_one_scan(&query)
            && let Some(page) =
                request.answer_within(IN_PLACE_BYTES_MAX, &query, &*self.show, None)?
        {
            return Ok(page);
        }
        let show = Arc::clone(&self.show);
        let seal = self.seal.clone().filter(|_| self.is_mapped);
        let shows_key = self.shows_key;
        let secrecy = seal.map(|seal| Secrecy { seal, shows_key });
        blocking(move || request.answer(&query, &*show, secrecy.as_ref())).await
    }
}

impl<O, S: Schema> Clone for Feed<O, S> {
    fn clone(&self) -> Self {
        Self {
            store: self.store.clone(),
            show: Arc::clone(&self.show),
            is_mapped: self.is_mapped,
            seal: self.seal.clone(),
            shows_key: self.shows_key,
            revision: self.revision,
            stop: self.stop.clone(),
            is_allowed: Arc::clone(&self.is_allowed),
            bad_secret: self.bad_secret.clone(),
            encoders: self.encoders.clone(),
        }
    }
}

impl<O, S: Schema> fmt::Debug for Feed<O, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Feed").finish_non_exhaustive()
    }
}

/// Whether the JSON has the object's primary key in a field of the same name.
fn shows_key<O: Object + Serialize>(object: &O, json: &str) -> bool {
    let whole = serde_json::to_value(object).unwrap_or_default();
    let shown = serde_json::from_str::<Value>(json).unwrap_or_default();
    let key = whole.get(O::KEY_FIELD);
    key.is_some() && shown.get(O::KEY_FIELD) == key
}
