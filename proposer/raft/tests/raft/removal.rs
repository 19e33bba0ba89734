//! What a removed member and its users see. The simulation removes members under faults, and checks that no other member ends.

use proposer::AbortReason;
use proposer_raft::{InProcess, RequestError, Storage};
use store_core::{Watch, WatchEnd};
use store_service::CommandError;

use crate::ledger::*;
use crate::support::until;

/// A removed member ran on: its watches were silent, and `catch_up` waited for its timeout.
#[tokio::test]
async fn a_removed_member_ends_until_it_is_added_again() {
    let (network, dir) = (InProcess::new(), tempfile::tempdir().unwrap());
    let start = |place: usize| {
        let storage = Storage::open(dir.path().join(FIRST[place].1));
        Member::start(&network, place, storage.unwrap())
    };
    let mut members = Vec::from([0, 1, 2].map(start));
    let place = (leader(&members) + 1) % 3;
    let ((id, address), member) = (FIRST[place], members.remove(place));
    member.raft.catch_up().await.unwrap();
    let (commands, mut watch) = (
        member.commands(),
        member.store.watch(Watch::table::<Line>()),
    );

    members[leader(&members)].raft.remove(id).await.unwrap();
    // This request begins before the member knows.
    assert_eq!(member.raft.catch_up().await, Err(RequestError::Removed));
    assert_eq!(member.raft.catch_up().await, Err(RequestError::Removed));
    assert_eq!(member.store.failure(), Some(AbortReason::Removed));
    assert_eq!(
        watch.recv().unwrap_err(),
        WatchEnd::Failed(AbortReason::Removed)
    );
    let refused = commands.send_without_id(&Append(String::new())).await;
    assert!(
        matches!(&refused, Err(CommandError::Unavailable(why)) if why.contains("was removed from its cluster")),
        "{refused:?}"
    );
    drop((commands, watch, member));

    let member = start(place);
    assert_eq!(
        until("the end", || member.store.failure()),
        AbortReason::Removed
    );
    drop(member);

    members[leader(&members)]
        .raft
        .add(id, address)
        .await
        .unwrap();
    let member = start(place);
    members[leader(&members)].raft.promote(id).await.unwrap();
    member.raft.catch_up().await.unwrap();
    assert_eq!(member.store.failure(), None);
}
