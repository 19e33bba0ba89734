//! What a removed member and its users see. The simulation removes members under faults, and checks that no other member ends.

use std::assert_matches;

use proposer::AbortReason;
use proposer_raft::RequestError;
use store_core::{Store, Watch, WatchEnd};
use store_service::CommandError;

use crate::ledger::*;
use crate::support::{Cluster, until};

/// A removed member ran on: its watches were silent, and `catch_up` waited for its timeout.
#[tokio::test]
async fn a_removed_member_ends_until_it_is_added_again() {
    let dir = tempfile::tempdir().unwrap();
    let base = dir.path().to_owned();
    let cluster = Cluster::<Ledger>::start_with(
        3,
        move |id, member| member.dir(base.join(id.to_string())),
        Store::new,
    );
    let member = cluster.follower();
    let (id, address) = (member.id, member.address.clone());
    let (commands, mut watch) = (
        commands(&member),
        member.store.watch(Watch::table::<Line>()),
    );

    cluster.leader().raft.remove(id).await.unwrap();
    // This request begins before the member knows.
    assert_eq!(member.raft.catch_up().await, Err(RequestError::Removed));
    assert_eq!(member.raft.catch_up().await, Err(RequestError::Removed));
    assert_eq!(member.store.failure(), Some(AbortReason::Removed));
    assert_eq!(
        member.store.view_latest().await.unwrap_err().reason,
        AbortReason::Removed
    );
    assert_eq!(
        watch.recv().unwrap_err(),
        WatchEnd::Failed(AbortReason::Removed)
    );
    let refused = commands.send_without_id(&Append(String::new())).await;
    assert_matches!(&refused, Err(CommandError::Unavailable(why)) if why.contains("was removed from its cluster"));

    let member = cluster.restart(id);
    assert_eq!(
        until("the end", || member.store.failure()),
        AbortReason::Removed
    );
    cluster.stop(id);

    cluster.leader().raft.add(id, address).await.unwrap();
    let member = cluster.restart(id);
    cluster.leader().raft.promote(id).await.unwrap();
    member.raft.catch_up().await.unwrap();
    assert_eq!(member.store.failure(), None);
}
