//! The Raft settings of a cluster, which this server stores but does not use. The reference of `stated` has the reasons.

use store_objects::wire::{Cluster, RaftConfig};

const TICKS: &str =
    "managers have no ticks: their times follow from the option --election-timeout-ms";

/// Logs a warning for each setting that an update has changed.
pub(super) fn warn_of_changes(before: &Cluster, after: &Cluster) {
    let raft = |cluster: &Cluster| cluster.spec.as_ref()?.raft;
    // A client that leaves out all of them expects nothing of them.
    let Some(after) = raft(after) else { return };
    let before = settings(raft(before).unwrap_or_default());
    for ((name, value, reason), (_, old, _)) in settings(after).into_iter().zip(before) {
        if value != old {
            tracing::warn!(
                "the setting raft.{name} = {value} is stored, but has no effect; {reason}"
            );
        }
    }
}

/// Returns the name and the value of each setting, and what the server does instead.
fn settings(raft: RaftConfig) -> [(&'static str, u64, &'static str); 5] {
    [
        (
            "snapshot_interval",
            raft.snapshot_interval,
            "a manager saves its state by the sizes of its log and its state",
        ),
        (
            "keep_old_snapshots",
            raft.keep_old_snapshots,
            "a manager keeps only its newest state; use `statectl save` for backups",
        ),
        (
            "log_entries_for_slow_followers",
            raft.log_entries_for_slow_followers,
            "a manager keeps up to 1000 entries, depending on their size",
        ),
        ("election_tick", raft.election_tick.into(), TICKS),
        ("heartbeat_tick", raft.heartbeat_tick.into(), TICKS),
    ]
}
