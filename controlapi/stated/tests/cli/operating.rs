//! Everyday operations on a cluster with simulated workers: nothing goes down by surprise, and every command ends with the truth.

use std::fs;
use std::thread;

use controlapi_rpc::resource_allocator_client::ResourceAllocatorClient;
use serde_json::json;
use stated::server::root_certificate;
use stated_testing::docker::fake_engine;
use stated_testing::worker::connect;
use stated_testing::{Stated, is_linux_or_skip, until_blocking};
use store_objects::wire::{AttachNetworkRequest, DetachNetworkRequest, NetworkAttachmentConfig};
use tonic::Code;

use crate::simulated::Cluster;
use crate::statectl::{Running, Terminal, statectl};

#[test]
fn flags_start_from_dockers_defaults_and_take_its_values() {
    let cluster = Cluster::start();
    cluster.run_with("secret create key", "x");
    let plain = "%YAML 1.2\n---\n{kind: service, spec: {annotations: {name: web}, replicated: {replicas: 1}, task: {container: {image: app}}}}";
    assert_eq!(
        cluster.run_with("apply -f -", plain).out,
        "service/web created\n"
    );
    let spec = &cluster.json(
        "service update web --update-delay 1.5s --restart-delay 0 --limit-memory 1.5g -p 8000-8002:80 --secret src=key,mode=0o400 --mount type=bind,src=./a/../b,dst=/b",
    )["spec"];
    assert_eq!(
        spec["update"],
        json!({"parallelism": "1", "delay": "1.500s"})
    );
    assert_eq!(
        spec["task"]["restart"],
        json!({"condition": "ANY", "delay": "0s"})
    );
    assert_eq!(
        spec["task"]["resources"]["limits"]["memoryBytes"],
        "1610612736"
    );
    assert_eq!(
        spec["endpoint"]["ports"][2],
        json!({"targetPort": 80, "publishedPort": 8002})
    );
    assert_eq!(
        spec["task"]["container"]["secrets"][0]["file"]["mode"],
        0o400
    );
    assert_eq!(
        spec["task"]["container"]["mounts"][0]["source"],
        json!(std::env::current_dir().unwrap().join("b"))
    );
    cluster.shows(
        "service update web --secret src=key,mode=400",
        "mode=400 is octal here",
    );
    let partial = plain.replace("replicated:", "update: {delay: 2s}, replicated:");
    assert_eq!(cluster.run_with("apply -f -", &partial).code, 0);
    assert_eq!(
        cluster.json("service inspect web")["spec"]["update"]["parallelism"],
        "1"
    );
}

#[test]
fn errors_of_apply_and_tips_speak_to_operators() {
    let terminal = Terminal::open();
    for (spec, expected) in [
        ("annotations: {name: a, name: b}", "duplicate"),
        ("annotations: {name: a, labels: {tier: }}", "null"),
    ] {
        let error = terminal
            .run_with("apply -f -", &format!("kind: service\nspec:\n  {spec}\n"))
            .err;
        assert!(
            error.contains(expected) && !error.contains("Option") && !error.contains("Policy"),
            "{error}"
        );
    }
    for (words, tip) in [
        ("service ps --format x web", "-o json"),
        ("config create --template-driver golang a", "templating"),
        ("service update --dns-rm x web", "remove it from"),
        ("service update --update-monitor 5s web", "parallelism: 1"),
    ] {
        assert!(terminal.fails(words).1.contains(tip), "{words}");
    }
}

#[test]
fn a_wait_ends_with_the_reason_when_nothing_is_under_way() {
    let cluster = Cluster::start();
    let mut create = statectl(cluster.server.socket());
    create.args(["service", "create", "--name", "web", "app"]);
    let (code, screen) = Running::on_terminal(create).ended();
    assert!(
        code == 1 && screen.concat().contains("no worker has joined"),
        "{screen:?}"
    );

    cluster.join("a");
    cluster.ok("network create --subnet 10.9.0.0/30 tiny");
    thread::scope(|scope| {
        for (flags, reason) in [
            ("--network tiny app", "network tiny has no free address"),
            (
                "--constraint node.hostname==b app",
                "constraints not satisfied",
            ),
            (
                "--mode replicated-job --restart-condition none false",
                "non-zero exit (1)",
            ),
            (
                "--mode global-job --restart-condition none false",
                "non-zero exit (1)",
            ),
            ("--restart-delay 300ms false", "the restarts go on"),
            ("--restart-condition on-failure true", "reboot"),
            (
                "--mode global --restart-condition on-failure true",
                "reboot",
            ),
            (
                "--mode global --constraint node.hostname==b app",
                "no node runs a task; no node meets node.hostname==b",
            ),
            (
                "--constraint node.label.disk==ssd app",
                "`node.label.disk==ssd`; use one of the keys",
            ),
            (
                "--mode global --constraint node.role==master app",
                "use the role manager or worker",
            ),
            (
                "--reserve-memory 1g app",
                "1GiB, which is more than a node has",
            ),
        ] {
            let cluster = &cluster;
            scope.spawn(move || {
                cluster.ends_with(&format!("service create --detach=false {flags}"), reason);
            });
        }
        cluster.ok("service wait web");
        for mode in ["global", "replicated"] {
            let cluster = &cluster;
            scope.spawn(move || {
                cluster.ok(&format!(
                    "service create --detach=false --mode {mode} --restart-condition none true"
                ));
            });
        }
    });
    cluster.ends_with(
        "service update -d --constraint-add node.name==a web",
        "no node can meet the constraint `node.name==a`",
    );
    cluster.shows("network inspect tiny", "1 of 1 used");
}

/// The command treated every running update as under way, and so waited for ever.
#[test]
fn a_wait_ends_if_the_update_waits_for_a_node() {
    let cluster = Cluster::start();
    cluster.join("a");
    cluster.ok("service create --detach=false --name web app");
    cluster.ok("node update --availability drain a");
    until_blocking("the task waits", || {
        !cluster.ok("task ls -q -f state=pending").is_empty()
    });
    cluster.ok("service update -d --image other web");
    let ended = cluster.run_with("service wait web", "");
    assert!(
        ended.code == 1 && ended.err.contains("waits: "),
        "{ended:?}"
    );
    cluster.shows("service inspect web", "it waits for a node");
}

/// The failed tasks of an earlier run stay, also in slots that the next run does not have.
#[test]
fn the_wait_for_a_job_looks_only_at_its_current_run() {
    let cluster = Cluster::start();
    cluster.join("a");
    cluster.ok("service create -d --name job --mode replicated-job --replicas 2 --restart-condition none false");
    let failed = || cluster.ok("task ls -q -f state=failed").lines().count();
    until_blocking("both tasks have failed", || failed() == 2);
    cluster.ok("service update --detach=false --image true --replicas 1 job");
    assert_eq!(failed(), 2);

    // A global job that had failed on a node looked complete.
    cluster.ok("service create -d --name each --mode global-job --restart-condition none false");
    until_blocking("it is given up", || {
        cluster
            .ok("task ls -q -f service=each -f desired-state=shutdown")
            .lines()
            .count()
            == 1
    });
    cluster.shows("service ls -f name=each", "0/1 complete");
}

#[test]
fn small_traps_get_a_warning_or_a_question() {
    let cluster = Cluster::start();
    let warning = "engines reject tasks that combine the network `host` with a port";
    cluster.shows(
        "service create -d --name web --network host -p 80:80 app",
        warning,
    );
    cluster.shows("service update -d --replicas 0 web", warning);
    let file = "{kind: service, spec: {annotations: {name: web}, replicated: {}, endpoint: {ports: [{targetPort: 80}]}, task: {container: {image: app}, networks: [{target: host}]}}}";
    assert!(cluster.run_with("apply -f -", file).err.contains(warning));
    cluster.ok("service rm web");
    let (_, error) = cluster.fails("--host localhost:2377 node ls");
    assert!(error.contains("tcp://HOST:PORT"), "{error}");

    let mut remove = statectl(cluster.server.socket());
    remove.args(["network", "rm", "ingress"]);
    let asking = Running::on_terminal(remove);
    asking.wait_for("Without the ingress network");
    drop(asking);
    cluster.shows("network rm ingress", "warning: without the ingress network");
}

#[test]
fn a_failed_release_never_looks_like_a_good_one() {
    let cluster = Cluster::start();
    cluster.join("a");
    cluster.ok("service create --detach=false --name web --replicas 3 --update-order start-first --update-failure-action rollback app");
    cluster.ends_with(
        "service update --detach=false --image false web",
        "non-zero exit (1)",
    );
    cluster.ends_with("service wait web", "update rolled back");
    cluster.shows("service ls", "3/3       app    rolled back");
    cluster.ends_with(
        "service update --detach=false --update-failure-action pause --restart-delay 1h --image false web",
        "update paused",
    );
    cluster.shows("service ls", "3/3       false  paused (0 up to date)");
    cluster.shows(
        "service scale --detach=false web=2",
        "the service was scaled, but",
    );
    cluster.ends_with("service wait web", "update paused");
    cluster.ok("service rollback --detach=false web");
    assert_eq!(
        cluster
            .ok("service ps -q --no-trunc --filter desired-state=running web")
            .lines()
            .count(),
        2
    );
}

#[test]
fn lists_of_tasks_can_be_filtered_by_the_current_state() {
    let cluster = Cluster::start();
    cluster.join("a");
    cluster.ok("service create -d --name web --replicas 2 --replicas-max-per-node 1 app");
    cluster.ok("service create -d --name broken --restart-condition none false");
    let count = |words: &str| cluster.ok(&format!("{words} -q")).lines().count();
    until_blocking("one task runs, one waits and one is given up", || {
        [
            "state=running",
            "state=pending",
            "state=failed -f desired-state=shutdown",
        ]
        .iter()
        .all(|filter| count(&format!("task ls -f {filter}")) == 1)
    });
    assert_eq!(count("service ps web -f desired-state=running"), 2);
    assert_eq!(count("service ps web -f state=running"), 1);
    assert_eq!(count("node ps a -f state=running"), 1);
    assert_eq!(count("node ps a -f state=running -f state=failed"), 2);
}

#[test]
fn the_secrets_of_the_previous_spec_count() {
    let cluster = Cluster::start();
    cluster.join("a");
    cluster.run_with("secret create key", "x");
    cluster.ok("service create --detach=false --name web --replicas 2 --secret key --update-delay 1h --update-failure-action rollback app");
    cluster.ok("service update --secret-rm key web");
    cluster.ends_with("secret rm key", "may still roll back");
    until_blocking("the update has begun", || {
        cluster.ok("service ls").contains("updating")
    });
    cluster.ok("service update --update-failure-action pause web");
    cluster.shows("secret rm key", "service web can no longer roll back");
    cluster.ends_with(
        "service rollback web",
        "needs secret key, which was removed",
    );
}

/// Regression: a mistyped value stopped a global service without a word.
#[test]
fn a_global_service_that_no_node_suits_gets_a_warning() {
    let terminal = Terminal::open();
    let created = terminal.run("service create -d --mode global --name agent app");
    assert_eq!((created.code, &*created.err), (0, ""));
    let updated = terminal.run("service update -d --constraint-add node.hostname==rpl agent");
    assert!(
        updated.err.contains("no node meets `node.hostname==rpl`"),
        "{updated:?}"
    );
    let (_, refusal) = terminal.fails("service update -d --constraint-add off==1 agent");
    assert!(refusal.contains("`node.labels.off==1`"), "{refusal}");
}

#[test]
fn registry_credentials_are_kept_but_never_shown() {
    let terminal = Terminal::open();
    let directory = terminal.directory.path();
    fs::write(
        directory.join("config.json"),
        r#"{"auths": {"r.example": {"auth": "dTpw"}}}"#,
    )
    .unwrap();
    let with_auth = |words: &str| {
        let mut command = statectl(terminal.server.socket());
        command
            .env("DOCKER_CONFIG", directory)
            .args(words.split(' '));
        Running::start(command)
    };
    assert_eq!(
        with_auth("service create --with-registry-auth --name web r.example/app")
            .ended()
            .0,
        0
    );
    terminal.ok("service update --label a=b web");
    let updated = with_auth("service update --with-registry-auth web").ended();
    assert_eq!(updated.0, 0);
    until_blocking("there is a task", || !terminal.ok("task ls -q").is_empty());
    for words in [
        "service inspect --pretty web",
        "service ls -o json",
        "task ls -o yaml",
    ] {
        let shown = terminal.ok(words);
        // JSON in base64 begins like this.
        assert!(
            shown.contains("<redacted>") && !shown.contains("eyJ"),
            "{shown}"
        );
    }
    // Regression: a file that left them out dropped them.
    let file = "{kind: service, spec: {annotations: {name: web}, replicated: {}, task: {container: {image: r.example/app}}}}";
    assert_eq!(terminal.run_with("apply -f -", file).code, 0);
    let spec = &terminal.json("service inspect web")["spec"];
    assert_eq!(
        spec["task"]["container"]["pullOptions"]["registryAuth"],
        "<redacted>"
    );
    // Regression: without a login for the new registry, the credentials of the old one went there.
    assert_eq!(
        with_auth("service update --with-registry-auth --image other.example/app web")
            .ended()
            .0,
        0
    );
    let spec = &terminal.json("service inspect web")["spec"];
    assert_eq!(
        spec["task"]["container"],
        json!({"image": "other.example/app"})
    );
    terminal.ok("service rollback web");
    let warned = terminal.run("service update --image app web").err;
    assert!(warned.contains("has lost its credentials"), "{warned}");
}

#[test]
fn a_lost_node_counts_nowhere_and_is_named() {
    let cluster = Cluster::start();
    cluster.ok("cluster update --heartbeat-period 2s");
    let a = cluster.join("a");
    cluster.ok("service create --name web app");
    until_blocking("the task runs", || cluster.ok("service ls").contains("1/1"));
    a.lose();
    cluster.ends_with(
        "service logs web",
        &format!("node a ({}) is not available", a.id),
    );
    cluster.shows("service ls", "0/1");
    cluster.shows("node ps a", "UNKNOWN (node is down)");

    cluster.run_with(
        "apply -f -",
        "{kind: cluster, spec: {annotations: {name: default}, ca_config: {forceRotate: 1}}}",
    );
    assert_eq!(
        cluster.json("cluster inspect default")["spec"]["orchestration"]["taskHistoryRetentionLimit"],
        "5"
    );
    cluster.shows("cluster inspect default", "waits for a (DOWN)");
    cluster.ends_with(
        "cluster rotate-root --detach=false",
        "1/2 nodes; waits for a (DOWN)",
    );
    cluster.ok("node rm a");
    cluster.shows(
        "cluster rotate-root --detach=false",
        "the cluster has a new root",
    );
}

#[test]
fn logs_are_ordered_and_go_on_after_a_restart() {
    if !is_linux_or_skip() {
        return;
    }
    let mut cluster = Cluster::start();
    let machines = [("a", vec![1, 3]), ("b", vec![2, 4])].map(|(name, times)| {
        let machine = cluster.join(name);
        *machine.log.lock().unwrap() = Some(times);
        machine
    });
    cluster.ok("service create --detach=false --name web --replicas 2 app");
    assert_eq!(
        cluster
            .ok("service logs web")
            .lines()
            .filter_map(|line| line.chars().last())
            .collect::<String>(),
        "1234"
    );
    let mut follow = statectl(cluster.server.socket());
    follow.args(["service", "logs", "-f", "web"]);
    let follow = Running::start(follow);
    (0..4).for_each(|_| drop(follow.line()));
    *machines[0].log.lock().unwrap() = Some(vec![1, 3, 5]);
    cluster.restart(&[]);
    assert_eq!(follow.line(), format!("{} | 5", machines[0].id));
}

#[test]
fn an_engine_becomes_a_manager_only_by_pairing() {
    if !is_linux_or_skip() {
        return;
    }
    let mut cluster = Cluster::start();
    let a = cluster.join("a");
    let address = cluster.server.remote().to_owned();
    assert!(
        cluster
            .ok("cluster join-token worker")
            .ends_with(&format!(" {address}\n"))
    );
    cluster.shows(
        "cluster join-token manager",
        &format!(" stated --join {address} --listen-remote"),
    );
    cluster.ends_with("node promote a", "only a `stated` can be a manager");

    let socket = cluster.directory.path().join("engine.sock");
    let engine = fake_engine(
        &socket,
        &json!({"LocalNodeState": "active", "NodeID": a.id}),
    );
    cluster.ok("service create --name web --constraint node.role==manager app");
    cluster.restart(&[("STATED_ENGINE", &engine)]);
    until_blocking("the task runs", || cluster.ok("service ls").contains("1/1"));
    let task = cluster.ok("task ls -q");
    let node = cluster.json("node update --label-add a=b a");
    assert!(
        node["role"].is_null() && node["spec"]["desiredRole"].is_null(),
        "it stays a worker"
    );
    cluster.ends_with(
        "node update --role worker --label-add a=c a",
        "last manager",
    );
    let labels = &cluster.json("node inspect a")["spec"]["annotations"]["labels"];
    assert_eq!(labels["a"], "b", "a refused request changes nothing");

    fs::remove_file(socket).unwrap();
    cluster.restart(&[("STATED_ENGINE", &engine)]);
    cluster.ok("service wait web");
    assert_eq!(
        cluster.ok("task ls -q"),
        task,
        "the pair lasts while the engine does not answer"
    );
    cluster.restart(&[]);
    until_blocking("the pair ends", || {
        !cluster.ok("node ls").contains("PAIRED")
    });
}

#[test]
fn a_manager_is_replaced_while_its_engine_runs() {
    let cluster = Cluster::start();
    let a = cluster.join("a");
    let socket = cluster.directory.path().join("engine.sock");
    let engine = fake_engine(
        &socket,
        &json!({"LocalNodeState": "active", "NodeID": a.id}),
    );
    let token = cluster.ok("cluster join-token manager -q");
    let settings = [
        ("STATED_LISTEN_REMOTE", "127.0.0.1:0"),
        ("STATED_JOIN", cluster.server.remote()),
        ("STATED_TOKEN", token.trim()),
        ("STATED_ENGINE", &engine),
    ];
    for _ in 0..2 {
        let directory = tempfile::tempdir().unwrap();
        let _manager = Stated::start_with(directory.path(), &settings);
        until_blocking("they are a pair", || {
            cluster.ok("node ls").contains("PAIRED")
        });
        let manager = cluster.ok("node demote a");
        assert!(cluster.ok("node ls").contains("DEMOTED"));
        until_blocking("the pair ends", || {
            !cluster.ok("node ls").contains("PAIRED")
        });
        let removed = cluster.run("node rm a");
        assert_eq!(removed.out, manager, "{}", removed.err);
        assert!(removed.err.contains(&format!("stays as worker {}", a.id)));
    }
}

#[test]
fn a_node_attaches_and_detaches_only_its_own_containers() {
    let cluster = Cluster::start();
    let a = ResourceAllocatorClient::new(cluster.join("a").channel);
    cluster.ok("service create --name web app");
    until_blocking("the task runs", || cluster.ok("service ls").contains("1/1"));
    let b = ResourceAllocatorClient::new(cluster.join("b").channel);
    cluster.ok("network create --attachable --subnet 10.9.0.0/24 open");
    cluster.ok("network create closed");
    let attach = |target: &str| {
        let config = NetworkAttachmentConfig {
            target: target.into(),
            addresses: vec!["10.9.0.77".into()],
            ..Default::default()
        };
        let answer = cluster
            .runtime
            .block_on(a.clone().attach_network(AttachNetworkRequest {
                config: Some(config),
                container_id: "c".into(),
            }));
        answer
            .map(|answer| answer.into_inner().attachment_id)
            .map_err(|status| status.code())
    };
    let detach = |client: &ResourceAllocatorClient<_>, id: &str| {
        let answer =
            cluster
                .runtime
                .block_on(client.clone().detach_network(DetachNetworkRequest {
                    attachment_id: id.trim().into(),
                }));
        answer.map_or_else(|status| status.code(), |_| Code::Ok)
    };
    assert_eq!(
        (attach("closed"), attach("other")),
        (Err(Code::PermissionDenied), Err(Code::NotFound))
    );
    let id = attach("open").unwrap();
    until_blocking("the container and its node have addresses", || {
        cluster.ok("network inspect open").contains("2 of 253 used")
    });
    assert_eq!(
        cluster.json(&format!("task inspect {id}"))["networks"][0]["addresses"],
        json!(["10.9.0.77/24"])
    );
    assert_eq!(
        [
            detach(&b, &id),
            detach(&a, &cluster.ok("service ps -q web"))
        ],
        [Code::PermissionDenied; 2]
    );
    assert_eq!(
        [detach(&a, &id), detach(&a, &id)],
        [Code::Ok, Code::NotFound]
    );
    until_blocking("both are given back", || {
        cluster
            .ok("network inspect open")
            .contains(" 0 of 253 used")
    });
}

#[test]
fn a_node_that_missed_the_new_root_connects_after_a_restart() {
    if !is_linux_or_skip() {
        return;
    }
    let mut cluster = Cluster::start();
    let address = cluster.server.remote().to_owned();
    let old_root = cluster
        .runtime
        .block_on(root_certificate(
            &address,
            cluster.ok("cluster join-token worker -q").trim(),
        ))
        .unwrap();
    cluster.ok("cluster rotate-root --detach=false");
    cluster.restart(&[]);
    let connected = cluster.runtime.block_on(connect(&address, &old_root, None));
    assert!(connected.is_ok(), "{connected:?}");
}

#[test]
fn an_update_that_continues_after_failures_is_no_success() {
    let cluster = Cluster::start();
    cluster.join("a");
    cluster.ok("service create --detach=false --name web --update-order start-first --update-failure-action continue --restart-max-attempts 2 --restart-delay 0 app");
    cluster.ends_with(
        "service update --detach=false --image false web",
        "still has an earlier spec",
    );
}
