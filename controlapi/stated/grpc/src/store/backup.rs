//! The `statehouse.v1.Backup` service: checks a backup without restoring it.
//!
//! It is a service of its own, because a server that ignored an option of `Restore` would replace the state.

use std::cell::Cell;
use std::io::{self, Read};
use std::sync::Arc;
use std::time::Duration;

use controlapi::Refusal;
use controlapi_rpc::statehouse::backup_server::Backup;
use controlapi_rpc::statehouse::{CheckBackupResponse, RestoreRequest};
use proposer::internal::backup;
use proposer::kit::STATE_BYTES_MAX;
use proposer::{FollowError, Follower};
use store_core::{Snapshot, Store};
use store_objects::Orchestration;
use tokio::time::timeout;
use tonic::{Request, Response, Status, Streaming};

use super::harm;
use super::restore::{
    Parts, add_warnings, amend, asks_for_warnings, off_thread, refusal, too_large,
};

const NO_LEADER: &str =
    "no leader answers, so the backup was compared with this manager's state, which may be old";
/// How long a check waits for the leader's state. It must also work without a quorum.
const LATEST_WAIT: Duration = Duration::from_secs(2);

/// Serves `statehouse.v1.Backup`. It only reads the server's store.
pub struct BackupService {
    store: Store<Orchestration>,
}

impl BackupService {
    pub const fn new(store: Store<Orchestration>) -> Self {
        Self { store }
    }

    /// Returns what a restore of this state would stop.
    async fn warnings(&self, saved: Snapshot<Orchestration>) -> Result<Vec<String>, Refusal> {
        let (now, doubt) = match timeout(LATEST_WAIT, self.store.view_latest()).await {
            Ok(Ok(latest)) => (latest, None),
            _ => (self.store.partial_view(), Some(NO_LEADER)),
        };
        let store = self.store.clone();
        off_thread(move || {
            let unused = Cell::default();
            let restored = store.preview_amended(&now, &saved, &amend(&unused));
            let restored = restored.map_err(refusal)?;
            let mut warnings = [harm::warnings(&now, &restored), unused.take()].concat();
            let more = harm::of_autolock(&now, &restored)
                .into_iter()
                .chain(harm::of_other_leader(&now))
                .chain(doubt);
            warnings.extend(more.map(str::to_owned));
            Ok(warnings)
        })
        .await?
    }
}

#[tonic::async_trait]
impl Backup for BackupService {
    async fn check(
        &self,
        request: Request<Streaming<RestoreRequest>>,
    ) -> Result<Response<CheckBackupResponse>, Status> {
        let is_asked = asks_for_warnings(&request);
        let parts = Parts::new(request.into_inner());
        let saved = off_thread(move || check(parts, STATE_BYTES_MAX)).await??;
        let objects = saved.table_sizes().map(|(_, objects)| objects as u64).sum();
        let mut response = Response::new(CheckBackupResponse { objects });
        if is_asked {
            add_warnings(&mut response, &self.warnings(saved).await?);
        }
        Ok(response)
    }
}

/// Returns the state that a restore would bring.
fn check(saved: impl Read, max: usize) -> Result<Snapshot<Orchestration>, Refusal> {
    let follower = Arc::new(Follower::new());
    let store = Store::<Orchestration>::new(Arc::clone(&follower));
    let store = store.map_err(|error| Refusal::Unforeseen(error.to_string()))?;
    // The limit only counts the bytes.
    let mut saved = saved.take(u64::MAX);
    backup::read(&mut saved, None, |plain| {
        follower.restore(plain).map_err(|error| match error {
            FollowError::Restore(error) => error,
            other => io::Error::other(other).into(),
        })
    })?;
    match usize::try_from(u64::MAX - saved.limit()).unwrap_or(usize::MAX) {
        size if size > max => Err(too_large(size, max)),
        _ => Ok(store.view()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAVED: &[u8] = include_bytes!("../../../tests/fixtures/saved-0.2.2.bin");

    #[test]
    fn a_backup_of_an_earlier_release_passes_unless_the_log_would_refuse_its_size() {
        let saved = check(SAVED, STATE_BYTES_MAX).unwrap();
        assert!(saved.table_sizes().any(|(_, objects)| objects > 0));
        let refusal = check(SAVED, SAVED.len() / 2).unwrap_err();
        assert!(
            refusal.to_string().contains("`stated restore FILE`"),
            "{refusal}"
        );
        assert_eq!(Status::from(refusal).code(), tonic::Code::ResourceExhausted);
    }
}
