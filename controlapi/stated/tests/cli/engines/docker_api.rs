//! The Docker socket of a manager with an engine.

use stated_testing::until_blocking;

use super::lab::{IMAGE, Machine};
use crate::statectl::Terminal;

/// `web` logs the secret of `db`, which runs on another machine.
const STACK: &str = r#"
version: "3.8"
x-common: &common {image: "$IMAGE", stop_grace_period: 0s}
secrets: {key: {external: true}}
services:
  db:
    <<: *common
    command: /busybox httpd -f -h /run/secrets
    secrets: [key]
    deploy: {endpoint_mode: dnsrr, placement: {constraints: [node.role == worker]}}
  web:
    <<: *common
    command:
      - /busybox
      - sh
      - -c
      - |
        while /busybox sleep 1; do
          ip=$$(/busybox nslookup -type=a db. 127.0.0.11 | /busybox sed -n 's/^Address: //p')
          printf 'GET /key HTTP/1.0\r\n\r\n' | /busybox nc -w 3 $$ip 80
        done
    deploy: {endpoint_mode: dnsrr, placement: {constraints: [node.role == manager]}}
  proxy:
    <<: *common
    command: /busybox sleep 1000
    volumes: ["/var/run/docker.sock:/socket"]
    deploy: {mode: global, endpoint_mode: dnsrr, restart_policy: {condition: none}}
"#;

#[test]
#[ignore = "needs root and Docker: cargo xtask verify networks"]
fn a_stack_runs_and_gets_the_managers_socket_also_after_a_restart() {
    let switch = Machine::switch();
    let mut machines = [1, 2].map(|number| switch.plug(number));
    for machine in &mut machines {
        // Hides the socket of this computer's own engine.
        machine.ok("mount -t tmpfs none /run && echo own > /run/docker.sock");
        machine.start_engine();
    }
    let [paired, worker] = &machines;
    let mut manager = paired.start_manager(None);
    let socket = socket(&manager);
    let docker = |line: &str| paired.ok(&format!("IMAGE={IMAGE} docker -H unix://{socket} {line}"));
    worker.ok(&manager.ok("cluster join-token worker"));
    until_blocking("the pair is one node", || {
        docker("node ls --format '{{.Hostname}} {{.Availability}} {{.ManagerStatus}}'")
            == "m1 Active Leader\nm2 Active"
    });
    docker("node update --label-add disk=ssd m1");
    assert_eq!(
        docker("node inspect -f '{{.Spec.Role}} {{.Spec.Labels.disk}}' self"),
        "manager ssd"
    );

    docker("secret create key - <<E\nsesame\nE");
    docker(&format!("stack deploy -c - shop <<'E'{STACK}E"));
    until_blocking("web reaches db", || {
        docker("service logs shop_web || true").contains("sesame")
    });
    let web = docker("ps -q -f name=shop_web");
    assert_eq!(
        docker(&format!("exec -i {web} /busybox tac <<E\n1\n2\nE")),
        "2\n1"
    );
    let networks = docker("network ls");
    assert!(networks.contains("docker_gwbridge") && networks.matches("shop_default").count() == 1);
    let events = docker("events --since 1 --until 0s");
    assert!(events.contains("service create") && events.contains("container start"));

    let has_current_socket = || {
        paired.inside("proxy", "/busybox stat -c %i /socket")
            == paired.ok(&format!("stat -c %i {socket}"))
    };
    until_blocking("the task has the socket", has_current_socket);
    until_blocking("a worker keeps its own", || {
        worker.inside("proxy", "/busybox cat /socket") == "own"
    });
    manager.server.kill();
    manager.server = paired.start_server(
        manager.directory.path(),
        &[("STATED_ENGINE", &*paired.socket())],
    );
    until_blocking("a new task has the new socket", has_current_socket);
    assert_eq!(docker("ps -q -f name=shop_web"), web);
    docker("stack rm shop");
}

fn socket(manager: &Terminal) -> String {
    format!("{}/stated-docker.sock", manager.directory.path().display())
}
