//! The `statehouse.v1.Backup` service: checks a saved state without restoring it.
//!
//! It is a service of its own, because an earlier release would ignore an option of `Restore`, and replace the state.

use std::io::Read;

use control_core::Refusal;
use control_rpc::statehouse::backup_server::Backup;
use control_rpc::statehouse::{CheckBackupResponse, RestoreRequest};
use proposer::AbortReason;
use store_core::check_backup;
use store_objects::Orchestration;
use tokio::task::spawn_blocking;
use tonic::{Request, Response, Status, Streaming};

use super::restore::Parts;

/// Maximum size of a restored state in the log of a cluster, in bytes.
const STATE_BYTES_MAX: usize = 1_023 << 20;

/// Serves `statehouse.v1.Backup`. It has no access to the server's store.
pub struct BackupService;

#[tonic::async_trait]
impl Backup for BackupService {
    async fn check(
        &self,
        request: Request<Streaming<RestoreRequest>>,
    ) -> Result<Response<CheckBackupResponse>, Status> {
        let parts = Parts::new(request.into_inner());
        let checked = spawn_blocking(move || check(parts, STATE_BYTES_MAX)).await;
        let objects = checked.map_err(|error| Refusal::Unforeseen(error.to_string()))??;
        Ok(Response::new(CheckBackupResponse { objects }))
    }
}

/// Returns the number of objects in a saved state.
fn check(saved: impl Read, max: usize) -> Result<u64, Refusal> {
    // The limit only counts the bytes.
    let mut saved = saved.take(u64::MAX);
    let report = check_backup::<Orchestration>(&mut saved, None)?;
    match usize::try_from(u64::MAX - saved.limit()).unwrap_or(usize::MAX) {
        size if size > max => Err(Refusal::Aborted(AbortReason::TooLarge { size, max })),
        _ => Ok(report.objects() as u64),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAVED: &[u8] = include_bytes!("../../../tests/fixtures/release-0.2.2/single/saved");

    #[test]
    fn a_backup_of_an_earlier_release_passes_unless_the_log_would_refuse_its_size() {
        assert!(check(SAVED, STATE_BYTES_MAX).unwrap() > 0);
        let refusal = check(SAVED, SAVED.len() / 2).unwrap_err();
        assert!(
            matches!(refusal, Refusal::Aborted(AbortReason::TooLarge { .. })),
            "{refusal}"
        );
    }
}
