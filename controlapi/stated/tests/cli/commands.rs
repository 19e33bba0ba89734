//! What commands do, what they print, and how they end.

use std::fs;
use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixListener;
use std::process::Stdio;
use std::thread;

use serde_json::json;
use stated_testing::{spawn, until_blocking};

use crate::statectl::{Terminal, statectl};

#[test]
fn a_service_is_made_shown_changed_and_removed() {
    let terminal = Terminal::open();
    let id = terminal.ok("service create --name web --image nginx --replicas 3");
    let id = id.trim_end();
    assert_eq!(id.len(), 25);

    let list = terminal.ok("service ls");
    assert_eq!(
        list,
        format!(
            "{:25}  NAME  MODE        REPLICAS  IMAGE\n{id}  web   replicated  0/3       nginx\n",
            "ID"
        )
    );
    assert!(
        terminal
            .ok("service inspect web")
            .contains("\nReplicas: 0/3\n")
    );

    assert_eq!(
        terminal.ok("service update web --replicas 5 --label a=1"),
        format!("{id}\n")
    );
    let spec = &terminal.json("service inspect web")["spec"];
    assert_eq!(spec["replicated"], json!({"replicas": "5"}));
    assert_eq!(
        spec["annotations"],
        json!({"name": "web", "labels": {"a": "1"}})
    );

    assert_eq!(terminal.ok("service rm web"), format!("{id}\n"));
    assert_eq!(terminal.json("service ls"), json!([]));
}

#[test]
fn a_rollback_returns_to_the_spec_before() {
    let terminal = Terminal::open();
    terminal.ok("service create --name web --image nginx:1");
    terminal.ok("service update web --image nginx:2");
    terminal.ok("service rollback web");
    assert_eq!(
        terminal.json("service inspect web")["spec"]["task"]["container"]["image"],
        "nginx:1"
    );
}

#[test]
fn an_update_without_changes_writes_nothing() {
    let terminal = Terminal::open();
    terminal.ok("service create --name web --image nginx --replicas 3");
    let before = terminal.json("service inspect web");
    let ended = terminal.run("service update web --replicas 3");
    assert_eq!(
        (ended.code, ended.err.as_str()),
        (0, "service web: no changes detected\n")
    );
    assert_eq!(terminal.json("service inspect web"), before);
}

#[test]
fn a_spec_comes_back_from_json() {
    let terminal = Terminal::open();
    terminal.ok("service create --name web --env A=1 --limit-memory 64MiB --publish 8080:80 nginx");
    let spec = terminal.json("service inspect web")["spec"].take();
    let document = json!({"kind": "service", "spec": spec}).to_string();
    let ended = terminal.run_with("apply -f -", &document);
    assert_eq!(
        (ended.code, ended.out.as_str()),
        (0, "service/web unchanged\n"),
        "{}",
        ended.err
    );
}

#[test]
fn lists_have_forms_for_scripts() {
    let terminal = Terminal::open();
    let ids =
        ["a", "b"].map(|name| terminal.ok(&format!("service create --name {name} --image nginx")));
    assert_eq!(terminal.ok("service ls -q"), ids.concat());
    assert_eq!(terminal.json("service ls").as_array().unwrap().len(), 2);
    assert_eq!(
        terminal
            .json("service inspect a b")
            .as_array()
            .unwrap()
            .len(),
        2
    );
    assert_eq!(terminal.json("service inspect a")["id"], ids[0].trim_end());
    assert_eq!(terminal.ok("service ls --no-headers").lines().count(), 2);
    assert!(
        terminal
            .ok("service ls -o wide")
            .lines()
            .next()
            .unwrap()
            .ends_with("UPDATED")
    );
}

#[test]
fn filters_select_matching_objects() {
    let terminal = Terminal::open();
    terminal.ok("service create --name web --image nginx --label tier=front");
    terminal.ok("service create --name web-cache --image redis --label tier=back");
    terminal.ok("service create --name agent --image agent --mode global");
    let names = |filters: &str| terminal.ok(&format!("service ls -o name {filters}"));
    assert_eq!(names("--filter name=web"), "web\n");
    assert_eq!(names("--filter name=web*"), "web\nweb-cache\n");
    assert_eq!(names("--filter label=tier=back"), "web-cache\n");
    assert_eq!(
        names("--filter label=tier --filter mode=replicated --filter name=web"),
        "web\n"
    );
    assert_eq!(names("--filter mode=global"), "agent\n");
    let (code, error) = terminal.fails("service ls --filter image=nginx");
    assert_eq!(
        (code, error.as_str()),
        (
            2,
            "error: unknown filter \"image\"; expected id, name, label, mode\n"
        )
    );
}

#[test]
fn the_beginning_of_an_id_needs_six_characters() {
    let terminal = Terminal::open();
    let id = terminal.ok("service create --name billing nginx");
    let secret = terminal.run_with("secret create bank -", "x").out;
    for words in [
        format!("service rm {id:.5}"),
        format!("service create --secret {secret:.5} nginx"),
    ] {
        let (code, error) = terminal.fails(&words);
        assert!(
            code == 4 && error.contains("at least 6 characters"),
            "{error}"
        );
    }
    assert_eq!(
        terminal.ok(&format!("service inspect {id:.6} -o name")),
        "billing\n"
    );
}

#[test]
fn nothing_is_removed_unless_all_are_found() {
    let terminal = Terminal::open();
    terminal.ok("service create --name web --image nginx");
    let (code, error) = terminal.fails("service rm web wob");
    assert_eq!(code, 4);
    assert_eq!(
        error,
        "error: service wob not found\nhint: nothing was changed; run `statectl service ls` to list all services\n"
    );
    assert_eq!(terminal.ok("service ls -o name"), "web\n");
}

#[test]
fn waiting_for_a_service_tells_why_its_tasks_do_not_run() {
    let terminal = Terminal::open();
    terminal.ok("service create --name web --image nginx --replicas 2");
    until_blocking("the scheduler has tried both tasks", || {
        let tasks = terminal.ok("service ps web");
        tasks.matches("no suitable node").count() == 2
    });
    let waited = terminal.run("service wait web --within 2s");
    assert_eq!(waited.code, 1, "{}", waited.err);
    let text = waited.err;
    assert!(text.starts_with("web: 0/2 tasks; web."), "{text}");
    assert!(text.contains(": no suitable node"), "{text}");
    assert!(
        text.ends_with("error: the tasks do not run after 2s\n"),
        "{text}"
    );
    assert_eq!(terminal.ok("service ps web -o name"), "web.1\nweb.2\n");

    terminal.ok("service scale web=0");
    terminal.ok("service wait web");
    // No node has ever written logs.
    assert_eq!(terminal.ok("service logs web --tail 5 --since 1h"), "");
}

#[test]
fn a_version_conflict_reports_both_versions() {
    let terminal = Terminal::open();
    terminal.ok("service create --name web --image nginx");
    let version = |service: serde_json::Value| {
        service["meta"]["version"]["index"]
            .as_str()
            .unwrap()
            .to_owned()
    };
    let seen = version(terminal.json("service inspect web"));
    let stored = version(terminal.json("service update web --replicas 2"));
    let (code, error) = terminal.fails(&format!(
        "service update web --if-version {seen} --replicas 3"
    ));
    assert_eq!(code, 5, "{error}");
    let both = format!("version {seen} was expected, version {stored} is stored (Aborted)\n");
    assert!(error.contains(&both), "{error}");
    terminal.ok(&format!(
        "service update web --if-version {stored} --replicas 3"
    ));
}

#[test]
fn the_exit_code_tells_why() {
    let terminal = Terminal::open();
    terminal.ok("service create --name web --image nginx");
    let codes = [
        (
            "service create --name web --image nginx",
            5,
            "(AlreadyExists)",
        ),
        (
            "service create --name bad! --image nginx",
            1,
            "(InvalidArgument)",
        ),
        (
            "service create --name api --image nginx --constraint node.role",
            1,
            "(InvalidArgument)",
        ),
        (
            "service create --name api --image nginx --mode global --replicas 2",
            2,
            "a global service runs one task on every node",
        ),
        (
            "apply -f /nowhere/api.json",
            2,
            "error: cannot read /nowhere/api.json: ",
        ),
        ("service lst", 2, "unrecognized subcommand"),
        ("service inspect wob", 4, "error: service wob not found\n"),
        ("node inspect east", 4, "error: node east not found\n"),
        ("task rm web.9", 4, "error: task web.9 not found\n"),
        ("watch services", 2, "the kinds are cluster, config,"),
    ];
    for (words, expected, text) in codes {
        let (code, error) = terminal.fails(words);
        assert_eq!(code, expected, "{words}: {error}");
        assert!(error.contains(text), "{words}: {error}");
    }
}

#[test]
fn a_spec_with_a_typing_error_is_refused_with_its_place() {
    let terminal = Terminal::open();
    let ended = terminal.run_with("network create -f -", "{\"annotation\": {}}");
    assert_eq!(ended.code, 2);
    assert_eq!(
        ended.err,
        "error: standard input is not a valid spec: docker.swarmkit.v1.NetworkSpec has no field `annotation` at line 1 column 13\n"
    );
}

#[test]
fn an_unreachable_server_is_reported_with_its_path() {
    let directory = tempfile::tempdir().unwrap();
    let socket = directory.path().join("none.sock");
    let output = statectl(&socket).args(["service", "ls"]).output().unwrap();
    assert_eq!(output.status.code(), Some(3));
    let error = String::from_utf8(output.stderr).unwrap();
    assert!(
        error.starts_with(&format!(
            "error: cannot reach the server at {}: ",
            socket.display()
        )),
        "{error}"
    );
    assert!(
        error.contains("hint: start the server with `stated`"),
        "{error}"
    );
}

#[test]
fn the_cluster_and_its_networks_are_there_from_the_start() {
    let terminal = Terminal::open();
    assert_eq!(terminal.ok("cluster ls -o name"), "default\n");
    assert_eq!(terminal.ok("network ls -o name"), "bridge\nhost\ningress\n");
    assert!(
        terminal
            .ok("cluster inspect default")
            .contains("\nHeartbeat period: 5s\n")
    );
    assert_eq!(terminal.ok("node ls --no-headers"), "");
    assert_eq!(terminal.json("task ls"), json!([]));
}

#[test]
fn the_cluster_changes_and_makes_new_tokens() {
    let terminal = Terminal::open();
    let tokens = || terminal.json("cluster inspect default")["rootCa"]["joinTokens"].clone();
    let before = tokens();
    let worker = terminal.ok("cluster rotate-token worker");
    let after = tokens();
    assert_ne!(after["worker"], before["worker"]);
    assert_eq!(after["worker"], worker.trim_end());
    assert_eq!(after["manager"], before["manager"]);
    assert_eq!(terminal.ok("cluster join-token worker -q"), worker);
    let command = terminal.ok("cluster join-token manager");
    let manager = after["manager"].as_str().unwrap();
    assert!(
        command.contains(&format!("STATED_TOKEN={manager} stated ")),
        "{command}"
    );

    let unlocked = terminal.run("cluster rotate-unlock-key");
    assert_eq!((unlocked.code, unlocked.out.as_str()), (0, ""));
    assert!(unlocked.err.contains("no unlock key"), "{}", unlocked.err);
    terminal.ok("cluster update --task-history 7 --autolock true");
    // This used to print the ID of the cluster.
    let keys = [(), ()].map(|()| terminal.ok("cluster rotate-unlock-key"));
    assert!(keys[0].starts_with("SWMKEY-1-"), "{}", keys[0]);
    assert_ne!(keys[0], keys[1]);
    let spec = &terminal.json("cluster inspect default")["spec"];
    assert_eq!(
        spec["orchestration"],
        json!({"taskHistoryRetentionLimit": "7"})
    );
    let ended = terminal.run("cluster update --task-history 7");
    assert_eq!(
        (ended.code, ended.err.as_str()),
        (0, "cluster default: no changes detected\n")
    );
    let (code, error) = terminal.fails("cluster update --cert-expiry 30m");
    assert_eq!(
        (code, error.lines().next().unwrap()),
        (
            1,
            "error: minimum certificate expiry time is: 1h0m0s; spec.ca_config.node_cert_expiry (InvalidArgument)"
        )
    );
}

#[test]
fn a_closed_pipe_is_not_an_error() {
    let terminal = Terminal::open();
    let run = |words: &str| {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let mut command = statectl(terminal.server.socket());
        command.args(words.split_whitespace()).stdout(writer);
        let child = spawn(command.stderr(Stdio::piped()));
        let output = child.wait_with_output().unwrap();
        assert_eq!(output.status.code(), Some(0), "{words}");
        assert_eq!(String::from_utf8(output.stderr).unwrap(), "", "{words}");
    };
    run("cluster ls");
    // Changes used to stop after the first one.
    for name in ["a", "b"] {
        terminal.ok(&format!("service create --name {name} nginx"));
    }
    run("service rm a b");
    assert_eq!(terminal.ok("service ls -q"), "");
}

#[test]
fn a_service_names_what_it_needs() {
    let terminal = Terminal::open();
    let secret = terminal.run_with("secret create password --label a=1", "hunter2");
    assert_eq!(secret.code, 0, "{}", secret.err);
    let file = terminal.directory.path().join("motd");
    fs::write(&file, "hello").unwrap();
    terminal.ok(&format!("config create motd -f {}", file.display()));
    let network = terminal.ok("network create --name back --subnet 10.1.0.0/16 --gateway 10.1.0.1");
    terminal.ok(
        "service create --name web --image nginx --secret source=password,target=db/password --config motd --network back",
    );

    let task = &terminal.json("service inspect web")["spec"]["task"];
    assert_eq!(task["networks"], json!([{"target": network.trim_end()}]));
    assert_eq!(
        task["container"]["secrets"],
        json!([{
            "secretId": secret.out.trim_end(),
            "secretName": "password",
            "file": {"name": "db/password", "uid": "0", "gid": "0", "mode": 0o444}
        }])
    );
    let details = terminal.ok("service inspect web");
    for line in [
        "Secrets:  password as db/password",
        "Configs:  motd",
        "Networks: back",
    ] {
        assert!(details.lines().any(|found| found == line), "{details}");
    }

    let (code, error) = terminal.fails("secret rm password");
    assert_eq!(code, 1);
    assert!(
        error.contains("is in use by the following service: web"),
        "{error}"
    );
    terminal.ok("service update web --secret-rm password --config-rm motd --network-rm back");
    for what in ["secret rm password", "config rm motd", "network rm back"] {
        terminal.ok(what);
    }
}

#[test]
fn a_volume_is_made_drained_and_removed() {
    let terminal = Terminal::open();
    let spec = r#"{"annotations": {"name": "data"}, "driver": {"name": "csi"}, "accessMode": {"mount": {}}}"#;
    let created = terminal.run_with("volume create -f -", spec);
    assert_eq!(created.code, 0, "{}", created.err);
    terminal.ok("volume drain data");
    assert_eq!(
        terminal.json("volume inspect data")["spec"]["availability"],
        "DRAIN"
    );
    assert_eq!(terminal.ok("volume rm data --force"), created.out);
    assert_eq!(terminal.json("volume ls"), json!([]));
}

#[test]
fn a_silent_server_causes_a_timeout() {
    let directory = tempfile::tempdir().unwrap();
    let socket = directory.path().join("silent.sock");
    let _silent = UnixListener::bind(&socket).unwrap();
    let of_write = "the server may have made the change; check before you try again";
    let of_read = "try again, or allow more time with --timeout";
    for (line, hint) in [
        ("service rm web", of_write),
        ("service ls", of_read),
        ("cluster status", of_read),
    ] {
        let mut command = statectl(&socket);
        command.args(line.split(' ')).args(["--timeout", "100ms"]);
        let output = command.output().unwrap();
        assert_eq!(output.status.code(), Some(3));
        assert_eq!(
            String::from_utf8(output.stderr).unwrap(),
            format!("error: the server did not answer in time\nhint: {hint}\n")
        );
    }
}

#[test]
fn a_server_with_another_protocol_causes_no_timeout() {
    let directory = tempfile::tempdir().unwrap();
    let socket = directory.path().join("http1.sock");
    let listener = UnixListener::bind(&socket).unwrap();
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let _ = client.read(&mut [0; 64]);
            let _ = client.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n");
        }
    });
    // The client's request races with the server's close, and each order gives another error.
    for _ in 0..10 {
        let output = statectl(&socket).args(["service", "ls"]).output().unwrap();
        let error = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(3), "{error}");
        assert!(
            !error.contains("in time") && !error.contains("tonic"),
            "{error}"
        );
    }
}

/// `task rm web` used to remove the task of a service with a single one.
#[test]
fn a_task_is_named_after_its_service_and_slot() {
    let terminal = Terminal::open();
    let watching = terminal.watch("task --no-headers");
    watching.says("watching");
    terminal.ok("service create --name web nginx");
    watching.line();
    assert_eq!(terminal.fails("task rm web").0, 4);
    assert_eq!(
        terminal.ok("task ls --filter name=web.1 -o name"),
        "web.1\n"
    );
    let id = terminal.ok("task ls -q");
    let full = format!("web.1.{}", id.trim_end());
    for name in ["web.1", &full] {
        assert_eq!(
            terminal.json(&format!("task inspect {name}"))["id"],
            id.trim_end()
        );
    }
}
