//! The state directory of a manager: its size, and the advice if it is damaged.

use std::fs;
use std::path::Path;

use proposer_journal::internal::ADVICE;
use stated_testing::managers::{Host, Manager, tokens};
use stated_testing::{Stated, command, create_config, socket_in, until};
use store_objects::wire::{
    ListClustersRequest, ListConfigsRequest, RemoveConfigRequest, UpdateClusterRequest,
};

use crate::autolock::{applied, switch};
use crate::cluster::refused;

fn size(path: &Path) -> u64 {
    match path.read_dir() {
        Ok(entries) => entries.map(|entry| size(&entry.unwrap().path())).sum(),
        Err(_) => path.metadata().map_or(0, |file| file.len()),
    }
}

/// It was twice as large without the configs as with them.
#[tokio::test]
async fn the_directory_shrinks_after_a_cleanup() {
    let manager = Manager::start(Host::Here, None);
    let (mut control, mut ids) = (manager.server.control().await, Vec::new());
    for number in 0..45 {
        let request = create_config(&format!("c{number}"), 400_000);
        let created = control.create_config(request).await.unwrap();
        ids.push(created.into_inner().config.unwrap().id);
    }
    for config_id in ids {
        let request = RemoveConfigRequest { config_id };
        control.remove_config(request).await.unwrap();
    }
    let state = manager.directory.path().join("state");
    until("the directory shrinks", async || size(&state) <= 32 << 20).await;
}

/// They were stored without effect, and without a word.
#[tokio::test]
async fn a_change_of_the_raft_settings_logs_that_they_have_no_effect() {
    let mut manager = Manager::start(Host::Here, None);
    let mut control = manager.server.control().await;
    // The second update changes nothing.
    for _ in 0..2 {
        until("the update", async || {
            let listed = control.list_clusters(ListClustersRequest::default()).await;
            let mut cluster = listed.unwrap().into_inner().clusters.remove(0);
            let raft = cluster.spec.as_mut().unwrap().raft.as_mut().unwrap();
            (raft.snapshot_interval, raft.election_tick) = (10, 20);
            let request = UpdateClusterRequest {
                cluster_id: cluster.id,
                cluster_version: cluster.meta.unwrap().version,
                spec: cluster.spec,
                rotation: None,
            };
            control.update_cluster(request).await.is_ok()
        })
        .await;
    }
    manager.server.ask_to_end();
    let log = manager.log();
    let warnings: Vec<_> = log
        .lines()
        .filter(|line| line.contains("no effect"))
        .collect();
    let [interval, tick] = warnings[..] else {
        panic!("{log}")
    };
    assert!(interval.contains("snapshot_interval") && tick.contains("election_tick"));
}

/// Damages each file in several ways, and expects the advice from a start with these arguments.
fn assert_advice(directory: &Path, files: &[&str], arguments: &[&str]) {
    for name in files {
        let file = directory.join("state").join(name);
        let whole = fs::read(&file).unwrap();
        let mut flipped = whole.clone();
        flipped[2] ^= 1;
        for damaged in [Some(&*flipped), Some(&whole[..whole.len() / 3]), None] {
            let written = damaged.map_or_else(|| fs::remove_file(&file), |it| fs::write(&file, it));
            written.unwrap();
            let (code, text) = refused(directory, arguments);
            assert!(code == Some(3) && text.contains(ADVICE), "{name}: {text}");
            assert!(
                !text.contains("backup") && !text.contains("cut this"),
                "{text}"
            );
        }
        fs::write(file, whole).unwrap();
    }
}

fn last_log_file(directory: &Path) -> String {
    let files = directory.join("state/log").read_dir().unwrap();
    let last = files.map(|file| file.unwrap().file_name()).max().unwrap();
    format!("log/{}", last.display())
}

fn stop(server: &mut Stated) {
    server.ask_to_end();
    assert!(server.ended().success());
}

/// It was advised to restore a backup of its directory or to cut its log, and sometimes to do nothing.
#[tokio::test]
async fn a_damaged_manager_is_advised_to_join_anew() {
    let mut first = Manager::start(Host::Here, None);
    let key = switch(&first.server, true).await;
    applied(&first.server).await;
    let mut second = Manager::start(Host::Here, Some((&first, &tokens(&first).await.manager)));
    stop(&mut second.server);
    let directory = second.directory.path();
    let key_file = directory.join("key");
    fs::write(&key_file, key).unwrap();
    let unlock = ["--unlock-key-file", key_file.to_str().unwrap()];
    let files = ["manager.pem", "data-key", &last_log_file(directory)];
    let arguments: Vec<_> = second.arguments.iter().map(String::as_str).collect();
    assert_advice(directory, &files, &[&arguments[..], &unlock].concat());
    let force = [&["--force-new-cluster"][..], &unlock].concat();
    assert_advice(directory, &files[..1], &force);
    first.kill();
}

#[tokio::test]
async fn the_only_manager_gets_the_same_advice_and_founds_no_cluster_over_its_files() {
    let mut manager = Manager::start(Host::Here, None);
    stop(&mut manager.server);
    let directory = manager.directory.path();
    let files = ["manager.pem", "states/state", &last_log_file(directory)];
    assert_advice(directory, &files, &["--listen-remote", "127.0.0.1:0"]);
    manager.start_again();
    assert_eq!(manager.nodes().await.unwrap().len(), 1);
}

/// It was advised to cut its log, after which it used the lost versions again.
#[tokio::test]
async fn a_single_server_is_salvaged_as_its_error_advises() {
    let directory = tempfile::tempdir().unwrap();
    let mut server = Stated::start(directory.path());
    for name in ["kept", "lost"] {
        let request = create_config(name, 10);
        server.control().await.create_config(request).await.unwrap();
    }
    stop(&mut server);
    let [state, aside] = ["state", "aside"].map(|name| directory.path().join(name));
    let file = state.join(last_log_file(directory.path()));
    let mut bytes = fs::read(&file).unwrap();
    fs::remove_file(&file).unwrap();
    let (_, text) = refused(directory.path(), &[]);
    assert!(text.contains("run `stated restore`"), "{text}");
    let lost = bytes.windows(4).position(|it| it == b"lost").unwrap();
    bytes[lost] ^= 1;
    fs::write(file, bytes).unwrap();
    let (_, text) = refused(directory.path(), &[]);
    assert!(
        text.contains("run `stated restore`") && !text.contains(ADVICE),
        "{text}"
    );

    let (code, text) = refused(directory.path(), &["restore", state.to_str().unwrap()]);
    assert!(code == Some(3) && text.contains("move it aside"), "{text}");
    fs::rename(&state, &aside).unwrap();
    let mut restore = command(&state, &socket_in(directory.path()));
    let output = restore.arg("restore").arg(aside).output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(
        output.status.success() && text.contains("are lost"),
        "{output:?}"
    );
    let server = Stated::start(directory.path());
    let listed = server
        .control()
        .await
        .list_configs(ListConfigsRequest::default())
        .await;
    assert_eq!(listed.unwrap().into_inner().configs.len(), 1);
}
