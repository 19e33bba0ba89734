//! Watches the health of the log and the store while the server runs. They report it only on request.

use std::path::Path;
use std::time::Duration;

use proposer::AbortReason;
use stated_grpc::store::describe_problem;
use stated_manager::cluster::{Cluster, Leader};
use store_core::{ProblemKind, Store};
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

/// Logs the problems of the store, and reacts to a transaction that blocks all others. Run it on a thread that transactions cannot block.
pub(super) async fn watch_for_stalls(store: &Store<Orchestration>, cluster: &Cluster) -> ! {
    tokio::select! {
        never = log_problems(store, cluster) => never,
        never = step_down_when_wedged(store, cluster) => never,
    }
}

/// Logs when a kind of problem begins, and when it ends.
async fn log_problems(store: &Store<Orchestration>, cluster: &Cluster) -> ! {
    let mut logged = Vec::new();
    loop {
        sleep(ASK_EVERY).await;
        let problems = store.health();
        let has_ended = |kind: &mut ProblemKind| problems.iter().all(|it| it.kind != *kind);
        for kind in logged.extract_if(.., has_ended) {
            tracing::info!("this problem has ended: {}", kind.public_text());
        }
        for problem in &problems {
            if logged.contains(&problem.kind) || is_logged_elsewhere(problem.kind, cluster) {
                continue;
            }
            tracing::warn!("{}", describe_problem(problem));
            logged.push(problem.kind);
        }
    }
}

/// Whether another part of the server already logs such a problem.
fn is_logged_elsewhere(kind: ProblemKind, cluster: &Cluster) -> bool {
    match kind {
        // The replicated log names every manager whose disk hangs, but only if there are several.
        ProblemKind::DiskHangs => cluster.members().len() > 1,
        // The server exits with a failure of the log. The log reports the others, and keeps quiet during an ordinary election or join.
        ProblemKind::LogFailed
        | ProblemKind::CheckpointFailing
        | ProblemKind::NoState
        | ProblemKind::NoLeader
        | ProblemKind::NoVote
        | ProblemKind::MemberWithoutVote
        | ProblemKind::MemberSilent
        | ProblemKind::MemberDiskHangs => true,
        _ => false,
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
