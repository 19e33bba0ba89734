//! A Docker socket that the server gets from systemd. A shell plays the part of systemd.

use std::fs::{self, File, Permissions};
use std::io::{BufReader, Write as _};
use std::net::TcpListener;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::process::Command;

use serde_json::json;
use stated::server::root_certificate;
use stated_testing::docker::{Api, fake_engine, head};
use stated_testing::managers::{Host, Manager, tokens};
use stated_testing::worker::{certify, connect};
use stated_testing::{
    PATIENCE, Stated, abstract_address, command, inside, is_linux_or_skip, socket_in, until,
};
use store_objects::pairing::socket_id;
use store_objects::wire::node_spec::Availability;

const ONE: &str = "LISTEN_PID=$$ LISTEN_FDS=1";

fn listen(path: &Path, mode: u32) -> UnixListener {
    let listener = UnixListener::bind(path).unwrap();
    fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
    listener
}

/// Returns the command for a server in `directory` that has `passed` as its descriptors 3 and 4, and these variables.
fn server(directory: &Path, passed: &dyn AsFd, variables: &str) -> Command {
    let mut shell = Command::new("sh");
    let script = format!(r#"exec env {variables} "$@" 3<&0 4<&0 </dev/null"#);
    shell.args(["-c", &script, "sh"]);
    shell.stdin(passed.as_fd().try_clone_to_owned().unwrap());
    inside(
        shell,
        &command(&directory.join("state"), &socket_in(directory)),
    )
}

#[test]
fn the_socket_outlives_the_server_and_requests_in_between_wait() {
    if !is_linux_or_skip() {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let (directory, path) = (directory.path(), directory.path().join("api.sock"));
    let listener = listen(&path, 0o600);
    for _ in 0..2 {
        let mut early = UnixStream::connect(&path).unwrap();
        early.set_read_timeout(Some(PATIENCE)).unwrap();
        early.write_all(b"GET /services HTTP/1.0\r\n\r\n").unwrap();
        let mut server = Stated::start_by(server(directory, &listener, ONE), socket_in(directory));
        assert!(head(&mut BufReader::new(early)).contains(" 200 "));
        server.ask_to_end();
        assert!(server.ended().success());
        assert_eq!(path.metadata().unwrap().mode() & 0o777, 0o600);
    }
}

#[test]
fn descriptors_of_another_process_are_ignored() {
    let directory = tempfile::tempdir().unwrap();
    let (directory, api) = (directory.path(), Api(directory.path().join("api.sock")));
    for variables in ["LISTEN_PID=1 LISTEN_FDS=1", "LISTEN_FDS=1"] {
        let mut command = server(directory, &File::open("/dev/null").unwrap(), variables);
        command.args(["--docker-socket", &api.host()]);
        let _server = Stated::start_by(command, socket_in(directory));
        assert!(api.list("/services").is_empty());
    }
}

#[test]
fn a_wrong_descriptor_is_refused_before_the_state_is_created() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name| directory.path().join(name);
    let refused = |passed: &dyn AsFd, variables, options: &[&str], expected| {
        let mut command = server(directory.path(), passed, variables);
        let output = command
            .args(options)
            .current_dir(&directory)
            .output()
            .unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(error.contains(expected), "{expected}: {error}");
        assert_eq!(output.status.code(), Some(4), "{error}");
        assert!(!path("state").exists());
    };
    let Some(name) = abstract_address(path("name").to_str().unwrap()) else {
        return;
    };
    let gone = listen(&path("gone"), 0o600);
    fs::remove_file(path("gone")).unwrap();
    let wrong: [(OwnedFd, _); 7] = [
        (File::open("/dev/null").unwrap().into(), "not a unix stream"),
        (
            TcpListener::bind("127.0.0.1:0").unwrap().into(),
            "not a unix stream",
        ),
        (UnixStream::pair().unwrap().0.into(), "is a connection"),
        (
            UnixListener::bind_addr(&name).unwrap().into(),
            "has no file",
        ),
        (gone.into(), "is gone"),
        (listen(&path("open"), 0o666).into(), "SocketMode=0660"),
        (listen(&path("stated.sock"), 0o600).into(), "--listen"),
    ];
    for (passed, expected) in wrong {
        refused(&passed, ONE, &[], expected);
    }
    let good = listen(&path("good"), 0o600);
    symlink("good", path("link")).unwrap();
    refused(&good, "LISTEN_PID=$$ LISTEN_FDS=2", &[], "2 sockets");
    refused(&good, "LISTEN_PID=$$ LISTEN_FDS=x", &[], "LISTEN_FDS");
    refused(&good, ONE, &["--docker-socket=other"], "names another");
    refused(&good, ONE, &["--engine=link"], "would call itself");
}

/// The leader replaces the tasks that mount the socket whenever this ID changes.
#[tokio::test(flavor = "multi_thread")]
async fn the_pairing_has_one_id_for_each_socket() {
    if !is_linux_or_skip() {
        return;
    }
    let mut manager = Manager::start(Host::Here, None);
    let (token, remote) = (
        tokens(&manager).await.worker,
        manager.server.remote().to_owned(),
    );
    let root = root_certificate(&remote, &token).await.unwrap();
    let anonymous = connect(&remote, &root, None).await.unwrap();
    let worker = certify(anonymous, &token, Availability::Active)
        .await
        .unwrap();
    let directory = manager.directory.path().to_owned();
    let swarm = json!({ "LocalNodeState": "active", "NodeID": worker.node });
    let engine = fake_engine(&directory.join("engine.sock"), &swarm);

    let mut last = None;
    // Waits for a change, because a test cannot wait for an ID to stay.
    let mut id_with = async |listener: &UnixListener| {
        manager.kill();
        let mut command = server(&directory, listener, ONE);
        command.args(["--engine", &engine, "--listen-remote", "127.0.0.1:0"]);
        manager.server = Stated::start_by(command, socket_in(&directory));
        let before = last.clone();
        until("the ID changes", async || {
            let nodes = manager.nodes().await.unwrap_or_default();
            last = nodes.iter().find_map(socket_id).map(str::to_owned);
            last.is_some() && last != before
        })
        .await;
        last.clone()
    };
    let [first, second] = ["first", "second"].map(|name| listen(&directory.join(name), 0o600));
    let id = id_with(&first).await;
    id_with(&second).await;
    assert_eq!(id_with(&first).await, id);
    fs::remove_file(directory.join("first")).unwrap();
    assert_ne!(id_with(&listen(&directory.join("first"), 0o600)).await, id);
}
