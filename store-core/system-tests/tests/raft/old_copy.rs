//! A member that starts from an old copy of its directory stops, before its vote can lose acknowledged transactions.

use std::fs;
use std::process::Command;

use proposer_raft::{MemberId, RaftBuilder, RaftOptions};
use store_core::Read as _;
use tempfile::TempDir;

use crate::support::*;

/// Three members with directories, and a copy of the second one's from before the job `acknowledged`.
struct Machines {
    cluster: Cluster,
    dir: TempDir,
}

impl Machines {
    /// Makes the copy. Stops the members in `away` before the job is created.
    fn new(away: &[u64]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let cluster = on_disk(3, dir.path(), RaftOptions::default());
        cluster.assert_agreement(cluster.create("copied"));
        let machines = Self { cluster, dir };
        machines.stop(&[2]);
        let mut copy = Command::new("cp");
        assert!(
            copy.args(["-R", "2", "copy"])
                .current_dir(&machines.dir)
                .status()
                .unwrap()
                .success()
        );
        machines.start(&[2]);
        machines.stop(away);
        machines.cluster.create("acknowledged");
        // Each change of these files follows a report. After a few, all members know who has stored the job.
        for round in 0..3 {
            let files = || {
                let nodes = machines.cluster.members().into_iter();
                nodes.map(|node| {
                    fs::read(machines.dir.path().join(format!("{}/stored", node.id))).ok()
                })
            };
            let before: Vec<_> = files().collect();
            machines
                .cluster
                .assert_agreement(machines.cluster.create(&format!("later-{round}")));
            until("news", || {
                files()
                    .zip(&before)
                    .all(|(now, before)| now != *before)
                    .then_some(())
            });
        }
        machines
    }

    fn start(&self, ids: &[u64]) {
        for id in ids {
            self.cluster.restart(MemberId::new(*id));
        }
    }

    /// Stops members cleanly, so that a leader hands over.
    fn stop(&self, ids: &[u64]) {
        for node in self.cluster.members() {
            if ids.contains(&node.id.get()) {
                node.store.close();
                self.cluster.stop(node.id);
            }
        }
    }

    fn start_the_copy(&self) {
        let path = |name| self.dir.path().join(name);
        fs::remove_dir_all(path("2")).unwrap();
        fs::rename(path("copy"), path("2")).unwrap();
        self.start(&[2]);
    }

    /// Returns why a member has stopped.
    fn failure(&self, id: MemberId) -> String {
        let node = self.cluster.member(id);
        let failure = until("a failure", || node.store.failure());
        self.cluster.stop(id);
        failure.to_string()
    }
}

/// It was stuck without a word, and the next leader accepted it.
#[test]
fn the_leader_notices_and_the_copy_does_not_start_again() {
    let machines = Machines::new(&[3]);
    machines.stop(&[2]);
    machines.start_the_copy();
    let failure = machines.failure(TWO);
    assert!(
        failure.contains("old copy") && failure.contains("join anew"),
        "{failure}"
    );

    machines.stop(&[1]);
    let error = machines
        .cluster
        .restart_with(TWO, RaftBuilder::join)
        .unwrap_err()
        .to_string();
    assert!(error.contains("old copy"), "{error}");

    machines.start(&[3, 1]);
    machines
        .cluster
        .assert_agreement(machines.cluster.create("after"));
    assert!(
        machines
            .cluster
            .member(THREE)
            .store
            .view()
            .get::<Job>("acknowledged")
            .is_some()
    );
}

#[test]
fn a_follower_notices_after_a_restart_of_all() {
    let machines = Machines::new(&[]);
    machines.stop(&[2]);
    machines.stop(&[3]);
    machines.stop(&[1]);
    machines.start(&[3]);
    machines.start_the_copy();
    assert!(machines.failure(TWO).contains("old copy"));
}

#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn if_nobody_could_notice_the_member_with_the_lost_transactions_keeps_them() {
    let machines = Machines::new(&[3]);
    machines.stop(&[1, 2]);
    machines.start(&[3]);
    machines.start_the_copy();
    // Later terms than the first member has seen.
    for round in 0..4 {
        machines.cluster.create(&format!("another-history-{round}"));
        let _ = machines.cluster.leader().raft.hand_over().wait();
    }
    machines.start(&[1]);
    let failure = machines.failure(ONE);
    assert!(
        failure.contains("the leader lacks transactions"),
        "{failure}"
    );

    machines.stop(&[2, 3]);
    let store = &machines.cluster.force(ONE).unwrap().store;
    assert!(store.view().get::<Job>("acknowledged").is_some());
}
