//! The service of one member: its HTTP routes, and the work that it does while it leads.
//!
//! | request | meaning |
//! |---|---|
//! | `POST /TENANT/requests/ID` with `"open"` or `"close"` | creates a tenant, or deletes it with all its jobs |
//! | the same with `{"submit": {"payload": "mail", "priority": 5, "delay": 0}}` | adds a job |
//! | the same with `{"claim": {"timeout": 60}}` | returns the most urgent job that is ready, or `null`, and hides it for 60 seconds |
//! | the same with `{"finish": {"id": 7, "attempt": 1}}` | ends a job; it expires an hour later |
//! | `GET /TENANT/jobs?after=TOKEN` | returns a page of jobs |
//! | `GET /TENANT/events` | sends the tenant's jobs and then their changes, as server-sent events |
//! | `GET /ready` | returns status 200 once this member has a state |
//! | `GET /metrics` | returns the metrics of the store, the cluster and the commands |

use std::time::Duration;

use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{IntoResponse, Response, Result};
use axum::routing::{get, post};
use axum::{Json, Router};
use statehouse::inspect::{Feed, HttpError, serve_command};
use statehouse::prelude::*;
use statehouse::service::{Service, expire};

use crate::queue::{Action, Job, Request, Stage, Tables, Tenant};

/// Starts the background work, and returns the routes.
pub(crate) fn start(store: &Store<Tables>, service: &mut Service<Tables>) -> Router {
    let hidden = Reconciler::new(store, Job::BY_READY_AT.all());
    let closed = Reconciler::new(store, Tenant::BY_IS_CLOSED.eq(&true));
    service.reconcile("wake", hidden, wake);
    service.reconcile("purge", closed, purge);
    // No client renews a job, so its expiry needs no grace.
    let expiry = expire::<Job, _>(store);
    service.task("expiry", async { Err(expiry.await.into()) });

    let commands = Commands::new(store);
    let inspector = Inspector::new(store).commands(&commands).service(service);
    Router::new()
        .route("/{tenant}/requests/{id}", post(send).with_state(commands))
        .route("/{tenant}/jobs", get(list))
        .route("/{tenant}/events", get(events).with_state(Feed::new(store)))
        .route("/ready", get(ready))
        .with_state(store.clone())
        .merge(inspector.without_token().router())
}

/// Makes a job ready when its delay or its claim has ended.
async fn wake(store: Store<Tables>, item: Item<Job>) -> Result<Next, Failure> {
    let (id, ready_at) = (item.object.id, item.object.ready_at);
    match ready_at {
        _ if item.is_gone => return Ok(Next::Done),
        Some(time) if store.now() < time => return Ok(Next::At(time)),
        _ => {}
    }
    let ready = |job: &mut Job| (job.stage, job.ready_at) = (Stage::Queued, None);
    let woken = store.update_async(|tx| match tx.get::<Job>(&id) {
        Some(job) if job.ready_at == ready_at => tx.modify::<Job>(&id, ready).map(drop),
        _ => Ok(()),
    });
    Ok(woken.await.map(|_| Next::Done)?)
}

/// Deletes the jobs of a closed tenant, a portion in each run, and then the tenant.
async fn purge(store: Store<Tables>, item: Item<Tenant>) -> Result<Next, Failure> {
    let name = &item.object.name;
    let next = store.update_async(|tx| {
        if !tx.get::<Tenant>(name).is_some_and(|now| now.is_closed) {
            Ok(Next::Done)
        } else if tx.delete_portion(Job::BY_TENANT.eq(name))?.more {
            Ok(Next::After(Duration::ZERO))
        } else {
            tx.delete::<Tenant>(name).map(|_| Next::Done)
        }
    });
    Ok(next.await?.value)
}

/// `POST /TENANT/requests/ID` applies an action once, however often and wherever the client sends it.
async fn send(
    State(commands): State<Commands<Request>>,
    Path((tenant, id)): Path<(String, String)>,
    headers: HeaderMap,
    Json(action): Json<Action>,
) -> Result<Response, HttpError> {
    // With the tenant in front, no tenant can use up or repeat the IDs of another.
    let id: RequestId = format!("{tenant:?}{id}").parse()?;
    Ok(serve_command(&commands, &id, &Request(tenant, action), &headers).await)
}

/// `GET /ready` fails on a member that has no state yet, so that a load balancer sends it no clients.
async fn ready(State(store): State<Store<Tables>>) -> Result<()> {
    let has_state = store.view().has_state().then_some(());
    Ok(has_state.ok_or(StatusCode::SERVICE_UNAVAILABLE)?)
}

/// `GET /TENANT/jobs?after=TOKEN` returns a page of jobs. Any member takes the token, whatever was written meanwhile.
async fn list(
    State(store): State<Store<Tables>>,
    Path(tenant): Path<String>,
    uri: Uri,
) -> Result<Response> {
    let page = Feed::new(&store)
        .page(Job::BY_TENANT.eq(&tenant), &uri)
        .await?;
    // After the page, this member's state is up to date.
    let view = store.view();
    view.get::<Tenant>(&tenant).ok_or(StatusCode::NOT_FOUND)?;
    Ok(page)
}

/// `GET /TENANT/events` sends a tenant's jobs, and then their changes.
async fn events(
    State(jobs): State<Feed<Job, Tables>>,
    Path(tenant): Path<String>,
    headers: HeaderMap,
) -> impl IntoResponse {
    jobs.stream(Job::BY_TENANT.eq(&tenant), &headers)
}
