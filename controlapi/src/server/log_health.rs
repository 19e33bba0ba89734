//! Watches the health of the log while the server runs. The log reports its health only on request.

use std::time::Duration;

use proposer::AbortReason;
use tokio::time::sleep;

use super::log::Log;
use super::open::ServerStore;

/// How often to check. After the log fails, the server keeps running uselessly for up to this long.
const ASK_EVERY: Duration = Duration::from_secs(1);

/// Waits until the log has failed, so that nothing can be written, and returns the cause.
///
/// Until then, logs a warning whenever saving the state begins to fail.
pub(super) async fn failure(log: &Log, store: &ServerStore) -> String {
    let mut reported = None;
    loop {
        let (failure, save_error) = match log {
            Log::Journal(journal) => {
                let stats = journal.stats();
                (stats.failure, stats.save_error)
            }
            Log::Raft(_) => match store.failure() {
                Some(AbortReason::Failed(cause)) => (Some(cause), None),
                other => (other.map(|reason| reason.to_string()), None),
            },
        };
        if let Some(why) = failure {
            return why;
        }
        if save_error != reported {
            if let Some(why) = &save_error {
                tracing::warn!("cannot save the state, so the log keeps growing; retrying: {why}");
            }
            reported = save_error;
        }
        sleep(ASK_EVERY).await;
    }
}
