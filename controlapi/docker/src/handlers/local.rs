//! The requests about one machine that do not simply go to its engine.

use std::future::pending;

use axum::body::HttpBody as _;
use axum::response::Response;
use hyper::upgrade::OnUpgrade;

use super::respond;
use crate::call::Call;
use crate::error::{Error, Result};
use crate::framing;
use crate::objects::mount::no_cluster_volumes;
use crate::raw_stream::Takeover;

/// A list is empty without an engine, because dashboards fail as a whole after an error.
pub(crate) async fn list(call: Call<'_>, empty: &[u8]) -> Result<Response> {
    match call.engine {
        Some(_) => call.pass_on().await,
        None => Ok(respond::written(empty.to_vec())),
    }
}

/// Returns Docker's error for an object that is on another machine, if a request names a container, an image, a volume or a plugin.
///
/// For a manager without an engine, whose lists of these are empty. Dashboards ask for the container of each task, and expect this error.
pub(crate) fn elsewhere(method: &str, path: &[&str]) -> Option<Error> {
    let text = match (method, path) {
        ("DELETE", ["containers", name]) | (_, ["containers", name, _, ..]) => {
            format!("No such container: {name}")
        }
        (_, ["exec", id, _]) => format!("No such exec instance: {id}"),
        ("GET", ["images", name @ .., "json" | "history"]) | ("DELETE", ["images", name @ ..])
            if !name.is_empty() =>
        {
            format!("No such image: {}", name.join("/"))
        }
        ("GET" | "DELETE", ["volumes", name]) => format!("get {name}: no such volume"),
        ("GET", ["plugins", name @ .., "json"]) => format!("plugin {:?} not found", name.join("/")),
        _ => return None,
    };
    Some(Error::not_found(format!(
        "{text}; this manager has no engine, so ask the Docker Engine of a node, or start stated with --engine"
    )))
}

/// `exec` and `attach`. If the client asks for no upgrade, its connection goes to the engine, and this future never ends.
pub(crate) async fn raw_stream(call: Call<'_>) -> Result<Response> {
    let extensions = call.request.extensions();
    let takeover = extensions
        .get::<Takeover>()
        .filter(|_| extensions.get::<OnUpgrade>().is_none());
    // A body in chunks may be the input itself, which has no end yet.
    let length = call.request.body().size_hint().exact();
    let (Some(engine), Some(takeover), Some(length)) = (call.engine, takeover.cloned(), length)
    else {
        return call.pass_on().await;
    };
    framing::require_short_target(&call.request)?;
    let (head, body) = call.request.into_parts();
    let (body, _memory) = match length {
        0 => Default::default(),
        _ => call.limits.receive(body).await?,
    };
    let sent = takeover.send(engine.open_raw(head, &body).await?).await;
    sent.map_err(|_| Error::unavailable("the connection is closing"))?;
    pending().await
}

/// An engine may create a local volume in place of a cluster volume, without an error.
pub(crate) async fn create_volume(mut call: Call<'_>) -> Result<Response> {
    if call.json().await?.has("ClusterVolumeSpec") {
        return Err(no_cluster_volumes().within(format_args!("ClusterVolumeSpec")));
    }
    call.pass_on().await
}
