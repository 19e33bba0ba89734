//! Keeps a manager that has lost its disk from bootstrapping a second cluster at its old address.
//!
//! The other managers keep calling that address, and name the members' protocol in the TLS handshake. A server without a state cannot check
//! who calls. So it listens only before it bootstraps a cluster: afterwards, no stranger can stop it.

use std::io;
use std::net::{IpAddr, TcpListener};
use std::time::Duration;

use rustls::server::Acceptor;
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};
use tokio_rustls::LazyConfigAcceptor;

use super::tls::MEMBERS;

/// How long to listen. Members call twice a second; after a machine was down, TCP may take two seconds to try again.
const LISTEN_FOR: Duration = Duration::from_millis(2_200);
/// Maximum number of connections that have not said who they are.
const CALLS_MAX: usize = 256;

/// Listens briefly, and returns the machine of a cluster's member if one calls. Closes all connections.
pub async fn calling_member(listener: &TcpListener) -> io::Result<Option<IpAddr>> {
    tracing::info!("checking for {LISTEN_FOR:?} that no cluster expects a manager at this address");
    let listener = tokio::net::TcpListener::from_std(listener.try_clone()?)?;
    let (end, mut calls) = (Instant::now() + LISTEN_FOR, JoinSet::new());
    loop {
        tokio::select! {
            () = sleep_until(end) => return Ok(None),
            call = listener.accept(), if calls.len() < CALLS_MAX => if let Ok((stream, from)) = call {
                calls.spawn(async move { is_member(stream).await.then_some(from.ip()) });
            },
            Some(call) = calls.join_next() => if let Some(from) = call? {
                return Ok(Some(from.to_canonical()));
            },
        }
    }
}

async fn is_member(stream: TcpStream) -> bool {
    let Ok(start) = LazyConfigAcceptor::new(Acceptor::default(), stream).await else {
        return false;
    };
    let hello = start.client_hello();
    hello
        .alpn()
        .into_iter()
        .flatten()
        .any(|protocol| protocol == MEMBERS)
}
