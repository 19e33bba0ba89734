//! Errors as HTTP responses.

use std::error::Error;
use std::fmt;

use axum::http::StatusCode;
use axum::http::header::X_CONTENT_TYPE_OPTIONS;
use axum::response::{IntoResponse, Response};
use store_core::{PageError, ViewError};
use store_service::{CommandError, InvalidRequestId, Refusal};

/// The error of a handler: a status, with a plain text for the client.
///
/// `?` converts the errors of [commands](CommandError::http_status), request IDs, pages and `Store::view_latest`. The cause
/// of a status 503 can name directories and the addresses of members, so it is only logged, with `tracing`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpError {
    status: StatusCode,
    text: String,
}

impl HttpError {
    /// Returns an error with this status and text.
    pub fn new(status: StatusCode, text: impl fmt::Display) -> Self {
        let text = text.to_string();
        Self { status, text }
    }

    pub(crate) fn bad_request(text: impl fmt::Display) -> Self {
        Self::new(StatusCode::BAD_REQUEST, text)
    }

    pub(crate) fn unavailable() -> Self {
        let text = "cannot read the newest state: try again, or ask another member";
        Self::new(StatusCode::SERVICE_UNAVAILABLE, text)
    }
}

impl fmt::Display for HttpError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.status, self.text)
    }
}

impl Error for HttpError {}

impl IntoResponse for HttpError {
    fn into_response(self) -> Response {
        (
            self.status,
            [(X_CONTENT_TYPE_OPTIONS, "nosniff")],
            self.text,
        )
            .into_response()
    }
}

/// A refusal whose number is no HTTP status gets status 500.
impl<E: Refusal> From<CommandError<E>> for HttpError {
    fn from(error: CommandError<E>) -> Self {
        let status = StatusCode::from_u16(error.http_status());
        let status = status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let text = match error {
            CommandError::Unavailable(_) => "the command was not applied: try again",
            CommandError::Unknown(_) => {
                "it is not known whether the command was applied: try again with the same request ID"
            }
            _ => return Self::new(status, error),
        };
        tracing::warn!("{error}");
        Self::new(status, text)
    }
}

impl From<InvalidRequestId> for HttpError {
    fn from(error: InvalidRequestId) -> Self {
        Self::bad_request(error)
    }
}

impl From<PageError> for HttpError {
    fn from(error: PageError) -> Self {
        let status = match error {
            PageError::NoState => StatusCode::SERVICE_UNAVAILABLE,
            PageError::Limited | PageError::IndexOrder { .. } => StatusCode::INTERNAL_SERVER_ERROR,
            _ => StatusCode::BAD_REQUEST,
        };
        Self::new(status, error)
    }
}

impl From<ViewError> for HttpError {
    fn from(error: ViewError) -> Self {
        if error.is_read_replica {
            let text = "a read replica serves no streams or pages, because it cannot confirm that it is current; ask the original store";
            return Self::new(StatusCode::NOT_IMPLEMENTED, text);
        }
        tracing::warn!("{error}");
        Self::unavailable()
    }
}
