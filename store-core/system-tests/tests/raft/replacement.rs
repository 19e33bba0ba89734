//! Adding, removing and replacing members from any member. The simulation does the same under faults.

use std::assert_matches;

use proposer_raft::{AbortReason, MemberId, Peer, RaftOptions, RequestError};
use store_core::Store;

use crate::support::*;

/// Returns the voters and the other members.
fn members(node: &Node) -> (Vec<MemberId>, Vec<MemberId>) {
    let with_vote = |votes| {
        let members = node.raft.members().into_iter();
        members
            .filter(|member| member.is_voter == votes)
            .map(|member| member.id)
            .collect()
    };
    (with_vote(true), with_vote(false))
}

#[tokio::test]
async fn a_new_member_replaces_a_dead_leader_during_the_election() {
    let cluster = Cluster::start(Store::<Jobs>::new);
    let version = cluster.create("before");
    let (old, new) = (cluster.leader(), cluster.restart(FOUR));
    cluster.stop(old.id);
    new.raft
        .replace_member(old.id, FOUR, &*new.address)
        .await
        .unwrap();
    let expected: Vec<_> = cluster.members().iter().map(|node| node.id).collect();
    for node in cluster.members() {
        node.raft
            .replace_member(old.id, FOUR, &*new.address)
            .await
            .unwrap();
        node.raft.add_member(FOUR, &*new.address).await.unwrap();
        node.raft.remove_member(old.id).await.unwrap();
        assert_eq!(members(&cluster.leader()), (expected.clone(), vec![]));
    }
    cluster.assert_agreement(version);
}

#[test]
fn a_leader_replaces_and_removes_itself_down_to_the_last_voter() {
    let cluster = in_memory(1, RaftOptions::default());
    let version = cluster.create("before");
    let (first, second) = (cluster.leader(), cluster.restart(TWO));
    assert_eq!(
        first.raft.remove_member(ONE).wait(),
        Err(RequestError::LastVoter(ONE))
    );
    first
        .raft
        .replace_member(ONE, TWO, &*second.address)
        .wait()
        .unwrap();
    assert_eq!(members(&second), (vec![TWO], vec![]));
    assert_eq!(
        until("the end", || first.store.failure()),
        AbortReason::Removed
    );
    assert_eq!(first.raft.remove_member(ONE).wait(), Ok(()));
    cluster.stop(ONE);

    let third = cluster.join(THREE);
    second.raft.remove_member(TWO).wait().unwrap();
    assert_eq!(members(&third), (vec![THREE], vec![]));
    assert_eq!(third.store.view_latest().wait().unwrap().version(), version);
}

/// Removing first would be refused, because one of two voters would be left.
#[test]
fn a_running_member_is_replaced_while_another_one_is_down() {
    let cluster = Cluster::start(Store::<Jobs>::new);
    let down = cluster.follower();
    cluster.stop(down.id);
    let (old, new) = (cluster.follower(), cluster.restart(FOUR));
    let loses_quorum = RequestError::LosesQuorum {
        answering: 1,
        voters: 2,
        missing: vec![Peer::new(&down.address)],
    };
    assert_eq!(old.raft.remove_member(old.id).wait(), Err(loses_quorum));
    old.raft
        .replace_member(old.id, FOUR, &*new.address)
        .wait()
        .unwrap();
    cluster.stop(old.id);
    cluster.assert_agreement(cluster.create("after"));
}

#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn a_mistake_takes_no_vote_and_can_be_corrected() {
    let cluster = Cluster::start(Store::<Jobs>::new);
    let (leader, old) = (cluster.leader(), cluster.follower());
    let replace = |old_id, new, address: &str| old.raft.replace_member(old_id, new, address).wait();
    let stranger = MemberId::new(9);
    assert_eq!(
        replace(stranger, FOUR, "new"),
        Err(RequestError::UnknownMember(stranger))
    );
    for (new, address, expected) in [
        (old.id, "new", "cannot replace itself"),
        (leader.id, "new", "already has a member"),
        (FOUR, &*leader.address, "already has the address"),
        (FOUR, "", "must have 1 to 1024 bytes"),
    ] {
        let error = replace(old.id, new, address).unwrap_err();
        assert_matches!(&error, RequestError::Invalid(what) if what.contains(expected));
    }
    assert_eq!(
        replace(old.id, FOUR, "nowhere"),
        Err(RequestError::Unreachable(FOUR))
    );
    assert_eq!(members(&leader), (vec![ONE, TWO, THREE], vec![FOUR]));

    // The same machine, with a new disk.
    cluster.stop(old.id);
    let transport = cluster.network().member(&old.address);
    cluster
        .restart_with(FOUR, |member| member.transport(transport).join())
        .unwrap();
    leader
        .raft
        .replace_member(old.id, FOUR, &*old.address)
        .wait()
        .unwrap();
    cluster.assert_agreement(cluster.create("after"));
    assert!(!members(&leader).0.contains(&old.id));
}
