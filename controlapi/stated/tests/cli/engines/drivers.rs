//! Networks that each engine creates by itself, and the options for the data path.

use stated_testing::until_blocking;

use super::lab::{IMAGE, Machine};
use crate::statectl::Terminal;

#[test]
#[ignore = "needs root and Docker: cargo xtask verify networks"]
fn an_engine_follows_the_settings_of_networks() {
    let switch = Machine::switch();
    let mut machine = switch.plug(1);
    machine.ok("ip addr add 10.78.0.1/24 dev eth0");
    machine.start_engine();
    let directory = tempfile::tempdir().unwrap();
    let settings = [
        ("STATED_ENGINE", &*machine.socket()),
        ("STATED_ADVERTISE", "10.77.0.1:2377"),
        ("STATED_DATA_PATH_ADDR", "10.78.0.1"),
        ("STATED_DATA_PATH_PORT", "7789"),
    ];
    let manager = Terminal {
        server: machine.start_server(directory.path(), &settings),
        directory,
    };
    let has_network = |name: &str| {
        machine
            .run(&format!("docker network inspect {name}"))
            .is_ok()
    };
    until_blocking("the engine has ingress", || has_network("ingress"));
    until_blocking("VXLAN uses the port", || {
        machine.ok("ss -Hlun").contains(":7789")
    });
    assert!(
        machine
            .ok("grep -r DataPathAddr $D/data/swarm/docker-state.json")
            .contains("10.78.0.1")
    );

    machine.ok("docker network create --config-only --subnet 10.79.0.0/24 -o parent=eth0 settings");
    assert!(
        manager
            .run("network create settings")
            .err
            .contains("already exists")
    );
    manager.ok("network create --driver macvlan --config-from settings lan");
    manager.ok("network create --driver bridge --opt com.docker.network.driver.mtu=1300 own");
    for (network, expected) in [("lan", "inet 10.79.0."), ("own", "mtu 1300")] {
        manager.ok(&format!("service create --detach=false --name {network} --network {network} --stop-grace-period 0 {IMAGE} /busybox sleep 1000"));
        let interfaces = machine.inside(network, "/busybox ip addr");
        assert!(interfaces.contains(expected), "{interfaces}");
    }

    let mut old = "ingress".to_owned();
    for number in 11..14 {
        let new = format!("ingress{number}");
        manager.ok(&format!("network rm {old}"));
        manager.ok(&format!(
            "network create --ingress --subnet 10.{number}.0.0/16 {new}"
        ));
        until_blocking("the engine has the new ingress network", || {
            machine
                .run(&format!(
                    "docker network inspect {new} | grep {new}-endpoint"
                ))
                .is_ok()
        });
        old = new;
    }
}
