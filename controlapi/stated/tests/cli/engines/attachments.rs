//! Containers of `docker run` on a network of the cluster.

use stated_testing::until_blocking;

use super::lab::{IMAGE, Machine};

#[test]
#[ignore = "needs root and Docker: cargo xtask verify networks"]
fn a_container_keeps_its_address_and_a_drained_node_refuses_new_ones() {
    let switch = Machine::switch();
    let mut machine = switch.plug(1);
    machine.start_engine();
    let mut manager = machine.start_manager(None);
    until_blocking("the engine is paired", || {
        manager.ok("node ls").contains("PAIRED")
    });
    manager.ok("network create --attachable back");
    let run = format!("docker run -d --stop-timeout 0 --network back {IMAGE} /busybox sleep 1000");
    machine.ok(&run);

    manager.ok("node update --label-add zone=a m1");
    manager.server.kill();
    let settings = [("STATED_ENGINE", &*machine.socket())];
    manager.server = machine.start_server(manager.directory.path(), &settings);
    // This task runs only after the engine has connected again, and the control loops have seen that.
    manager.ok(&format!("service create --detach=false --name later --stop-grace-period 0 {IMAGE} /busybox sleep 1000"));
    manager.ok("node update --availability drain m1");
    until_blocking("the node is drained", || {
        machine.ok("docker ps -q -f name=later").is_empty()
    });
    let usage = manager.ok("network inspect back");
    assert!(
        usage.contains("(tasks: 1, services: 0, nodes: 1)"),
        "{usage}"
    );

    let error = machine.run(&run).unwrap_err();
    assert!(error.contains("is paused or drained"), "{error}");
}
