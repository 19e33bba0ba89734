//! The `statehouse.v1.Lock` service of a manager that has its state. `server/storeless.rs` serves it before that.

use std::time::Duration;

use controlapi::internal::cluster_object;
use controlapi_rpc::statehouse::lock_client::LockClient;
use controlapi_rpc::statehouse::lock_server::Lock;
use controlapi_rpc::statehouse::{
    CheckLockRequest, CheckLockResponse, UnlockRequest, UnlockResponse,
};
use stated_manager::Manager;
use stated_manager::autolock::{LEGACY_KEY_WARNING, Setting, UNSEEN_KEY_WARNING, unseen_key};
use stated_manager::cluster::{Cluster, ManagerStatus};
use store_core::{Store, Version};
use store_objects::Orchestration;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tonic::{Request, Response, Status};

/// Time for another manager to convert its directory: less than the 30 seconds that `statectl` waits.
const ANSWER_MAX: Duration = Duration::from_secs(20);

pub struct LockService {
    pub store: Store<Orchestration>,
    pub manager: Manager,
}

#[tonic::async_trait]
impl Lock for LockService {
    async fn unlock(&self, _: Request<UnlockRequest>) -> Result<Response<UnlockResponse>, Status> {
        Err(Status::failed_precondition("this manager is not locked"))
    }

    async fn check(
        &self,
        request: Request<CheckLockRequest>,
    ) -> Result<Response<CheckLockResponse>, Status> {
        let CheckLockRequest { only_here, version } = request.into_inner();
        if !matches!(
            timeout(ANSWER_MAX, self.store.wait_for(Version::new(version))).await,
            Ok(Ok(()))
        ) {
            return Err(Status::unavailable(format!(
                "this manager has not reached version {version}"
            )));
        }
        let (cluster, setting) = (self.manager.cluster(), Setting::stored(&self.store));
        let mut warnings = Vec::new();
        match (&self.manager.autolock, setting) {
            (_, Some(Setting::LegacyKey)) => {
                return Ok(Response::new(CheckLockResponse {
                    warnings: vec![LEGACY_KEY_WARNING.to_owned()],
                }));
            }
            (None, Some(Setting::On(_))) => warnings.push(
                "autolock has no effect, because another program embeds this server".to_owned(),
            ),
            (None, _) => {}
            (Some(autolock), _) => {
                if let Err(problem) = autolock.apply().await {
                    let name = format!("manager {}", cluster.node());
                    warnings.push(format!(
                        "{} has not applied the autolock setting or key yet: {problem}",
                        name.trim_end()
                    ));
                }
            }
        }
        let view = self.store.partial_view();
        if !only_here && cluster_object(&view).is_ok_and(|cluster| unseen_key(cluster).is_some()) {
            warnings.push(UNSEEN_KEY_WARNING.to_owned());
        }
        let version = view.version().get();
        drop(view);
        let others = cluster
            .members()
            .into_iter()
            .filter(|other| !only_here && other.node != cluster.node());
        let asking: JoinSet<_> = others
            .map(|other| ask(cluster.clone(), other, version))
            .collect();
        warnings.extend(asking.join_all().await.concat());
        Ok(Response::new(CheckLockResponse { warnings }))
    }
}

/// Returns the warnings about another manager.
async fn ask(
    cluster: Cluster,
    ManagerStatus { node, address, .. }: ManagerStatus,
    version: u64,
) -> Vec<String> {
    let answer = async {
        cluster.probe(&node, &address).await.ok()?;
        let mut client = LockClient::new(cluster.connect(&address).await.ok()?);
        Some(
            client
                .check(CheckLockRequest {
                    only_here: true,
                    version,
                })
                .await,
        )
    };
    if let Ok(Some(Ok(answer))) = timeout(ANSWER_MAX, answer).await {
        return answer.into_inner().warnings;
    }
    vec![format!(
        "manager {node} ({address}) does not answer, and may be locked; its directory stays as it was, so keep any earlier unlock key until it is back"
    )]
}
