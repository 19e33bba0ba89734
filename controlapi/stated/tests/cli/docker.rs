//! Flags that Docker also has must have the same meaning.

use std::{fs, thread};

use serde_json::{Value, json};

use crate::statectl::Terminal;

/// Creates a service with some flags and returns its spec.
#[track_caller]
fn created(terminal: &Terminal, name: &str, flags: &str) -> Value {
    terminal.ok(&format!("service create --name {name} {flags} nginx"));
    terminal.json(&format!("service inspect {name}"))["spec"].take()
}

/// `--publish 8080:80` used to publish nothing: it declared port 80 under the name "8080".
#[test]
fn the_published_port_comes_first() {
    let terminal = Terminal::open();
    let spec = created(&terminal, "web", "--publish 8080:80");
    assert_eq!(
        spec["endpoint"]["ports"],
        json!([{"targetPort": 80, "publishedPort": 8080}])
    );
    let details = terminal.ok("service inspect web");
    assert!(details.contains("8080->80/tcp\n"), "{details}");

    let (code, error) =
        terminal.fails("service create --name p2 --publish 127.0.0.1:9091:80 nginx");
    assert_eq!(code, 2);
    assert!(error.contains("on all addresses of a node"), "{error}");
    assert!(error.contains("write 9091:80"), "{error}");
}

/// `:ro` used to become a part of the path, and the mount was writable.
#[test]
fn mounts_can_be_read_only() {
    let terminal = Terminal::open();
    let spec = created(
        &terminal,
        "agent",
        "--volume /var/run/docker.sock:/var/run/docker.sock:ro --volume data:/data:ro",
    );
    assert_eq!(
        spec["task"]["container"]["mounts"],
        json!([
            {"type": "BIND", "source": "/var/run/docker.sock", "target": "/var/run/docker.sock", "readonly": true},
            {"type": "VOLUME", "source": "data", "target": "/data", "readonly": true}
        ])
    );
}

#[test]
fn an_update_adds_and_removes_single_items() {
    let terminal = Terminal::open();
    created(&terminal, "web", "--label a=1 --env A=1 --publish 8080:80");
    terminal.ok("service update web --label-add b=2 --env-add B=2 --publish-add 8443:443");
    terminal.ok("service update web --label-rm a --env-rm A --publish-rm 80");
    let spec = terminal.json("service inspect web")["spec"].take();
    assert_eq!(spec["annotations"]["labels"], json!({"b": "2"}));
    assert_eq!(spec["task"]["container"]["env"], json!(["B=2"]));
    assert_eq!(
        spec["endpoint"]["ports"],
        json!([{"targetPort": 443, "publishedPort": 8443}])
    );
}

#[test]
fn the_error_for_a_missing_flag_contains_equivalent_yaml() {
    let terminal = Terminal::open();
    let (code, error) = terminal.fails("service create --name web --ulimit nofile=1024 nginx");
    assert_eq!(code, 2);
    assert!(
        error.contains("task: {container: {ulimits: [{name: nofile, soft: 1024, hard: 4096}]}}"),
        "{error}"
    );
}

/// Of twenty concurrent updates, up to fifteen used to fail.
#[test]
fn concurrent_updates_succeed() {
    let terminal = Terminal::open();
    created(&terminal, "busy", "");
    thread::scope(|scope| {
        for number in 0..20 {
            let terminal = &terminal;
            scope.spawn(move || terminal.ok(&format!("service update busy --env N{number}=1")));
        }
    });
    let spec = terminal.json("service inspect busy")["spec"].take();
    let variables = spec["task"]["container"]["env"].as_array().unwrap().len();
    assert_eq!(variables, 20, "no update undoes another one");
}

#[test]
fn the_default_driver_of_networks_can_be_given() {
    let terminal = Terminal::open();
    terminal.ok("network create --driver overlay --attachable backend");
    terminal.ok("network create --name frontend --driver overlay");
}

#[test]
fn services_can_use_the_host_network() {
    let terminal = Terminal::open();
    let spec = created(&terminal, "exporter", "--network host");
    let host = terminal.json("network inspect host")["id"].take();
    assert_eq!(spec["task"]["networks"], json!([{"target": host}]));
    let (_, error) = terminal.fails("network rm bridge");
    assert!(error.contains("predefined"), "{error}");
}

#[test]
fn the_error_for_overlapping_subnets_names_both_networks() {
    let terminal = Terminal::open();
    terminal.ok("network create o1 --subnet 10.20.0.0/24");
    let (code, error) = terminal.fails("network create o2 --subnet 10.20.0.0/16");
    assert_eq!(code, 1);
    assert!(
        error.contains(
            "subnet 10.20.0.0/16 of network o2 overlaps with subnet 10.20.0.0/24 of network o1 ("
        ),
        "{error}"
    );
}

/// As in Docker, the name is optional.
#[test]
fn a_service_without_a_name_gets_that_of_its_image() {
    let terminal = Terminal::open();
    for _ in 0..2 {
        terminal.ok("service create registry:5000/team/nginx:1.27");
    }
    assert_eq!(terminal.ok("service ls -o name"), "nginx\nnginx-2\n");
}

#[test]
fn the_default_driver_of_networks_has_options() {
    let terminal = Terminal::open();
    terminal.ok("network create --opt encrypted= --opt mtu=1400 backend");
    let driver = terminal.json("network inspect backend")["spec"]["driverConfig"].take();
    let options = json!({"encrypted": "", "mtu": "1400"});
    assert_eq!(driver, json!({"name": "overlay", "options": options}));
}

#[test]
fn the_data_of_a_secret_or_config_follows_its_name() {
    let terminal = Terminal::open();
    let file = terminal.directory.path().join("motd");
    fs::write(&file, "hello").unwrap();
    for (name, source) in [("a", "-"), ("b", ""), ("c", file.to_str().unwrap())] {
        for noun in ["secret", "config"] {
            let ended =
                terminal.run_with(&format!("{noun} create -l x=1 {name} {source}"), "hello");
            assert_eq!(ended.code, 0, "{noun} {source}: {}", ended.err);
        }
        let spec = terminal.json(&format!("config inspect {name}"))["spec"].take();
        assert_eq!(spec["data"], "aGVsbG8=", "{source}");
    }
}

#[test]
fn services_can_be_scaled() {
    let terminal = Terminal::open();
    for name in ["web", "api"] {
        created(&terminal, name, "");
    }
    terminal.ok("service scale web=5 api=0");
    let replicas =
        |name| terminal.json(&format!("service inspect {name}"))["spec"]["replicated"].take();
    assert_eq!(replicas("web"), json!({"replicas": "5"}));
    assert_eq!(replicas("api"), json!({"replicas": "0"}));
    assert_eq!(terminal.fails("service scale web=7 wob=1").0, 4);
    assert_eq!(replicas("web"), json!({"replicas": "5"}));
    let (code, error) = terminal.fails("service update --replicas -1 web");
    assert!(code == 2 && error.contains("0 or more"), "{error}");
    for wrong in ["web", "web=", "=5", "web=many"] {
        assert_eq!(
            terminal.fails(&format!("service scale {wrong}")).0,
            2,
            "{wrong}"
        );
    }
}
