//! What a program shows of its store, and to whom.

use std::fmt;
use std::future::pending;
use std::marker::PhantomData;
use std::sync::Arc;

use axum::Router;
use futures_util::FutureExt as _;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use store_core::__private::TypeVisitor as _;
use store_core::{Index, Key, Kind, Schema, Store};
use store_service::{Commands, ContextCommand, Receipt, ReconcilerStatus, Service};

use crate::changes::{Stop, either};
use crate::error::HttpError;
use crate::index::Indexes;
use crate::json::to_value_or_error;
use crate::key_text::key_text;
use crate::metrics::Metrics;
use crate::probes::probes;
use crate::routes::{self, Access, Tables};
use crate::table::{Table, parse};

/// Builds the page and its read-only API. They show only the tables that you add.
///
/// You must choose who may read them, with [`token`](Self::token) or [`without_token`](Self::without_token). This does not compile:
///
/// ```compile_fail,E0277
/// fn routes<S: store_core::Schema>(store: &store_core::Store<S>) -> axum::Router {
///     store_inspect::Inspector::new(store).router()
/// }
/// ```
#[must_use = "call `router`, and serve that"]
pub struct Inspector<S: Schema, A = AccessUnchosen> {
    metrics: Metrics<S>,
    tables: Tables<S>,
    indexes: Indexes,
    readers: Access,
    stop: Stop,
    access: PhantomData<A>,
}

/// Marks an [`Inspector`] before the call of `token` or `without_token`.
#[derive(Debug)]
pub enum AccessUnchosen {}

/// Marks an [`Inspector`] after the call of `token` or `without_token`.
#[derive(Debug)]
pub enum AccessChosen {}

/// The condition of [`Inspector::router`]: the program has chosen who may read the data.
#[diagnostic::on_unimplemented(
    message = "the inspector needs a token, because it shows the objects of your tables",
    label = "call `.token(TOKEN)` before this",
    note = "call `.without_token()` instead if everyone who reaches the port may read those objects"
)]
pub trait HasAccess {}

impl HasAccess for AccessChosen {}

impl<S: Schema> Inspector<S> {
    /// Shows the statistics of a store, and the members of its cluster. The router keeps the store open.
    pub fn new(store: &Store<S>) -> Self {
        Self {
            metrics: Metrics::new(store),
            tables: Tables::new(),
            indexes: Indexes::default(),
            readers: Access::Open,
            stop: pending().boxed().shared(),
            access: PhantomData,
        }
    }
}

impl<S: Schema, A> Inspector<S, A> {
    /// Shows a table with all its fields. If it has `#[derive(Object)]`, this also adds each [index](Self::index) whose keys are `Clone`
    /// and have serde's traits.
    pub fn table<O>(self) -> Self
    where
        O: Kind<S, Key: Serialize + ToOwned<Owned: DeserializeOwned>> + Serialize,
    {
        let mut inspector = self.table_with(|object: &O| to_value_or_error(object));
        O::visit_type(&mut inspector.indexes);
        inspector
    }

    /// Shows a table. Of each object, only the key, the version and what `show` returns leave the program.
    pub fn table_with<O>(self, show: impl Fn(&O) -> Value + Send + Sync + 'static) -> Self
    where
        O: Kind<S, Key: Serialize + ToOwned<Owned: DeserializeOwned>>,
    {
        self.add(Table {
            parse: Box::new(parse::<O>),
            key_text,
            show: Box::new(show),
        })
    }

    /// Like [`Inspector::table_with`], for a key that wraps `str` and does not implement the traits of serde.
    pub fn table_with_text_keys<O>(
        self,
        wrap: fn(&str) -> &O::Key,
        show: impl Fn(&O) -> Value + Send + Sync + 'static,
    ) -> Self
    where
        O: Kind<S, Key: fmt::Display>,
    {
        self.add(Table::<O> {
            parse: Box::new(move |text, query| Ok(query(wrap(text)))),
            key_text: ToString::to_string,
            show: Box::new(show),
        })
    }

    /// Lets readers filter a shown table by one of its indexes. If the index is a reference to another shown table, the page links it in
    /// both directions. So its keys are no longer hidden, even if `table_with` leaves them out.
    pub fn index<O: Kind<S>, K>(mut self, index: Index<O, K>) -> Self
    where
        K: Key + Serialize + ToOwned<Owned: DeserializeOwned> + ?Sized + 'static,
    {
        self.indexes.index(index);
        self
    }

    /// Adds the store's commands to the metrics.
    pub fn commands<C: ContextCommand<Schema = S>>(mut self, commands: &Commands<C>) -> Self
    where
        Receipt: Kind<S>,
    {
        self.metrics = self.metrics.commands(commands);
        self
    }

    /// Shows the reconcilers and tasks of a service, also those that it gets later, and ends the page's streams at its shutdown.
    pub fn service(mut self, service: &Service<S>) -> Self {
        self.metrics = self.metrics.service(service);
        self.stop_on(service.shutdown().begun())
    }

    /// Shows the statistics of a reconciler that runs outside of a service.
    pub fn reconciler(mut self, name: &'static str, status: ReconcilerStatus) -> Self {
        self.metrics = self.metrics.reconciler(name, status);
        self
    }

    /// Requires `Authorization: Bearer TOKEN` for all data. The page takes the token from its address, `#token=TOKEN`, or asks for it.
    ///
    /// Spaces and line breaks around the token do not count. If it is empty, or has anything but visible ASCII characters, this logs an
    /// error, and each request for data fails with it.
    pub fn token(self, token: &str) -> Inspector<S, AccessChosen> {
        let token = token.trim_ascii();
        if token.is_empty() || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
            let advice = "the inspector's token must have one or more visible ASCII characters; correct it, and restart the service";
            return self.with_access(Access::Closed(HttpError::bad_setting(advice)));
        }
        self.with_access(Access::Token(token.into()))
    }

    /// Lets everyone who reaches the routes read all that they show. Use it on a private port, or behind your own authentication.
    pub fn without_token(self) -> Inspector<S, AccessChosen> {
        self.with_access(Access::Open)
    }

    /// Ends the page's streams when `signal` completes, like [`Feed::stop_on`](crate::Feed::stop_on).
    pub fn stop_on(mut self, signal: impl Future<Output = ()> + Send + 'static) -> Self {
        self.stop = either(self.stop, signal.boxed());
        self
    }

    /// Returns the routes. Serve them, merge them into yours, or put them under any path with `Router::nest_service`. With
    /// `Router::nest`, axum does not find the page if its address ends with a slash.
    pub fn router(self) -> Router
    where
        A: HasAccess,
    {
        routes::router(
            self.metrics,
            self.tables,
            self.indexes,
            self.readers,
            self.stop,
        )
    }

    /// Returns the [`probes`] and `/metrics`, with the commands and reconcilers that you have added so far. These routes show no objects
    /// and need no token, so they suit a port that the whole network can reach.
    pub fn monitoring(&self) -> Router {
        probes(&self.metrics.store).route("/metrics", routes::metrics(self.metrics.clone()))
    }

    fn with_access(self, readers: Access) -> Inspector<S, AccessChosen> {
        Inspector {
            metrics: self.metrics,
            tables: self.tables,
            indexes: self.indexes,
            readers,
            stop: self.stop,
            access: PhantomData,
        }
    }

    fn add<O: Kind<S>>(mut self, table: Table<O>) -> Self {
        if self.tables.insert(O::TABLE, Arc::new(table)).is_some() {
            self.indexes.remove(O::TABLE);
        }
        self
    }
}

/// Shows no token.
impl<S: Schema, A> fmt::Debug for Inspector<S, A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Inspector")
            .field("tables", &self.tables.keys())
            .finish_non_exhaustive()
    }
}
