//! Advice names the step that loses nothing first, and says what each later step gives up.

use std::fs::{self, File};

use proposer::Loopback;
use proposer_journal::{Journal, JournalOptions};
use proposer_raft::{InProcess, MemberId, Raft, RaftOptions, Storage};
use proposer_testing::in_own_process;
use store_core::Store;

use crate::support::*;

#[track_caller]
fn assert_order(text: &str, steps: &[&str]) {
    let places: Option<Vec<_>> = steps.iter().map(|step| text.find(step)).collect();
    assert!(places.is_some_and(|it| it.is_sorted()), "{text}");
}

/// An operator followed the advice to force a lagging member, and lost writes. Correcting the path brings everything back.
#[test]
fn a_member_without_its_volume_is_told_to_check_the_mount() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = on_disk(3, dir.path(), RaftOptions::default());
    cluster.assert_agreement(cluster.create("kept"));
    let id = cluster.follower().id;
    let mut jobs = 0..;
    until("a report of what each member has stored", || {
        cluster.create(&jobs.next()?.to_string());
        let knows = |node: &Node| dir.path().join(format!("{}/stored", node.id)).exists();
        cluster.members().iter().all(knows).then_some(())
    });
    cluster.stop(id);
    let [own, aside] = [id.to_string(), "aside".to_owned()].map(|it| dir.path().join(it));
    fs::rename(&own, &aside).unwrap();
    let store = cluster.restart(id).store.clone();
    let failure = until("a failure", || store.failure()).to_string();
    assert_order(
        &failure,
        &["mounted", "`member replace`", "force", "gives up"],
    );

    drop(store);
    cluster.stop(id);
    fs::remove_dir_all(&own).unwrap();
    fs::rename(&aside, &own).unwrap();
    cluster.restart(id);
    cluster.assert_agreement(cluster.create("later"));
}

/// A cloned volume was told to start under the ID of its original, which still ran.
#[test]
fn the_directory_of_another_member_is_not_told_to_take_its_id() {
    let storage = Storage::in_memory().unwrap();
    let start = |id: MemberId| {
        let builder = Raft::builder(id).transport(InProcess::new().member("one"));
        Store::<Jobs>::new(builder.storage(storage.clone()).bootstrap()?)
    };
    drop(start(ONE).unwrap());
    let error = start(TWO).unwrap_err().to_string();
    assert_order(&error, &["belongs to member 1", "mounted", "Never"]);
}

/// A leftover setting and a missing volume took a cluster back in time, and no line of the log said so.
#[test]
fn a_start_from_a_backup_names_the_file_and_its_version() {
    if !in_own_process(
        "advice::a_start_from_a_backup_names_the_file_and_its_version",
        &[],
    ) {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let path = |name| dir.path().join(name);
    let log = tracing_subscriber::fmt().with_max_level(tracing::Level::WARN);
    log.with_writer(File::create(path("log")).unwrap()).init();
    let store = Store::<Jobs>::new(Loopback::new()).unwrap();
    store.update(|tx| tx.create(Job::new("saved"))).unwrap();
    store.backup().to_file(path("old.backup")).wait().unwrap();
    let warnings = || {
        let log = fs::read_to_string(path("log")).unwrap();
        let lines = log
            .lines()
            .filter(|line| line.contains("old.backup, which has version 1 "));
        lines.count()
    };

    let journal = Journal::open_or_create(path("journal"), JournalOptions::default()).unwrap();
    Store::<Jobs>::new(journal.bootstrap_from(path("old.backup"))).unwrap();
    assert_eq!(warnings(), 1);
    let member = Raft::builder(ONE).transport(InProcess::new().member("one"));
    let member = member.dir(path("member")).backup(path("old.backup"));
    Store::<Jobs>::new(member.bootstrap().unwrap()).unwrap();
    assert_eq!(warnings(), 2);
}
