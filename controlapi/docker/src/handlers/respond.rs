//! Successful responses.

use axum::body::Body;
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse as _, Response};
use serde_json::json;

use crate::json::ToJson;

pub(super) const JSON: &str = "application/json";

pub(super) fn json(value: &impl ToJson) -> Response {
    written(value.to_json())
}

pub(super) fn written(mut json: Vec<u8>) -> Response {
    json.push(b'\n');
    typed(JSON, json.into())
}

pub(super) fn typed(content_type: &'static str, body: Body) -> Response {
    ([(CONTENT_TYPE, content_type)], body).into_response()
}

pub(super) fn created(id: &str) -> Response {
    (StatusCode::CREATED, json(&json!({ "ID": id }))).into_response()
}

pub(super) fn done() -> Response {
    StatusCode::OK.into_response()
}

pub(super) fn no_content() -> Response {
    StatusCode::NO_CONTENT.into_response()
}
