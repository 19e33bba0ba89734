//! What the clients of a program's own routes see of a table.

use std::convert::Infallible;
use std::fmt;
use std::future::pending;
use std::sync::Arc;

use axum::body::Body;
use axum::http::{HeaderMap, Uri};
use axum::response::Response;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use serde::Serialize;
use store_core::offline::describe_query;
use store_core::{Kind, Query, Schema, Store};
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::changes::Stop;
use crate::encoders::{Encoders, blocking};
use crate::error::HttpError;
use crate::mirror::{Mirror, id_suffix};
use crate::output::{self, Show, json};
use crate::query::PageRequest;

/// Serves the queries of one table over HTTP, as [streams](Feed::stream) and in [pages](Feed::page).
///
/// Make it once, and give it to your handlers as their state. Clones are cheap, and keep the store open.
#[must_use]
pub struct Feed<O, S: Schema> {
    store: Store<S>,
    show: Arc<Show<O>>,
    is_mapped: bool,
    revision: Option<u64>,
    stop: Stop,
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
            show: Arc::new(|object| json(object, object)),
            is_mapped: false,
            revision: None,
            stop: pending().boxed().shared(),
            encoders: Encoders::new(),
        }
    }

    /// Sends what `show` returns in place of each object. The result must depend on the object alone. Clients still see the primary keys.
    ///
    /// A stream omits a change that leaves that result equal.
    pub fn map<T: Serialize>(mut self, show: impl Fn(&O) -> T + Send + Sync + 'static) -> Self {
        self.show = Arc::new(move |object| json(object, &show(object)));
        self.is_mapped = true;
        self
    }

    /// Lets a client that reconnects continue after its last event, on any member. By default, it gets the whole result again.
    ///
    /// An event ID has `revision` and a hash of the query's keys, and any other ID gets the whole result. So those keys may depend on the
    /// caller. **Change the revision in each release that changes a filter, [`Feed::map`], or the table's fields or format.** Do not resume
    /// if a filter or the map depends on the caller or on the time, because the ID cannot identify a closure.
    pub const fn resumable(mut self, revision: u64) -> Self {
        self.revision = Some(revision);
        self
    }

    /// Ends all streams when `signal` completes, and later ones at once. A graceful shutdown would otherwise wait for them forever.
    ///
    /// Give the shutdown a deadline, too. The server keeps the connection of a client that does not read, even after its stream has ended.
    pub fn stop_on(mut self, signal: impl Future<Output = ()> + Send + 'static) -> Self {
        self.stop = signal.boxed().shared();
        self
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
            .map(|it| id_suffix(it, &describe_query(&query)));
        let mirror = Arc::new(Mirror {
            store: self.store.clone(),
            query,
            show: Arc::clone(&self.show),
            is_mapped: self.is_mapped,
            id_suffix,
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
        let body = Body::from_stream(events.map(Ok::<_, Infallible>));
        output::stream("text/event-stream", body)
    }

    /// Serves a page of a query's result, like [`query_page`](crate::query_page).
    ///
    /// # Errors
    /// Like [`query_page`](crate::query_page).
    pub async fn page(&self, query: Query<O>, uri: &Uri) -> Result<Response, HttpError> {
        let request = PageRequest::new(&self.store, uri).await?;
        let show = Arc::clone(&self.show);
        blocking(move || request.answer(&query, &*show)).await
    }
}

impl<O, S: Schema> Clone for Feed<O, S> {
    fn clone(&self) -> Self {
        Self {
            store: self.store.clone(),
            show: Arc::clone(&self.show),
            is_mapped: self.is_mapped,
            revision: self.revision,
            stop: self.stop.clone(),
            encoders: self.encoders.clone(),
        }
    }
}

impl<O, S: Schema> fmt::Debug for Feed<O, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Feed").finish_non_exhaustive()
    }
}
