//! Checkpoints, the sizes of the tables, the history in them, and entries of several rows.

use std::assert_matches;
use std::sync::Arc;

use proposer::{CompactionLimit, HistoryError, Proposer as _, RequestError, Version};
use proposer_testing::Flow;
use statehouse::prelude::*;

use crate::ledger::{Ledger, Line, Written, large_backup, texts, try_write, write};
use crate::support::{await_lead, calm, hasty, latest, site, until};

fn rewrite(store: &Ledger, text: &str) -> Version {
    let written = store.update(|tx| tx.modify::<Line>(&0, |line| text.clone_into(&mut line.text)));
    written.unwrap().version
}

#[test]
fn the_tables_stay_small_and_a_follower_that_was_away_loads_a_checkpoint() {
    let (site, mut options) = (site!(), calm());
    options.compaction = CompactionLimit::Fixed(50_000);
    let leader = Ledger::new(site.database().options(options).create()).unwrap();
    write(&leader, "first");
    let (proxy, database) = site.proxied();
    let follower = Ledger::new(database.open()).unwrap();
    proxy.set(Flow::Silent);
    for round in 0..5 {
        let before = site.number("select checkpoint_seq from statehouse_head");
        for number in 0..50 {
            rewrite(&leader, &format!("{round} {number:1000}"));
        }
        until("a checkpoint", || {
            (site.number("select checkpoint_seq from statehouse_head") > before).then_some(())
        });
    }
    assert!(site.number("select count(*) from statehouse_log") <= 200);
    assert!(site.number("select count(distinct id) from statehouse_checkpoint") <= 2);
    proxy.cut();
    proxy.set(Flow::Open);
    assert_eq!(latest(&follower), texts(&leader.view()));
    assert_eq!(follower.view().digest(), leader.view().digest());
    until("the statistics", || {
        follower
            .log_stats()
            .filter(|it| it.last_checkpoint.is_some() && it.bytes > 0)
    });
    assert_eq!(site.connections("state like 'idle in transaction%'"), 0);
}

#[test]
fn a_checkpoint_that_fails_is_reported_and_repeated() {
    let site = site!();
    let log = Arc::new(site.database().create());
    let store = Ledger::new(Arc::clone(&log)).unwrap();
    write(&store, &"a".repeat(1_200_000));
    site.sql("alter table statehouse_checkpoint add constraint obstacle check (part = 0)");
    assert_matches!(log.compact_now(), Err(RequestError::Failed(_)));
    assert!(
        store
            .log_stats()
            .unwrap()
            .checkpoint_error
            .unwrap()
            .contains("obstacle")
    );
    write(&store, "b");
    let follower = Arc::new(site.database().open());
    assert_eq!(
        latest(&Ledger::new(Arc::clone(&follower)).unwrap()).len(),
        2
    );
    site.sql("alter table statehouse_checkpoint drop constraint obstacle");
    until("a checkpoint", || {
        store
            .log_stats()
            .unwrap()
            .checkpoint_error
            .is_none()
            .then_some(())
    });
    assert_eq!(site.number("select count(*) from statehouse_checkpoint"), 2);
    assert_eq!(latest(&site.open()).len(), 2);
}

#[test]
fn a_watch_resumes_from_the_table_on_a_new_instance() {
    let site = site!();
    let log = Arc::new(site.database().create());
    let leader = Ledger::new(Arc::clone(&log)).unwrap();
    write(&leader, "first");
    let start = leader.view().position();
    let big = "x".repeat(1_200_000);
    let written = ["a", &big, "b", &big, "c"].map(|text| rewrite(&leader, text));
    log.compact_now().unwrap();

    let (proxy, database) = site.proxied();
    let other = Arc::new(database.open());
    let follower = Ledger::new(Arc::clone(&other)).unwrap();
    let mut watch = follower.watch_from(start, Watch::everything()).unwrap();
    assert_eq!(
        written.map(|_| watch.recv().unwrap().position().version),
        written
    );
    for (at, after) in written.iter().enumerate() {
        let changes = other.history(*after, written[4], usize::MAX).unwrap();
        assert_eq!(
            changes.iter().map(|it| it.version).collect::<Vec<_>>(),
            written[at + 1..]
        );
    }
    let oldest = || match other.history(start.version, written[4], usize::MAX) {
        Err(HistoryError::Compacted { oldest, .. }) => oldest,
        other => panic!("{:?}", other.map(drop)),
    };
    proxy.set(Flow::Refused);
    proxy.cut();
    assert_eq!(
        oldest(),
        written[4],
        "without the database, a watch takes a snapshot"
    );
    proxy.set(Flow::Open);
    log.compact_now().unwrap();
    assert_eq!(oldest(), written[4]);
    assert_matches!(other.compact_now(), Err(RequestError::NotLeader { .. }));
}

#[test]
fn a_large_restore_reaches_followers_and_raises_the_term() {
    let site = site!();
    let (leader, follower) = (site.create(), site.open());
    let (before, term) = (write(&leader, "old"), await_lead(&leader));
    assert_matches!(
        try_write(&leader, &"x".repeat(2_000_000)),
        Written::Aborted(proposer::AbortReason::TooLarge { .. })
    );
    assert!(leader.restore(&*large_backup(12)).unwrap() > before);
    assert!(await_lead(&leader).get() > term.get() + 1_000_000_000);
    assert!(site.number("select max(octet_length(data)) from statehouse_log") < 1_100_000);
    write(&leader, "new");
    assert_eq!(
        [latest(&follower).len(), latest(&site.open()).len()],
        [13; 2]
    );
}

#[test]
fn an_entry_that_its_leader_has_not_finished_is_dropped_by_all() {
    let (site, mut options) = (site!(), hasty());
    options.lease = calm().lease;
    let leader = Ledger::new(site.database().options(options).create()).unwrap();
    let follower = site.open();
    site.sql("alter table statehouse_log add constraint obstacle check (part < 2)");
    let error = leader.restore(&*large_backup(6)).unwrap_err();
    assert!(error.to_string().contains("obstacle"), "{error}");
    // The next term may have begun already, with an empty row.
    let parts = "select part, is_last from statehouse_log where seq in (1, 2) order by seq";
    assert_eq!(site.sql(parts), "0|f\n1|f");
    until("a write", || {
        [&leader, &follower]
            .iter()
            .any(|it| matches!(try_write(it, "a"), Written::At(_)))
            .then_some(())
    });
    for store in [leader, follower, site.open()] {
        assert_eq!(latest(&store), ["a"]);
    }
}

/// Release 0.2.13 saves a checkpoint at its newest row, even if that has no transaction.
#[test]
fn a_checkpoint_never_ends_before_the_previous_one() {
    let site = site!();
    let (proxy, database) = site.proxied();
    let ousted = Ledger::new(database.options(hasty()).create()).unwrap();
    write(&ousted, "a");
    let log = Arc::new(site.database().open());
    let store = Ledger::new(Arc::clone(&log)).unwrap();
    proxy.set(Flow::Silent);
    await_lead(&store);
    log.compact_now().unwrap();
    assert_eq!(
        site.number("select max(seq) - max(checkpoint_seq) from statehouse_log, statehouse_head"),
        1
    );
    site.sql("update statehouse_head set checkpoint_seq = checkpoint_seq + 1, written_by = pg_current_xact_id()::xid, term = term + 1, leader = 0");
    until("a checkpoint of the next term", || log.compact_now().ok());
    assert_eq!(latest(&site.open()), ["a"]);
}
