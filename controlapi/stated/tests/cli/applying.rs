//! `statectl apply` with a real server.

use std::fs;

use serde_json::json;

use crate::statectl::Terminal;

const STACK: &str = "\
# What the shop needs.
kind: network
spec:
  annotations: { name: front }
---
kind: secret
spec:
  annotations: { name: password }
  data: aHVudGVyMg==
---
kind: config
spec:
  annotations: { name: settings, labels: { tier: front } }
  data: YT0x
---
kind: volume
spec:
  annotations: { name: disk }
  driver: { name: csi }
  accessMode: { mount: {} }
---
kind: service
spec:
  annotations: { name: web }
  task:
    container: { image: 'nginx:1.27' }
  replicated: { replicas: 2 }
---
kind: cluster
spec:
  annotations: { name: default }
  orchestration: { taskHistoryRetentionLimit: 7 }
";

/// The objects in the order in which they are applied. The cluster used to be the last one, so new tasks did not get its log
/// driver.
const NAMES: [&str; 6] = [
    "network/front",
    "secret/password",
    "config/settings",
    "cluster/default",
    "volume/disk",
    "service/web",
];

/// Returns the output for these outcomes.
fn told(outcomes: [&str; 6]) -> String {
    let pairs = NAMES.iter().zip(outcomes);
    let lines: Vec<_> = pairs
        .map(|(name, outcome)| format!("{name} {outcome}\n"))
        .collect();
    lines.concat()
}

#[test]
fn the_example_of_the_book_can_be_applied() {
    let page = include_str!("../../../../docs/server/statectl.md");
    let (_, rest) = page.split_once("```yaml\n").unwrap();
    let (example, _) = rest.split_once("```").unwrap();
    let ended = Terminal::open().run_with("apply -f -", example);
    assert_eq!(
        ended.out, "network/front created\nservice/web created\n",
        "{ended:?}"
    );
}

/// Empty input often means that another program has failed. It used to look like success.
#[test]
fn a_file_without_an_object_is_a_mistake() {
    let terminal = Terminal::open();
    let file = terminal.directory.path().join("site.yaml");
    // With these line ends, the whole file used to count as a comment.
    std::fs::write(
        &file,
        "# The site.\rkind: config\rspec: {annotations: {name: site}, text: a}\r",
    )
    .unwrap();
    for input in ["", "# nothing\n---\n"] {
        let ended = terminal.run_with(&format!("apply -f {} -f -", file.display()), input);
        assert_eq!((ended.code, ended.out.as_str()), (2, ""));
        assert!(
            ended.err.contains("standard input contains no object"),
            "{}",
            ended.err
        );
    }
    assert_eq!(
        terminal.ok(&format!("apply -f {}", file.display())),
        "config/site created\n"
    );
}

#[test]
fn applying_a_file_again_changes_nothing() {
    let terminal = Terminal::open();
    let mut outcomes = ["created"; 6];
    outcomes[3] = "updated";
    let first = terminal.run_with("apply -f -", STACK);
    assert_eq!(
        (first.code, first.out.as_str()),
        (0, told(outcomes).as_str()),
        "{}",
        first.err
    );

    // The manager may write the other objects at any time, as when it begins the update.
    let listed = || {
        let spec_version = terminal.json("service inspect web")["specVersion"].clone();
        assert!(spec_version.is_object(), "{spec_version}");
        [
            spec_version,
            terminal.json("secret ls"),
            terminal.json("config ls"),
        ]
    };
    // The file does not have the counter of forced updates. Resetting it would replace all tasks.
    terminal.ok("service update -d --force web");
    let before = listed();
    let second = terminal.run_with("apply -f -", STACK);
    assert_eq!((second.code, second.err.as_str()), (0, ""));
    assert_eq!(second.out, told(["unchanged"; 6]));
    assert_eq!(listed(), before, "no version is new");

    let changed = STACK
        .replace("replicas: 2", "replicas: 3")
        .replace("name: password", "name: password, labels: { a: b }")
        .replace("tier: front", "tier: back")
        .replace("Limit: 7", "Limit: 8");
    let third = terminal.run_with("apply -f -", &changed);
    let outcomes = [
        "unchanged",
        "updated",
        "updated",
        "updated",
        "unchanged",
        "updated",
    ];
    assert_eq!(
        (third.code, third.out.as_str()),
        (0, told(outcomes).as_str()),
        "{}",
        third.err
    );
    let spec = &terminal.json("service inspect web")["spec"];
    assert_eq!(spec["replicated"], json!({"replicas": "3"}));

    let names = terminal.run_with("apply -f - -o name", STACK);
    assert_eq!(names.out.lines().collect::<Vec<_>>(), NAMES);
    let json: serde_json::Value =
        serde_json::from_str(&terminal.run_with("apply -f - -o json", STACK).out).unwrap();
    assert_eq!(
        json[5],
        json!({"name": "service/web", "outcome": "unchanged"})
    );
}

#[test]
fn several_files_are_applied_in_order() {
    let terminal = Terminal::open();
    let service = |replicas: u32| {
        json!({"kind": "service", "spec": {
            "annotations": {"name": "web"},
            "task": {"container": {"image": "nginx"}},
            "replicated": {"replicas": replicas},
        }})
    };
    let path = |name: &str| terminal.directory.path().join(name);
    fs::write(path("a.json"), format!("{}\n{}", service(1), service(2))).unwrap();
    fs::write(path("b.yaml"), format!("--- {}\n", service(2))).unwrap();
    let out = terminal.ok(&format!(
        "apply -f {} -f {}",
        path("a.json").display(),
        path("b.yaml").display()
    ));
    assert_eq!(
        out,
        "service/web created\nservice/web updated\nservice/web unchanged\n"
    );
}

#[test]
fn a_mistake_is_reported_with_its_line_and_nothing_is_applied() {
    let terminal = Terminal::open();
    for (fault, expected) in [
        (
            "kind: servce\nspec: {}",
            "unknown kind \"servce\"; expected service, network, secret, config, volume or cluster",
        ),
        (
            "kind: service\nspec: { tusk: {} }",
            "docker.swarmkit.v1.ServiceSpec has no field `tusk`",
        ),
        (
            "kind: service\nspec: {}",
            "spec.annotations.name is missing",
        ),
        ("kind: service", "missing field `spec`"),
        ("spec: {}", "missing field `kind`"),
        ("kind: service\nspec: {}\nname: web", "unknown field `name`"),
    ] {
        let text = format!("{STACK}---\n\n{fault}\n");
        let line = STACK.lines().count() + 3;
        let ended = terminal.run_with("apply -f -", &text);
        assert_eq!((ended.code, ended.out.as_str()), (2, ""), "{fault}");
        let place =
            format!("error: standard input, document 7 (line {line}) is not a valid spec: ");
        assert!(ended.err.starts_with(&place), "{}", ended.err);
        assert!(ended.err.contains(expected), "{}", ended.err);
        assert_eq!(ended.err.lines().count(), 1, "{}", ended.err);
    }
    assert_eq!(terminal.json("service ls"), json!([]));
}

#[test]
fn objects_that_the_server_rejects_do_not_stop_the_others() {
    let terminal = Terminal::open();
    terminal.run_with("apply -f -", STACK);
    let refused = STACK
        .replace("name: front }", "name: front }\n  internal: true")
        .replace("aHVudGVyMg==", "aHVudGVyMw==")
        .replace("image: 'nginx:1.27'", "image: 'NGINX'")
        .replace("Limit: 7", "Limit: 9");
    let ended = terminal.run_with("apply -f -", &refused);
    assert_eq!(ended.code, 1);
    assert_eq!(
        ended.out,
        "config/settings unchanged\ncluster/default updated\nvolume/disk unchanged\n"
    );
    let lines: Vec<_> = ended.err.lines().collect();
    assert_eq!(lines[0], "error: 3 of 6 objects were applied:");
    for (line, expected) in lines[1..].iter().zip([
        "  standard input, document 1 (line 1), network/front: network front exists with another spec, and a network cannot be \
         updated",
        "  standard input, document 2 (line 7), secret/password: only updates to Labels are allowed; ",
        "  standard input, document 5 (line 23), service/web: ContainerSpec: \"NGINX\" is not a valid repository/tag",
    ]) {
        assert!(line.starts_with(expected), "{line}");
    }
    assert_eq!(
        lines[4],
        "hint: remove it and apply again, or choose another name"
    );
    assert_eq!(lines.len(), 5);
}

/// The spec of a service used to contain the name of a network instead of its ID, so the network could be removed while in use.
#[test]
fn services_refer_to_objects_by_name() {
    let terminal = Terminal::open();
    let stack = "
kind: service
spec:
  annotations: { name: db }
  task:
    container:
      image: postgres
      secrets:
        - { secretName: pg_password, file: { mode: 0440 } }
      configs: [{ configName: settings }]
    networks: [{ target: back }]
  replicated: { replicas: 1 }
---
kind: secret
spec: { annotations: { name: pg_password }, text: changeme }
---
kind: config
spec: { annotations: { name: settings }, text: a=1 }
---
kind: network
spec: { annotations: { name: back }, driverConfig: { name: overlay } }
";
    let ended = terminal.run_with("apply -f -", stack);
    assert_eq!(
        (ended.code, ended.out.as_str()),
        (
            0,
            "secret/pg_password created\nconfig/settings created\nnetwork/back created\nservice/db created\n"
        ),
        "{}",
        ended.err
    );
    let id = |noun: &str, name: &str| terminal.json(&format!("{noun} inspect {name}"))["id"].take();
    let task = terminal.json("service inspect db")["spec"]["task"].take();
    assert_eq!(task["networks"], json!([{"target": id("network", "back")}]));
    assert_eq!(
        task["container"]["secrets"],
        json!([{
            "secretId": id("secret", "pg_password"),
            "secretName": "pg_password",
            "file": {"name": "pg_password", "uid": "0", "gid": "0", "mode": 0o440}
        }])
    );
    assert!(
        terminal
            .ok("service inspect db")
            .contains("pg_password (0440, owner 0:0)")
    );
    assert_eq!(
        terminal.json("config inspect settings")["spec"]["data"],
        "YT0x"
    );

    let (code, error) = terminal.fails("network rm back");
    assert_eq!(code, 1);
    assert!(error.contains("network back ("), "{error}");
    assert!(error.contains("in use by service db ("), "{error}");

    let again = terminal.run_with("apply -f -", stack);
    assert_eq!(again.out.matches("unchanged").count(), 4, "{}", again.err);
}

#[test]
fn all_mistakes_are_reported_and_nothing_is_applied() {
    let terminal = Terminal::open();
    let stack = "
kind: service
spec:
  annotations: { name: web }
  task: { container: { image: x, secrets: [{ secretName: nowhere }] }, networks: [{ target: none }] }
---
kind: network
spec: { annotations: { name: back } }
";
    let ended = terminal.run_with("apply -f -", stack);
    assert_eq!((ended.code, ended.out.as_str()), (2, ""));
    for expected in [
        "the network none,",
        "the secret nowhere,",
        "document 1 (line 2)",
    ] {
        assert!(ended.err.contains(expected), "{}", ended.err);
    }
    let wrong = "kind: servce\nspec: {}\n---\nkind: config\nspec: { annotations: { name: a }, data: changeme }\n";
    let ended = terminal.run_with("apply -f -", wrong);
    assert_eq!((ended.code, ended.out.as_str()), (2, ""));
    for expected in ["unknown kind \"servce\"", "write `text:`"] {
        assert!(ended.err.contains(expected), "{}", ended.err);
    }
    let spec = "{ annotations: { name: web, labels: { n: 1 } }, tusk: {}, task: { container: { imge: x, image: y, mounts: [{ type: BIN }] } } }";
    let ended = terminal.run_with("apply -f -", &format!("kind: service\nspec: {spec}\n"));
    assert_eq!((ended.code, ended.out.as_str()), (2, ""));
    for path in [
        "spec.tusk",
        "spec.task.container.imge",
        "spec.task.container.mounts[0].type",
    ] {
        assert!(
            ended.err.contains(&format!("{path}: ")),
            "{path}: {}",
            ended.err
        );
    }
    assert_eq!(
        ended.err.matches(" is not a valid spec: ").count(),
        3,
        "{}",
        ended.err
    );
    assert_eq!(terminal.json("config ls"), json!([]));
    assert_eq!(terminal.json("network ls --filter name=back"), json!([]));
}

#[test]
fn the_error_for_a_compose_file_says_what_to_do() {
    let terminal = Terminal::open();
    let compose = "version: '3.8'\nservices:\n  shop:\n    image: shop:2\n    ports: ['8080:80']\n";
    let ended = terminal.run_with("apply -f -", compose);
    assert_eq!(ended.code, 2);
    assert!(ended.err.contains("is a Compose file"), "{}", ended.err);
    assert!(
        ended.err.contains("statectl service create"),
        "{}",
        ended.err
    );
}
