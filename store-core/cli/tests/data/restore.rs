//! `restore`, through the socket of a running service.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::net::UnixStream;

use clap::{Parser, Subcommand};
use proposer::{Key, Loopback};
use proposer_raft::testing::TestCluster;
use serde::{Deserialize, Serialize};
use store_cli::{AdminCommand, AdminServer, AdminSocket, RestoreCommand};
use store_core::{Meta, Object, Store, schema};

use crate::admin::assert_fails;
use crate::support::{Site, Tables, add, assert_has, fill};

fn listen(site: &Site, store: &Store<Tables>) -> AdminServer {
    AdminSocket::new(store).listen(site.path("socket")).unwrap()
}

/// Returns the output, or the output and the error.
fn restore(site: &Site, backup: &[u8], flags: &[&str]) -> Result<String, String> {
    let (file, mut out) = (site.path("backup"), Vec::new());
    fs::write(&file, backup).unwrap();
    let command =
        RestoreCommand::parse_from([&["restore", file.to_str().unwrap()], flags].concat());
    let result = command.run(site.path("socket"), &mut out);
    let out = String::from_utf8(out).unwrap();
    result.map_err(|error| format!("{out}{error}"))?;
    Ok(out)
}

/// Returns another store with three jobs, and its backup.
fn other() -> (Store<Tables>, Vec<u8>) {
    let (store, mut backup) = (Store::new(Loopback::new()).unwrap(), Vec::new());
    fill(&store);
    store.save(&mut backup).unwrap();
    (store, backup)
}

#[test]
fn a_restore_compares_both_states_needs_yes_and_survives_a_restart() {
    let (site, (other, backup)) = (Site::new(), other());
    let store = site.journal();
    let server = listen(&site, &store);
    add(&store, 9, "dog");
    let (before, saved) = (store.view(), other.view());
    let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    let (current_epoch, saved_epoch) = (before.epoch(), saved.epoch());
    let table = format!(
        "CURRENT BACKUP epoch {current_epoch} {saved_epoch} version 1 3 table worker 1 3 table job 1 3 The restore: \
         creates 3 of table job: 1, 2, 3 deletes 1 of table job: 9 creates 3 of table worker: ant, bee, cat deletes 1 of table worker: dog"
    );

    let refused = words(&restore(&site, &backup, &[]).unwrap_err());
    assert_has(&refused, &format!("{table} nothing was changed"));
    assert_has(&refused, "`--yes`");
    assert_eq!(store.view().version(), before.version());
    let checked = words(&site.run::<Tables>("check backup").unwrap());
    assert_has(&checked, &format!("epoch: {saved_epoch}"));

    let done = words(&restore(&site, &backup, &["--yes"]).unwrap());
    let (version, epoch) = (store.view().version(), store.view().epoch());
    assert_eq!(
        done,
        format!("{table} restored as version {version} of epoch {epoch}")
    );
    drop((server, store));
    assert_eq!(site.journal::<Tables>().view().digest(), saved.digest());
}

/// It dropped them without a word.
#[test]
fn a_restore_names_the_fields_that_it_drops() {
    #[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
    #[object(table = "worker")]
    struct LaterWorker {
        #[key]
        name: String,
        meta: Meta,
        owner: String,
    }
    schema! { struct Later { LaterWorker } }

    let (later, mut backup) = (Store::<Later>::new(Loopback::new()).unwrap(), Vec::new());
    later
        .update(|tx| tx.create(LaterWorker::default()))
        .unwrap();
    later.save(&mut backup).unwrap();
    let site = Site::new();
    let _server = listen(&site, &site.journal());
    let compared = restore(&site, &backup, &[]).unwrap_err();
    assert_has(&compared, "1  worker.owner");
    let restored = restore(&site, &backup, &["--yes"]).unwrap();
    assert_has(&restored, "1  worker.owner");
}

#[test]
fn no_cut_flipped_or_extended_backup_changes_anything() {
    let (site, (_, backup)) = (Site::new(), other());
    let store = site.journal();
    let _server = listen(&site, &store);
    let refuse =
        |bytes: &[u8]| assert_fails(restore(&site, bytes, &["--yes"]), "nothing was changed");
    for at in 1..backup.len() {
        refuse(&backup[..at]);
        let mut flipped = backup.clone();
        flipped[at] ^= 1;
        refuse(&flipped);
    }
    // The service answers while the command is still sending.
    refuse(&backup.repeat(10_000));
    assert_fails(restore(&site, &[], &["--yes"]), "is empty");
    store.set_quota(Some(10));
    for flags in [&[][..], &["--yes"]] {
        let refusal = "nothing was changed: the state would grow to";
        assert_fails(restore(&site, &backup, flags), refusal);
    }
    assert_eq!(store.view().version().get(), 0);
}

#[test]
fn a_backup_may_have_another_key_than_the_log() {
    let (site, (other, _)) = (Site::new(), other());
    let store = site.journal();
    let _server = listen(&site, &store);
    let sealed = other.backup().key(&Key::from([7; 32]));
    let (backup, _) = sealed.to_writer(Vec::new()).wait().unwrap();
    assert_fails(restore(&site, &backup, &["--yes"]), "`--key-file`");
    let key = site.path("key");
    fs::write(&key, [7; 32]).unwrap();
    restore(
        &site,
        &backup,
        &["--yes", "--key-file", key.to_str().unwrap()],
    )
    .unwrap();
    assert_eq!(store.view().digest(), other.view().digest());
}

#[test]
fn only_one_restore_runs_and_a_stalled_one_blocks_no_write() {
    let (site, (_, backup)) = (Site::new(), other());
    let store = site.journal();
    let _server = listen(&site, &store);
    let mut stalled = UnixStream::connect(site.path("socket")).unwrap();
    stalled
        .write_all(b"{\"restore\":{\"is_confirmed\":true}}\n")
        .unwrap();
    let mut answers = BufReader::new(&stalled).lines().map(Result::unwrap);
    assert_eq!(answers.next().unwrap(), "\"ready\"");
    assert_fails(
        restore(&site, &backup, &["--yes"]),
        "another restore is running",
    );
    add(&store, 9, "dog");
    stalled.shutdown(std::net::Shutdown::Write).unwrap();
    assert_has(&answers.next().unwrap(), "nothing was changed");
    restore(&site, &backup, &["--yes"]).unwrap();
}

#[test]
fn a_follower_names_the_leader_and_the_leader_restores_all_members() {
    let (site, (other, backup)) = (Site::new(), other());
    let cluster = TestCluster::start(Store::<Tables>::new);
    let (leader, follower) = (cluster.leader(), cluster.follower());
    follower.store.view_latest().wait().unwrap();
    let server = listen(&site, &follower.store);
    let advice = format!("on member {} at {}", leader.id, leader.address);
    assert_fails(restore(&site, &backup, &["--yes"]), &advice);
    drop(server);
    let _server = listen(&site, &leader.store);
    restore(&site, &backup, &["--yes"]).unwrap();
    let restored = follower.store.wait_for(leader.store.view().version());
    restored.wait().unwrap();
    assert_eq!(follower.store.view().digest(), other.view().digest());
}

#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn a_leader_that_is_cut_off_restores_nothing() {
    let (site, (_, backup)) = (Site::new(), other());
    let cluster = TestCluster::start(Store::<Tables>::new);
    let leader = cluster.leader();
    let _server = listen(&site, &leader.store);
    cluster.cut_off(leader.id);
    restore(&site, &backup, &["--yes"]).unwrap_err();
    assert_eq!(leader.store.view().version().get(), 0);
}

#[test]
fn a_service_that_ends_after_the_comparison_may_have_restored() {
    let site = Site::new();
    let listener = std::os::unix::net::UnixListener::bind(site.path("socket")).unwrap();
    std::thread::scope(|scope| {
        scope.spawn(|| listener.accept()?.0.write_all(b"{\"comparison\":\"\"}\n"));
        assert_fails(restore(&site, b"any", &["--yes"]), "may have restored");
    });
}

#[test]
fn a_program_keeps_a_restore_of_its_own() {
    #[derive(Parser)]
    enum Own {
        #[command(flatten)]
        Admin(AdminCommand),
        Restore,
    }
    assert!(!AdminCommand::has_subcommand("restore"));
    assert!(matches!(Own::parse_from(["jobs", "restore"]), Own::Restore));
}
