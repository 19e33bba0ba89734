//! What the server's background loops share: how they write, when they end, and what happens if one panics.

use std::fmt::Display;
use std::future::pending;
use std::io;
use std::time::Duration;

use controlapi_rpc::blocking;
use store_core::{EachError, FailedItem, Store, WriteTx};
use store_objects::Orchestration;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// Pause after a failed write, for example while the disk is full.
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// Minimum age of the transactions that are packed. A watch that resumes usually needs only newer ones.
const PACK_AFTER: Duration = Duration::from_secs(3);

/// Applies each item in a step of its own, in as few transactions as the limits of the store allow. Retries while the log accepts
/// nothing, for example because the disk is full.
///
/// Returns false if this replica accepts no more writes. The loop then ends.
///
/// Logs a warning for each item that cannot be stored, and continues with the others. `apply` may see an item again after it was
/// committed, and must then change nothing.
pub async fn write_each<I, E>(
    store: &Store<Orchestration>,
    items: &[I],
    apply: impl Fn(&mut WriteTx<'_, Orchestration>, &I) -> Result<(), E>,
) -> bool
where
    E: Display,
{
    if items.is_empty() {
        return true;
    }
    loop {
        match blocking(|| store.batch_each(items, &apply)) {
            Ok(()) => return true,
            Err(EachError::Items(failed)) => {
                for FailedItem { error, .. } in failed {
                    tracing::warn!("cannot store a change: {error}");
                }
                return true;
            }
            Err(EachError::Stopped { cause, .. }) if cause.ends_writes() => return false,
            Err(EachError::Stopped { cause, .. }) => {
                tracing::warn!("cannot write to the log, retrying: {cause}");
            }
        }
        sleep(RETRY_AFTER).await;
    }
}

/// Frees deleted and replaced objects after a few seconds. The history would keep them, and so would a table without further changes.
///
/// The process shrinks only in part: the allocator cannot return pages that freed objects share with the encoded history and log entries.
pub async fn free_memory(store: Store<Orchestration>) {
    loop {
        let old = store.view().version();
        sleep(PACK_AFTER).await;
        // Also without a new version, because the log may have held some objects last time.
        blocking(|| store.pack_history(old));
    }
}

/// Waits until one of the tasks panics, and returns the panic as an error. Tasks may end.
pub async fn panicked(tasks: &mut JoinSet<()>) -> io::Error {
    loop {
        match tasks.join_next().await {
            Some(Ok(())) => {}
            Some(Err(panic)) => return io::Error::other(format!("a background {panic}")),
            None => pending().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use proposer_journal::{Journal, JournalOptions};
    use store_core::{CreateError, Read as _};
    use store_objects::wire::{Node, NodeStatus};

    use super::*;

    fn create(
        tx: &mut WriteTx<'_, Orchestration>,
        (id, bytes): &(&str, usize),
    ) -> Result<(), CreateError> {
        let status = NodeStatus {
            message: "x".repeat(*bytes),
            ..NodeStatus::default()
        };
        let node = Node {
            id: (*id).to_owned(),
            status: Some(status),
            ..Node::default()
        };
        tx.create(node).map(drop)
    }

    /// Regression: a loop whose changes did not fit into one transaction repeated it forever, even after the store was closed.
    #[tokio::test]
    async fn changes_are_split_and_a_loop_ends_with_its_store() {
        let directory = tempfile::tempdir().unwrap();
        let log = Journal::open_or_create(directory.path(), JournalOptions::default()).unwrap();
        let store: Store<Orchestration> = Store::new(Arc::new(log)).unwrap();
        let nodes = [("a", 900_000), ("large", 2_000_000), ("b", 900_000)];
        assert!(write_each(&store, &nodes, create).await);
        assert_eq!(store.view().len::<Node>(), 2);

        store.close();
        assert!(!write_each(&store, &[("c", 1)], create).await);
    }

    /// Regression: a panic of a background task went unnoticed, and the server continued without it.
    #[tokio::test]
    async fn a_panic_is_noticed_and_a_normal_end_is_not() {
        let mut tasks = JoinSet::new();
        tasks.spawn(async {});
        tasks.spawn(async { panic!("nobody signs certificates") });
        let error = panicked(&mut tasks).await.to_string();
        assert!(error.contains("nobody signs certificates"), "{error}");
    }
}
