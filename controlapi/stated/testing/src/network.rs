//! Machines for managers, as network namespaces.

use std::process::Command;

use crate::managers::Host;

/// Three network namespaces, connected by a bridge in a fourth one.
#[derive(Debug)]
pub struct Network {
    /// Makes the names unique.
    id: u32,
}

impl Network {
    /// Returns `None` if this process may not make namespaces.
    pub fn new() -> Option<Self> {
        let network = Self {
            id: std::process::id(),
        };
        let hub = network.hub();
        let mut commands = vec![
            format!("netns add {hub}"),
            format!("-n {hub} link add bridge type bridge"),
            format!("-n {hub} link set bridge up"),
            format!("-n {hub} link set lo up"),
            format!("-n {hub} address add {}/24 dev bridge", address(3)),
        ];
        for number in 0..3 {
            let (name, address) = (network.namespace(number), address(number));
            commands.extend([
                format!("netns add {name}"),
                format!("-n {hub} link add m{number} type veth peer name eth netns {name}"),
                format!("-n {hub} link set m{number} master bridge up"),
                format!("-n {name} address add {address}/24 dev eth"),
                format!("-n {name} link set eth up"),
                format!("-n {name} link set lo up"),
            ]);
        }
        // After an error, dropping the network removes what there is.
        commands
            .iter()
            .all(|command| ip(command))
            .then_some(network)
    }

    fn hub(&self) -> String {
        format!("statehouse-{}", self.id)
    }

    /// Returns the name of a host's namespace.
    pub fn namespace(&self, number: usize) -> String {
        format!("statehouse-{}-{number}", self.id)
    }

    /// Returns host 0, 1 or 2.
    pub fn host(&self, number: usize) -> Host {
        Host::Namespace {
            name: self.namespace(number),
            ip: address(number),
        }
    }

    /// Moves this thread, and the threads that it starts later, to the bridge. They can then reach all hosts, and nothing else.
    #[cfg(target_os = "linux")]
    pub fn enter(&self) {
        use std::os::fd::AsFd as _;

        let hub = std::fs::File::open(format!("/run/netns/{}", self.hub())).unwrap();
        rustix::thread::move_into_link_name_space(hub.as_fd(), None).unwrap();
    }

    /// Connects a manager, or cuts it off from the others.
    pub fn connect(&self, number: usize, is_connected: bool) {
        let state = if is_connected { "up" } else { "down" };
        assert!(ip(&format!("-n {} link set m{number} {state}", self.hub())));
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        for name in (0..3).map(|number| self.namespace(number)) {
            ip(&format!("netns delete {name}"));
        }
        ip(&format!("netns delete {}", self.hub()));
    }
}

/// Returns the IP address of a host.
pub fn address(number: usize) -> String {
    format!("10.99.0.{}", number + 1)
}

/// Runs a command of iproute2, and returns whether it succeeded.
fn ip(line: &str) -> bool {
    let output = Command::new("ip").args(line.split(' ')).output();
    output.is_ok_and(|output| output.status.success())
}
