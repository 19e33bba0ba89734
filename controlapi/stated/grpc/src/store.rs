//! The `statehouse.v1.Store` service: the state as a whole.
//!
//! - `Save` and `Restore` send a backup in parts, as `store-core` writes it. It has checksums and an end, so an incomplete one
//!   is rejected before anything changes. `harm.rs` says what a restore stops.
//! - `Digest` tells others which state this member has (`digest.rs`), and which problems (`problems.rs`).

mod backup;
mod digest;
mod harm;
mod problems;
mod restore;
mod save;
mod status;

use store_core::{Store, Version};
use store_objects::Orchestration;
use store_service::internal::TrackedState;
use tonic::{Request, Response, Status, Streaming};

use controlapi_rpc::statehouse::store_server::Store as StoreRpc;
use controlapi_rpc::statehouse::{
    DigestRequest, DigestResponse, FLUSH_OVERDUE_HEADER, NON_VOTER_HEADER, QUOTA_HEADER,
    RestoreRequest, RestoreResponse, SaveRequest, SaveResponse, StatusRequest, StatusResponse,
};

pub use self::backup::BackupService;
pub use self::problems::{describe_problem, quota_warning};
use stated_manager::cluster::Cluster;

use self::digest::digest_at;
use super::streams::{End, Messages, messages};

/// Serves `statehouse.v1.Store` from a store.
pub struct StoreService {
    store: Store<Orchestration>,
    cluster: Cluster,
}

impl StoreService {
    pub const fn new(store: Store<Orchestration>, cluster: Cluster) -> Self {
        Self { store, cluster }
    }
}

#[tonic::async_trait]
impl StoreRpc for StoreService {
    type SaveStream = Messages<SaveResponse>;
    type DigestStream = Messages<DigestResponse>;

    async fn status(&self, _: Request<StatusRequest>) -> Result<Response<StatusResponse>, Status> {
        let (status, lines) = status::status(&self.store, &self.cluster).await;
        let mut response = Response::new(status);
        problems::write(response.metadata_mut(), &lines);
        for id in status::hanging(&self.store, &self.cluster) {
            if let Ok(id) = id.parse() {
                response.metadata_mut().append(FLUSH_OVERDUE_HEADER, id);
            }
        }
        for member in self.cluster.members() {
            if let (false, Ok(id)) = (member.is_voter, member.node.parse()) {
                response.metadata_mut().append(NON_VOTER_HEADER, id);
            }
        }
        if let Some(Ok(warning)) = quota_warning(&self.store).map(|text| text.parse()) {
            response.metadata_mut().insert(QUOTA_HEADER, warning);
        }
        Ok(response)
    }

    async fn save(&self, _: Request<SaveRequest>) -> Result<Response<Self::SaveStream>, Status> {
        Ok(save::save(self.store.clone()))
    }

    async fn restore(
        &self,
        request: Request<Streaming<RestoreRequest>>,
    ) -> Result<Response<RestoreResponse>, Status> {
        Ok(restore::restore(self.store.clone(), request).await?)
    }

    async fn digest(
        &self,
        request: Request<Streaming<DigestRequest>>,
    ) -> Result<Response<Self::DigestStream>, Status> {
        let mut requests = request.into_inner();
        let state = TrackedState::begin(&self.store);
        let mut response = messages(|sender| async move {
            let own = DigestResponse {
                version: state.version().get(),
                digest: String::new(),
            };
            // Fails if the caller has gone, which also ends this task.
            let _ = sender.send(own).await;
            let request = match requests.message().await {
                Ok(Some(request)) => request,
                Ok(None) => return End::Complete,
                Err(status) => return End::Failed(status),
            };
            match digest_at(state, Version::new(request.version)).await {
                Ok(digest) => {
                    let digest = DigestResponse {
                        version: request.version,
                        digest: digest.to_string(),
                    };
                    let _ = sender.send(digest).await;
                    End::Complete
                }
                Err(refusal) => End::Failed(refusal.into()),
            }
        });
        let lines = problems::own(&self.store, &self.cluster);
        problems::write(response.metadata_mut(), &lines);
        Ok(response)
    }
}
