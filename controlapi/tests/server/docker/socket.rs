//! Who can use the Docker socket, and which files it may replace.

use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::net::{UnixListener, UnixStream};

use control_testing::docker::Server;
use control_testing::{command, socket_in};

#[test]
fn only_the_owner_can_connect_and_idle_clients_make_room() {
    let server = Server::start(&["--connections-max", "2"]);
    assert_eq!(
        server.api.0.metadata().unwrap().permissions().mode() & 0o777,
        0o600
    );
    let _idle = [(); 2].map(|()| UnixStream::connect(&server.api.0).unwrap());
    let (status, head, _) = server.api.exchange("HEAD /_ping HTTP/1.1\r\n\r\n");
    assert!(
        status == 200 && head.contains("Api-Version: 1.51"),
        "{head}"
    );
}

#[test]
fn the_socket_of_another_program_stays() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("docker.sock");
    let _other = UnixListener::bind(&path).unwrap();
    for (address, code, text) in [
        (path.to_str().unwrap(), 4, "already listening"),
        ("tcp://127.0.0.1:1", 2, "unix:///PATH"),
    ] {
        let mut command = command(
            &directory.path().join("state"),
            &socket_in(directory.path()),
        );
        let output = command.args(["--docker-socket", address]).output().unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(
            error.contains(text) && error.contains("--docker-socket"),
            "{error}"
        );
        assert_eq!(output.status.code(), Some(code));
    }
    UnixStream::connect(&path).unwrap();
}
