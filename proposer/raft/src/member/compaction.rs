//! Keeps a member within its [`DiskBudget`](proposer::kit::DiskBudget): asks openraft to save the state, and to purge the log.
//!
//! openraft ignores a request to save while it saves, and postpones a purge of entries that are on their way to a follower. So the
//! conditions here stay true until the work is done.
//!
//! Its own policy for purges is off: it would remove entries that a follower needs after the state that it is receiving.

use std::sync::Arc;
use std::time::Duration;

use proposer_journal::internal::RaftLog;
use tokio::time::timeout;

use crate::base::blocking::blocking;
use crate::member::Member;
use crate::storage::growth::Growth;

/// Interval at which to look at the files and the free disk space.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Runs until openraft has stopped.
pub(crate) async fn compact(member: Arc<Member>, growth: Arc<Growth>, disk: Option<Arc<RaftLog>>) {
    loop {
        let _elapsed = timeout(CHECK_INTERVAL, growth.is_due.notified()).await;
        let unused = member.storage.states.take_unused();
        if !unused.is_empty() {
            let _panic = blocking(move || drop(unused)).await;
        }
        let log_bytes = disk.as_ref().map_or(0, |log| log.file_bytes());
        member.shared.log_stats().bytes = log_bytes;
        let metrics = member.metrics();
        let [purged, saved, applied] = [metrics.purged, metrics.snapshot, metrics.last_applied]
            .map(|entry| entry.map(|entry| entry.index));
        // The last entry that should leave the disk.
        let surplus = disk.as_ref().and_then(|log| log.fit(&growth.budget()));
        let (surplus, limit) = if disk.as_ref().is_some_and(|log| log.is_disk_low()) {
            // Deletions make both the state and the log smaller.
            (applied, saved)
        } else {
            // A follower that is receiving an earlier state needs the log after it, or it would have to receive another one.
            (
                surplus,
                saved.min(member.storage.states.oldest_retired().or(saved)),
            )
        };
        let trigger = member.raft.trigger();
        let entries_kept = member.shared.options.entries_kept;
        let too_old = saved.and_then(|saved| saved.checked_sub(entries_kept));
        let purge = surplus
            .max(too_old)
            .min(limit)
            .filter(|last| purged < Some(*last));
        if let Some(last) = purge
            && trigger.purge_log(last).await.is_err()
        {
            return;
        }
        let needs_save = purge.is_none() && saved < surplus && surplus <= applied;
        // The member could not start with this file. But stopping it would give up the intact state in memory, which may be the only one.
        let damage = member.storage.states.take_damage().inspect(|damage| {
            tracing::error!("saving the state again, but this disk is not reliable: {damage}");
        });
        if (needs_save || damage.is_some() || growth.is_save_due() || growth.is_save_due_in_lull())
            && trigger.snapshot().await.is_err()
        {
            return;
        }
    }
}
