//! Directories that Docker has written.

use std::assert_matches;
use std::fs;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use controlapi_import::{Error, Swarm, is_in_use, read};
use store_objects::StoreObject;

fn releases() -> [PathBuf; 2] {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures");
    ["docker-20.10", "docker-28.5"].map(|release| fixtures.join(release))
}

fn unlock_key(release: &Path) -> [u8; 32] {
    let text = fs::read_to_string(release.join("unlock-key")).unwrap();
    let key = STANDARD_NO_PAD.decode(text.trim().strip_prefix("SWMKEY-1-").unwrap());
    key.unwrap().try_into().unwrap()
}

/// Checks the objects against what Docker's client has listed.
fn assert_listed(swarm: &Swarm, list: &Path) {
    let list = fs::read_to_string(list).unwrap();
    let listed = list.lines().map(|line| line.rsplit_once(' ').unwrap().0);
    let mut listed: Vec<_> = listed.filter(|line| !line.starts_with("token")).collect();
    listed.sort_unstable();
    // Docker's client shows the engine's own networks in place of these.
    let is_hidden =
        |object: &&StoreObject| ["bridge", "host"].contains(&&*object.annotations().unwrap().name);
    let shown = swarm
        .objects
        .iter()
        .filter(|object| object.table() != "network" || !is_hidden(object));
    let found: Vec<_> = shown
        .map(|object| format!("{} {}", object.table(), object.id()))
        .collect();
    assert_eq!(found, listed);
    let secret = swarm.objects.iter().find_map(|object| match object {
        StoreObject::Secret(secret) => secret.spec.as_ref(),
        _ => None,
    });
    assert_eq!(secret.unwrap().data, b"open sesame"[..]);
    assert_eq!(
        swarm.addresses.values().collect::<Vec<_>>(),
        ["10.77.0.1:2377"]
    );
    assert_eq!(swarm.torn_bytes, 0);
}

#[test]
fn a_log_without_a_snapshot_has_what_docker_lists() {
    for release in releases() {
        let swarm = read(&release.join("plain"), None, |_| {}).unwrap();
        assert_listed(&swarm, &release.join("plain.txt"));
        assert!(!swarm.is_locked && !is_in_use(&release.join("plain")).unwrap());
    }
}

#[test]
fn a_locked_swarm_with_a_snapshot_needs_its_key() {
    for release in releases() {
        let dir = release.join("locked");
        assert_matches!(read(&dir, None, |_| {}), Err(Error::Locked));
        assert_matches!(read(&dir, Some(&[7; 32]), |_| {}), Err(Error::WrongKey));
        let swarm = read(&dir, Some(&unlock_key(&release)), |_| {}).unwrap();
        assert_listed(&swarm, &release.join("locked.txt"));
        assert!(swarm.is_locked);
    }
}

#[test]
fn other_directories_are_named_as_what_they_are() {
    for release in releases() {
        let error = |dir: &Path| read(dir, None, |_| {}).unwrap_err();
        assert_matches!(error(&release.join("worker")), Error::Worker(_));
        assert_matches!(error(&release), Error::NoSwarm(_));
        assert_matches!(error(&release.join("absent")), Error::Io { .. });
    }
}
