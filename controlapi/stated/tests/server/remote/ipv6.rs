//! A manager on a machine that has only IPv6.

use std::process::Command;

use stated_testing::{Need, Stated, command, inside, skip, socket_in};

/// Returns a command that runs its arguments in a new network with a default route for IPv6.
fn machine() -> Command {
    let script = r#"set -e
        ip link add near type veth peer name far
        for link in lo near far; do ip link set "$link" up; done
        ip address add fd00::7/64 dev near nodad
        ip -6 route add default dev near
        exec "$@""#;
    let mut unshare = Command::new("unshare");
    unshare.args(["--map-root-user", "--net", "sh", "-c", script, "sh"]);
    unshare
}

/// Regression: the server said that the machine had no default route.
#[test]
#[ignore = "needs user namespaces and ip: cargo xtask ci ignored"]
fn the_address_of_the_default_route_is_detected() {
    let tried = machine().arg("true").output();
    if !tried.is_ok_and(|output| output.status.success()) {
        return skip(Need::IPV6);
    }
    let directory = tempfile::tempdir().unwrap();
    let socket = socket_in(directory.path());
    let mut command = command(&directory.path().join("state"), &socket);
    command.args(["--listen-remote", "[::]:0"]);
    let server = Stated::start_by(inside(machine(), &command), socket);
    assert!(server.remote().starts_with("[fd00::7]:"), "{server:?}");
}
