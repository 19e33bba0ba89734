//! `/events`: those of the cluster and those of the engine, one on each line.

use std::future::{pending, ready};
use std::mem;
use std::time::{Duration, SystemTime};

use axum::body::Body;
use axum::http::header::ACCEPT;
use axum::http::{HeaderMap, HeaderValue};
use axum::response::Response;
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt as _, TryStreamExt as _};
use tokio::time::sleep;

use super::respond;
use crate::call::Call;
use crate::engine::Engine;
use crate::error::{Error, Result};
use crate::filters::Filters;
use crate::json::ToJson as _;
use crate::objects::event::{Event, KINDS};
use crate::path::ApiVersion;
use crate::recent_events::RecentEvents;

/// How long a stream stays open after `until`, for events that were committed before and are on their way.
const LAST_EVENTS: Duration = Duration::from_millis(100);
/// Pause before an engine that is down is asked again.
const RETRY_AFTER: Duration = Duration::from_millis(250);

const JSON_LINES: &str = "application/jsonl";
const JSON_SEQUENCE: &str = "application/json-seq";

/// Whole lines.
type Lines = BoxStream<'static, Result<Vec<u8>>>;

pub(crate) async fn follow(call: Call<'_>, recent: &RecentEvents) -> Result<Response> {
    let filters = call.query.filters()?;
    let (since, until) = (call.query.time("since")?, call.query.time("until")?);
    if until.is_some() && since > until {
        return Err(Error::invalid("`since` cannot be after `until`"));
    }
    let engine = call
        .engine
        .filter(|_| filters.allows("scope", |scope| scope == "local"));
    let mut lines = of_cluster(recent, filters, since, until);
    if let Some(engine) = engine {
        let target = call.with_query("/events")?;
        lines = match engine.get(&target).await {
            Ok(response) if until.is_some() => {
                stream::select(lines, whole_lines(response.into_body())).boxed()
            }
            Ok(response) => until_either_ends(lines, whole_lines(response.into_body())),
            Err(error) if error.status().is_client_error() => return Err(error),
            Err(_) => until_either_ends(lines, until_back(engine.clone(), target, until.is_some())),
        };
    }
    let content_type = content_type(call.request.headers(), call.version);
    if content_type == JSON_SEQUENCE {
        lines = lines.map_ok(|lines| as_records(&lines)).boxed();
    }
    Ok(respond::typed(content_type, Body::from_stream(lines)))
}

/// Returns the type that the client prefers. As in Docker, wildcards do not count, and the earlier type wins a tie.
fn content_type(headers: &HeaderMap, version: ApiVersion) -> &'static str {
    let weight = |offer: &str| {
        let lists = headers.get_all(ACCEPT).iter().flat_map(HeaderValue::to_str);
        lists.flat_map(|list| list.split(',')).find_map(|entry| {
            let mut parts = entry.split(';').map(str::trim);
            (parts.next()? == offer).then(|| {
                parts
                    .find_map(|part| part.strip_prefix("q=")?.parse().ok())
                    .unwrap_or(1.0)
            })
        })
    };
    let mut best = (
        0.0_f32,
        if version < ApiVersion::WITH_JSON_LINES {
            respond::JSON
        } else {
            JSON_LINES
        },
    );
    for offer in [JSON_LINES, "application/x-ndjson", JSON_SEQUENCE] {
        if let Some(weight) = weight(offer).filter(|weight| *weight > best.0) {
            best = (weight, offer);
        }
    }
    best.1
}

/// Begins each line with the record separator of RFC 7464.
fn as_records(lines: &[u8]) -> Vec<u8> {
    let lines = lines.split_inclusive(|byte| *byte == b'\n');
    lines.flat_map(|line| [b"\x1e", line].concat()).collect()
}

fn of_cluster(
    recent: &RecentEvents,
    filters: Filters,
    since: Option<Duration>,
    until: Option<Duration>,
) -> Lines {
    let (mut past, reader) = recent.read();
    if since.or(until).is_none() {
        past.clear();
    }
    let end = async move {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        match until {
            Some(until) => sleep(until.saturating_sub(now) + LAST_EVENTS).await,
            None => pending().await,
        }
    };
    let coming = stream::try_unfold(reader, |mut reader| async {
        Ok(reader.next().await?.map(|event| (event, reader)))
    });
    let times = since.unwrap_or_default()..=until.unwrap_or(Duration::MAX);
    stream::iter(past)
        .map(Ok)
        .chain(coming.take_until(end))
        .try_filter(move |event| ready(times.contains(&event.time) && is_selected(event, &filters)))
        .map_ok(|event| [&*event.to_json(), b"\n"].concat())
        .boxed()
}

/// Unknown keys are ignored, as in Docker.
fn is_selected(event: &Event, filters: &Filters) -> bool {
    let is_meant =
        |start: &str| event.id.starts_with(start) || event.attributes["name"].starts_with(start);
    let mut kinds = KINDS
        .into_iter()
        .chain(["container", "daemon", "image", "plugin", "volume"]);
    filters.allows("scope", |scope| scope == "swarm")
        && filters.allows("type", |kind| kind == event.kind)
        && filters.allows("event", |action| action == event.action)
        && filters.allows_labels("label", Some(&event.attributes))
        && kinds.all(|kind| filters.allows(kind, |start| kind == event.kind && is_meant(start)))
}

/// Stands in for the events of an engine that is down, and ends when it is back. A client that has asked for a period would take that for
/// the end of the period, so its stream fails instead.
fn until_back(engine: Engine, target: String, has_period: bool) -> Lines {
    let back = async move {
        loop {
            sleep(RETRY_AFTER).await;
            if engine.get(&target).await.is_ok() {
                break has_period.then(|| Err(Error::unavailable("the client has missed events")));
            }
        }
    };
    stream::once(back).filter_map(ready).boxed()
}

/// Holds back the incomplete last line of each chunk, so that no other event can get into it.
fn whole_lines(body: Body) -> Lines {
    let mut rest = Vec::new();
    let lines = body.into_data_stream().map(move |chunk| {
        rest.extend(chunk.map_err(|error| Error::unavailable(error.to_string()))?);
        let end = rest
            .iter()
            .rposition(|byte| *byte == b'\n')
            .map_or(0, |last| last + 1);
        let incomplete = rest.split_off(end);
        Ok(mem::replace(&mut rest, incomplete))
    });
    lines.boxed()
}

/// Merges two streams. If one ends, the client must connect again, or it would miss half of the events without noticing.
fn until_either_ends(one: Lines, other: Lines) -> Lines {
    let with_end = |lines: Lines| lines.map(Some).chain(stream::iter([None]));
    stream::select(with_end(one), with_end(other))
        .scan((), |(), line| ready(line))
        .boxed()
}
