//! The connected clients: what each of them occupies, and which of them to disconnect when there is no room for others.
//!
//! Every request carries its [`Client`] as an extension. Long work finds it through `Call::current`, so that handlers do
//! not have to pass it on.

mod admission;
mod unread;

use std::fmt;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, SemaphorePermit, oneshot};
use tokio::time::Instant;

use self::admission::Admission;
pub use self::admission::{Capacity, Class};
use self::unread::{Reservation, UnreadTotal};

/// Large requests of one connection that may arrive or be handled at the same time. The others wait, so that one client
/// does not occupy all memory for requests.
const LARGE_REQUESTS_MAX: usize = 2;
/// Short work of one connection that may be ready to run at the same time. The work of other connections would otherwise
/// queue behind hundreds of pieces.
const SHORT_WORK_MAX: usize = 4;

/// One connection of a client. Clones refer to the same connection.
#[derive(Clone)]
pub struct Client(Arc<Shares>);

/// What one connection may occupy, and what it does occupy.
struct Shares {
    large_requests: Arc<Semaphore>,
    short_work: Semaphore,
    long_work: Arc<Semaphore>,
    /// Notified when the client has received most of its responses.
    received: Notify,
    state: Mutex<State>,
}

struct State {
    admission: Admission,
    /// `None` for the client of a socket.
    address: Option<IpAddr>,
    /// Whether a TCP client has sent nothing yet.
    is_silent: bool,
    in_progress: usize,
    /// When the last request ended; before the first request, when the connection was accepted.
    idle_since: Instant,
    /// Bytes of responses that the client has not received yet.
    unread: usize,
    /// When `unread` last rose above zero.
    unread_since: Instant,
    /// Closes the connection. `None` once it has been used.
    close: Option<oneshot::Sender<()>>,
}

impl Client {
    /// Counts a request as in progress until the returned guard is dropped.
    pub fn begin(&self) -> InProgress {
        self.state().in_progress += 1;
        InProgress(self.clone())
    }

    /// Returns when the last request ended; `None` while there are requests in progress.
    pub fn idle_since(&self) -> Option<Instant> {
        let state = self.state();
        (state.in_progress == 0).then_some(state.idle_since)
    }

    /// Returns the semaphore that limits the client's large requests.
    pub fn large_requests(&self) -> Arc<Semaphore> {
        Arc::clone(&self.0.large_requests)
    }

    /// Disconnects the client, unless that has already been requested.
    fn close(&self) {
        if let Some(close) = self.state().close.take() {
            // Sending fails if the connection has closed in the meantime.
            let _ = close.send(());
        }
    }

    fn is_open(&self) -> bool {
        let state = self.state();
        state.close.as_ref().is_some_and(|close| !close.is_closed())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = self.state();
        f.debug_struct("Client")
            .field("in_progress", &state.in_progress)
            .field("unread", &state.unread)
            .finish_non_exhaustive()
    }
}

/// Guard of a request in progress.
#[derive(Debug)]
pub struct InProgress(Client);

impl Drop for InProgress {
    fn drop(&mut self) {
        let mut state = self.0.state();
        state.in_progress -= 1;
        state.idle_since = Instant::now();
    }
}

/// All connected clients. Clones refer to the same clients.
#[derive(Clone)]
pub struct Clients(Arc<All>);

struct All {
    /// Oldest first, with some that have closed since the last scan. Lock order: this, then the state of a client.
    connected: Mutex<Vec<Client>>,
    /// Likewise, the streams that followers forward. Each stands for a client of its follower, and takes no place for a connection.
    forwarded: Mutex<Vec<Client>>,
    /// `None` if every accepted connection is served.
    capacity: Option<Capacity>,
    unread: UnreadTotal,
}

impl Clients {
    /// Returns no clients. Responses that they have not received yet may take `unread_max` bytes.
    pub fn new(unread_max: usize, capacity: Option<Capacity>) -> Self {
        Self(Arc::new(All {
            connected: Mutex::default(),
            forwarded: Mutex::default(),
            capacity,
            unread: UnreadTotal::new(unread_max),
        }))
    }

    /// Adds a client. Its connection must close when the receiver gets a message, and drop the receiver once it is closed.
    pub fn add(&self) -> (Client, oneshot::Receiver<()>) {
        Self::add_to(&self.0.connected)
    }

    /// Like [`Self::add`], for one stream that a follower forwards. Its unread responses do not count against the follower's connection.
    pub fn add_forwarded(&self) -> (Client, oneshot::Receiver<()>) {
        Self::add_to(&self.0.forwarded)
    }

    fn add_to(list: &Mutex<Vec<Client>>) -> (Client, oneshot::Receiver<()>) {
        let (close, close_requested) = oneshot::channel();
        let client = Client(Arc::new(Shares {
            large_requests: Arc::new(Semaphore::new(LARGE_REQUESTS_MAX)),
            short_work: Semaphore::new(SHORT_WORK_MAX),
            long_work: Arc::new(Semaphore::new(1)),
            received: Notify::new(),
            state: Mutex::new(State {
                admission: Admission::pending(),
                address: None,
                is_silent: true,
                in_progress: 0,
                idle_since: Instant::now(),
                unread: 0,
                unread_since: Instant::now(),
                close: Some(close),
            }),
        }));
        let mut listed = list.lock().unwrap_or_else(PoisonError::into_inner);
        // Scanning only before the list grows keeps the cost of a new connection constant.
        if listed.len() == listed.capacity() {
            listed.retain(Client::is_open);
            let open = listed.len();
            listed.reserve(open);
        }
        listed.push(client.clone());
        (client, close_requested)
    }

    /// Disconnects all clients that have been idle for some time. Returns whether any client is left.
    pub fn close_idle_for(&self, time: Duration) -> bool {
        let mut connected = self.connected();
        for client in &*connected {
            let idle_since = client.idle_since();
            if idle_since.is_some_and(|since| since.elapsed() >= time) {
                client.close();
            }
        }
        connected.retain(Client::is_open);
        !connected.is_empty()
    }

    /// Returns the clients whose connections are open. Visits all of them.
    fn connected(&self) -> MutexGuard<'_, Vec<Client>> {
        let mut connected = self.listed();
        connected.retain(Client::is_open);
        connected
    }

    /// Returns the clients whose connections or forwarded streams are open. Visits all of them.
    fn readers(&self) -> Vec<Client> {
        let mut readers = self.connected().clone();
        let forwarded = self.0.forwarded.lock();
        let forwarded = forwarded.unwrap_or_else(PoisonError::into_inner);
        readers.extend(forwarded.iter().filter(|it| it.is_open()).cloned());
        readers
    }

    fn listed(&self) -> MutexGuard<'_, Vec<Client>> {
        self.0
            .connected
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Clients {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Clients")
            .field("connected", &self.connected().len())
            .finish_non_exhaustive()
    }
}

tokio::task_local! {
    static CALL: Call;
}

/// A request that is being handled, and its client.
#[derive(Clone, Debug)]
pub struct Call {
    pub clients: Clients,
    pub client: Client,
    permits: Arc<Mutex<ResponsePermits>>,
}

/// What a request holds until its response is encoded.
#[derive(Debug, Default)]
pub struct ResponsePermits {
    memory: Option<Reservation>,
    long_work: Option<OwnedSemaphorePermit>,
}

impl ResponsePermits {
    /// Whether the request needed long work, so that its response may be large.
    pub const fn is_long_work(&self) -> bool {
        self.long_work.is_some()
    }
}

impl Call {
    pub fn new(clients: Clients, client: Client) -> Self {
        Self {
            clients,
            client,
            permits: Arc::default(),
        }
    }

    /// Returns the call that the current task handles. `None` if the request did not arrive through a server.
    pub(crate) fn current() -> Option<Self> {
        CALL.try_with(Self::clone).ok()
    }

    /// Makes this call the current one while the future runs.
    pub fn scope<F: Future>(self, handling: F) -> impl Future<Output = F::Output> {
        CALL.scope(self, handling)
    }

    /// Waits for the client's turn to run short work on a runtime thread.
    pub(crate) async fn begin_short_work(&self) -> SemaphorePermit<'_> {
        let permit = self.client.0.short_work.acquire().await;
        permit.expect("a permit because the semaphore is never closed")
    }

    /// Waits until the client has no other long work, and until there is memory for the response. Returns at once if the
    /// request has already had long work.
    pub(crate) async fn begin_long_work(&self) {
        if self.permits().is_long_work() {
            return;
        }
        let permit = Arc::clone(&self.client.0.long_work).acquire_owned().await;
        let permit = permit.expect("a permit because the semaphore is never closed");
        self.clients.room_for(&self.client).await;
        self.permits().long_work = Some(permit);
    }

    /// Waits until there is memory to produce the response, and reserves it.
    ///
    /// The request's first long work must not come after this: it could wait for a request that waits for this memory.
    pub async fn reserve(&self, bytes: usize) {
        let memory = self.clients.reserve(&self.client, bytes).await;
        self.permits().memory = Some(memory);
    }

    /// Takes what the request holds. The client's next long work can begin once it is dropped.
    pub fn take_permits(&self) -> ResponsePermits {
        std::mem::take(&mut self.permits())
    }

    fn permits(&self) -> MutexGuard<'_, ResponsePermits> {
        self.permits.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the client that has been idle longest.
fn idle_longest<'a>(clients: impl Iterator<Item = &'a Client>) -> Option<&'a Client> {
    let idle = clients.filter_map(|client| Some((client.idle_since()?, client)));
    idle.min_by_key(|(since, _)| *since)
        .map(|(_, client)| client)
}
