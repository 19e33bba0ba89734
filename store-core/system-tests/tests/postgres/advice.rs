//! A running instance may have the only copy of the state, so its advice must begin with saving that.

use proposer_testing::Flow;
use statehouse::prelude::*;

use crate::ledger::{Ledger, texts, write};
use crate::support::{Site, hasty, site, until};

const STEPS: [&str; 5] = ["backup", "create", "init", "restart", "restore"];
const RESCUE: &str = "`backup --allow-stale`";

/// Returns what `status` lists for an instance.
fn problems(store: &Ledger) -> Vec<String> {
    let instances = store.cluster().unwrap().as_instances().unwrap();
    let failure = store.failure().map(|it| it.to_string());
    failure.into_iter().chain(instances.problems()).collect()
}

#[track_caller]
fn assert_rescue_comes_first(message: &str) {
    let (before, _) = message.split_once(RESCUE).expect(message);
    for step in STEPS {
        assert!(!before.to_lowercase().contains(step), "{message}");
    }
}

/// Loses data while a follower is cut off, and checks what that follower and a new instance say then.
fn lose(site: &Site, loss: impl FnOnce(&Site)) {
    let leader = site.create();
    write(&leader, "a");
    write(&leader, "b");
    let (proxy, database) = site.proxied();
    let follower = Ledger::new(database.options(hasty()).open()).unwrap();
    proxy.set(Flow::Refused);
    proxy.cut();
    write(&leader, "c");
    drop(leader);
    loss(site);
    let new = Ledger::new(site.database().open()).map(drop);
    if let Err(error) = new {
        assert_rescue_comes_first(&error.to_string());
    }

    proxy.set(Flow::Open);
    // Before that, it reports the outage, without any advice.
    let has_advice = |it: &String| STEPS.iter().any(|step| it.contains(step));
    let advice = || problems(&follower).into_iter().find(has_advice);
    assert_rescue_comes_first(&until("the advice", advice));
    let saved = follower.backup().allow_stale().to_writer(Vec::new());
    let rescued = Ledger::new(Loopback::new()).unwrap();
    rescued.restore(&*saved.wait().unwrap().0).unwrap();
    assert_eq!(texts(&rescued.view()), ["a", "b"]);
}

/// After `DROP SCHEMA`, the advice was to create the tables from a backup. That ended the instances, and lost their writes.
#[test]
fn each_message_about_lost_or_older_data_begins_with_the_rescue() {
    for loss in [
        "drop table statehouse_head",
        "drop table statehouse_log",
        "drop function statehouse_read",
        "delete from statehouse_head",
        "delete from statehouse_log",
        "delete from statehouse_log where seq = 2",
        "update statehouse_log set data = 'damaged' where seq = 3",
    ] {
        println!("{loss}");
        lose(&site!(), |site| _ = site.sql(loss));
    }
    let drop_schema = |site: &Site| _ = site.sql(&format!("drop schema {} cascade", site.name));
    lose(&site!(), drop_schema);
    lose(&site!(), |site| {
        drop_schema(site);
        site.sql(&format!("create schema authorization {}", site.name));
        drop(site.create());
    });
    lose(&site!(own_server), |site| {
        let arguments = ["--force", "--maintenance-db=template1", "postgres"];
        site.server.run("dropdb", &arguments);
    });
}
