//! Rolling upgrades, to a higher format of a table and from release 0.2.

use std::assert_matches;
use std::sync::Arc;

use proposer::AbortReason;
use proposer::DatabaseProblem::Incompatible;
use proposer_postgres::Resume;
use statehouse::prelude::*;
use statehouse::store::{StoreOptions, TransactionError};

use crate::ledger::{Ledger, Written, try_write, write};
use crate::support::{Site, assert_refused, await_lead, hasty, latest, site, until};

mod next {
    use serde::{Deserialize, Serialize};
    use statehouse::prelude::*;

    #[derive(Clone, Debug, Serialize, Deserialize, Object)]
    #[object(format = 2, older(1 = crate::ledger::Line))]
    pub(super) struct Line {
        #[key]
        pub(super) number: u64,
        pub(super) len: usize,
        pub(super) meta: Meta,
    }

    impl From<crate::ledger::Line> for Line {
        fn from(old: crate::ledger::Line) -> Self {
            Self {
                number: old.number,
                len: old.text.len(),
                meta: old.meta,
            }
        }
    }

    schema! { pub(super) struct Tables { Line, Receipt } }
}

mod careless {
    use serde::{Deserialize, Serialize};
    use statehouse::prelude::*;

    /// It has lost the field `text`, and does not declare that.
    #[derive(Clone, Debug, Serialize, Deserialize, Object)]
    pub(super) struct Line {
        #[key]
        pub(super) number: u64,
        pub(super) meta: Meta,
    }

    schema! { pub(super) struct Tables { Line, Receipt } }
}

type Upgraded = Store<next::Tables>;

fn grow(store: &Upgraded) {
    store
        .update(|tx| tx.modify::<next::Line>(&0, |line| line.len += 1))
        .unwrap();
}

#[test]
fn a_build_that_refuses_the_stored_data_changes_nothing() {
    let site = site!();
    write(&site.create(), "abc");
    let head = "select term, (select max(seq) from statehouse_log) from statehouse_head";
    let before = site.sql(head);
    let assert_unchanged = |log| {
        assert_matches!(
            Store::<careless::Tables>::new(log),
            Err(StartError::Refused(_))
        );
        assert_eq!(site.sql(head), before);
    };
    assert_unchanged(site.database().open());
    site.sql("update statehouse_home set table_oid = 1");
    assert_unchanged(site.database().resume_giving_up(Resume::Database));
}

#[test]
fn a_new_format_leads_only_after_the_last_old_instance() {
    let site = site!();
    let [first, second] = [site.create(), site.open()];
    write(&first, "abc");
    let log = Arc::new(site.database().open());
    let new = Upgraded::new(Arc::clone(&log)).unwrap();
    assert_eq!(new.view().get::<next::Line>(&0).unwrap().len, 3);

    drop(first);
    await_lead(&second);
    write(&second, "old");
    assert_eq!(
        second
            .cluster()
            .unwrap()
            .as_instances()
            .unwrap()
            .hand_over(),
        Ok(false)
    );
    drop(second);
    await_lead(&new);

    // Going back works until the table is written, even from the new release's checkpoint.
    log.compact_now().unwrap();
    let late = site.open();
    assert_eq!(latest(&late), ["abc", "old"]);
    // One write of the new release stopped that instance for good.
    await_lead(&late);
    write(&late, "back");
    drop(late);
    await_lead(&new);
    grow(&new);
    assert_refused(
        Ledger::new(site.database().open()),
        Incompatible,
        "has format 2",
    );
    log.compact_now().unwrap();
    assert_refused(
        Ledger::new(site.database().open()),
        Incompatible,
        "cannot use the checkpoint",
    );
    grow(&new);
}

#[test]
fn a_new_format_does_not_take_over_while_the_old_release_reconnects() {
    let site = site!();
    let (proxy, database) = site.proxied();
    let old = Ledger::new(database.create()).unwrap();
    write(&old, "abc");
    let new = Upgraded::new(site.database().open()).unwrap();
    proxy.set(proposer_testing::Flow::Refused);
    proxy.cut();
    // A failover empties this table, and an instance that is ahead then deposes the leader.
    site.sql("truncate statehouse_instance; update statehouse_head set leader = 0");
    site.add_host(&site.server, site.server.port());
    until("a heartbeat", || {
        (new.cluster().unwrap().stats().members.len() == 1).then_some(())
    });
    for _ in 0..3 {
        new.view_latest().wait().unwrap();
    }
    assert_eq!(new.leading_term(), None);

    // It only waits for a lease.
    drop(new);
    grow(&until("an election", {
        let new = Upgraded::new(site.database().options(hasty()).open()).unwrap();
        move || new.leading_term().map(|_| new.clone())
    }));
}

/// A restart of the only old instance let the canary lead, and its first write kept the old release out for good.
#[test]
fn a_canary_that_leads_lets_the_previous_release_return() {
    let site = site!();
    let old = site.create();
    write(&old, "abc");
    let options = StoreOptions {
        is_canary: true,
        ..StoreOptions::default()
    };
    let canary = Upgraded::with_options(site.database().open(), options).unwrap();
    drop(old);
    await_lead(&canary);
    let refused = canary.update(|tx| tx.modify::<next::Line>(&0, |line| line.len += 1));
    assert!(
        refused
            .unwrap_err()
            .to_string()
            .contains("a canary never makes the first write")
    );

    let old = site.open();
    await_lead(&old);
    write(&old, "back");
    assert_eq!(canary.view_latest().wait().unwrap().len::<next::Line>(), 2);
}

fn has_list_of_builds(site: &Site) -> bool {
    site.number(
        "select count(*) from statehouse_log where position('statehouse_builds' in data) > 0",
    ) > 0
}

/// A crash empties the table of instances. The first instance that was back began the list, which stopped each instance of release 0.2.14.
#[test]
fn the_list_of_builds_does_not_begin_while_release_0_2_reconnects() {
    let site = site!(own_server);
    let store = site.create();
    // That release reports no build.
    site.sql(
        "insert into statehouse_instance
            select 7, 'old', formats, '{}', false, 0, 3600000, now(), now() from statehouse_instance",
    );
    until("a heartbeat", || {
        (store.cluster().unwrap().stats().members.len() == 2).then_some(())
    });
    write(&store, "before");
    site.server.crash();
    site.server.resume();
    until("a write", || {
        matches!(try_write(&store, "after"), Written::At(_)).then_some(())
    });
    assert!(!has_list_of_builds(&site));

    let new = site.another();
    write(&new.create(), "a new service does not wait");
    assert!(has_list_of_builds(&new));
}

/// The leader keeps its term, because the old instance cannot take over. After a crash, it had forgotten that instance.
#[test]
fn a_crash_does_not_end_the_refusal_of_a_first_write() {
    let site = site!(own_server);
    let old = site.create();
    write(&old, "abc");
    site.sql("create table old as select formats from statehouse_instance");
    drop(old);
    let new = Upgraded::new(site.database().open()).unwrap();
    let term = await_lead(&new);
    site.sql("insert into statehouse_instance select 7, 'old', formats, '{}', false, 0, 3600000, now(), now() from old");
    until("a heartbeat", || {
        (new.cluster().unwrap().stats().members.len() == 2).then_some(())
    });
    site.server.crash();
    site.server.resume();
    until("the next term", || {
        new.leading_term().filter(|it| *it > term)
    });
    let refused = new.update(|tx| tx.modify::<next::Line>(&0, |line| line.len += 1));
    assert_matches!(
        refused,
        Err(TransactionError::Aborted(AbortReason::FirstWrite {
            member: Some(7),
            ..
        }))
    );
}
