//! Watches the health of the log and the store while the server runs. They report it only on request.

use std::path::Path;
use std::time::Duration;

use proposer::AbortReason;
use stated_grpc::store::quota_warning;
use stated_manager::cluster::{Cluster, Leader};
use store_core::Store;
use store_objects::Orchestration;
use tokio::time::sleep;

use super::error::RunError;
use super::open::OwnLog;

/// How often to check. After the log fails, the server keeps running uselessly for up to this long.
const ASK_EVERY: Duration = Duration::from_secs(1);

/// Waits until the log in `state_dir` has ended, so that nothing can be written, and returns the cause.
pub(super) async fn failure(
    journal: Option<&OwnLog>,
    store: &Store<Orchestration>,
    state_dir: &Path,
) -> RunError {
    let path = state_dir.to_owned();
    loop {
        let failure = match (journal, store.failure()) {
            (Some(journal), _) => journal.stats().failure,
            (None, Some(AbortReason::Failed(cause))) => Some(cause),
            (None, other) => other.map(|reason| reason.to_string()),
        };
        if let Some(reason) = failure {
            return RunError::Log { path, reason };
        }
        sleep(ASK_EVERY).await;
    }
}

/// Reacts to a disk that hangs, to a state above its quota, and to a transaction that blocks all others. Run it on a thread that
/// transactions cannot block.
pub(super) async fn watch_for_stalls(store: &Store<Orchestration>, cluster: &Cluster) -> ! {
    tokio::select! {
        never = log_hanging_disk(store, cluster) => never,
        never = log_quota(store) => never,
        never = step_down_when_wedged(store, cluster) => never,
    }
}

/// Logs when the disk of the only manager hangs, and when it works again. With several managers, the replicated log does that.
async fn log_hanging_disk(store: &Store<Orchestration>, cluster: &Cluster) -> ! {
    let mut is_logged = false;
    loop {
        sleep(ASK_EVERY).await;
        match store.stats().overdue_flush {
            Some(waited) if !is_logged && cluster.members().len() == 1 => {
                tracing::warn!(
                    ?waited,
                    "the disk hangs: a flush is overdue, so nothing can be changed"
                );
                is_logged = true;
            }
            None if is_logged => {
                tracing::info!("the disk works again");
                is_logged = false;
            }
            _ => {}
        }
    }
}

/// Logs when the state exceeds its quota, and when it no longer does.
async fn log_quota(store: &Store<Orchestration>) -> ! {
    let mut is_logged = false;
    loop {
        sleep(ASK_EVERY).await;
        let warning = quota_warning(store);
        match &warning {
            Some(warning) if !is_logged => tracing::warn!("{warning}"),
            None if is_logged => tracing::info!("the state is within its quota again"),
            _ => {}
        }
        is_logged = warning.is_some();
    }
}

/// Hands over the leadership when a transaction blocks all others for too long.
async fn step_down_when_wedged(store: &Store<Orchestration>, cluster: &Cluster) -> ! {
    loop {
        sleep(ASK_EVERY).await;
        if let Some(member) = cluster.member()
            && store.is_wedged()
            && cluster.leader() == Leader::Here
        {
            let blocked_for = store.writer_held_for();
            tracing::error!(
                ?blocked_for,
                "a transaction blocks all others; handing over the leadership"
            );
            if let Err(error) = member.log.hand_over().await {
                tracing::warn!("cannot hand over the leadership, trying again: {error}");
            }
        }
    }
}
