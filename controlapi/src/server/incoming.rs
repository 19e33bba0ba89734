//! Accepts connections up to a limit.
//!
//! Works with every kind of listener: the input is a stream of accepted connections.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{Instant, sleep, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tokio_stream::{Stream, StreamExt as _};

use super::connection::Connection;
use super::limits::Limits;
use crate::services::clients::{Capacity, Clients};

/// Pause after a connection could not be accepted. The cause is usually a lack of file descriptors or memory, so retrying
/// at once would only use up a processor.
const PAUSE: Duration = Duration::from_millis(200);
/// Time for clients to read their last responses and to leave, before the server closes their connections.
const LEAVE_TIME: Duration = Duration::from_secs(1);
/// Minimum time between two warnings of the same kind.
const WARN_EVERY: Duration = Duration::from_mins(1);

/// Returns the connections that a listener accepts. Errors do not end the stream.
///
/// At the limit, the server closes the connection that has been idle longest for each new one. If all connections have
/// requests in progress, new clients wait. With a `capacity`, the rules of `clients/admission.rs` apply instead.
///
/// Dropping the stream closes the listener, and then every connection that stays idle: its client may not have noticed that
/// the server is shutting down.
pub(super) fn incoming<S: Send + 'static>(
    listener: impl Stream<Item = io::Result<S>> + Unpin + Send + 'static,
    limits: &Limits,
    capacity: Option<Capacity>,
) -> ReceiverStream<io::Result<Connection<S>>> {
    let (sender, receiver) = mpsc::channel(1);
    let connections_max = capacity.map_or(limits.connections_max as usize, Capacity::open_max);
    let option = capacity.map_or("--connections-max", |_| "--workers-max");
    let greeting = limits.greeting();
    let clients = Clients::new((limits.send_mib_max as usize) << 20, capacity);
    tokio::spawn(
        async move {
            tokio::select! {
                () = accept(listener, connections_max, option, greeting, &clients, &sender) => {}
                () = sender.closed() => {}
            }
            while clients.close_idle_for(LEAVE_TIME) {
                sleep(PAUSE).await;
            }
        }
        .boxed(),
    );
    ReceiverStream::new(receiver)
}

async fn accept<S>(
    mut listener: impl Stream<Item = io::Result<S>> + Unpin,
    connections_max: usize,
    option: &str,
    greeting: Duration,
    clients: &Clients,
    sender: &mpsc::Sender<io::Result<Connection<S>>>,
) {
    let permits = Arc::new(Semaphore::new(connections_max));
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
            if !clients.make_room() && full.is_due() {
                tracing::warn!(
                    connections_max,
                    "all connections are in use, so new clients wait; start the server with a higher {option}, and allow it enough open files"
                );
            }
            // Closing a connection takes a moment. After the pause, look again for an idle one.
            if let Ok(permit) = timeout(PAUSE, Arc::clone(&permits).acquire_owned()).await {
                break permit.expect("a permit because the semaphore is never closed");
            }
        };
        let connection = Connection::new(stream, permit, clients, greeting);
        if sender.send(Ok(connection)).await.is_err() {
            return;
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
    use tonic::transport::server::Connected as _;

    use super::*;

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
        let mut incoming = incoming(tokio_stream::iter(accepted), &limits(9), None);
        assert!(incoming.next().await.unwrap().is_ok());
        assert!(incoming.next().await.unwrap().is_ok());
        assert!(begun.elapsed() >= 2 * PAUSE);
        assert!(incoming.next().await.is_none());
    }

    /// Regression: a client with many open connections locked out all others.
    #[tokio::test]
    async fn the_connection_idle_longest_is_closed_for_a_new_one() {
        let (_clients, accepted) = streams(4);
        let mut incoming = incoming(tokio_stream::iter(accepted), &limits(3), None);
        let mut next = async || incoming.next().await.unwrap().unwrap();
        let (busy, mut idle, recent) = (next().await, next().await, next().await);
        let request = busy.connect_info().client.begin();
        drop(recent.connect_info().client.begin());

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
        let mut incoming = incoming(tokio_stream::iter(accepted), &limits(1), None);
        let mut busy = incoming.next().await.unwrap().unwrap();
        let request = busy.connect_info().client.begin();
        let waited = timeout(2 * PAUSE, incoming.next()).await;
        assert!(waited.is_err());
        drop(request);
        assert_eq!(
            busy.read(&mut [0]).await.unwrap(),
            0,
            "the server closes it"
        );
        drop(busy);
        assert!(incoming.next().await.unwrap().is_ok());
    }

    #[tokio::test]
    async fn a_connection_without_http2_preface_times_out() {
        let (mut clients, accepted) = streams(2);
        let mut incoming = incoming(tokio_stream::iter(accepted), &limits(2), None);
        let mut speaking = incoming.next().await.unwrap().unwrap();
        let mut silent = incoming.next().await.unwrap().unwrap();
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
