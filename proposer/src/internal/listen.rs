//! Opens a TCP port. The address `[::]` stands for all addresses of the machine, whatever families it has.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};

use socket2::{Domain, Socket, Type};

/// Many clients connect at once after a restart. The system may lower this.
const BACKLOG: i32 = 4_096;

/// Returns a listener that does not block.
///
/// # Errors
/// If the address is in use, or is not of this machine.
pub fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let is_everywhere = address.ip() == Ipv6Addr::UNSPECIFIED;
    let socket = match Socket::new(Domain::for_address(address), Type::STREAM, None) {
        // A system without IPv6 has no such sockets.
        Err(_) if is_everywhere => return listen((Ipv4Addr::UNSPECIFIED, address.port()).into()),
        socket => socket?,
    };
    if is_everywhere {
        // Its default is a setting of the system.
        socket.set_only_v6(false)?;
    }
    // On Windows, it would let another process take the port.
    socket.set_reuse_address(cfg!(unix))?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}

#[cfg(test)]
mod tests {
    use std::net::TcpStream;

    use super::*;

    #[test]
    fn all_addresses_are_those_of_each_family_that_the_machine_has() {
        let listener = listen("[::]:0".parse().unwrap()).unwrap();
        let address = listener.local_addr().unwrap();
        TcpStream::connect((Ipv4Addr::LOCALHOST, address.port())).unwrap();
        assert_eq!(
            TcpStream::connect((Ipv6Addr::LOCALHOST, address.port())).is_ok(),
            TcpListener::bind("[::1]:0").is_ok()
        );
        assert_eq!(
            listen(address).unwrap_err().kind(),
            io::ErrorKind::AddrInUse
        );
    }
}
