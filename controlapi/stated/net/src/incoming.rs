//! Accepts connections up to a limit, for every listener of the server. `open_files.rs` derives the limits from the open files.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use stated_grpc::clients::{Capacity, Client, Clients};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{Instant, sleep, timeout};
use tokio_stream::wrappers::{ReceiverStream, TcpListenerStream};
use tokio_stream::{Stream, StreamExt as _};

use super::connection_permit::ConnectionPermit;
use super::limits::Limits;

/// Pause after a connection could not be accepted. The cause is usually a lack of file descriptors or memory, so retrying
/// at once would only use up a processor.
const PAUSE: Duration = Duration::from_millis(200);
/// Pause while no connection can be replaced.
const FULL_PAUSE: Duration = Duration::from_millis(25);
/// Time for clients to read their last responses and to leave, before the server closes their connections.
const LEAVE_TIME: Duration = Duration::from_secs(1);
/// Minimum time between two warnings of the same kind.
const WARN_EVERY: Duration = Duration::from_mins(1);

/// The connections that a listener accepts. Errors do not end the stream.
///
/// Dropping the stream closes the listener, and then every connection that stays idle: its client may not have noticed that
/// the server is shutting down.
pub(super) type Incoming<S> = ReceiverStream<(S, ConnectionPermit)>;

/// Returns the connections of a local socket.
///
/// At the limit, the server closes the connection that has been idle longest for each new one. If all connections have
/// requests in progress, new clients wait.
pub(super) fn incoming<S: Send + 'static>(
    listener: impl Stream<Item = io::Result<S>> + Unpin + Send + 'static,
    limits: &Limits,
) -> Incoming<S> {
    let port = Port {
        name: "a socket (--connections-max)",
        connections_max: limits.connections_max as usize,
        clients: Clients::new(limits.send_bytes(), None),
        address: |_| None,
    };
    port.start(listener)
}

/// Returns the connections of a TCP port, by the rules of `clients/admission.rs`. Their unread responses may take `send_bytes`.
pub(super) fn incoming_tcp(
    listener: TcpListener,
    name: &'static str,
    send_bytes: usize,
    capacity: Capacity,
) -> Incoming<TcpStream> {
    let port = Port {
        name,
        connections_max: capacity.open_max(),
        clients: Clients::new(send_bytes, Some(capacity)),
        address: |stream: &TcpStream| Some(stream.peer_addr().ok()?.ip()),
    };
    port.start(TcpListenerStream::new(listener))
}

/// Waits until a TCP client has sent something, or has left.
pub(super) async fn first_byte(stream: &TcpStream, client: &Client) {
    // The next read reports the error again, or the end of the stream.
    let _ = stream.peek(&mut [0]).await;
    client.end_silence();
}

struct Port<S> {
    /// Names the listener in warnings, with the option that limits it.
    name: &'static str,
    connections_max: usize,
    clients: Clients,
    address: fn(&S) -> Option<IpAddr>,
}

impl<S: Send + 'static> Port<S> {
    fn start(
        self,
        listener: impl Stream<Item = io::Result<S>> + Unpin + Send + 'static,
    ) -> Incoming<S> {
        let (sender, receiver) = mpsc::channel(1);
        tokio::spawn(
            async move {
                tokio::select! {
                    biased;
                    () = sender.closed() => {}
                    () = self.accept(listener, &sender) => {}
                }
                while self.clients.close_idle_for(LEAVE_TIME) {
                    sleep(PAUSE).await;
                }
            }
            .boxed(),
        );
        ReceiverStream::new(receiver)
    }

    async fn accept(
        &self,
        mut listener: impl Stream<Item = io::Result<S>> + Unpin,
        sender: &mpsc::Sender<(S, ConnectionPermit)>,
    ) {
        let permits = Arc::new(Semaphore::new(self.connections_max));
        let (mut full, mut failing) = (Warning::default(), Warning::default());
        loop {
            let stream = loop {
                match listener.next().await {
                    Some(Ok(stream)) => break stream,
                    Some(Err(error)) => {
                        if failing.is_due() {
                            tracing::warn!("cannot accept connections, retrying: {error}");
                        }
                        sleep(PAUSE).await;
                    }
                    None => return,
                }
            };
            let permit = loop {
                if let Ok(permit) = Arc::clone(&permits).try_acquire_owned() {
                    break permit;
                }
                let is_closing = self.clients.make_room();
                if !is_closing && full.is_due() {
                    tracing::warn!(
                        connections_max = self.connections_max,
                        "all connections of {} are in use, so new clients wait; the limit also depends on the server's open files",
                        self.name
                    );
                }
                // Closing a connection takes a moment. After the pause, look again for one to close.
                let pause = if is_closing { PAUSE } else { FULL_PAUSE };
                if let Ok(permit) = timeout(pause, Arc::clone(&permits).acquire_owned()).await {
                    break permit.expect("a permit because the semaphore is never closed");
                }
            };
            let permit = ConnectionPermit::new(&self.clients, (self.address)(&stream), permit);
            if sender.send((stream, permit)).await.is_err() {
                return;
            }
        }
    }
}

/// Limits how often a warning is logged.
#[derive(Debug, Default)]
pub(super) struct Warning {
    given: Option<Instant>,
}

impl Warning {
    /// Returns whether to log the warning now. If so, it is not due again for [`WARN_EVERY`].
    pub(super) fn is_due(&mut self) -> bool {
        let due = self.given.is_none_or(|given| given.elapsed() >= WARN_EVERY);
        if due {
            self.given = Some(Instant::now());
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex};

    use super::*;
    use crate::connection::Connection;

    fn incoming(
        accepted: Vec<io::Result<DuplexStream>>,
        limits: &Limits,
    ) -> impl Stream<Item = Connection<DuplexStream>> + use<> {
        let greeting = limits.greeting();
        super::incoming(tokio_stream::iter(accepted), limits)
            .map(move |(stream, permit)| Connection::new(stream, permit, greeting))
    }

    fn limits(connections_max: u32) -> Limits {
        Limits {
            connections_max,
            greeting_seconds: 1,
            ..Limits::default()
        }
    }

    fn streams(number: usize) -> (Vec<DuplexStream>, Vec<io::Result<DuplexStream>>) {
        let pairs = (0..number).map(|_| duplex(100));
        pairs.map(|(client, server)| (client, Ok(server))).unzip()
    }

    /// Regression: the server exited when it ran out of file descriptors.
    #[tokio::test]
    async fn accepting_pauses_after_an_error_and_continues() {
        let (_clients, mut accepted) = streams(2);
        let exhausted = || Err(io::Error::from_raw_os_error(24));
        accepted.splice(1..1, [exhausted(), exhausted()]);
        let begun = Instant::now();
        let mut incoming = incoming(accepted, &limits(9));
        assert!(incoming.next().await.is_some());
        assert!(incoming.next().await.is_some());
        assert!(begun.elapsed() >= 2 * PAUSE);
        assert!(incoming.next().await.is_none());
    }

    /// Regression: a client with many open connections locked out all others.
    #[tokio::test]
    async fn the_connection_idle_longest_is_closed_for_a_new_one() {
        let (_clients, accepted) = streams(4);
        let mut incoming = incoming(accepted, &limits(3));
        let mut next = async || incoming.next().await.unwrap();
        let (busy, mut idle, recent) = (next().await, next().await, next().await);
        let request = busy.origin().client.begin();
        drop(recent.origin().client.begin());

        assert_eq!(
            idle.read(&mut [0]).await.unwrap(),
            0,
            "the server closes it"
        );
        drop(idle);
        next().await;
        drop(request);
    }

    #[tokio::test]
    async fn new_clients_wait_while_all_connections_are_busy() {
        let (_clients, accepted) = streams(2);
        let mut incoming = incoming(accepted, &limits(1));
        let mut busy = incoming.next().await.unwrap();
        let request = busy.origin().client.begin();
        let waited = timeout(2 * PAUSE, incoming.next()).await;
        assert!(waited.is_err());
        drop(request);
        assert_eq!(
            busy.read(&mut [0]).await.unwrap(),
            0,
            "the server closes it"
        );
        drop(busy);
        assert!(incoming.next().await.is_some());
    }

    #[tokio::test]
    async fn a_connection_without_http2_preface_times_out() {
        let (mut clients, accepted) = streams(2);
        let mut incoming = incoming(accepted, &limits(2));
        let mut speaking = incoming.next().await.unwrap();
        let mut silent = incoming.next().await.unwrap();
        let greeting = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
        clients[0].write_all(greeting).await.unwrap();
        speaking.read_exact(&mut [0; 33]).await.unwrap();

        let error = silent.read_u8().await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
        // The other connection was accepted earlier, but its timeout ended with the preface.
        let frame = &greeting[greeting.len() - 9..];
        clients[0].write_all(frame).await.unwrap();
        speaking.read_exact(&mut [0; 9]).await.unwrap();
    }
}
