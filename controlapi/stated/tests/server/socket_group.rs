//! `--socket-group`: the permissions of the sockets and of their directories.

use std::fs::{self, DirBuilder};
use std::io::Read as _;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::Path;

use rustix::process::{getegid, geteuid};
use stated_testing::{Stated, command, socket_in};

/// Returns a group that this user may give files to. For root, it is not the group that new files have anyway.
fn group() -> u32 {
    if geteuid().is_root() {
        4_242
    } else {
        getegid().as_raw()
    }
}

fn access(path: &Path) -> (u32, u32) {
    let file = fs::metadata(path).unwrap();
    (file.gid(), file.mode() & 0o7777)
}

/// Starts and kills a server with both sockets in `sockets`, and returns its log.
fn run(state: &Path, sockets: &Path, options: &[&str]) -> String {
    let mut command = command(state, &socket_in(sockets));
    command.arg("--docker-socket").arg(sockets.join("api.sock"));
    command.args(options);
    let (mut server, mut log) = (
        Stated::start_unread(command, socket_in(sockets)),
        String::new(),
    );
    server.kill();
    server.stderr().read_to_string(&mut log).unwrap();
    log
}

#[test]
fn the_group_gets_the_sockets_and_only_their_own_directories() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name| directory.path().join(name);
    let (state, option) = (path("state"), format!("--socket-group={}", group()));

    run(&state, &path("new/deep"), &[&option]);
    for (name, mode) in [
        ("new", 0o710),
        ("new/deep", 0o710),
        ("new/deep/stated.sock", 0o660),
        ("new/deep/api.sock", 0o660),
    ] {
        assert_eq!(access(&path(name)), (group(), mode), "{name}");
    }
    run(&state, &path("new/deep"), &[]);
    assert_eq!(access(&path("new/deep/stated.sock")).1, 0o600);

    // An earlier start without the option has made this directory private.
    run(&state, &path("earlier"), &[]);
    assert_eq!(access(&path("earlier")).1, 0o700);
    run(&state, &path("earlier"), &[&option]);
    assert_eq!(access(&path("earlier")), (group(), 0o710));

    DirBuilder::new().mode(0o700).create(path("home")).unwrap();
    fs::write(path("home/letter"), "").unwrap();
    let before = access(&path("home"));
    let log = run(&state, &path("home"), &[&option]);
    assert_eq!(access(&path("home")), before);
    let warning = format!("cannot enter {},", path("home").display());
    assert!(log.contains(&warning), "{log}");
}

#[test]
fn an_unknown_group_is_refused_before_anything_is_created() {
    let directory = tempfile::tempdir().unwrap();
    for name in ["no-such-group", "", "4294967295"] {
        let mut command = command(
            &directory.path().join("state"),
            &socket_in(directory.path()),
        );
        let output = command.args(["--socket-group", name]).output().unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(error.contains("no such group"), "{error}");
        assert_eq!(output.status.code(), Some(2));
    }
    assert_eq!(fs::read_dir(&directory).unwrap().count(), 0);
}
