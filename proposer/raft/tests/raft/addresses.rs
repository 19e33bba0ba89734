//! Members that restart at other addresses find each other.

use proposer_raft::{MemberId, RaftOptions, Storage};

use crate::support::*;

/// Starts a cluster, and then the last `moved` members again at other addresses.
fn after_a_move(members: u64, moved: u64) -> Cluster {
    let storages: Vec<_> = (0..=members)
        .map(|_| Storage::in_memory().unwrap())
        .collect();
    let storage = |id: u64| storages[usize::try_from(id).unwrap()].clone();
    let mut cluster = Cluster::with(members, RaftOptions::default(), &storage);
    cluster.assert_agreement(cluster.create("before"));
    for _ in 0..moved {
        cluster.nodes.pop();
    }
    for id in members - moved + 1..=members {
        let transport = cluster.network.member(&format!("moved-{id}"));
        cluster.nodes.push(Node::start(
            id,
            transport,
            storage(id),
            RaftOptions::default(),
        ));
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
    let mut cluster = after_a_move(5, 5);
    for node in &cluster.nodes[1..] {
        node.raft.look_for(MemberId::new(1), "moved-1");
    }
    until("contact between all", || {
        let mut members = cluster.nodes.iter().flat_map(|node| node.raft.members());
        members.all(|member| member.is_in_contact).then_some(())
    });
    cluster.nodes.remove(0);
    cluster.assert_agreement(cluster.create("after"));
}
