//! The routes for agents. Each takes the agent's name from its token, and never from the request.

use axum::Router;
use axum::extract::{FromRequestParts, State};
use axum::http::{HeaderMap, StatusCode, request::Parts};
use axum::response::Response;
use axum::routing::get;
use statehouse::inspect::{self, Feed, HttpError, bearer_token, token_hash};
use statehouse::prelude::*;
use statehouse::service::Shutdown;

use crate::tables::{Job, Request, Tables, Token};

/// The state of the routes.
type App = (Store<Tables>, Feed<Job, Tables>);

pub(crate) fn for_agents(
    store: &Store<Tables>,
    commands: &Commands<Request>,
    shutdown: &Shutdown,
) -> Router {
    let feed = Feed::new(store).resumable(1).stop_on(shutdown.begun());
    inspect::caller_routes::<Caller, _, _>(commands.clone())
        .route("/jobs", get(jobs))
        .layer(axum::middleware::from_fn(inspect::problem_details))
        .with_state((store.clone(), feed))
        .merge(inspect::probes(store))
}

/// The token of a request.
struct Caller(Token);

impl FromRequestParts<App> for Caller {
    type Rejection = HttpError;

    async fn from_request_parts(request: &mut Parts, (store, _): &App) -> Result<Self, HttpError> {
        let unknown = || HttpError::new(StatusCode::UNAUTHORIZED, "the token is not known");
        let hash = token_hash(bearer_token(&request.headers).ok_or_else(unknown)?);
        // A follower may not have seen a new token or a revocation yet.
        let view = store.view_latest().await?;
        let token = view.get::<Token>(&hash).ok_or_else(unknown)?;
        Ok(Self(Token::clone(token)))
    }
}

impl AsRef<str> for Caller {
    fn as_ref(&self) -> &str {
        &self.0.agent
    }
}

async fn jobs(State((_, feed)): State<App>, Caller(token): Caller, headers: HeaderMap) -> Response {
    let query = Job::BY_AGENT.eq(&token.agent);
    let feed = feed.while_valid::<Token>(&token.hash, move |it| it.agent == token.agent);
    feed.stream(query, &headers)
}
