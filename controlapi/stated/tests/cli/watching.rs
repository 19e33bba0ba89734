//! `statectl watch`: its output, and restarts of the server.

use std::io::Read as _;
use std::os::unix::net::UnixListener;

use serde_json::Value;
use stated_testing::Stated;

use crate::statectl::{Running, Terminal, statectl};

/// Returns version, action, kind and name of a line.
fn columns(line: &str) -> (u64, String) {
    let words: Vec<_> = line.split_whitespace().collect();
    (
        words[0].parse().unwrap(),
        [&words[1..3], &words[4..]].concat().join(" "),
    )
}

#[test]
fn each_change_is_a_line() {
    let terminal = Terminal::open();
    let watching = terminal.watch("service --old");
    watching.says("watching");
    terminal.ok("service create --name web --image nginx");
    terminal.ok("service update web --replicas 2");
    terminal.ok("service rm web");

    assert!(watching.line().starts_with("VERSION"));
    let lines = [watching.line(), watching.line(), watching.line()].map(|line| columns(&line));
    assert!(lines.is_sorted_by(|(version, _), (next, _)| version < next));
    assert_eq!(
        lines.map(|(_, change)| change),
        [
            "create service web",
            "update service web spec.replicated.replicas: 1 -> 2",
            "remove service web",
        ]
    );
    assert_eq!(watching.interrupt(), (0, vec![]));
}

#[test]
fn each_transaction_is_a_line_of_json() {
    let terminal = Terminal::open();
    let watching = terminal.watch("service -o json --name web --action create,remove");
    watching.says("watching");
    terminal.ok("service create --name api --image nginx");
    terminal.ok("service create --name web --image nginx");
    terminal.ok("service update web --replicas 2");
    terminal.ok("service rm web");

    let messages = [watching.line(), watching.line()]
        .map(|line| serde_json::from_str::<Value>(&line).unwrap());
    for (message, action) in messages
        .iter()
        .zip(["WATCH_ACTION_CREATE", "WATCH_ACTION_REMOVE"])
    {
        assert_eq!(message["events"][0]["action"], action);
        assert_eq!(
            message["events"][0]["object"]["service"]["spec"]["annotations"]["name"],
            "web"
        );
    }
    let created = &messages[0]["events"][0]["object"]["service"];
    assert_eq!(messages[0]["version"], created["meta"]["version"]);
    assert_eq!(watching.interrupt(), (0, vec![]));
}

#[test]
fn a_watch_can_start_at_an_earlier_version() {
    let terminal = Terminal::open();
    let created = terminal.json("service create --name web --image nginx");
    let version: u64 = created["meta"]["version"]["index"]
        .as_str()
        .unwrap()
        .parse()
        .unwrap();
    terminal.ok("service rm web");
    let watching = terminal.watch(&format!("service --from {} --no-headers", version - 1));
    assert_eq!(
        columns(&watching.line()),
        (version, "create service web".into())
    );
    let (next, change) = columns(&watching.line());
    assert!(next > version);
    assert_eq!(change, "remove service web");
    assert_eq!(watching.interrupt(), (0, vec![]));
}

#[test]
fn a_future_version_is_an_error() {
    let terminal = Terminal::open();
    let watching = terminal.watch("service --from 1000000");
    watching.says("error: ");
    assert_eq!(watching.ended(), (1, vec![]));
}

#[test]
fn a_watch_survives_a_restart_of_the_server() {
    let mut terminal = Terminal::open();
    let watching = terminal.watch("service --no-headers");
    watching.says("watching");
    terminal.ok("service create --name one --image nginx");
    assert_eq!(columns(&watching.line()).1, "create service one");

    terminal.server.kill();
    let broken = watching.says("the watch was interrupted: ");
    assert!(broken.contains("resuming after version "), "{broken}");
    terminal.server = Stated::start(terminal.directory.path());
    watching.says("watching again");
    terminal.ok("service create --name two --image nginx");
    assert_eq!(columns(&watching.line()).1, "create service two");
    assert_eq!(watching.interrupt(), (0, vec![]));
}

/// It knew no version to resume from, and missed what changed before it was back.
#[test]
fn a_watch_resumes_even_before_its_first_change() {
    let mut terminal = Terminal::open();
    let watching = terminal.watch("service --no-headers");
    watching.says("watching");
    terminal.server.kill();
    let broken = watching.says("the watch was interrupted: ");
    assert!(broken.contains("resuming after version "), "{broken}");
    terminal.server = Stated::start(terminal.directory.path());
    terminal.ok("service create --name one --image nginx");
    assert_eq!(columns(&watching.line()).1, "create service one");
}

/// Scripts pass empty values if a variable is not set. Such a watch used to wait forever.
#[test]
fn empty_values_are_errors() {
    let terminal = Terminal::open();
    for flag in ["id", "id-prefix", "name", "name-prefix", "service", "node"] {
        let (code, error) = terminal.fails(&format!("watch --{flag}="));
        assert_eq!(code, 2, "{flag}: {error}");
        assert!(error.contains(&format!("--{flag} ")), "{error}");
    }
}

#[test]
fn a_watch_of_an_unknown_service_is_an_error() {
    let terminal = Terminal::open();
    let (code, error) = terminal.fails("watch --service web");
    assert_eq!(
        (code, error.lines().next()),
        (4, Some("error: service web not found"))
    );
    let (code, error) = terminal.fails("watch node --service web");
    assert_eq!(
        (code, error.as_str()),
        (2, "error: --service and --node are only for tasks\n")
    );
    // These used to wait forever.
    for words in ["task --name web.1", "task --name-prefix web"] {
        let (code, error) = terminal.fails(&format!("watch {words}"));
        assert_eq!(code, 2, "{error}");
        assert!(error.contains("cannot select tasks by name"), "{error}");
    }
}

/// Ctrl-C used to have no effect until the server had found the service.
#[test]
fn a_watch_can_be_interrupted_before_it_starts() {
    let directory = tempfile::tempdir().unwrap();
    let socket = directory.path().join("silent.sock");
    let silent = UnixListener::bind(&socket).unwrap();
    let mut command = statectl(&socket);
    command.args(["watch", "--service", "web"]);
    let watching = Running::start(command);
    let (mut connection, _) = silent.accept().unwrap();
    // HTTP/2 starts with 24 bytes, and a request with a frame of type 1. A frame has a header of 9 bytes.
    connection.read_exact(&mut [0; 24]).unwrap();
    let mut header = [0; 9];
    while header[3] != 1 {
        connection.read_exact(&mut header).unwrap();
        let length = u32::from_be_bytes([0, header[0], header[1], header[2]]);
        let mut content = vec![0; usize::try_from(length).unwrap()];
        connection.read_exact(&mut content).unwrap();
    }
    assert_eq!(watching.interrupt(), (0, vec![]));
}
