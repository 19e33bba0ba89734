//! The stated limits that take a minute or gigabytes to reach.

use statehouse::prelude::*;

use crate::ledger::{Line, large_backup, write};
use crate::support::{PATIENCE, latest, site, until, until_within};

#[test]
#[ignore = "waits for a minute: cargo xtask verify postgres"]
fn the_leader_removes_only_unread_messages_and_instances_that_are_gone() {
    let site = site!();
    let (leader, follower) = (site.create(), site.open());
    write(&leader, "a");
    site.sql(
        "insert into statehouse_instance
            select 9, 'just closed', formats, reads, is_able, lag, 0, joined_at, now() + interval '30 seconds' from statehouse_instance limit 1;
        insert into statehouse_instance
            select 7, 'gone', formats, reads, is_able, lag, lease_ms, joined_at, now() - interval '1 hour' from statehouse_instance limit 1;
        insert into statehouse_mail values
            (7, now() - interval '1 hour', 8, 1, 0, 1, 'old'), (7, now() + interval '50 seconds', 8, 2, 0, 1, 'new')",
    );
    until_within(PATIENCE * 2, "the sweep", || {
        (site.number("select count(*) from statehouse_instance where id = 7") == 0).then_some(())
    });
    assert_eq!(site.sql("select call from statehouse_mail"), "2");
    assert_eq!(site.number("select count(*) from statehouse_instance"), 3);
    assert_eq!(latest(&follower), ["a"]);
}

#[test]
#[ignore = "needs 5 GB of memory, and several minutes: cargo xtask verify postgres"]
fn a_restore_at_the_limit_reaches_a_follower_and_a_new_instance() {
    const MEGABYTES: usize = (1023 << 20) / 1_000_000;
    let site = site!(own_server);
    let (leader, follower) = (site.create(), site.open());
    let refused = leader.restore(&*large_backup(MEGABYTES + 2)).unwrap_err();
    assert!(refused.to_string().contains("the log takes"), "{refused}");
    leader.restore(&*large_backup(MEGABYTES)).unwrap();
    write(&leader, "new");
    let digest = leader.view().digest();
    drop(leader);
    for store in [follower, site.open()] {
        let view: Snapshot<_> = until("a read", || store.view_latest().wait().ok());
        assert_eq!((view.len::<Line>(), view.digest()), (MEGABYTES + 1, digest));
    }
}
