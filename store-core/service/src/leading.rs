//! Work that must run once per cluster: on the leader.

use std::future::pending;

use proposer::Term;
use store_core::{Schema, Store, WatchEnd};

/// Starts `work` whenever this member begins to lead, and drops its future when the member loses the leadership or its quorum. Returns
/// when the store is closed or its log has failed.
///
/// Work that ends by itself starts again with the next leadership. A restore of another history counts as a new leadership, too. This
/// works with every proposer: a single store leads from its start, and a read replica never does.
///
/// A process that was paused notices a new leader late. The store refuses its writes. Other systems must do that themselves: send them
/// the term, which is a [fencing token](Store::leading_term).
pub async fn while_leading<S: Schema, W: Future<Output = ()>>(
    store: &Store<S>,
    mut work: impl FnMut(Term) -> W,
) -> WatchEnd {
    loop {
        let term = store.leading_term();
        let working = async {
            if let Some(term) = term {
                work(term).await;
            }
            pending::<()>().await;
        };
        let has_ended = tokio::select! {
            biased;
            other = store.wait_for_other_term(term) => other.is_err(),
            () = working => false,
        };
        if has_ended {
            return store.closed().await;
        }
    }
}
