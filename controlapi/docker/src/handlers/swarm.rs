//! `/swarm`. A manager founds or joins its cluster when it starts, so requests cannot change its membership.

use axum::http::StatusCode;
use axum::response::Response;
use control_rpc::statehouse::{CheckLockRequest, UnlockRequest};
use store_objects::wire::{KeyRotation, UpdateClusterRequest};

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
    let encryption = stored
        .spec
        .get_or_insert_default()
        .encryption_config
        .unwrap_or_default();
    cluster::update(stored.spec.get_or_insert_default(), &json)?;
    let is_switched = encryption
        != stored
            .spec
            .get_or_insert_default()
            .encryption_config
            .unwrap_or_default();
    let manager_unlock_key = call.query.flag("rotateManagerUnlockKey")?;
    let request = UpdateClusterRequest {
        cluster_id: stored.id,
        cluster_version: Some(call.query.version("swarm")?),
        spec: stored.spec,
        rotation: Some(KeyRotation {
            worker_join_token: call.query.flag("rotateWorkerToken")?,
            manager_join_token: call.query.flag("rotateManagerToken")?,
            manager_unlock_key,
        }),
    };
    call.control.call(request).await?;
    if is_switched || manager_unlock_key {
        // Waits until the managers use the key. No error may keep the client from printing it.
        let _ = call.control.call(CheckLockRequest::default()).await;
    }
    Ok(respond::done())
}

pub(crate) fn already_joined() -> Error {
    Error::unavailable(
        "This node is already part of a swarm. DOCKER_HOST names a manager of Statehouse; unset it to reach a Docker Engine",
    )
}

/// On this path, the status 503 means that the node is in no swarm, which clients take for success.
pub(crate) fn cannot_leave() -> Error {
    Error::unsupported(
        "a manager of Statehouse cannot leave by itself; stop it, and run `docker node demote` and `docker node rm` on another one",
    )
}

pub(crate) async fn unlock(mut call: Call<'_>) -> Result<Response> {
    if lookup::cluster(&call.control).await.is_ok() {
        return Err(Error::new(StatusCode::CONFLICT, "swarm is not locked"));
    }
    let key = call.json().await?.get("UnlockKey")?;
    call.control.call(UnlockRequest { key }).await?;
    Ok(respond::done())
}
