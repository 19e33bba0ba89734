//! `/swarm`: the settings of the cluster, and unlocking. `membership.rs` has `init`, `join` and `leave`.

use axum::http::StatusCode;
use axum::response::Response;
use controlapi_rpc::statehouse::{CheckLockRequest, UnlockRequest};
use store_objects::wire::{KeyRotation, UpdateClusterRequest};

use super::respond;
use super::unlock_key::{BeforeConfirmation, skip_confirmation};
use crate::call::Call;
use crate::error::{Error, Result};
use crate::lookup;
use crate::objects::cluster::{self, Swarm};

pub(crate) async fn inspect(call: Call<'_>) -> Result<Response> {
    Ok(respond::json(&Swarm(lookup::cluster(&call.control).await?)))
}

pub(crate) async fn update(mut call: Call<'_>, before: &BeforeConfirmation) -> Result<Response> {
    let json = call.json().await?;
    let mut before = before.lock().await;
    let mut stored = lookup::cluster(&call.control).await?;
    let version = call
        .query
        .version("swarm")
        .map(|seen| skip_confirmation(before.as_ref(), &stored, seen));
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
        cluster_version: Some(version?),
        spec: stored.spec,
        rotation: Some(KeyRotation {
            worker_join_token: call.query.flag("rotateWorkerToken")?,
            manager_join_token: call.query.flag("rotateManagerToken")?,
            manager_unlock_key,
        }),
    };
    call.control.call(request).await?;
    *before = None;
    drop(before);
    if is_switched || manager_unlock_key {
        // Waits until the managers use the key. No error may keep the client from printing it.
        let _ = call.control.call(CheckLockRequest::default()).await;
    }
    Ok(respond::done())
}

pub(crate) async fn unlock(mut call: Call<'_>) -> Result<Response> {
    if lookup::cluster(&call.control.local()).await.is_ok() {
        return Err(Error::new(StatusCode::CONFLICT, "swarm is not locked"));
    }
    let key = call.json().await?.get("UnlockKey")?;
    call.control.call(UnlockRequest { key }).await?;
    Ok(respond::done())
}
