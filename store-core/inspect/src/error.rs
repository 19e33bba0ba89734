//! Errors as HTTP responses.

use std::error::Error;
use std::fmt;
use std::sync::{LazyLock, Mutex};

use axum::extract::Request;
use axum::http::header::{
    ACCEPT, CONTENT_LENGTH, CONTENT_TYPE, VARY, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use proposer::internal::lock;
use serde_json::value::RawValue;
use store_core::{NoState, PageError, Version, ViewError};
use store_service::internal::LogLimit;
use store_service::internal::http_forms::{
    BAD_REQUEST, CODE, Outcome, PROBLEM, Problem, REFUSED, SINCE, UNREADABLE_REFUSAL,
};
use store_service::{CommandError, InvalidRequestId, Refusal};
use tokio::time::Instant;

use crate::json;

/// The codes that several errors share. Clients match on all codes, so none may change.
pub(crate) const COMMAND_TOO_LARGE: &str = "command-too-large";
pub(crate) const FAILED: &str = "failed";
pub(crate) const UNREADABLE_REPLY: &str = "unreadable-reply";
const UNAVAILABLE: &str = "unavailable";

/// The error of a handler: a status, with a plain text for the client. Behind [`problem_details`], a client can ask for JSON instead.
///
/// `?` converts the errors of [commands](CommandError::http_status), request IDs, pages, `Store::try_view` and `Store::view_latest`.
/// The cause of a status 503 can name directories and the addresses of members, so it is only logged, with `tracing`.
#[derive(Clone, Debug)]
pub struct HttpError {
    status: StatusCode,
    problem: Box<Problem<Box<RawValue>>>,
}

impl HttpError {
    /// Returns an error with this status and text, and the code `other`.
    ///
    /// RFC 9110 requires a challenge with status 401, so that response has `WWW-Authenticate: Bearer`. For another scheme, replace the header.
    pub fn new(status: StatusCode, text: impl fmt::Display) -> Self {
        Self::coded(status, "other", text)
    }

    pub(crate) fn coded(status: StatusCode, code: &str, text: impl fmt::Display) -> Self {
        let problem = Box::new(Problem {
            title: status.canonical_reason().unwrap_or("Error").to_owned(),
            status: status.as_u16(),
            detail: text.to_string(),
            code: code.to_owned(),
            ..Problem::default()
        });
        Self { status, problem }
    }

    pub(crate) fn text(&self) -> &str {
        &self.problem.detail
    }

    pub(crate) fn with_outcome(mut self, outcome: Outcome) -> Self {
        self.problem.outcome = Some(outcome);
        self
    }

    pub(crate) fn bad_request(text: impl fmt::Display) -> Self {
        Self::coded(StatusCode::BAD_REQUEST, BAD_REQUEST, text)
    }

    /// Returns the answer to a client that has asked for a version.
    pub(crate) fn version_needed(version: Version) -> Self {
        let text =
            format!("the command was not run; send it again with the header `{SINCE}: {version}`");
        let mut error = Self::coded(StatusCode::PRECONDITION_FAILED, "version-needed", text);
        error.problem.since = Some(version.get());
        error.with_outcome(Outcome::NotApplied)
    }

    /// Returns the answer to a client that has sent a version which the store never had.
    pub(crate) fn version_unknown(given: Version, latest: Version) -> Self {
        let text = format!(
            "the command was not run, because the store never had the version {given}; the header `{SINCE}` takes the number before the `@` \
             of a position, which is now {latest}"
        );
        let mut error = Self::coded(StatusCode::PRECONDITION_FAILED, "version-unknown", text);
        error.problem.since = Some(latest.get());
        error.with_outcome(Outcome::NotApplied)
    }

    /// Returns the answer of routes that have an unusable setting, and logs that.
    pub(crate) fn bad_setting(text: &str) -> Self {
        tracing::error!("{text}");
        Self::coded(StatusCode::INTERNAL_SERVER_ERROR, FAILED, text)
    }

    pub(crate) fn unavailable() -> Self {
        let text = "cannot read the newest state: try again, or ask another member";
        Self::coded(StatusCode::SERVICE_UNAVAILABLE, UNAVAILABLE, text)
    }
}

/// Compares the status and the text.
impl PartialEq for HttpError {
    fn eq(&self, other: &Self) -> bool {
        self.status == other.status && self.problem.detail == other.problem.detail
    }
}

impl Eq for HttpError {}

impl fmt::Display for HttpError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.status, self.problem.detail)
    }
}

impl Error for HttpError {}

impl IntoResponse for HttpError {
    fn into_response(self) -> Response {
        let text = self.problem.detail.clone();
        let mut response =
            (self.status, [(X_CONTENT_TYPE_OPTIONS, "nosniff")], text).into_response();
        if self.status == StatusCode::UNAUTHORIZED {
            let challenge = HeaderValue::from_static("Bearer");
            response.headers_mut().insert(WWW_AUTHENTICATE, challenge);
        }
        let code = HeaderValue::from_str(&self.problem.code).expect("a code is a word");
        response.headers_mut().insert(CODE, code);
        response.extensions_mut().insert(self);
        response
    }
}

/// A middleware that sends each [`HttpError`] as [problem details](crate#errors), if the client asks for JSON.
///
/// Add it after your routes, and before any layer that changes bodies: `routes.layer(axum::middleware::from_fn(problem_details))`.
pub async fn problem_details(request: Request, next: Next) -> Response {
    let wants_json = wants_json(request.headers());
    negotiate(next.run(request).await, wants_json)
}

/// Whether `Accept` names a JSON type with a weight above zero. A wildcard does not count.
pub(crate) fn wants_json(headers: &HeaderMap) -> bool {
    let values = headers
        .get_all(ACCEPT)
        .iter()
        .filter_map(|it| it.to_str().ok());
    values
        .flat_map(|value| value.split(','))
        .map(str::to_ascii_lowercase)
        .any(|range| {
            let mut parts = range.split(';').map(str::trim);
            let is_zero = |part: &str| {
                part.strip_prefix("q=")
                    .is_some_and(|weight| weight.parse() == Ok(0.0))
            };
            matches!(parts.next(), Some("application/json" | PROBLEM)) && !parts.any(is_zero)
        })
}

/// Gives the response of an error its final form. Other responses stay as they are.
pub(crate) fn negotiate(mut response: Response, wants_json: bool) -> Response {
    let Some(error) = response.extensions_mut().remove::<HttpError>() else {
        return response;
    };
    let headers = response.headers_mut();
    headers.append(VARY, ACCEPT.into());
    if wants_json {
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(PROBLEM));
        headers.remove(CONTENT_LENGTH);
        let json =
            serde_json::to_vec(&error.problem).expect("a problem has only numbers, text and JSON");
        *response.body_mut() = json.into();
    }
    response
}

/// Logs a cause that the client does not get to see. In an outage, each request has one, so the rate is bounded.
fn log_cause(error: &dyn fmt::Display) {
    static LINES: LazyLock<Mutex<LogLimit>> = LazyLock::new(Mutex::default);
    if lock(&LINES).admits(Instant::now()) {
        tracing::warn!("{error}");
    }
}

/// A refusal whose number is no HTTP status gets status 500.
impl<E: Refusal> From<CommandError<E>> for HttpError {
    fn from(error: CommandError<E>) -> Self {
        use CommandError as Cause;
        use Outcome::{Applied, NotApplied, Refused, Unknown};

        let status = StatusCode::from_u16(error.http_status());
        let status = status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let shown = |code, outcome| Self::coded(status, code, &error).with_outcome(outcome);
        let logged = |code, outcome, text: &str| {
            log_cause(&error);
            Self::coded(status, code, text).with_outcome(outcome)
        };
        let excess = |code, size, max| {
            let mut excess = shown(code, NotApplied);
            (excess.problem.size, excess.problem.max) = (Some(size), Some(max));
            excess
        };
        match error {
            Cause::Refused(ref refusal)
                if let Ok(json) = json::to_string(refusal).and_then(RawValue::from_string) =>
            {
                let mut refused = shown(REFUSED, Refused);
                refused.problem.refusal = Some(json);
                refused
            }
            Cause::ReceiptExpired { version } => {
                let mut expired = shown("receipt-expired", NotApplied);
                expired.problem.since = Some(version);
                expired
            }
            Cause::AlreadyRun => shown("already-run", Unknown),
            Cause::Unprotected { .. } => shown("unprotected", Unknown),
            Cause::Refused(_) | Cause::UnreadableRefusal { .. } => {
                shown(UNREADABLE_REFUSAL, NotApplied)
            }
            Cause::UnreadableReply { .. } => shown(UNREADABLE_REPLY, Applied),
            Cause::IdReused => shown("id-reused", NotApplied),
            Cause::Failed { .. } => shown(FAILED, NotApplied),
            Cause::TooLarge { bytes, max } => excess(COMMAND_TOO_LARGE, bytes as u64, max as u64),
            Cause::ReplyTooLarge { bytes, max } => {
                excess("reply-too-large", bytes as u64, max as u64)
            }
            Cause::ChangesTooLarge { bytes, max } => {
                excess("changes-too-large", bytes as u64, max as u64)
            }
            Cause::TooManyChanges { changes, max } => {
                excess("too-many-changes", changes as u64, max as u64)
            }
            Cause::OverQuota { size, quota } => excess("over-quota", size, quota),
            Cause::Unavailable(_) => logged(
                UNAVAILABLE,
                NotApplied,
                "the command was not applied: try again",
            ),
            _ => logged(
                "unknown",
                Unknown,
                "it is not known whether the command was applied: try again with the same request ID",
            ),
        }
    }
}

impl From<InvalidRequestId> for HttpError {
    fn from(error: InvalidRequestId) -> Self {
        Self::bad_request(error)
    }
}

impl From<NoState> for HttpError {
    fn from(_: NoState) -> Self {
        PageError::NoState.into()
    }
}

impl From<PageError> for HttpError {
    fn from(error: PageError) -> Self {
        let (status, code) = match error {
            PageError::NoState => (StatusCode::SERVICE_UNAVAILABLE, UNAVAILABLE),
            PageError::IndexOrder { .. } => (StatusCode::INTERNAL_SERVER_ERROR, FAILED),
            _ => (StatusCode::BAD_REQUEST, BAD_REQUEST),
        };
        Self::coded(status, code, error)
    }
}

impl From<ViewError> for HttpError {
    fn from(error: ViewError) -> Self {
        if error.is_read_replica {
            let text = "a read replica serves no streams or pages, because it cannot confirm that it is current; ask the original store";
            return Self::coded(StatusCode::NOT_IMPLEMENTED, "read-replica", text);
        }
        log_cause(&error);
        Self::unavailable()
    }
}
