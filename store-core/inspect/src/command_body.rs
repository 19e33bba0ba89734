//! Reads the body of a request as a command, within a limit.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::Json;
use axum::body::{Body, BodyDataStream, Bytes};
use axum::extract::rejection::JsonRejection;
use axum::extract::{DefaultBodyLimit, FromRequest as _, Request};
use axum::http::StatusCode;
use futures_util::StreamExt as _;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use store_core::Kind;
use store_core::internal::json_fields::{self, Refused, count_values, is_permutation};
use store_core::internal::offline::excerpt;
use store_service::internal::http_forms::BAD_REQUEST;
use store_service::internal::{Flaw, note_turned_down};
use store_service::{Commands, ContextCommand, Receipt};
use tokio::time::timeout;

use crate::error::{COMMAND_TOO_LARGE, HttpError};

/// The body may be this many times as large as the encoded command. In a JSON list, a byte takes up to four.
const JSON_FACTOR: usize = 4;
/// Some editors write it, and RFC 8259 lets a parser ignore it.
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();
/// The log names this many fields of a request that is no command.
const NAMES_MAX: usize = 5;
/// The rest of a refused body is discarded for this long, as in nginx.
const LINGER_TIME: Duration = Duration::from_secs(30);

/// Reads a command. If it turns the request down, it tells `commands`.
pub(crate) async fn read<C: ContextCommand>(
    commands: &Commands<C>,
    request: Request,
) -> Result<C, HttpError>
where
    Receipt: Kind<C::Schema>,
{
    let (head, body) = request.into_parts();
    let max = commands.options().command_bytes_max;
    let noted = |flaw| move |error: &HttpError| note_turned_down(commands, flaw, error.text());
    let json = collect(body, max.saturating_mul(JSON_FACTOR))
        .await
        .inspect_err(noted(Flaw::Other))?;
    // Each value takes a byte of the encoding, but can take hundreds once it is decoded.
    if json.len() > max && count_values(&json) > max {
        return Err(too_large(max, "values")).inspect_err(noted(Flaw::Other));
    }
    let mut request = Request::from_parts(head, json.clone().into());
    DefaultBodyLimit::disable().apply(&mut request);
    let Json::<C>(command) = Json::from_request(request, &())
        .await
        .map_err(|rejection| {
            // The decoder's text may quote a secret, so only the client gets it.
            match rejection {
                JsonRejection::JsonDataError(_) => {
                    note_turned_down(commands, Flaw::Misfit, &misfit(&json));
                }
                // This is how a client asks who leads.
                _ if json.is_empty() => {}
                _ => note_turned_down(
                    commands,
                    Flaw::Other,
                    "its body is not JSON, or is not declared as JSON",
                ),
            }
            HttpError::coded(
                rejection.status(),
                BAD_REQUEST,
                excerpt(&rejection.body_text()),
            )
        })?;
    if !command.drops_unknown_fields() {
        check_fields(&json, &command).inspect_err(noted(Flaw::Misfit))?;
    }
    Ok(command)
}

/// Describes JSON that is no command, by its outermost names alone.
fn misfit(json: &[u8]) -> String {
    let fields: BTreeMap<String, &RawValue> = serde_json::from_slice(json).unwrap_or_default();
    let names: String = fields
        .keys()
        .take(NAMES_MAX)
        .flat_map(|name| [" `", name, "`"])
        .collect();
    excerpt(&format!(
        "the command{names} is unknown, lacks a field, or has a value of another type"
    ))
}

/// Refuses a field that the command would lose, such as a `dry_run` that this release does not know.
fn check_fields<C: Serialize + DeserializeOwned>(
    json: &[u8],
    command: &C,
) -> Result<(), HttpError> {
    // Sending a command that cannot be serialized fails with its own error.
    let Ok(kept) = serde_json::to_vec(command) else {
        return Ok(());
    };
    let recode = |text: &[u8]| serde_json::to_vec(&serde_json::from_slice::<C>(text)?);
    let is_same = |text: &[u8]| recode(text).is_ok_and(|it| is_permutation(&it, &kept));
    json_fields::check(json, &kept, Refused::WithValue, &is_same).map_err(|mistake| {
        let text = excerpt(&format!("the command was not run: {mistake}"));
        HttpError::coded(StatusCode::UNPROCESSABLE_ENTITY, BAD_REQUEST, text)
    })
}

async fn collect(body: Body, max: usize) -> Result<Bytes, HttpError> {
    let (mut pieces, mut json) = (body.into_data_stream(), Vec::new());
    while let Some(piece) = pieces.next().await {
        let piece = piece
            .map_err(|error| HttpError::bad_request(format!("cannot read the command: {error}")))?;
        if json.len() + piece.len() > max {
            tokio::spawn(timeout(LINGER_TIME, discard(pieces)));
            return Err(too_large(max, "bytes"));
        }
        json.extend_from_slice(&piece);
    }
    let json = Bytes::from(json);
    Ok(json.slice_ref(json.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&json)))
}

/// Closing a connection with unread bytes resets it. The client could then lose the refusal, and not know whether its command has run.
async fn discard(mut rest: BodyDataStream) {
    while let Some(Ok(_)) = rest.next().await {}
}

fn too_large(max: usize, unit: &str) -> HttpError {
    let text = format!("the command has more than {max} {unit} of JSON; split it");
    HttpError::coded(StatusCode::PAYLOAD_TOO_LARGE, COMMAND_TOO_LARGE, text)
}
