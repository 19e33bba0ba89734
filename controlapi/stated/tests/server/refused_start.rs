//! A server that cannot start prints the cause, and exits with the code that its help lists.

mod founding;

use std::collections::HashSet;
use std::fs;
use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::thread;

use stated_testing::managers::{Host, Manager, tokens};
use stated_testing::{Stated, command, run};

#[track_caller]
fn refused(state_dir: &Path, socket: &Path, code: i32, said: &str) {
    let output = run(state_dir, socket);
    let stderr = String::from_utf8(output.stderr).unwrap();
    assert!(stderr.contains(said), "{stderr:?} does not say {said:?}");
    assert_eq!(
        stderr
            .lines()
            .filter(|line| line.starts_with("stated: "))
            .count(),
        1,
        "{stderr}"
    );
    // Regression: an error contained the text of its cause, and the chain of causes printed it again.
    let parts: Vec<&str> = stderr.trim_end().split(": ").collect();
    let distinct: HashSet<&str> = parts.iter().copied().collect();
    assert_eq!(distinct.len(), parts.len(), "a part is repeated: {stderr}");
    assert_eq!(output.status.code(), Some(code), "{stderr}");
}

/// Regression: the manager joined first, and then counted towards the quorum although it had exited.
#[tokio::test]
async fn a_manager_without_its_socket_does_not_join() {
    let first = Manager::start(Host::Here, None);
    let (directory, token) = (tempfile::tempdir().unwrap(), tokens(&first).await.manager);
    let mut second = command(directory.path(), first.server.socket());
    second.args([
        "--listen-remote",
        "127.0.0.1:0",
        "--join",
        first.server.remote(),
    ]);
    second.env("STATED_TOKEN", token);
    assert_eq!(second.output().unwrap().status.code(), Some(4));
    assert_eq!(first.nodes().await.unwrap().len(), 1);
}

#[test]
fn a_socket_that_another_server_uses() {
    let directory = tempfile::tempdir().unwrap();
    let server = Stated::start(directory.path());
    let said = format!(
        "a server is already listening on {}",
        server.socket().display()
    );
    refused(&directory.path().join("other"), server.socket(), 4, &said);
    assert!(
        server.socket().exists(),
        "the first server keeps its socket"
    );
}

#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn a_state_directory_that_another_server_uses() {
    let directory = tempfile::tempdir().unwrap();
    let _server = Stated::start(directory.path());
    let state = directory.path().join("state");
    let socket = directory.path().join("s");
    let said = format!("cannot use the state directory {}", state.display());
    refused(&state, &socket, 3, &said);
    let advice = "; stop it, or choose another directory with --state-dir";
    refused(&state, &socket, 3, advice);
}

#[test]
fn a_state_directory_that_is_a_file() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("file");
    fs::write(&file, "letters").unwrap();
    for state in [file.clone(), file.join("below")] {
        let said = format!("cannot use the state directory {}", state.display());
        refused(&state, &directory.path().join("s"), 3, &said);
    }
    assert_eq!(fs::read(&file).unwrap(), b"letters");
}

/// Not even root can write there.
#[test]
fn a_state_directory_that_cannot_be_written() {
    if !stated_testing::is_linux_or_skip() {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    refused(
        Path::new("/proc/statehouse"),
        &directory.path().join("s"),
        3,
        "cannot use the state directory /proc/statehouse",
    );
}

#[test]
fn a_socket_path_that_is_too_long_or_not_a_socket() {
    let bytes = if cfg!(target_os = "linux") { 107 } else { 103 };
    let directory = tempfile::tempdir().unwrap();
    let state = directory.path().join("state");
    refused(
        &state,
        &directory.path().join("x".repeat(120)),
        4,
        &format!("at most {bytes} are possible"),
    );
    let file = directory.path().join("file");
    fs::write(&file, "letters").unwrap();
    refused(&state, &file, 4, "is not a socket");
}

#[test]
fn invalid_options() {
    for (flag, value) in [
        ("--listen", "tcp://127.0.0.1:4242"),
        ("--log", "a=b=c"),
        ("--drain-seconds", "soon"),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let mut command =
            stated_testing::command(&directory.path().join("state"), &directory.path().join("s"));
        // The last occurrence of an option counts.
        let output = command.args([flag, value]).output().unwrap();
        let stderr = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(2), "{flag} {value}: {stderr}");
        assert!(
            !directory.path().join("state").exists(),
            "nothing was created"
        );
    }
}

#[test]
fn an_engine_of_another_swarm() {
    let directory = tempfile::tempdir().unwrap();
    let [state, socket, engine] =
        ["state", "socket", "engine"].map(|name| directory.path().join(name));
    let listener = UnixListener::bind(&engine).unwrap();
    let answering = thread::spawn(move || {
        let (mut client, _) = listener.accept().unwrap();
        let mut request = [0; 4096];
        assert!(client.read(&mut request).unwrap() > 0 && request.starts_with(b"GET "));
        let info = r#"{"Swarm": {"LocalNodeState": "active", "NodeID": "stranger"}}"#;
        write!(client, "HTTP/1.1 200 OK\r\n\r\n{info}").unwrap();
        listener
    });
    let output = command(&state, &socket)
        .arg(format!("--engine=unix://{}", engine.display()))
        .output()
        .unwrap();
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(said.contains("is part of another swarm"), "{said}");
    assert_eq!(output.status.code(), Some(5));
    let listener = answering.join().unwrap();
    listener.set_nonblocking(true).unwrap();
    assert!(listener.accept().is_err(), "it was asked nothing else");
}
