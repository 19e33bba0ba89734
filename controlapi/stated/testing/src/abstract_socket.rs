//! Unix sockets that have a name, but no file.

use std::os::unix::net::SocketAddr;

/// Returns the address with this abstract name. Returns `None`, and skips the test, on a system other than Linux.
#[cfg(target_os = "linux")]
pub fn abstract_address(name: &str) -> Option<SocketAddr> {
    use std::os::linux::net::SocketAddrExt as _;

    Some(SocketAddr::from_abstract_name(name).unwrap())
}

/// Skips the test, because only Linux has abstract names.
#[cfg(not(target_os = "linux"))]
pub fn abstract_address(_: &str) -> Option<SocketAddr> {
    crate::skip(crate::Need::LINUX);
    None
}
