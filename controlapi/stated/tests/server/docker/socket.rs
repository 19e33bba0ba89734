//! Who can use the Docker socket, how clients may use a connection, and which files the socket may replace.

use std::io::{Read as _, Write as _};
use std::net::Shutdown;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::net::{UnixListener, UnixStream};

use stated_testing::docker::{Server, head, service};
use stated_testing::{PATIENCE, command, socket_in};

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
        status == 200 && head.contains("Api-Version: 1.52"),
        "{head}"
    );
}

/// dockerode repeats the spec in the query, on a connection that it has used before. From 64 KiB on, it got an empty 414.
#[test]
fn a_long_url_works_up_to_a_stated_limit() {
    let server = Server::start(&[]);
    let api = &server.api;
    for name in ["web", "other"] {
        api.post("/services/create", &service(name));
    }
    let target = |bytes| {
        format!(
            r#"/services?spec={}&filters={{"name":["web"]}}"#,
            "x".repeat(bytes)
        )
    };
    let (_, _, mut connection) = api.exchange("HEAD /_ping HTTP/1.1\r\n\r\n");
    let request = format!("GET {} HTTP/1.0\r\n\r\n", target(1_000_000));
    connection.get_mut().write_all(request.as_bytes()).unwrap();
    assert!(head(&mut connection).contains(" 200 "));
    let services: Vec<serde_json::Value> = serde_json::from_reader(connection).unwrap();
    assert_eq!(services.len(), 1);

    for (target, limit) in [
        (target(3 << 20), "1048576"),
        (format!("/services/{}", "x".repeat(70_000)), "65534"),
    ] {
        let (status, answer) = api.send(&format!("GET {target}"), "");
        assert!(
            status == 414 && answer["message"].to_string().contains(limit),
            "{status} {answer}"
        );
    }
}

/// `nc` and `socat` close their sending half at the end of their input, and got no answer.
#[test]
fn a_client_that_stops_sending_is_answered_and_one_that_is_gone_makes_room() {
    let server = Server::start(&["--connections-max", "1"]);
    // A stream is never idle, so the next client must wait until the server has noticed its end.
    drop(server.api.open("GET /events", ""));
    let mut stream = UnixStream::connect(&server.api.0).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    stream.write_all(b"GET /services HTTP/1.1\r\n\r\n").unwrap();
    stream.shutdown(Shutdown::Write).unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    assert!(answer.ends_with("\r\n\r\n[]\n"), "{answer}");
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
