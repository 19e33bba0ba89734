//! Commands over HTTP, in the form that `store-client` sends.

use axum::Router;
use axum::extract::rejection::PathRejection;
use axum::extract::{FromRequestParts, Path, Request};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse as _, Response};
use axum::routing::{MethodFilter, on, post};
use serde::{Deserialize, Serialize};
use store_core::{Committed, Kind, Version};
use store_service::internal::http_forms::{
    ASK, CODE, FOLLOWER, LEADER, MAYBE_RETRY, Outcome, PATH, PATH_WITHOUT_ID, ROLE, Reply, SINCE,
};
use store_service::internal::{Flaw, latest_version, leads, note_turned_down, own_version};
use store_service::{Commands, ContextCommand, Receipt, RequestId};

use crate::error::{HttpError, UNREADABLE_REPLY, negotiate, wants_json};
use crate::{command_body, json, output};

const WITH_ID: MethodFilter = MethodFilter::POST.or(MethodFilter::PUT);

/// It has a name, because the route may be nested below other parameters.
#[derive(Deserialize)]
struct Parameters {
    request_id: RequestId,
}

/// An extractor whose rejection proves to a client that its command has not run.
struct Marked<E>(E);

impl<E: FromRequestParts<T>, T: Sync> FromRequestParts<T> for Marked<E> {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, state: &T) -> Result<Self, Response> {
        E::from_request_parts(parts, state)
            .await
            .map(Self)
            .map_err(|rejection| {
                let mut response = rejection.into_response();
                response
                    .headers_mut()
                    .entry(CODE)
                    .or_insert(HeaderValue::from_static("other"));
                response
            })
    }
}

/// Returns the [route for commands](crate#commands), `POST /requests/ID`. Merge it into your routes, and add your authentication.
pub fn command_route<C: ContextCommand>(commands: Commands<C>) -> Router
where
    Receipt: Kind<C::Schema>,
{
    let handler = move |path, request: Request| with_id(commands, path, request);
    Router::new().route(&path_with_id(), on(WITH_ID, handler))
}

/// Returns the routes of [`command_route`] and [`command_route_without_id`], for commands with a [caller](Commands::for_caller).
///
/// `Caller` is your own extractor, which authenticates the request, and has the caller's name. If it rejects a request, nothing runs.
pub fn caller_routes<Caller, C, T>(commands: Commands<C>) -> Router<T>
where
    Caller: FromRequestParts<T> + AsRef<str> + Send + 'static,
    C: ContextCommand,
    T: Clone + Send + Sync + 'static,
    Receipt: Kind<C::Schema>,
{
    let of = move |caller: Caller| commands.for_caller(caller.as_ref());
    let also_of = of.clone();
    let first = move |Marked(caller), path, request: Request| with_id(of(caller), path, request);
    let second = move |Marked(caller), request: Request| without_id(also_of(caller), request);
    Router::new()
        .route(&path_with_id(), on(WITH_ID, first))
        .route(PATH_WITHOUT_ID, post(second))
}

fn path_with_id() -> String {
    format!("{PATH}{{request_id}}")
}

async fn with_id<C: ContextCommand>(
    commands: Commands<C>,
    path: Result<Path<Parameters>, PathRejection>,
    request: Request,
) -> Response
where
    Receipt: Kind<C::Schema>,
{
    let headers = request.headers().clone();
    let error = match (path, command_body::read(&commands, request).await) {
        (Ok(path), Ok(command)) => {
            return serve_command(&commands, &path.request_id, &command, &headers).await;
        }
        (_, Err(error)) => error,
        (Err(rejection), Ok(_)) => {
            note_turned_down(&commands, Flaw::Other, "its ID is not valid");
            HttpError::bad_request(rejection.body_text())
        }
    };
    respond(&commands, Err(error), &headers)
}

async fn without_id<C: ContextCommand>(commands: Commands<C>, request: Request) -> Response
where
    Receipt: Kind<C::Schema>,
{
    let headers = request.headers().clone();
    match command_body::read(&commands, request).await {
        Ok(command) => serve_command_without_id(&commands, &command, &headers).await,
        Err(error) => respond(&commands, Err(error), &headers),
    }
}

/// Runs a command, and answers like [`command_route`]. Call it from your own handler of `POST …/requests/{id}`, if that must change
/// the command. `headers` are those of the request.
pub async fn serve_command<C: ContextCommand>(
    commands: &Commands<C>,
    id: &RequestId,
    command: &C,
    headers: &HeaderMap,
) -> Response
where
    Receipt: Kind<C::Schema>,
{
    let result = async {
        if headers.get(SINCE).is_some_and(|it| it == ASK) {
            return Err(HttpError::version_needed(latest_version(commands).await?));
        }
        let since = since(headers)?;
        // Such a version would vouch for any later attempt. But this member may only lag.
        if let Some(since) = since.filter(|it| *it > own_version(commands)) {
            let latest = latest_version(commands).await?;
            if since > latest {
                return Err(HttpError::version_unknown(since, latest));
            }
        }
        let known =
            since.map(|since| id.used_since(since.get(), headers.contains_key(MAYBE_RETRY)));
        reply(commands.send(known.as_ref().unwrap_or(id), command).await?)
    };
    respond(commands, result.await, headers)
}

/// Returns the route for [commands without an ID](crate#commands), `POST /requests`. They leave no receipt, and may run more than once.
pub fn command_route_without_id<C: ContextCommand>(commands: Commands<C>) -> Router
where
    Receipt: Kind<C::Schema>,
{
    let handler = move |request: Request| without_id(commands, request);
    Router::new().route(PATH_WITHOUT_ID, post(handler))
}

/// Like [`serve_command`], for your own handler of `POST …/requests`.
pub async fn serve_command_without_id<C: ContextCommand>(
    commands: &Commands<C>,
    command: &C,
    headers: &HeaderMap,
) -> Response
where
    Receipt: Kind<C::Schema>,
{
    let result = async { reply(commands.send_without_id(command).await?) };
    respond(commands, result.await, headers)
}

/// Each answer has the role of this member, so a client can find the leader with a request that has no command.
fn respond<C: ContextCommand>(
    commands: &Commands<C>,
    result: Result<Response, HttpError>,
    headers: &HeaderMap,
) -> Response {
    let mut response = negotiate(result.into_response(), wants_json(headers));
    if let Some(leads) = leads(commands) {
        let role = HeaderValue::from_static(if leads { LEADER } else { FOLLOWER });
        response.headers_mut().insert(ROLE, role);
    }
    response
}

fn since(headers: &HeaderMap) -> Result<Option<Version>, HttpError> {
    let Some(value) = headers.get(SINCE) else {
        return Ok(None);
    };
    let version = value.to_str().ok().and_then(|text| text.parse().ok());
    let version = version.ok_or_else(|| {
        HttpError::bad_request(format!("the header `{SINCE}` must be a version, such as 0"))
    })?;
    Ok(Some(Version::new(version)))
}

fn reply(done: Committed<impl Serialize>) -> Result<Response, HttpError> {
    let position = done.position().to_string();
    let value = done.value;
    json_reply(json::to_string(&Reply { value, position }))
}

fn json_reply(json: serde_json::Result<String>) -> Result<Response, HttpError> {
    let json = json.map_err(|error| {
        let text = "the command was applied, but its reply has no JSON form";
        tracing::warn!("{text}: {error}");
        HttpError::coded(StatusCode::INTERNAL_SERVER_ERROR, UNREADABLE_REPLY, text)
            .with_outcome(Outcome::Applied)
    })?;
    Ok(output::response("application/json", json.into()))
}
