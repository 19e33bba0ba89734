//! Work that must run once per cluster: on the leader.

use std::convert::Infallible;
use std::future::pending;

use proposer::{Cluster, Term};
use store_core::{Schema, Store, WatchEnd};

/// Starts `work` whenever this member begins to lead, and drops its future when the member loses the leadership or its quorum. Returns
/// when the store is closed or its log has failed.
///
/// Work that ends by itself starts again with the next leadership. A store without a cluster always leads, in [`Term::ZERO`].
///
/// A process that was paused notices a new leader late. The store refuses its writes. Other systems must do that themselves: send them
/// the term, which is a [fencing token](Cluster::leading_term).
pub async fn while_leading<S: Schema, W: Future<Output = ()>>(
    store: &Store<S>,
    mut work: impl FnMut(Term) -> W,
) -> WatchEnd {
    let terms = async {
        let Some(cluster) = store.cluster() else {
            work(Term::ZERO).await;
            return pending::<Infallible>().await;
        };
        loop {
            let term = cluster.leading_term();
            let working = async {
                if let Some(term) = term {
                    work(term).await;
                }
                pending::<()>().await;
            };
            tokio::select! {
                biased;
                () = other_term(cluster, term) => {}
                () = working => {}
            }
        }
    };
    tokio::select! {
        biased;
        end = store.closed() => end,
        never = terms => match never {},
    }
}

async fn other_term(cluster: &dyn Cluster, term: Option<Term>) {
    loop {
        // Subscribe before the check, so that no change is missed.
        let changed = cluster.changed();
        if cluster.leading_term() != term {
            return;
        }
        changed.await;
    }
}
