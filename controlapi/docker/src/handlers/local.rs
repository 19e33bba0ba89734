//! The requests about one machine that do not simply go to its engine.

use axum::response::Response;

use super::respond;
use crate::call::Call;
use crate::error::Result;
use crate::objects::mount::no_cluster_volumes;

/// A list is empty without an engine, because dashboards fail as a whole after an error.
pub(crate) async fn list(call: Call<'_>, empty: &[u8]) -> Result<Response> {
    match call.engine {
        Some(_) => call.pass_on().await,
        None => Ok(respond::written(empty.to_vec())),
    }
}

/// An engine may create a local volume in place of a cluster volume, without an error.
pub(crate) async fn create_volume(mut call: Call<'_>) -> Result<Response> {
    if call.json().await?.has("ClusterVolumeSpec") {
        return Err(no_cluster_volumes().within(format_args!("ClusterVolumeSpec")));
    }
    call.pass_on().await
}
