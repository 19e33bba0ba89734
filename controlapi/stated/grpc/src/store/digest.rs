//! The digest of this member's state at a version that others choose.

use controlapi::Refusal;
use store_core::{Digest, Version};
use store_objects::Orchestration;
use store_service::internal::TrackedState;
use tokio::task::spawn_blocking;

/// Returns the digest at the version of the state or a later one, as soon as the store has committed it.
///
/// # Errors
/// If the version is older than the state, or the store skips it because another member has sent it a whole state.
pub(super) async fn digest_at(
    state: TrackedState<Orchestration>,
    version: Version,
) -> Result<Digest, Refusal> {
    let state = state.reach(version).await;
    let state = state.map_err(|reached| Refusal::VersionSkipped { version, reached })?;
    let digest = spawn_blocking(move || state.digest()).await;
    digest.map_err(|error| Refusal::Unforeseen(error.to_string()))
}
