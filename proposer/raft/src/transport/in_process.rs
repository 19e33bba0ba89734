//! Members in one process, for tests and embedding.

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::sync::{Arc, Mutex};

use tokio::io::{copy_bidirectional, duplex};
use tokio::sync::{Mutex as AsyncMutex, mpsc};
use tokio::task::AbortHandle;

use crate::base::sync::lock;
use crate::transport::{Connection, Transport, TransportFuture};

/// Bytes in flight in each direction of a connection: a usual send buffer.
const BUFFER_BYTES: usize = 1 << 18;
/// Connections that wait to be accepted.
const BACKLOG: usize = 64;

/// A network within a process. Clones are the same network.
///
/// ```
/// use proposer_raft::{InProcess, Transport};
///
/// let network = InProcess::new();
/// assert_eq!(network.member("one").address(), "one");
/// ```
#[derive(Clone, Debug, Default)]
pub struct InProcess(Arc<Mutex<Links>>);

#[derive(Default)]
struct Links {
    listeners: BTreeMap<String, mpsc::Sender<Connection>>,
    /// Open connections, each with the addresses of both ends.
    open: Vec<([String; 2], AbortHandle)>,
    isolated: Vec<String>,
}

impl InProcess {
    /// Returns a network without members.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the transport of the member at an address. It replaces an earlier one at the same address.
    #[must_use]
    pub fn member(&self, address: &str) -> impl Transport + use<> {
        let (sender, incoming) = mpsc::channel(BACKLOG);
        let listeners = &mut lock(&self.0).listeners;
        listeners.insert(address.to_owned(), sender);
        Member {
            address: address.to_owned(),
            network: self.clone(),
            incoming: AsyncMutex::new(incoming),
        }
    }

    /// Breaks all connections of a member, and prevents new ones.
    pub fn isolate(&self, address: &str) {
        let mut links = lock(&self.0);
        links.isolated.push(address.to_owned());
        links.open.retain(|(ends, connection)| {
            let is_cut = ends.iter().any(|end| end == address);
            if is_cut {
                connection.abort();
            }
            !is_cut
        });
    }

    /// Allows connections of a member again.
    pub fn reconnect(&self, address: &str) {
        lock(&self.0)
            .isolated
            .retain(|isolated| isolated != address);
    }
}

impl fmt::Debug for Links {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Links")
            .field("members", &self.listeners.keys())
            .field("isolated", &self.isolated)
            .finish_non_exhaustive()
    }
}

struct Member {
    address: String,
    network: InProcess,
    incoming: AsyncMutex<mpsc::Receiver<Connection>>,
}

impl Transport for Member {
    fn address(&self) -> String {
        self.address.clone()
    }

    fn connect<'a>(&'a self, address: &'a str) -> TransportFuture<'a, Connection> {
        Box::pin(async move {
            let mut links = lock(&self.network.0);
            let ends = [self.address.clone(), address.to_owned()];
            let is_cut = ends.iter().any(|end| links.isolated.contains(end));
            let listener = links.listeners.get(address).filter(|_| !is_cut);
            let listener = listener.ok_or(io::ErrorKind::ConnectionRefused)?;
            let (here, mut near) = duplex(BUFFER_BYTES);
            let (mut far, there) = duplex(BUFFER_BYTES);
            listener
                .try_send(Connection::new(there))
                .map_err(|_| io::ErrorKind::ConnectionRefused)?;
            // Aborting this task breaks the connection for both ends.
            let copying =
                tokio::spawn(async move { copy_bidirectional(&mut near, &mut far).await });
            links
                .open
                .retain(|(_, connection)| !connection.is_finished());
            links.open.push((ends, copying.abort_handle()));
            Ok(Connection::new(here))
        })
    }

    fn accept(&self) -> TransportFuture<'_, TransportFuture<'static, Connection>> {
        Box::pin(async move {
            let mut incoming = self.incoming.lock().await;
            let connection = incoming.recv().await.ok_or(io::ErrorKind::NotConnected)?;
            let accepted: TransportFuture<'static, _> = Box::pin(async move { Ok(connection) });
            Ok(accepted)
        })
    }
}
