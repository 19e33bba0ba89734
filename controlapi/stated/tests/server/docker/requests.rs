//! Requests that need no other program: limits, filters, events, and followers.

use std::io::{BufRead as _, Read as _};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use stated_testing::docker::{Server, service};
use stated_testing::until;

#[test]
fn bad_bodies_are_refused_and_change_nothing() {
    let server = Server::start(&[]);
    let with = |members: &str| {
        format!(r#"{{"Name":"a","TaskTemplate":{{"ContainerSpec":{{"Image":"a",{members}}}}}}}"#)
    };
    for (body, status, text) in [
        ("[".repeat(100_000), 400, "recursion limit"),
        (
            with(&format!(r#""Mounts":[{}{{}}]"#, "{},".repeat(200_000))),
            400,
            "more than 131072 values",
        ),
        (
            with(&format!(r#""Dir":"{}""#, "x".repeat(5 << 20))),
            413,
            "4194304 bytes",
        ),
        (with(r#""Dir":"""#) + "x", 400, "trailing"),
        (
            with(r#""Env":["a",1]"#),
            400,
            "TaskTemplate.ContainerSpec.Env[1]",
        ),
        (with(r#""StopGracePeriod":1e30"#), 400, "an integer"),
        (
            with(r#""DNSConfig":{"Nameservers":["dnsmasq"]}"#),
            400,
            "not an IP address",
        ),
        (
            with(r#""Mounts":[{"Type":"cluster"}]"#),
            501,
            "cluster volumes",
        ),
    ] {
        let (actual, answer) = server.api.send("POST /services/create", &body);
        assert!(
            actual == status && answer["message"].to_string().contains(text),
            "{text}: {actual} {answer}"
        );
    }
    assert_eq!(server.api.get("/services"), json!([]));
    let (_, answer) = server
        .api
        .send("POST /volumes/create", r#"{"ClusterVolumeSpec":{}}"#);
    assert!(answer.to_string().contains("cluster volumes"), "{answer}");
    let network = r#"{"Name":"a","Driver":"overlay","IPAM":{"Config":[{"Subnet":"10.9.0.0/24","IPRange":"10.9.0.0/025"}]}}"#;
    let (_, answer) = server.api.send("POST /networks/create", network);
    assert!(answer.to_string().contains("leading zero"), "{answer}");
}

/// The server closed the connection while the client was still sending, so `docker swarm init` reported a broken pipe.
#[test]
fn an_answer_that_needs_no_body_reaches_the_client() {
    let server = Server::start(&[]);
    assert_eq!(
        server.api.send("POST /swarm/init", &" ".repeat(2 << 20)).0,
        503
    );
}

#[test]
fn a_body_that_does_not_arrive_is_given_up() {
    let server = Server::start(&["--receive-seconds", "1"]);
    assert_eq!(
        server
            .api
            .exchange("POST /services/create HTTP/1.1\r\nContent-Length: 9\r\n\r\n{")
            .0,
        408
    );
}

#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn clients_that_do_not_read_their_lists_make_room_for_others() {
    let server = Server::start(&["--send-mib-max", "2"]);
    for name in ["a", "b"] {
        server.api.post(
            "/configs/create",
            &json!({ "Name": name, "Data": STANDARD.encode(vec![0; 900_000]) }),
        );
    }
    let (_, mut unread) = server.api.open("GET /configs", "");
    assert_eq!(server.api.list("/configs").len(), 2);
    assert!(unread.read_to_end(&mut Vec::new()).unwrap() < 2_400_000);
}

#[test]
fn a_placement_or_a_health_check_that_cannot_work_gets_a_warning() {
    let server = Server::start(&[]);
    let mut spec = service("web");
    spec["TaskTemplate"]["Placement"] = json!({
        "Constraints": ["node.label.disk==ssd"],
        "Preferences": [{ "Spread": { "SpreadDescriptor": "node.zone" } }],
    });
    spec["TaskTemplate"]["ContainerSpec"]["Healthcheck"] = json!({ "Test": ["cat /ready"] });
    let warnings = server.api.post("/services/create", &spec)["Warnings"].take();
    for (index, named) in ["`node.label.disk==ssd`", "`node.zone`", "`CMD`"]
        .into_iter()
        .enumerate()
    {
        assert!(
            warnings[index].as_str().unwrap().contains(named),
            "{warnings}"
        );
    }
}

#[tokio::test]
async fn ports_networks_and_limits_that_cannot_work_get_a_warning() {
    let server = Server::manager().await;
    let api = &server.api;
    let own = server.stated.remote().to_string();
    let own: u16 = own.rsplit(':').next().unwrap().parse().unwrap();
    api.post(
        "/networks/create",
        &json!({ "Name": "back", "Driver": "overlay" }),
    );
    let port = |port: u16, protocol, mode| json!([{ "TargetPort": 80, "PublishedPort": port, "Protocol": protocol, "PublishMode": mode }]);
    let (none, swap) = (Value::Null, json!({ "SwapBytes": 0 }));
    let both = json!({ "SwapBytes": 0, "Limits": { "MemoryBytes": 1 << 30 } });
    for (networks, ports, resources, expected) in [
        (
            &["host"][..],
            port(0, "tcp", "ingress"),
            &none,
            Some("`host` with a port"),
        ),
        (
            &["host", "back"],
            Value::Null,
            &none,
            Some("`host` with another network"),
        ),
        (
            &[],
            port(own, "tcp", "ingress"),
            &none,
            Some("its managers"),
        ),
        (&[], port(7946, "udp", "ingress"), &none, Some("gossip")),
        (
            &[],
            port(4789, "udp", "ingress"),
            &none,
            Some("overlay networks"),
        ),
        (&[], Value::Null, &swap, Some("limit on memory")),
        (&["host"], port(80, "tcp", "host"), &both, None),
        (&["back"], port(4789, "tcp", "ingress"), &none, None),
    ] {
        let mut spec = service("web");
        spec["TaskTemplate"]["Networks"] =
            networks.iter().map(|it| json!({ "Target": it })).collect();
        spec["TaskTemplate"]["Resources"] = resources.clone();
        spec["EndpointSpec"] = json!({ "Ports": ports });
        let created = api.post("/services/create", &spec);
        // The allocator may change the service in between.
        let updated = loop {
            let version = api.get("/services/web")["Version"]["Index"].take();
            match api.send(
                &format!("POST /services/web/update?version={version}"),
                &spec.to_string(),
            ) {
                (200, answer) => break answer,
                (_, answer) => assert!(answer.to_string().contains("out of sequence"), "{answer}"),
            }
        };
        assert_eq!(created["Warnings"], updated["Warnings"]);
        let warning = created["Warnings"][0].as_str();
        let is_right = warning.map(|text| expected.is_some_and(|part| text.contains(part)));
        assert_eq!(is_right, expected.map(|_| true), "{spec}: {created}");
        api.send("DELETE /services/web", "");
    }
}

#[test]
fn events_have_the_content_type_that_the_client_prefers() {
    let server = Server::start(&[]);
    server.api.post("/services/create", &service("web"));
    for (version, accept, expected, start) in [
        ("1.51", "*/*", "json", "{"),
        ("1.52", "*/*", "jsonl", "{"),
        ("1.51", "application/json-seq", "json-seq", "\u{1e}{"),
        (
            "1.52",
            "application/json-seq, application/x-ndjson",
            "x-ndjson",
            "{",
        ),
        (
            "1.52",
            "application/jsonl; q=0.5, application/json-seq",
            "json-seq",
            "\u{1e}{",
        ),
        ("1.52", "application/json-seq;q=0", "jsonl", "{"),
    ] {
        let request =
            format!("GET /v{version}/events?since=0 HTTP/1.0\r\nAccept: {accept}\r\n\r\n");
        let (_, head, body) = server.api.exchange(&request);
        assert!(
            head.contains(&format!(": application/{expected}\r\n")),
            "{accept}: {head}"
        );
        let line = body.lines().next().unwrap().unwrap();
        assert!(line.starts_with(start), "{accept}: {line:?}");
    }
}

#[test]
fn filters_select_services_in_all_versions() {
    let server = Server::start(&[]);
    for (name, labels) in [
        ("create", json!({ "a": "1" })),
        ("cron", json!({ "a": "2", "b": "" })),
        ("web", Value::Null),
    ] {
        let mut spec = service(name);
        spec["labels"] = labels;
        server.api.post("/v1.24/services/create", &spec);
    }
    for (filters, expected) in [
        (r#"{"name":{"cr":true}}"#, "create cron"),
        (r#"{"name":["web","cro"]}"#, "cron web"),
        (r#"{"name":["WEB"]}"#, ""),
        (r#"{"label":["a","b"]}"#, "cron"),
        (r#"{"label":["a=1"],"name":["c"]}"#, "create"),
        (r#"{"mode":["global"]}"#, ""),
    ] {
        let services = server
            .api
            .list(&format!("/v1.51/services?filters={filters}"));
        let mut names: Vec<_> = services
            .iter()
            .filter_map(|service| service["Spec"]["Name"].as_str())
            .collect();
        names.sort_unstable();
        assert_eq!(names.join(" "), expected, "{filters}");
    }
    assert_eq!(
        server.api.get("/services/create?insertDefaults=True")["Spec"]["UpdateConfig"]["Parallelism"],
        1
    );
}

#[test]
fn only_a_client_that_knows_the_limit_on_swap_can_remove_it() {
    let server = Server::start(&[]);
    let api = &server.api;
    let mut spec = service("web");
    spec["TaskTemplate"]["Resources"] =
        json!({ "Limits": { "MemoryBytes": 1 << 30 }, "SwapBytes": 1 << 20 });
    api.post("/v1.52/services/create", &spec);
    for (version, expected) in [("1.51", json!(1 << 20)), ("1.52", Value::Null)] {
        let path = format!("/v{version}/services/web");
        api.update(&path, |spec| {
            spec["TaskTemplate"]["Resources"]["SwapBytes"] = Value::Null;
        });
        assert_eq!(
            api.get(&path)["Spec"]["TaskTemplate"]["Resources"]["SwapBytes"],
            expected
        );
    }
}

#[test]
fn events_arrive_are_kept_and_end_with_the_server() {
    let mut server = Server::start(&[]);
    let api = &server.api;
    let events = |query: &str| {
        let (_, stream) = api.open(
            &format!(r#"GET /events?filters={{"type":["service"]}}&{query}"#),
            "",
        );
        stream
            .lines()
            .map(|line| serde_json::from_str::<Value>(&line.unwrap()).unwrap())
    };
    let mut live = events("");
    api.post(
        "/secrets/create",
        &json!({ "Name": "other", "Data": "eA==" }),
    );
    api.post("/services/create", &service("web"));
    api.update("/services/web", |spec| {
        spec["Mode"]["Replicated"]["Replicas"] = 2.into();
    });
    api.send("DELETE /services/web", "");
    assert_eq!(live.next().unwrap()["Action"], "create");
    let scaled = json!({ "name": "web", "replicas.old": "1", "replicas.new": "2" });
    assert!(live.any(|event| event["Actor"]["Attributes"] == scaled));
    let removed = live.find(|event| event["Action"] == "remove").unwrap();
    let mut time = removed["timeNano"].to_string();
    time.insert(time.len() - 9, '.');
    assert_eq!(
        events(&format!("since={time}&until={time}")).collect::<Vec<_>>(),
        [removed]
    );
    server.stated.ask_to_end();
    assert_eq!(live.next(), None);
    assert!(server.stated.ended().success());
    assert!(!api.0.exists());
}

#[tokio::test]
async fn a_follower_forwards_writes_and_hides_secrets() {
    let leader = Server::manager().await;
    let token = leader.api.get("/swarm")["JoinTokens"]["Manager"].take();
    let follower = Server::start(&[
        "--listen-remote",
        "127.0.0.1:0",
        "--join",
        leader.stated.remote(),
        &stated_testing::with_token(token.as_str().unwrap()),
    ]);
    let api = &follower.api;
    until("it is a manager", async || {
        api.send("GET /info", "").1["Swarm"]["Managers"] == 2
    })
    .await;
    assert_ne!(
        api.get("/info")["Swarm"]["NodeID"],
        leader.api.get("/info")["Swarm"]["NodeID"]
    );
    api.post("/secrets/create", &json!({ "Name": "key", "Data": "eA==" }));
    assert_eq!(leader.api.list("/secrets").len(), 1);
    assert_eq!(
        api.get("/secrets/key")["Spec"],
        json!({ "Name": "key", "Labels": {} })
    );
}
