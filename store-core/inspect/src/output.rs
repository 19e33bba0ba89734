//! What a program's routes send: objects as JSON, and the headers of a response.

use axum::body::Body;
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use serde::Serialize;
use store_core::Object;

use crate::error::{FAILED, HttpError};

/// Returns the JSON of what clients may see of an object.
pub(crate) type Show<O> = dyn Fn(&O) -> Result<String, HttpError> + Send + Sync;

/// Converts what is shown of an object.
pub(crate) fn json<O: Object>(object: &O, shown: &impl Serialize) -> Result<String, HttpError> {
    serde_json::to_string(shown).map_err(|error| {
        let (table, key) = (O::TABLE, object.key());
        let text =
            format!("an object of table `{table}` has no JSON form: {error}; its key is {key:?}");
        HttpError::coded(StatusCode::INTERNAL_SERVER_ERROR, FAILED, text)
    })
}

/// JSON escapes the line breaks in strings. Raw JSON in an object may have some between its tokens, which would end the line of an event.
pub(crate) fn one_line(json: &str) -> String {
    json.replace(['\n', '\r'], " ")
}

pub(crate) fn response(kind: &'static str, body: Body) -> Response {
    let headers = [
        ("content-type", kind),
        ("cache-control", "no-store"),
        ("x-content-type-options", "nosniff"),
    ];
    (headers, body).into_response()
}

/// Without the further header, nginx holds a stream back until its buffer is full.
pub(crate) fn stream(kind: &'static str, body: Body) -> Response {
    ([("x-accel-buffering", "no")], response(kind, body)).into_response()
}
