//! Divides the process's open files among the listeners, so that the log always has its own. The server exits if the log cannot open its
//! next file.

use rustix::process::{Resource, getrlimit};
pub use store_inspect::raise_file_limit as raise_limit;

/// Files for the log, for watches that read it, for connections to other managers, and for the process itself.
const RESERVED_FILES: u64 = 128;
/// Connections of the remote port that are reserved for managers and operators. Each needs a few.
const SPARE_MAX: u16 = 256;
/// Connections of each port that needs no certificate.
const OPEN_PORT_CONNECTIONS_MAX: u16 = 64;
/// One file each for metrics and the page, and two for gossip, which is relayed.
const FILES_PER_OPEN_PORT_CONNECTION: u64 = 4;

/// Returns the files that remain for the sockets and for workers. `None` if there is no limit.
pub(super) fn for_clients(has_remote: bool) -> Option<u64> {
    let files = getrlimit(Resource::Nofile).current?;
    let spare = u64::from(has_remote) * 2 * spare_connections() as u64;
    let open_ports = FILES_PER_OPEN_PORT_CONNECTION * open_port_connections() as u64;
    let room = files.saturating_sub(RESERVED_FILES).max(files / 2);
    Some(room.saturating_sub(spare + open_ports))
}

/// Returns how many connections the remote port reserves for managers and operators, and again for pending connections.
pub(super) fn spare_connections() -> usize {
    share(SPARE_MAX)
}

/// Returns how many connections each port has that needs no certificate.
pub(super) fn open_port_connections() -> usize {
    share(OPEN_PORT_CONNECTIONS_MAX)
}

/// Returns `max`, or a small share of the files if the process may have only few.
fn share(max: u16) -> usize {
    let files = getrlimit(Resource::Nofile).current;
    let share = files.and_then(|files| u16::try_from(files / 32).ok());
    share.map_or(max, |share| share.clamp(2, max)).into()
}
