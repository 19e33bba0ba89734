//! A network that is slow, or fails on demand.

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Condvar, Mutex, mpsc};
use std::thread;
use std::time::{Duration, Instant};

/// What a [`Proxy`] does with bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flow {
    /// It forwards them.
    Open,
    /// It holds them back in both directions, and forwards them once it is open again, even if their sender has gone.
    Silent,
    /// It forwards those for the server, and holds back the answers.
    NoAnswers,
    /// It drops this many bytes from the end of the next piece for the server that contains this text, and then falls silent.
    Clipping(&'static str, usize),
    /// It closes each new connection at once.
    Refused,
    /// It forwards those for the server, and replaces each answer of HTTP by an empty page with this status.
    ErrorPage(u16),
}

#[derive(Debug)]
struct State {
    flow: Flow,
    server: u16,
    sockets: Vec<std::sync::Weak<TcpStream>>,
    /// Grows with each cut, which drops the bytes that are held back.
    cuts: u64,
    /// Grows each time that all connections are forgotten.
    lapses: u64,
    is_dropped: bool,
}

/// Forwards a port of the loopback interface to another one.
#[derive(Debug)]
pub struct Proxy {
    port: u16,
    shared: Arc<(Mutex<State>, Condvar)>,
}

#[expect(clippy::missing_panics_doc, reason = "a panic fails the test")]
impl Proxy {
    /// Each direction takes half of `round_trip`. The bandwidth has no limit.
    #[must_use]
    pub fn new(server: u16, round_trip: Duration) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let state = State {
            flow: Flow::Open,
            server,
            sockets: Vec::new(),
            cuts: 0,
            lapses: 0,
            is_dropped: false,
        };
        let (port, shared) = (
            listener.local_addr().unwrap().port(),
            Arc::new((Mutex::new(state), Condvar::new())),
        );
        let own = Arc::clone(&shared);
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let mut state = own.0.lock().unwrap();
                if state.is_dropped {
                    return;
                }
                if state.flow != Flow::Refused
                    && let Ok(server) = TcpStream::connect(("127.0.0.1", state.server))
                {
                    let ends = [client, server].map(Arc::new);
                    state.sockets.retain(|it| it.strong_count() > 0);
                    state.sockets.extend(ends.iter().map(Arc::downgrade));
                    for is_answer in [false, true] {
                        let [from, to] =
                            [is_answer, !is_answer].map(|at| Arc::clone(&ends[usize::from(at)]));
                        let (shared, cuts, delay) = (Arc::clone(&own), state.cuts, round_trip / 2);
                        Pipe {
                            shared,
                            cuts,
                            lapses: state.lapses,
                            is_answer,
                            delay,
                        }
                        .start(from, to);
                    }
                }
            }
        });
        Self { port, shared }
    }

    /// Returns the port for clients.
    #[must_use]
    pub const fn port(&self) -> u16 {
        self.port
    }

    /// Changes what happens to the next bytes.
    pub fn set(&self, flow: Flow) {
        self.shared.0.lock().unwrap().flow = flow;
        self.shared.1.notify_all();
    }

    /// Closes all connections, and drops the bytes on their way.
    pub fn cut(&self) {
        let mut state = self.shared.0.lock().unwrap();
        state.cuts += 1;
        for socket in state.sockets.drain(..).filter_map(|it| it.upgrade()) {
            _ = socket.shutdown(Shutdown::Both);
        }
        self.shared.1.notify_all();
    }

    /// Lets the open connections fall silent for good, as a gateway does that has forgotten them. New ones work.
    pub fn forget(&self) {
        self.shared.0.lock().unwrap().lapses += 1;
    }

    /// Returns the number of open connections.
    #[must_use]
    pub fn connections(&self) -> usize {
        let state = self.shared.0.lock().unwrap();
        state
            .sockets
            .iter()
            .filter(|it| it.strong_count() > 0)
            .count()
            / 2
    }

    /// Leads new connections to another server, as a change in the DNS does.
    pub fn lead_to(&self, server: u16) {
        self.shared.0.lock().unwrap().server = server;
    }

    /// Closes all connections, and leads new ones to another server.
    pub fn switch_to(&self, server: u16) {
        self.lead_to(server);
        self.cut();
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.shared.0.lock().unwrap().is_dropped = true;
        self.cut();
        _ = TcpStream::connect(("127.0.0.1", self.port));
    }
}

/// One direction of a connection.
struct Pipe {
    shared: Arc<(Mutex<State>, Condvar)>,
    cuts: u64,
    lapses: u64,
    is_answer: bool,
    delay: Duration,
}

impl Pipe {
    fn start(self, from: Arc<TcpStream>, to: Arc<TcpStream>) {
        _ = to.set_nodelay(true);
        let ((sender, pieces), delay) = (mpsc::sync_channel(256), self.delay);
        thread::spawn(move || {
            let mut buffer = vec![0; 1 << 18];
            while let Ok(len @ 1..) = (&*from).read(&mut buffer)
                && sender
                    .send((Instant::now() + delay, buffer[..len].to_vec()))
                    .is_ok()
            {}
        });
        thread::spawn(move || {
            for (due, mut bytes) in pieces {
                thread::sleep(due.saturating_duration_since(Instant::now()));
                if !self.await_flow(&mut bytes) || (&*to).write_all(&bytes).is_err() {
                    return;
                }
            }
            self.await_flow(&mut Vec::new());
            _ = to.shutdown(Shutdown::Write);
        });
    }

    /// Returns false if the connection was cut.
    fn await_flow(&self, bytes: &mut Vec<u8>) -> bool {
        let is_held = |flow| flow == Flow::Silent || (flow == Flow::NoAnswers && self.is_answer);
        let state = self.shared.0.lock().unwrap();
        let state = self.shared.1.wait_while(state, |it| {
            it.cuts == self.cuts && (it.lapses != self.lapses || is_held(it.flow))
        });
        let mut state = state.unwrap();
        if let Flow::Clipping(marker, len) = state.flow
            && !self.is_answer
            && bytes
                .windows(marker.len())
                .any(|it| it == marker.as_bytes())
        {
            bytes.truncate(bytes.len() - len);
            state.flow = Flow::Silent;
        }
        if let Flow::ErrorPage(status) = state.flow
            && self.is_answer
            && bytes.starts_with(b"HTTP/1.1")
        {
            let head = "content-length: 0\r\nconnection: close\r\n\r\n";
            *bytes = format!("HTTP/1.1 {status} Error\r\n{head}").into();
        }
        state.cuts == self.cuts
    }
}
