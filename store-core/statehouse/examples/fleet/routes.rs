//! The routes for agents. Each takes the agent's name from its token, and never from the request.

use std::fmt::Write as _;

use axum::extract::{FromRequestParts, Path, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use axum::routing::{get, post};
use axum::{Json, Router};
use ring::digest::{SHA256, digest};
use statehouse::inspect::{
    Feed, HttpError, bearer_token, problem_details, serve_command, serve_command_without_id,
};
use statehouse::prelude::*;
use statehouse::service::Shutdown;

use crate::tables::{Job, Report, Request, Tables, Token};

#[derive(Clone)]
struct Service {
    store: Store<Tables>,
    commands: Commands<Request>,
    jobs: Feed<Job, Tables>,
    shutdown: Shutdown,
}

pub(crate) fn for_agents(
    store: &Store<Tables>,
    commands: &Commands<Request>,
    shutdown: &Shutdown,
) -> Router {
    Router::new()
        .route("/requests/{id}", post(report))
        .route("/requests", post(heartbeat))
        .route("/jobs", get(jobs))
        .layer(axum::middleware::from_fn(problem_details))
        .with_state(Service {
            store: store.clone(),
            commands: commands.clone(),
            jobs: Feed::new(store).resumable(1),
            shutdown: shutdown.clone(),
        })
}

pub(crate) fn hash_of(token: &str) -> String {
    let mut hash = String::new();
    for byte in digest(&SHA256, token.as_bytes()).as_ref() {
        _ = write!(hash, "{byte:02x}");
    }
    hash
}

/// The agent whose token a request has.
struct Caller {
    agent: String,
    hash: String,
}

impl FromRequestParts<Service> for Caller {
    type Rejection = HttpError;

    async fn from_request_parts(request: &mut Parts, service: &Service) -> Result<Self, HttpError> {
        let unknown =
            || HttpError::new(StatusCode::UNAUTHORIZED, "the token is missing or unknown");
        let hash = hash_of(bearer_token(&request.headers).ok_or_else(unknown)?);
        // A follower may not have seen a new token or a revocation yet.
        let view = service.store.view_latest().await?;
        let agent = view.get::<Token>(&hash).ok_or_else(unknown)?.agent.clone();
        Ok(Self { agent, hash })
    }
}

async fn report(
    State(service): State<Service>,
    Caller { agent, .. }: Caller,
    Path(id): Path<String>,
    headers: HeaderMap,
    Json(report): Json<Report>,
) -> Result<Response, HttpError> {
    // All clients share the receipts, so the ID includes the agent's name. Its hash fits the limit of an ID, however long that name is.
    let id = hash_of(&format!("{agent:?}{id}")).parse()?;
    let request = Request::Report { agent, report };
    Ok(serve_command(&service.commands, &id, &request, &headers).await)
}

async fn heartbeat(
    State(service): State<Service>,
    Caller { agent, .. }: Caller,
    headers: HeaderMap,
    Json(report): Json<Report>,
) -> Response {
    let request = Request::Report { agent, report };
    serve_command_without_id(&service.commands, &request, &headers).await
}

async fn jobs(State(service): State<Service>, caller: Caller, headers: HeaderMap) -> Response {
    let query = Job::BY_AGENT.eq(&caller.agent);
    let end = async move {
        tokio::select! {
            () = revocation(&service.store, &caller) => {}
            () = service.shutdown.begun() => {}
        }
    };
    service.jobs.stop_on(end).stream(query, &headers)
}

/// Waits until the token no longer belongs to this agent.
async fn revocation(store: &Store<Tables>, Caller { agent, hash }: &Caller) {
    let mut changes = store.follow(Watch::object::<Token>(hash));
    let is_valid = || {
        store
            .view()
            .get::<Token>(hash)
            .is_some_and(|it| it.agent == *agent)
    };
    while changes.recv_async().await.is_ok() && is_valid() {}
}
