//! Checks the values of the settings. `config check` fails on each flaw, and a server that has started warns of it.
//!
//! A start fails only when it needs the value. A server that awaits its cluster, or that has joined already, may never need it.
//! Only `config check` tries files and addresses: the start has just used them, and a pipe can be read only once.

use std::io::{self, Write as _};
use std::net::{SocketAddr, TcpListener, ToSocketAddrs as _};

use controlapi_authority::is_token_of;
use controlapi_rpc::split_host_port;
use stated_manager::join::JoinError;
use stated_net::remote::{RemoteError, is_reachable};
use stated_net::socket::check_length;

use super::error::RunError;
use super::settings::Settings;
use super::{docker_socket, log_filter, unlock};

impl Settings {
    /// Checks what can be checked without starting the server, and prints that the settings are valid.
    ///
    /// # Errors
    /// If the server could not start with these settings, or would warn of one.
    pub(super) fn check(&self) -> Result<(), RunError> {
        let (state_dir, address) = (self.state_dir()?, self.listen()?);
        self.flaws()
            .chain(self.probes())
            .next()
            .map_or(Ok(()), Err)?;
        let mut text = format!(
            "the configuration is valid\nstate: {}\nlistening: {address}\n",
            state_dir.display()
        );
        if self.assumes_engine {
            text += "note: the server must start with --engine, as stated.service does\n";
        }
        io::stdout()
            .write_all(text.as_bytes())
            .map_err(RunError::Serve)
    }

    /// Returns the files and addresses that cannot be used.
    fn probes(&self) -> impl Iterator<Item = RunError> {
        let taken = &mut Vec::new();
        [
            self.docker_socket
                .as_ref()
                .and_then(|it| docker_socket::check(self, it.path()).err()),
            self.unlock_key_file
                .as_ref()
                .and_then(|path| unlock::read_key(path).err()),
            unusable(taken, self.listen_remote.as_ref(), |address, source| {
                RemoteError::Listen { address, source }
            }),
            unusable(taken, self.listen_metrics.as_ref(), |address, source| {
                RemoteError::Metrics { address, source }
            }),
            unusable(taken, self.listen_inspect.as_ref(), |address, source| {
                RemoteError::Inspect { address, source }
            }),
        ]
        .into_iter()
        .flatten()
    }

    /// Returns the values that have the wrong form.
    pub(super) fn flaws(&self) -> impl Iterator<Item = RunError> {
        let join = self.join.as_ref();
        let is_no_token = |token: &&String| join.is_some() && is_token_of(token, &[]).is_none();
        let main = self.listen().ok();
        [
            log_filter::check(&self.log).err(),
            main.and_then(|main| Some(check_length(main.path()).err()?.into())),
            malformed(self.advertise.as_ref())
                .map(|address| RemoteError::Advertise { address }.into()),
            malformed(join).map(|address| {
                let cause = "it is not HOST:PORT".to_owned();
                JoinError::Unreachable { address, cause }.into()
            }),
            self.token
                .as_ref()
                .filter(is_no_token)
                .map(|_| JoinError::NotAToken.into()),
        ]
        .into_iter()
        .flatten()
    }
}

/// Returns why this machine cannot listen on an address. It tries another port, because the running server has the real port.
/// `taken` has the addresses of the other listeners.
fn unusable(
    taken: &mut Vec<SocketAddr>,
    address: Option<&String>,
    error: fn(String, io::Error) -> RemoteError,
) -> Option<RunError> {
    let address = address?;
    let bound = address.to_socket_addrs().and_then(|all| {
        let all: Vec<_> = all.collect();
        let any_port: Vec<_> = all.iter().copied().map(with_any_port).collect();
        let own = SocketAddr::new(
            TcpListener::bind(&*any_port)?.local_addr()?.ip(),
            all[0].port(),
        );
        if let Some(other) = taken
            .iter()
            .find(|other| covers(**other, own) || covers(own, **other))
        {
            return Err(io::Error::new(
                io::ErrorKind::AddrInUse,
                format!("another option already uses {other}"),
            ));
        }
        taken.push(own);
        Ok(())
    });
    Some(error(address.clone(), bound.err()?).into())
}

/// Whether a listener on one address also takes another. `[::]` includes IPv4.
fn covers(one: SocketAddr, other: SocketAddr) -> bool {
    let is_wider = one.ip().is_unspecified() && (one.is_ipv6() || other.is_ipv4());
    one.port() != 0 && one.port() == other.port() && (is_wider || one.ip() == other.ip())
}

const fn with_any_port(mut address: SocketAddr) -> SocketAddr {
    address.set_port(0);
    address
}

/// Returns the address unless it is an IP address or a DNS name, with a port.
fn malformed(address: Option<&String>) -> Option<String> {
    let is_of_name =
        |letter: char| letter.is_ascii_alphanumeric() || ['.', '-', '_'].contains(&letter);
    let is_valid = |address: &str| {
        let (host, _) = split_host_port(address).unwrap_or_default();
        // The last label of a name is never a number (RFC 1123, section 2.1).
        let last = host.trim_end_matches('.').rsplit('.').next();
        let is_name = host.chars().all(is_of_name)
            && last.is_some_and(|it| !it.chars().all(|c| c.is_ascii_digit()));
        is_reachable(address) && (is_name || address.parse::<SocketAddr>().is_ok())
    };
    address.filter(|address| !is_valid(address)).cloned()
}
