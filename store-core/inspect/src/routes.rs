//! The HTTP API. It only reads, and only the page itself needs no token.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, Query, Request, State};
use axum::http::StatusCode;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, get};
use axum::{Json, Router};
use futures_util::StreamExt as _;
use prometheus_client::encoding::text::encode;
use prometheus_client::registry::Registry;
use proposer::ClusterStats;
use ring::digest::{SHA256, digest};
use serde::Deserialize;
use serde_json::{Value, json};
use store_core::{EventBatch, Position, Problem, ProblemKind, Schema, Store};
use tokio::sync::Semaphore;

use crate::bearer::bearer_token;
use crate::changes::Stop;
use crate::error::HttpError;
use crate::index::Indexes;
use crate::metrics::{Metrics, unix_seconds};
use crate::table::{AnyTable, Selection};
use crate::{changes, limits, output, page};

/// Each stream converts every change of its table, so their number bounds the cost of the page.
const STREAMS_MAX: usize = 64;

pub(crate) type Tables<S> = BTreeMap<&'static str, Arc<dyn AnyTable<S>>>;

/// Who may read the data.
#[derive(Clone)]
pub(crate) enum Access {
    Open,
    Token(Arc<str>),
    /// The token is unusable.
    Closed(HttpError),
}

struct Api<S: Schema> {
    store: Store<S>,
    tables: Tables<S>,
    indexes: Indexes,
    metrics: Metrics<S>,
    streams: Arc<Semaphore>,
    stop: Stop,
}

impl<S: Schema> Api<S> {
    fn table(&self, name: &str) -> Result<&Arc<dyn AnyTable<S>>, HttpError> {
        let unknown = || {
            HttpError::new(
                StatusCode::NOT_FOUND,
                format!("no such table; there are {:?}", self.tables.keys()),
            )
        };
        self.tables.get(name).ok_or_else(unknown)
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RowsQuery {
    key: Option<String>,
    index: Option<String>,
    value: Option<String>,
    after: Option<String>,
    limit: Option<usize>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ChangesQuery {
    after: Option<Position>,
}

pub(crate) fn router<S: Schema>(
    source: Metrics<S>,
    tables: Tables<S>,
    mut indexes: Indexes,
    readers: Access,
    stop: Stop,
) -> Router {
    indexes.restrict(|table| tables.contains_key(table));
    let api = Api {
        store: source.store.clone(),
        tables,
        indexes,
        metrics: source.clone(),
        streams: Arc::new(Semaphore::new(STREAMS_MAX)),
        stop,
    };
    Router::new()
        .route("/api/overview", get(overview))
        .route("/api/tables/{table}", get(rows))
        .route("/api/tables/{table}/changes", get(follow))
        .route("/metrics", metrics(source))
        .route_layer(from_fn_with_state(readers, guard))
        .route("/", get(page::response()))
        .with_state(Arc::new(api))
}

async fn guard(State(readers): State<Access>, request: Request, next: Next) -> Response {
    if let Access::Closed(error) = readers {
        return error.into_response();
    }
    if let Access::Token(token) = readers {
        let given = bearer_token(request.headers()).unwrap_or_default();
        // The time that it takes to compare digests says nothing about the token.
        if digest(&SHA256, given.as_bytes()).as_ref() != digest(&SHA256, token.as_bytes()).as_ref()
        {
            let text = "the token is missing or wrong; send it as `Authorization: Bearer TOKEN`";
            return HttpError::new(StatusCode::UNAUTHORIZED, text).into_response();
        }
    }
    let headers = [
        (CACHE_CONTROL, "no-store"),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    (headers, next.run(request).await).into_response()
}

async fn overview<S: Schema>(State(api): State<Arc<Api<S>>>) -> Json<Value> {
    let view = api.store.view();
    let tables = view
        .table_sizes()
        .filter(|(name, _)| view.has_state() && api.tables.contains_key(name));
    let tables = tables.map(|(name, objects)| json!({ "name": name, "objects": objects, "indexes": api.indexes.names(name) }));
    let reconcilers = api.metrics.reconcilers().into_iter().map(|(name, stats)| {
        // The keys of a table are data, and so are the errors that name them.
        let failures = stats
            .oldest_failures
            .iter()
            .filter(|_| api.tables.contains_key(stats.table));
        let failures = failures.map(|it| json!({ "key": it.key, "error": it.error }));
        json!({
            "name": name,
            "oldest_failures": failures.collect::<Value>(),
            "is_active": stats.is_active,
            "keys": stats.keys,
            "failing": stats.failing,
            "runs": stats.runs,
        })
    });
    let tasks = api.metrics.service.tasks().into_iter();
    let errors = api.metrics.service.task_errors();
    let tasks = tasks.map(|(name, stats)| {
        json!({ "name": name, "is_active": stats.is_active, "failures": stats.failures, "error": errors.get(&name) })
    });
    let (stats, problems) = (api.store.stats(), api.store.health());
    let has = |kind| problems.iter().any(|problem| problem.kind == kind);
    Json(json!({
        "version": view.version().get(),
        "has_state": view.has_state(),
        "watches": stats.watches,
        "state_bytes": stats.state_bytes,
        "quota": stats.quota,
        "is_flush_overdue": has(ProblemKind::DiskHangs),
        "is_checkpoint_failing": has(ProblemKind::CheckpointFailing),
        "problems": problems.chunk_by(|one, next| one.kind == next.kind).map(public).collect::<Value>(),
        "tables": tables.collect::<Value>(),
        "reconcilers": reconcilers.collect::<Value>(),
        "tasks": tasks.collect::<Value>(),
        "cluster": api.store.cluster().map(|members| cluster(&members.stats())),
    }))
}

/// Describes problems of one kind without their details, which may name an object of a table that is not shown.
fn public(problems: &[Problem]) -> Value {
    let kind = problems[0].kind;
    json!({ "kind": kind.name(), "severity": kind.severity().name(), "text": kind.public_text(), "advice": kind.advice() })
}

/// IDs are text, because many JSON programs round large numbers.
fn cluster(stats: &ClusterStats) -> Value {
    let members = stats.members.iter().map(|member| {
        json!({
            "id": member.id.to_string(),
            "address": member.address,
            "is_voter": member.is_voter,
            "is_leader": member.is_leader,
            "is_in_contact": member.is_in_contact,
            "lag": member.lag,
            "differing_tables": member.differing_tables,
            "is_flush_overdue": member.is_flush_overdue,
        })
    });
    json!({
        "id": stats.id.to_string(),
        "term": stats.term.get(),
        "elections": stats.elections,
        "certificate_expiry": stats.certificate_expiry.map(unix_seconds),
        "members": members.collect::<Value>(),
    })
}

async fn rows<S: Schema>(
    State(api): State<Arc<Api<S>>>,
    Path(name): Path<String>,
    Query(query): Query<RowsQuery>,
) -> Result<Json<Value>, HttpError> {
    let limit = limits::rows(query.limit)?;
    let filter = query.index.as_deref().zip(query.value.as_deref());
    if query.index.is_some() != query.value.is_some() {
        return Err(HttpError::bad_request("give `index` and `value` together"));
    }
    let selection = match (&query.key, filter, query.after.as_deref()) {
        (None, filter, after) => Selection::Page { filter, after },
        (Some(key), None, None) => Selection::Key(key),
        (Some(_), ..) => {
            return Err(HttpError::bad_request(
                "give either `key`, or `index` and `after`",
            ));
        }
    };
    let (table, view) = (api.table(&name)?, api.store.view());
    limits::require_state(&view)?;
    table
        .page(&view, &api.indexes, selection, limit)
        .map(Json)
        .map_err(HttpError::bad_request)
}

async fn follow<S: Schema>(
    State(api): State<Arc<Api<S>>>,
    Path(name): Path<String>,
    Query(query): Query<ChangesQuery>,
) -> Result<Response, HttpError> {
    let table = Arc::clone(api.table(&name)?);
    let permit = Arc::clone(&api.streams).try_acquire_owned().map_err(|_| {
        HttpError::new(
            StatusCode::TOO_MANY_REQUESTS,
            format!("{STREAMS_MAX} streams of changes are open; close one first"),
        )
    })?;
    let follow = api.store.follow(table.watch()).after(query.after);
    let body = changes::body(follow, move |position, batch| {
        // The response holds the permit as long as the client reads.
        let _permit = &permit;
        format!("{}\n", line(&*table, position, batch))
    });
    let lines = body.into_data_stream().take_until(api.stop.clone());
    Ok(output::stream(
        "application/x-ndjson",
        Body::from_stream(lines),
    ))
}

fn line<S: Schema>(
    table: &dyn AnyTable<S>,
    position: Position,
    batch: Option<&EventBatch<S>>,
) -> Value {
    let Some(batch) = batch else {
        return json!({ "position": position, "reset": true });
    };
    let changes = batch.iter().filter_map(|event| table.change(event));
    json!({ "position": position, "changes": changes.collect::<Value>() })
}

/// Returns the handler of `/metrics`.
pub(crate) fn metrics<S: Schema, T>(source: Metrics<S>) -> MethodRouter<T> {
    let mut registry = Registry::default();
    registry.register_collector(Box::new(source));
    get(scrape).with_state(Arc::new(registry))
}

async fn scrape(State(registry): State<Arc<Registry>>) -> Result<Response, StatusCode> {
    let mut text = String::new();
    encode(&mut text, &registry).map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)?;
    let kind = "application/openmetrics-text; version=1.0.0; charset=utf-8";
    Ok(([(CONTENT_TYPE, kind)], text).into_response())
}
