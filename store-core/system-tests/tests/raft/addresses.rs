//! Members that restart at other addresses find each other.

use proposer_raft::{MemberId, RaftOptions};

use crate::support::*;

/// Starts a cluster, and then the last `moved` members again at other addresses.
fn after_a_move(members: u64, moved: u64) -> Cluster {
    let cluster = in_memory(members, RaftOptions::default());
    cluster.assert_agreement(cluster.create("before"));
    let moved = (members - moved + 1..=members).map(MemberId::new);
    moved.clone().for_each(|id| cluster.stop(id));
    for id in moved {
        let transport = cluster.network().member(&format!("moved-{id}"));
        cluster
            .restart_with(id, |member| member.transport(transport).join())
            .unwrap();
    }
    cluster
}

/// The leader kept calling the old address.
#[test]
fn one_member_that_stays_is_enough() {
    for moved in [1, 2] {
        let cluster = after_a_move(3, moved);
        cluster.assert_agreement(cluster.create("after"));
    }
}

#[test]
fn if_all_have_moved_the_address_of_one_is_enough() {
    let cluster = after_a_move(5, 5);
    for node in &cluster.members()[1..] {
        node.raft.look_for(ONE, "moved-1");
    }
    until("contact between all", || {
        let mut members = cluster
            .members()
            .into_iter()
            .flat_map(|node| node.raft.members());
        members.all(|member| member.is_in_contact).then_some(())
    });
    cluster.stop(ONE);
    cluster.assert_agreement(cluster.create("after"));
}
