//! What a program's routes send: objects as JSON, and the headers of a response.

use std::fmt;

use axum::body::Body;
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use serde::Serialize;
use store_core::Object;

use crate::error::{FAILED, HttpError};
use crate::json;

/// Returns the JSON of what clients may see of an object.
pub(crate) type Show<O> = dyn Fn(&O) -> Result<String, HttpError> + Send + Sync;

/// Converts an object that is shown whole.
pub(crate) fn whole<O: Object + Serialize>(object: &O) -> Result<String, HttpError> {
    json::to_string(object).map_err(|error| {
        let key = object.key();
        no_json_form::<O>(format_args!("{error}; its key is {key:?}"))
    })
}

/// Converts what a map shows of an object. The map may hide the key, so only the log names it.
pub(crate) fn mapped<O: Object>(object: &O, shown: &impl Serialize) -> Result<String, HttpError> {
    json::to_string(shown).map_err(|error| {
        let key = object.key();
        tracing::warn!(
            table = O::TABLE,
            "the object {key:?} has no JSON form: {error}"
        );
        no_json_form::<O>(format_args!("{error}; the server's log has its key"))
    })
}

pub(crate) fn no_json_form<O: Object>(cause: impl fmt::Display) -> HttpError {
    let text = format!(
        "an object of table `{}` has no JSON form: {cause}",
        O::TABLE
    );
    HttpError::coded(StatusCode::INTERNAL_SERVER_ERROR, FAILED, text)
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
