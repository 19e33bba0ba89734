//! Addresses and connections on this machine.

use std::fs;
use std::net::SocketAddrV4;
use std::sync::atomic::{AtomicU32, Ordering};

/// Returns a loopback address with port 0 that no other server of the tests has.
///
/// While a server is down, the system may give its port on 127.0.0.1 to any other socket, and the server could not start again.
pub fn own_loopback() -> String {
    static TAKEN: AtomicU32 = AtomicU32::new(0);
    let (process, number) = (std::process::id(), TAKEN.fetch_add(1, Ordering::Relaxed));
    let own = format!(
        "127.{}.{}.{}:0",
        process % 250 + 1,
        number / 250 % 250,
        number % 250 + 1
    );
    // Only Linux has all these addresses by default.
    if cfg!(target_os = "linux") {
        own
    } else {
        "127.0.0.1:0".to_owned()
    }
}

/// Returns the most bytes that wait unread in one TCP connection to an IPv4 address of this machine. Needs Linux.
pub fn unread_bytes(address: &str) -> usize {
    let address: SocketAddrV4 = address.parse().unwrap();
    let ip = u32::from_ne_bytes(address.ip().octets());
    let local = format!("{ip:08X}:{:04X}", address.port());
    let sockets = fs::read_to_string("/proc/net/tcp").unwrap();
    // The columns are a number, the local and the remote address, the state, and the two queues as SEND:RECEIVE.
    let unread = sockets.lines().filter_map(|line| {
        let columns: Vec<_> = line.split_whitespace().collect();
        let (_, received) = columns[4].split_once(':').filter(|_| columns[1] == local)?;
        usize::from_str_radix(received, 16).ok()
    });
    unread.max().unwrap_or(0)
}
