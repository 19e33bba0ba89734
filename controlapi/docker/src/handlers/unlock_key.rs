//! `/swarm/unlockkey`. The previous key stops working when a client has the new one, and Docker's clients do not confirm that. So this
//! handler confirms it for them, after the key has been sent.
//!
//! The confirmation gives the cluster a new version, which a client does not expect of a `GET`. So one update may name the old version.

use std::future::ready;
use std::sync::Arc;

use axum::body::Body;
use axum::http::header::USER_AGENT;
use axum::response::Response;
use controlapi_rpc::ca_client::CaClient;
use controlapi_rpc::statehouse::CheckLockRequest;
use controlapi_rpc::unlock_key;
use futures_util::{StreamExt as _, stream};
use serde_json::json;
use store_objects::wire::{Cluster, Version};
use tokio::sync::Mutex;
use tokio::task::yield_now;

use super::respond;
use crate::call::Call;
use crate::control::Control;
use crate::error::Result;
use crate::lookup;

/// The cluster as it was before the last confirmation. Confirmations and updates hold the lock while they change the cluster.
pub(crate) type BeforeConfirmation = Arc<Mutex<Option<Cluster>>>;

/// Returns the version for an update whose client has `seen` a version: the current version, if only a confirmation lies between them.
pub(crate) fn skip_confirmation(before: Option<&Cluster>, now: &Cluster, seen: Version) -> Version {
    let is_unchanged = before.is_some_and(|before| {
        version(before) == Some(seen)
            && Cluster {
                meta: now.meta,
                ..before.clone()
            } == *now
    });
    version(now).filter(|_| is_unchanged).unwrap_or(seen)
}

pub(crate) async fn get(call: Call<'_>, before: BeforeConfirmation) -> Result<Response> {
    let key = fetch(&call.control, None).await?;
    let json = format!("{}\n", json!({ "UnlockKey": key }));
    // `docker` prints the key even if the response breaks off after it. So it can wait for the confirmation, and a script that restarts
    // the manager next finds it locked. Other clients need the whole response first.
    let agent = call.request.headers().get(USER_AGENT);
    let waits = agent.is_some_and(|agent| agent.as_bytes().starts_with(b"Docker-Client/"));
    let control = call.control;
    let end = async move {
        // Lets the server flush the key.
        yield_now().await;
        let confirming = tokio::spawn(confirm(control, key, before));
        if waits {
            // After a failure, both keys work, and `statectl cluster status` says so.
            let _ = confirming.await;
        }
        String::new()
    };
    let parts = stream::once(ready(json)).chain(stream::once(end));
    let body = Body::from_stream(parts.map(Ok::<_, !>));
    Ok(respond::typed(respond::JSON, body))
}

/// Returns the key, which is empty if autolock is off.
async fn fetch(control: &Control, kept: Option<&str>) -> Result<String> {
    let mut client = CaClient::new(control.channel.clone());
    let response = client.get_unlock_key(unlock_key::request(kept)).await?;
    Ok(match &*response.into_inner().unlock_key {
        [] => String::new(),
        key => unlock_key::text(key),
    })
}

fn version(cluster: &Cluster) -> Option<Version> {
    cluster.meta?.version
}

async fn confirm(control: Control, key: String, before: BeforeConfirmation) -> Result<()> {
    let mut before = before.lock().await;
    let old = lookup::cluster(&control).await?;
    fetch(&control, Some(&key)).await?;
    if version(&lookup::cluster(&control).await?) != version(&old) {
        *before = Some(old);
    }
    drop(before);
    let check = CheckLockRequest {
        only_here: true,
        version: 0,
    };
    control.call(check).await
}
