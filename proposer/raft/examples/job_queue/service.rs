//! The service of one member: its HTTP routes, and the work that it does while it leads.

use std::time::Duration;

use axum::extract::{Path, Query, State};
use axum::response::{IntoResponse, Result, Sse, sse};
use axum::routing::{get, put};
use axum::{Json, Router, http::StatusCode};
use futures_util::TryStreamExt;
use serde::Deserialize;
use serde_json::{Value, json};
use store_core::{Change, Event, Followed, Position, Read, Store, Watch};
use store_inspect::Inspector;
use store_service::{CommandError, Commands, Failure, Item, Next, Reconciler, RequestId, expire};

use crate::queue::{Action, Job, QueueError, Request, Stage, Tables, Tenant};

/// Starts the background work, which ends with the store, and returns the routes.
pub(crate) fn start(store: &Store<Tables>) -> Router {
    let (waking, purging) = (store.clone(), store.clone());
    let hidden = Reconciler::new(store, Job::BY_READY_AT.all());
    let closed = Reconciler::new(store, Tenant::BY_IS_CLOSED.eq(&true));
    tokio::spawn(hidden.run(move |job| wake(waking.clone(), job)));
    tokio::spawn(closed.run(move |tenant| purge(purging.clone(), tenant)));
    tokio::spawn(expire::<Job, _>(store));

    let commands = Commands::new(store);
    let inspector = Inspector::new(store).commands(&commands).router();
    Router::new()
        .route("/{tenant}/requests/{id}", put(send).with_state(commands))
        .route("/{tenant}/jobs", get(list))
        .route("/{tenant}/events", get(events))
        .route("/ready", get(ready))
        .with_state(store.clone())
        .merge(inspector)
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

/// `PUT /TENANT/requests/ID` applies an action once, however often and wherever the client sends it.
async fn send(
    State(commands): State<Commands<Request>>,
    Path((tenant, id)): Path<(String, String)>,
    Json(action): Json<Action>,
) -> Result<Json<Option<Job>>> {
    // With the tenant in front, no tenant can use up or repeat the IDs of another.
    let id = format!("{tenant:?}{id}").parse::<RequestId>();
    let id = id.map_err(|error| (StatusCode::BAD_REQUEST, error.to_string()))?;
    let done = commands.send(&id, &Request(tenant, action)).await;
    let done = done.map_err(|error| (status(&error), error.to_string()))?;
    Ok(Json(done.value))
}

fn status(error: &CommandError<QueueError>) -> StatusCode {
    use CommandError::{IdReused, Refused, TooLarge, Unavailable, Unknown};
    match error {
        Refused(QueueError::NotFound) => StatusCode::NOT_FOUND,
        Refused(QueueError::Exists | QueueError::ClaimLost) | IdReused => StatusCode::CONFLICT,
        Refused(QueueError::TooLarge) | TooLarge { .. } => StatusCode::PAYLOAD_TOO_LARGE,
        Unavailable(_) | Unknown(_) => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

#[derive(Deserialize)]
struct After<T> {
    after: Option<T>,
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
    Query(After { after }): Query<After<String>>,
) -> Result<Json<Value>> {
    let view = store.view_latest().await;
    let view = view.map_err(|error| (StatusCode::SERVICE_UNAVAILABLE, error.to_string()))?;
    view.get::<Tenant>(&tenant).ok_or(StatusCode::NOT_FOUND)?;
    let page = view.page_after(Job::BY_TENANT.eq(&tenant), 100, after.as_deref());
    let page = page.map_err(|error| (StatusCode::BAD_REQUEST, error.to_string()))?;
    let jobs: Vec<&Job> = page.objects.iter().map(AsRef::as_ref).collect();
    Ok(Json(json!({ "jobs": jobs, "next": page.next })))
}

/// `GET /TENANT/events?after=ID` sends the changes of a tenant's jobs. After a `reset`, the client reads the list again.
async fn events(
    State(store): State<Store<Tables>>,
    Path(tenant): Path<String>,
    Query(After { after }): Query<After<Position>>,
) -> impl IntoResponse {
    let watch = Watch::query(Job::BY_TENANT.eq(&tenant));
    let changes = store.follow(watch).after(after);
    let show = |change: Change<'_, Job>| match change {
        Change::Deleted(job) => json!({ "deleted": job.id }),
        _ => json!(**change.object()),
    };
    Sse::new(changes.map_ok(move |next| {
        let data = match &next {
            Followed::Snapshot(_) => json!("reset"),
            Followed::Changes(batch) => batch.iter().filter_map(Event::of).map(show).collect(),
        };
        let event = sse::Event::default().id(next.position().to_string());
        event.data(data.to_string())
    }))
}
