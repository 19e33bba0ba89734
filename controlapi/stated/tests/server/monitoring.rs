//! How others notice whether the server works: over HTTP, and through systemd.

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::os::unix::net::UnixDatagram;
use std::process::Command;

use stated_testing::{
    Need, PATIENCE, Stated, abstract_address, command, create, skip, socket_in, stated,
};

/// Returns the status line and the body of a response.
pub(crate) fn get(server: &Stated, path: &str) -> (String, String) {
    get_from(server.metrics(), path)
}

/// Like [`get`], for a server in this process.
pub(crate) fn get_from(address: &str, path: &str) -> (String, String) {
    let mut stream = TcpStream::connect(address).unwrap();
    write!(stream, "GET {path} HTTP/1.1\r\nhost: a\r\n\r\n").unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    (head.lines().next().unwrap().to_owned(), body.to_owned())
}

#[tokio::test]
async fn metrics_and_health_are_served_over_http() {
    let directory = tempfile::tempdir().unwrap();
    let socket = socket_in(directory.path());
    let mut command = command(&directory.path().join("state"), &socket);
    command.args(["--listen-metrics", "127.0.0.1:0"]);
    let server = Stated::start_by(command, socket);
    let mut control = server.control().await;
    control.create_service(create("web")).await.unwrap();
    control.create_service(create("web")).await.unwrap_err();

    for path in ["/healthz", "/readyz"] {
        let (status, body) = get(&server, path);
        assert_eq!((&*status, &*body), ("HTTP/1.1 200 OK", "ok\n"), "{path}");
    }
    let (status, _) = get(&server, "/");
    assert_eq!(status, "HTTP/1.1 404 Not Found");
    let (_, metrics) = get(&server, "/metrics");
    for line in [
        "store_objects{table=\"service\"} 1",
        "store_wedged 0",
        "statehouse_leader 1",
        "statehouse_request_duration_seconds_count{method=\"/docker.swarmkit.v1.Control/CreateService\",code=\"Ok\"} 1",
        "statehouse_request_duration_seconds_count{method=\"/docker.swarmkit.v1.Control/CreateService\",code=\"AlreadyExists\"} 1",
    ] {
        assert!(
            metrics.lines().any(|found| found == line),
            "{line} in {metrics}"
        );
    }
    for operation in ["update", "transaction"] {
        let name = format!("statehouse_store_duration_seconds_count{{operation=\"{operation}\"}} ");
        let count = metrics.lines().find_map(|line| line.strip_prefix(&name));
        let count: u64 = count.unwrap().parse().unwrap();
        assert!(count > 0, "{operation}");
    }
}

#[tokio::test]
async fn a_manager_also_serves_the_metrics_of_raft() {
    let directory = tempfile::tempdir().unwrap();
    let socket = socket_in(directory.path());
    let mut command = command(&directory.path().join("state"), &socket);
    command.args([
        "--listen-metrics",
        "127.0.0.1:0",
        "--listen-remote",
        "127.0.0.1:0",
    ]);
    let server = Stated::start_by(command, socket);
    server
        .control()
        .await
        .create_service(create("web"))
        .await
        .unwrap();

    let (_, metrics) = get(&server, "/metrics");
    let value = |name: &str| {
        let line = metrics.lines().find(|line| line.starts_with(name));
        let line = line.unwrap_or_else(|| panic!("{name} in {metrics}"));
        line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()
    };
    assert!(value("raft_term ") > 0);
    assert!(value("raft_elections_total ") > 0);
    assert_eq!(value("raft_member_leader{"), 1);
    assert!(value("raft_member_lag_entries{") <= value("store_version "));
}

#[test]
fn the_log_filter_can_be_changed_while_the_server_runs() {
    let directory = tempfile::tempdir().unwrap();
    let (socket, file) = (
        socket_in(directory.path()),
        directory.path().join("stated.toml"),
    );
    let configure = |filter| {
        let text = format!(
            "log = \"{filter}\"\nstate-dir = \"{}\"\nlisten = \"unix://{}\"",
            directory.path().join("state").display(),
            socket.display()
        );
        fs::write(&file, text).unwrap();
    };
    configure("error");
    let mut command = Command::new(stated());
    command.env_remove("RUST_LOG").arg("--config").arg(&file);
    let mut server = Stated::start_unread(command, socket.clone());
    let mut log = BufReader::new(server.stderr()).lines().map(Result::unwrap);
    let mut logs = |text: &str| log.any(|line| line.contains(text));
    configure("info");
    server.reload();
    assert!(logs("the log filter was read again"));
    configure("inof");
    server.reload();
    assert!(logs("\"inof\" is no level"));
    configure("=");
    server.reload();
    assert!(logs("invalid log filter"));
}

#[test]
fn systemd_learns_that_the_server_is_ready_works_and_stops() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("notify");
    let systemd = UnixDatagram::bind(&path).unwrap();
    systemd.set_read_timeout(Some(PATIENCE)).unwrap();
    let mut message = [0; 100];
    let mut next = || {
        let bytes = systemd.recv(&mut message).unwrap();
        String::from_utf8_lossy(&message[..bytes]).trim().to_owned()
    };

    let socket = socket_in(directory.path());
    let mut command = command(&directory.path().join("state"), &socket);
    command
        .env("NOTIFY_SOCKET", &path)
        .env("WATCHDOG_USEC", "300000");
    let mut server = Stated::start_by(command, socket);
    assert_eq!(
        [next(), next(), next()],
        ["READY=1", "WATCHDOG=1", "WATCHDOG=1"]
    );
    server.ask_to_end();
    let end = std::iter::repeat_with(next).find(|message| message != "WATCHDOG=1");
    assert_eq!(end.unwrap(), "STOPPING=1");
    assert!(server.ended().success());
}

#[test]
fn a_hardened_unit_needs_no_options() {
    let directory = tempfile::tempdir().unwrap();
    let (state, runtime) = (
        directory.path().join("state"),
        directory.path().join("run time"),
    );
    let name = directory.path().to_str().unwrap();
    let Some(address) = abstract_address(name) else {
        return;
    };
    let systemd = UnixDatagram::bind_addr(&address).unwrap();
    systemd.set_read_timeout(Some(PATIENCE)).unwrap();
    if rustix::process::getuid().is_root() && std::path::Path::new("/var/lib/statehouse").exists() {
        // The server would prefer that state to the directory that systemd names.
        return skip(Need::NO_SYSTEM_STATE);
    }
    let mut command = std::process::Command::new(stated());
    command
        .env_clear()
        .env("NOTIFY_SOCKET", format!("@{name}"))
        .env("STATE_DIRECTORY", &state)
        .env("RUNTIME_DIRECTORY", &runtime);
    let mut server = command
        .stdout(std::process::Stdio::piped())
        .spawn()
        .unwrap();
    let ready = systemd.recv(&mut [0; 100]);
    server.kill().unwrap();
    let greeting = String::from_utf8(server.wait_with_output().unwrap().stdout).unwrap();
    assert_eq!(ready.unwrap(), "READY=1\n".len());
    assert!(state.exists());
    assert!(
        greeting.contains(&format!(
            "try: STATE_HOST='unix://{}/stated.sock' statectl",
            runtime.display()
        )),
        "{greeting}"
    );
}
