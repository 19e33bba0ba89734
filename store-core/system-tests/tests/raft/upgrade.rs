//! Members that run different releases of a program, and the rows of the guide "Changing a table".

mod releases;
mod rig;

use releases::{
    Moving, Retired, Unchecked, added, converted, cosmetic, first, idle, removed, renamed, stowed,
    unique, wider, without_alias,
};
use rig::{ALL, Cluster, Release, address};

use crate::support::until;

type First = first::Tables;

const NEW_FORMAT: Result<&str, &str> = Err("table `job` has format 2");

/// Upgrades a cluster as the guide says, with a rollback of the first member on the way.
///
/// `new_reads` is what the new release reads in a job of the previous one. `previous_reads` is what the previous release reads once the new
/// one leads and has written a job, or why it stops.
fn row<Previous: Release, New: Release>(new_reads: &str, previous_reads: Result<&str, &str>) {
    let mut cluster = Cluster::of::<Previous>();
    cluster.commit("dig", &ALL);

    // The first member with the new release reads the log, follows, compacts, starts from that state, and compacts again.
    let mut version = 0;
    for _ in 0..2 {
        cluster.start::<New>(&[3]);
        version = cluster.commit_with::<Previous>("dig");
        cluster.wait_for(version, &ALL);
        assert_eq!(cluster.members[&3].job("dig").unwrap(), new_reads);
        cluster.members[&3].compact();
    }
    cluster.start::<Previous>(&[3]);
    cluster.assert_agreement(version);

    cluster.start::<New>(&[3, 2]);
    if previous_reads.is_err() {
        // While it runs, the previous release leads, because the first write of the new one would stop it.
        cluster.wait_for(cluster.commit_with::<Previous>("dig"), &ALL);
        cluster.network.isolate(&address(1));
    }
    version = cluster.commit_with::<New>("nap");
    cluster.network.reconnect(&address(1));
    let read = cluster
        .outcome(1, version)
        .map(|()| cluster.members[&1].job("nap").unwrap());
    match (read, previous_reads) {
        (Ok(read), Ok(expected)) => assert_eq!(read, expected),
        (Err(reason), Err(expected)) => assert!(reason.contains(expected), "{reason}"),
        (read, expected) => panic!("{read:?} instead of {expected:?}"),
    }
    cluster.start::<New>(&[1]);
    cluster.assert_agreement(version);

    if let Ok(expected) = previous_reads {
        cluster.members.values().for_each(|member| member.compact());
        cluster.start::<Previous>(&ALL);
        cluster.assert_agreement(version);
        assert_eq!(cluster.members[&1].job("nap").unwrap(), expected);
    }
}

#[test]
fn reorder_rename_in_rust_only_and_add_rules_an_index_and_a_reference() {
    let previous = "worker: Some('dig'), size: 8, state: Running";
    row::<First, cosmetic::Tables>("state: Active, size: 7, owner: Some('ant')", Ok(previous));
}

#[test]
fn add_a_field() {
    let previous = "worker: None, size: 8, state: Waiting";
    row::<First, added::Tables>(
        "worker: Some('ant'), size: 7, state: Running, args: []",
        Ok(previous),
    );
}

/// The guide asked only for an alias. The previous release then read `None` in an optional field.
#[test]
fn rename_a_stored_field_and_a_variant() {
    row::<First, renamed::Tables>("owner: Some('ant'), size: 7, state: Active", NEW_FORMAT);
}

#[test]
fn remove_an_optional_and_a_required_field() {
    row::<First, removed::Tables>("state: Running", NEW_FORMAT);
}

#[test]
fn allow_more_values() {
    row::<First, wider::Tables>(
        "worker: Some('ant'), size: Some(7), state: Active",
        NEW_FORMAT,
    );
}

#[test]
fn allow_fewer_values_and_change_a_type() {
    row::<First, converted::Tables>("worker: 'ant', size: '7 kg', state: Waiting", NEW_FORMAT);
}

#[test]
fn stow_a_field() {
    row::<First, stowed::Tables>("worker: Some('ant'), size: 7", NEW_FORMAT);
}

#[test]
fn add_a_kind_and_move_objects_to_it() {
    row::<First, Moving>(
        "worker: Some('ant'), size: 7, state: Running",
        Err("table `by_size`"),
    );
}

#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn retire_an_empty_kind() {
    let job = "worker: Some('ant'), size: 7, state: Running";
    row::<Moving, Retired>(job, Ok(job));
}

#[test]
fn add_a_unique_index() {
    let previous = "worker: Some('bee'), size: 8, state: Running";
    row::<First, unique::Tables>("worker: Some('ant'), size: 7, state: Running", Ok(previous));
}

#[test]
fn remove_a_unique_index() {
    row::<unique::Tables, wider::Tables>(
        "worker: Some('bee'), size: Some(8), state: Active",
        NEW_FORMAT,
    );
}

#[test]
fn a_member_with_a_new_unique_index_stops_at_a_duplicate_until_it_is_gone() {
    let mut cluster = Cluster::of::<First>();
    cluster.commit("dig", &ALL);
    cluster.start::<unique::Tables>(&[3]);
    until("a read", || cluster.members[&3].reads().then_some(()));
    let reason = cluster
        .outcome(3, cluster.commit_with::<First>("saw"))
        .unwrap_err();
    assert!(reason.contains("job dig holds it"), "{reason}");

    // After a restart, it stops as soon as it knows that the duplicate is still there, with or without a reader. If it knows that
    // while its store opens, the start fails.
    for has_reader in [false, true] {
        let refusal = cluster.try_start::<unique::Tables>(3).err();
        let reason = refusal.unwrap_or_else(|| {
            assert!(!(has_reader && cluster.members[&3].reads()));
            until("a failure", || cluster.members[&3].failure())
        });
        assert!(reason.contains("job dig holds it"), "{reason}");
    }

    // This release has no index either, and takes the worker from the job that it writes.
    cluster.start::<idle::Tables>(&[2, 1]);
    cluster.commit_with::<idle::Tables>("saw");
    cluster.start::<unique::Tables>(&[3]);
    until("a read", || cluster.members[&3].reads().then_some(()));
    cluster.wait_for(cluster.commit_with::<idle::Tables>("nap"), &ALL);
}

/// A new member stopped at a duplicate that was repaired before the index was added.
#[test]
fn a_new_member_passes_a_repaired_duplicate_in_the_log_or_in_a_checkpoint() {
    for is_saved in [false, true] {
        let mut cluster = Cluster::of::<First>();
        for job in ["dig", "saw"] {
            cluster.commit(job, &ALL);
        }
        if is_saved {
            cluster.members.values().for_each(|member| member.compact());
        }
        cluster.start::<idle::Tables>(&ALL);
        let leader = cluster.commit("saw", &ALL);
        cluster.start::<unique::Tables>(&[4]);
        cluster.members[&leader].admit(4);
        until("a read", || {
            assert_eq!(cluster.members[&4].failure(), None);
            cluster.members[&4].reads().then_some(())
        });
        assert_eq!(cluster.members[&4].state().len(), 2);
    }
}

/// A member that had compacted its log could not go back, although nothing was written in the new format.
#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn until_the_first_write_a_compacted_cluster_can_go_back() {
    let mut cluster = Cluster::of::<First>();
    let version = cluster.commit_with::<First>("dig");
    cluster.wait_for(version, &ALL);
    let before = cluster.members[&1].state();
    cluster.start::<renamed::Tables>(&ALL);
    cluster.assert_agreement(version);
    cluster.members.values().for_each(|member| member.compact());

    cluster.start::<First>(&ALL);
    cluster.assert_agreement(version);
    assert_eq!(cluster.members[&1].state(), before);
    cluster.commit("saw", &ALL);
}

/// Release 0.2.2 wrote objects that it could not read. The followers stopped, and said only to install the release that they had.
#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn a_release_that_can_read_an_object_repairs_the_cluster_that_it_has_stopped() {
    let mut cluster = Cluster::of::<Unchecked>();
    let leader = cluster.commit("dig", &ALL);
    assert_eq!(cluster.members[&leader].write(""), None);
    for follower in ALL.into_iter().filter(|id| *id != leader) {
        let reason = until("the end of a follower", || {
            cluster.members[&follower].failure()
        });
        for part in [
            "missing field `args`",
            "\"Unreadable objects\"",
            "If it runs the same release",
        ] {
            assert!(reason.contains(part), "{reason}");
        }
    }
    cluster.members.clear();
    cluster.start::<added::Tables>(&ALL);
    cluster.assert_agreement(cluster.commit_with::<added::Tables>("saw"));
    assert!(
        cluster.members[&1]
            .job("dig")
            .unwrap()
            .ends_with("args: [100, 105, 103]")
    );
}

/// A member with the later release led, and the others could read nothing that it wrote. No transaction was committed any more.
#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn members_are_upgraded_one_after_the_other() {
    type New = renamed::Tables;
    let mut cluster = Cluster::of::<First>();
    cluster.start::<New>(&[3]);
    assert_eq!(cluster.commit("one of three is new", &ALL), 1);
    // Member 3 would not get the votes of the others.
    for (leader, next) in [(1, 2), (2, 1)] {
        assert!(cluster.members[&leader].hand_over());
        let job = format!("{leader} has handed over");
        assert_eq!(cluster.commit(&job, &ALL), next);
    }
    // The leader is lost. Member 3 must not take over, because member 2 could not read what it writes.
    cluster.network.isolate(&address(1));
    assert_eq!(cluster.commit("the leader is lost", &[2, 3]), 2);
    cluster.network.reconnect(&address(1));
    cluster.wait_for(cluster.members[&2].version(), &ALL);
    cluster.commit("the leader is back", &ALL);

    // Once most members can read the new form, a new member can lead. The one that cannot says so.
    cluster.start::<New>(&[2]);
    cluster.network.isolate(&address(1));
    cluster.commit("two of three are new", &[2, 3]);
    cluster.network.reconnect(&address(1));
    let reason = until("the end of the old member", || {
        cluster.members[&1].failure()
    });
    for part in [
        "cannot read a transaction of the leader",
        "table `job`",
        "install the leader's release here",
    ] {
        assert!(reason.contains(part), "{reason}");
    }
    cluster.start::<New>(&[1]);
    cluster.commit("all are new", &ALL);

    // The log has jobs with the old names. After a rewrite and a compaction, nobody needs to read them any more.
    until("a rewrite", || {
        cluster.members.values().find(|it| it.rewrite()).map(drop)
    });
    cluster.commit("all are rewritten", &ALL);
    cluster.members.values().for_each(|member| member.compact());
    cluster.start::<without_alias::Tables>(&ALL);
    cluster.commit("old code is deleted", &ALL);
}
