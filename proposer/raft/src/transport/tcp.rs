//! Opens TCP connections to members by name, also while the name server is slow or down.
//!
//! - Each name is looked up at most once a second, on a thread that nobody joins. So a lookup that hangs delays no exit.
//! - If a lookup fails or takes long, the addresses of the last successful one are used.
//! - The addresses race each other, as in RFC 8305: each attempt begins shortly after the previous one, and the first to connect wins.
//!   The address that has last worked comes first. Addresses that a lookup finds meanwhile join the race.
//!
//! An old address may belong to another program by now. The handshake and the greeting refuse that program.

use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use proposer::internal::files::is_out_of_descriptors;
use proposer::internal::threads;
use rustix::net::sockopt;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::timeout;

use crate::base::sync::lock;
use crate::transport::failure::ConnectFailure;

/// Minimum time between the end of a lookup and the next one. With Kubernetes' search domains, a lookup is eight queries.
const LOOKUP_EVERY: Duration = Duration::from_secs(1);
/// How long a lookup or an address may take before the next way is tried, too. RFC 8305 recommends this delay.
const HEAD_START: Duration = Duration::from_millis(250);
/// Enough for three SYN packets, and less than a request waits for its connection. So the error of a request names the address.
const ADDRESS_TIMEOUT: Duration = Duration::from_secs(4);
/// Interval of probes on an idle connection. After nine without an answer, which is the usual limit, it is closed.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(10);

type Resolve = dyn Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync;

/// Opens connections, and remembers the addresses of names.
#[doc(hidden)]
pub struct Connector {
    resolve: Arc<Resolve>,
    names: Mutex<BTreeMap<String, watch::Sender<Name>>>,
}

/// What is known about one `HOST:PORT`.
#[derive(Default)]
struct Name {
    /// The result of the last successful lookup.
    found: Vec<SocketAddr>,
    /// Why the last lookup has failed, if it has.
    error: Option<io::Error>,
    worked: Option<SocketAddr>,
    is_looking: bool,
    /// When the last lookup began, or ended if it has.
    since: Option<Instant>,
}

impl Default for Connector {
    fn default() -> Self {
        Self::with(|address| Ok(address.to_socket_addrs()?.collect()))
    }
}

impl Connector {
    fn with(resolve: impl Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync + 'static) -> Self {
        Self {
            resolve: Arc::new(resolve),
            names: Mutex::default(),
        }
    }

    /// Connects to a `HOST:PORT`, and sets the [options](Self::set_options) of the connection.
    ///
    /// # Errors
    /// If the name has no address, or none accepts the connection. The error names each address.
    pub async fn connect(&self, address: &str) -> io::Result<TcpStream> {
        let stream = match address.parse::<SocketAddr>() {
            Ok(numeric) => TcpStream::connect(numeric).await.map_err(not_connected)?,
            Err(_) => self.connect_by_name(address).await?,
        };
        Self::set_options(&stream).map_err(not_connected)?;
        Ok(stream)
    }

    /// Sets the options that each connection between members needs.
    ///
    /// # Errors
    /// If the system refuses one.
    pub fn set_options(stream: &TcpStream) -> io::Result<()> {
        stream.set_nodelay(true)?;
        // A machine that loses power closes no connection.
        sockopt::set_socket_keepalive(stream, true)?;
        sockopt::set_tcp_keepidle(stream, KEEPALIVE_INTERVAL)?;
        Ok(sockopt::set_tcp_keepintvl(stream, KEEPALIVE_INTERVAL)?)
    }

    async fn connect_by_name(&self, address: &str) -> io::Result<TcpStream> {
        let name = lock(&self.names)
            .entry(address.to_owned())
            .or_default()
            .clone();
        self.look_up(address, &name);
        let patience = name.borrow().patience();
        let mut news = name.subscribe();
        let _late = timeout(patience, news.wait_for(|name| !name.is_looking))
            .await
            .is_err();
        let (mut tried, mut failed, mut attempts) =
            (Vec::new(), Vec::new(), FuturesUnordered::new());
        loop {
            if let Some(next) = name.borrow().next_after(&tried) {
                tried.push(next);
                attempts.push(async move {
                    let connected = timeout(ADDRESS_TIMEOUT, TcpStream::connect(next)).await;
                    (
                        next,
                        connected.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())),
                    )
                });
            }
            match timeout(HEAD_START, attempts.next()).await {
                Ok(Some((at, Ok(stream)))) => {
                    name.send_modify(|name| name.worked = Some(at));
                    return Ok(stream);
                }
                Ok(Some((_, Err(error)))) if is_out_of_descriptors(&error) => {
                    return Err(not_connected(error));
                }
                Ok(Some((at, Err(error)))) => failed.push(format!("{at}: {error}")),
                Ok(None) => return Err(name.borrow().failure(failed)),
                Err(_) => self.look_up(address, &name),
            }
        }
    }

    /// Begins a lookup, unless one is under way or has just ended.
    fn look_up(&self, address: &str, name: &watch::Sender<Name>) {
        if !name.send_if_modified(Name::begin_lookup) {
            return;
        }
        let (resolve, address, looked_up) =
            (Arc::clone(&self.resolve), address.to_owned(), name.clone());
        let thread = threads::builder("lookup").spawn(move || {
            let result = resolve(&address).map_err(not_connected);
            looked_up.send_modify(|name| name.end_lookup(result));
        });
        if let Err(error) = thread {
            let error = ConnectFailure::NotTried.error(threads::not_started(error));
            name.send_modify(|name| name.end_lookup(Err(error)));
        }
    }
}

impl Name {
    fn begin_lookup(&mut self) -> bool {
        let is_due = !self.is_looking
            && self
                .since
                .is_none_or(|ended| ended.elapsed() >= LOOKUP_EVERY);
        if is_due {
            (self.is_looking, self.since) = (true, Some(Instant::now()));
        }
        is_due
    }

    fn end_lookup(&mut self, result: io::Result<Vec<SocketAddr>>) {
        (self.is_looking, self.since) = (false, Some(Instant::now()));
        self.error = result.map(|found| self.found = found).err();
    }

    /// Returns how long to wait for the current lookup.
    fn patience(&self) -> Duration {
        match self.since {
            Some(began) if !self.found.is_empty() => HEAD_START.saturating_sub(began.elapsed()),
            _ => Duration::MAX,
        }
    }

    fn next_after(&self, tried: &[SocketAddr]) -> Option<SocketAddr> {
        let untried = self.found.iter().copied().filter(|at| !tried.contains(at));
        untried.min_by_key(|at| Some(*at) != self.worked)
    }

    /// Returns the error of a connection whose attempts have all failed for these reasons.
    fn failure(&self, mut reasons: Vec<String>) -> io::Error {
        match &self.error {
            Some(error) => reasons.insert(0, error.to_string()),
            None if reasons.is_empty() => reasons.push("the name has no address".to_owned()),
            None => {}
        }
        let failure = self.error.as_ref().map(ConnectFailure::of);
        let cause = io::Error::new(io::ErrorKind::HostUnreachable, reasons.join("; "));
        failure.unwrap_or(ConnectFailure::Unreachable).error(cause)
    }
}

/// Classifies the error of a lookup or of a TCP connection.
fn not_connected(cause: io::Error) -> io::Error {
    if is_out_of_descriptors(&cause) {
        ConnectFailure::NotTried.error(cause)
    } else {
        ConnectFailure::Unreachable.error(cause)
    }
}

impl std::fmt::Debug for Connector {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Connector").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Sender, channel};

    use tokio::net::{TcpListener, TcpSocket};

    use super::*;

    const NAME: &str = "member:7100";

    /// Returns a connector whose lookups wait for the answers that the test sends.
    fn connector() -> (Connector, Sender<io::Result<Vec<SocketAddr>>>) {
        let (sender, answers) = channel();
        let answers = Mutex::new(answers);
        let resolve = move |_: &str| lock(&answers).recv().map_err(io::Error::other)?;
        (Connector::with(resolve), sender)
    }

    /// Lets the next connection begin a lookup.
    fn expire(connector: &Connector) {
        lock(&connector.names)[NAME].send_modify(|name| name.since = None);
    }

    async fn listener() -> (TcpListener, SocketAddr) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        (listener, address)
    }

    /// Returns an address that drops packets, because its backlog is full, and what keeps it so.
    async fn silent_address() -> (impl Sized, SocketAddr) {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let (address, mut waiting) = (socket.local_addr().unwrap(), Vec::new());
        let listener = socket.listen(1).unwrap();
        while let Ok(stream) = timeout(HEAD_START, TcpStream::connect(address)).await {
            waiting.push(stream.unwrap());
        }
        ((listener, waiting), address)
    }

    async fn reached(connector: &Connector) -> SocketAddr {
        connector.connect(NAME).await.unwrap().peer_addr().unwrap()
    }

    /// Forwarding needs a new connection, so the followers took no commands after an election. An exit waited for the lookups, too.
    #[test]
    fn a_name_server_that_fails_or_hangs_stops_neither_a_connection_nor_the_runtime() {
        let (connector, answers) = connector();
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .unwrap();
        runtime.block_on(async {
            let (_listener, address) = listener().await;
            answers.send(Ok(vec![address])).unwrap();
            answers.send(Err(io::Error::other("no answer"))).unwrap();
            for _ in ["answers", "fails", "hangs"] {
                assert_eq!(reached(&connector).await, address);
                expire(&connector);
            }
        });
        drop(runtime);
        assert!(lock(&connector.names)[NAME].borrow().is_looking);
    }

    #[tokio::test]
    async fn an_address_that_drops_packets_gives_way_to_the_next_one() {
        let (connector, answers) = connector();
        let ((_full, silent), (_listener, address)) = (silent_address().await, listener().await);
        answers.send(Ok(vec![silent, address])).unwrap();
        assert_eq!(reached(&connector).await, address);
        assert_eq!(
            lock(&connector.names)[NAME].borrow().next_after(&[]),
            Some(address)
        );
    }

    #[tokio::test]
    async fn a_new_address_joins_the_attempt_on_a_stale_one() {
        let (connector, answers) = connector();
        let ((_full, silent), (_listener, address)) = (silent_address().await, listener().await);
        answers.send(Ok(vec![silent])).unwrap();
        answers.send(Ok(vec![address])).unwrap();
        assert_eq!(reached(&connector).await, address);
    }

    /// The old address may belong to another member by now, which would accept the connection for ever.
    #[tokio::test]
    async fn the_answer_of_the_name_server_replaces_an_address_that_has_worked() {
        let (connector, answers) = connector();
        let listeners = [listener().await, listener().await];
        for (_, address) in &listeners {
            answers.send(Ok(vec![*address])).unwrap();
            reached(&connector).await;
            let mut name = lock(&connector.names)[NAME].subscribe();
            name.wait_for(|name| !name.is_looking).await.unwrap();
            assert_eq!(reached(&connector).await, *address);
            expire(&connector);
        }
    }

    /// One missing pod caused 110 queries a second.
    #[test]
    fn a_lookup_is_not_repeated_while_it_runs_or_right_after_it() {
        let mut name = Name::default();
        assert!(name.begin_lookup() && !name.begin_lookup());
        name.end_lookup(Err(io::Error::other("no such name")));
        name.since = Some(Instant::now() + Duration::from_hours(1));
        assert!(!name.begin_lookup());
        name.since = Instant::now().checked_sub(LOOKUP_EVERY);
        assert!(name.begin_lookup());
    }

    /// A force must not take a member for lost if it could not look up its name.
    #[tokio::test]
    async fn the_error_says_whether_the_connection_was_tried() {
        use rustix::io::Errno;
        for (cause, failure) in [
            (Errno::MFILE, ConnectFailure::NotTried),
            (Errno::ACCESS, ConnectFailure::Unreachable),
        ] {
            let (connector, answers) = connector();
            answers.send(Err(cause.into())).unwrap();
            let error = connector.connect(NAME).await.unwrap_err();
            assert_eq!(ConnectFailure::of(&error), failure, "{error}");
        }
    }

    #[tokio::test]
    async fn the_error_names_the_address() {
        let (connector, answers) = connector();
        let closed = TcpSocket::new_v4().unwrap();
        closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let address = closed.local_addr().unwrap();
        answers.send(Ok(vec![address])).unwrap();
        let error = connector.connect(NAME).await.unwrap_err().to_string();
        assert!(error.starts_with(&format!("{address}: ")), "{error}");
    }
}
