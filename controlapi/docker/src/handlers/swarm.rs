//! `/swarm`. A manager founds or joins its cluster when it starts, so requests cannot change its membership.

use axum::http::StatusCode;
use axum::response::Response;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use serde_json::json;
use store_objects::wire::{GetUnlockKeyRequest, KeyRotation, UpdateClusterRequest};

use super::respond;
use crate::call::Call;
use crate::error::{Error, Result};
use crate::lookup;
use crate::objects::cluster::{self, Swarm};

pub(crate) async fn inspect(call: Call<'_>) -> Result<Response> {
    Ok(respond::json(&Swarm(lookup::cluster(&call.control).await?)))
}

pub(crate) async fn update(mut call: Call<'_>) -> Result<Response> {
    let json = call.json().await?;
    let mut stored = lookup::cluster(&call.control).await?;
    cluster::update(stored.spec.get_or_insert_default(), &json)?;
    let request = UpdateClusterRequest {
        cluster_id: stored.id,
        cluster_version: Some(call.query.version("swarm")?),
        spec: stored.spec,
        rotation: Some(KeyRotation {
            worker_join_token: call.query.flag("rotateWorkerToken")?,
            manager_join_token: call.query.flag("rotateManagerToken")?,
            manager_unlock_key: call.query.flag("rotateManagerUnlockKey")?,
        }),
    };
    call.control.call(request).await?;
    Ok(respond::done())
}

pub(crate) async fn unlock_key(call: Call<'_>) -> Result<Response> {
    let key = match &*call.control.call(GetUnlockKeyRequest {}).await?.unlock_key {
        [] => String::new(),
        key => format!("SWMKEY-1-{}", STANDARD_NO_PAD.encode(key)),
    };
    Ok(respond::json(&json!({ "UnlockKey": key })))
}

pub(crate) fn already_joined() -> Error {
    Error::unavailable(
        "This node is already part of a swarm. DOCKER_HOST names a manager of Statehouse; unset it to reach a Docker Engine",
    )
}

pub(crate) fn cannot_leave() -> Error {
    Error::unavailable(
        "a manager of Statehouse cannot leave by itself; stop it, and run `docker node demote` and `docker node rm` on another one",
    )
}

pub(crate) fn not_locked() -> Error {
    Error::new(StatusCode::CONFLICT, "swarm is not locked")
}
