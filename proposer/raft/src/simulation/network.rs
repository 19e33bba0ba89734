//! A network with delays and slow connections, and with links that are cut in one direction.
//!
//! Each direction of each connection can also be held back or broken on its own, and bytes may arrive in pieces.

use std::collections::BTreeSet;
use std::io;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use futures_util::future::try_join;
use proposer::testing::Random;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, duplex, split};
use tokio::sync::mpsc::unbounded_channel;
use tokio::time::{Instant, sleep, sleep_until};

use crate::base::sync::lock;
use crate::simulation::power::Power;
use crate::transport::{Connection, Transport, TransportFuture};

/// Longest random delay of a message in milliseconds. Now and then one takes twenty times as long.
const DELAY_MS_MAX: usize = 6;
/// Longest further delay of all messages on a slow network. With the random delay, a round trip takes 300 ms.
const DISTANCE_MS_MAX: usize = 147;
/// Longest time in milliseconds that a new connection takes on a slow network.
const CONNECT_MS_MAX: usize = 7_000;
/// Interval at which to look whether a cut link works again.
const REPAIR_POLL: Duration = Duration::from_millis(10);
const BUFFER_BYTES: usize = 1 << 16;

/// The links between all members. Clones are the same links.
#[derive(Clone)]
pub(super) struct Links(Arc<Mutex<State>>);

struct State {
    random: Random,
    /// The addresses of both ends, in the direction that is cut.
    cut: BTreeSet<[String; 2]>,
    /// The time that every message takes, besides its random delay.
    distance: Duration,
    /// The time that every new connection takes, besides a round trip.
    connect_delay: Duration,
    /// Whether some messages take much longer than the others.
    has_spikes: bool,
    wires: Vec<Weak<Wire>>,
}

/// One direction of one connection.
pub(super) struct Wire {
    /// The addresses of the sender and the receiver.
    pub(super) ends: [String; 2],
    /// Whether the receiver has opened the connection.
    pub(super) carries_answers: bool,
    flow: Mutex<Flow>,
}

/// What a wire does with its bytes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Flow {
    /// Delivers them unless the link is cut.
    Normal,
    /// Keeps them for later.
    Held,
    /// Delivers them even if the link is cut.
    Open,
    /// Loses them, and ends the connection.
    Broken,
}

impl Wire {
    pub(super) fn set(&self, flow: Flow) {
        *lock(&self.flow) = flow;
    }
}

impl Links {
    pub(super) fn new(random: Random) -> Self {
        Self(Arc::new(Mutex::new(State {
            random,
            cut: BTreeSet::new(),
            distance: Duration::ZERO,
            connect_delay: Duration::ZERO,
            has_spikes: true,
            wires: Vec::new(),
        })))
    }

    /// Makes all messages and new connections slow. In half of the cases, round trips take the maximum.
    pub(super) fn slow_down(&self) {
        let state = &mut *lock(&self.0);
        let distance = state.random.below(2 * DISTANCE_MS_MAX).min(DISTANCE_MS_MAX);
        state.distance = Duration::from_millis(distance as u64);
        state.connect_delay = Duration::from_millis(state.random.below(CONNECT_MS_MAX) as u64);
    }

    pub(super) fn speed_up(&self) {
        let mut state = lock(&self.0);
        (state.distance, state.connect_delay) = (Duration::ZERO, Duration::ZERO);
    }

    pub(super) fn set_round_trip(&self, time: Duration) {
        lock(&self.0).distance = time / 2;
    }

    pub(super) fn end_spikes(&self) {
        lock(&self.0).has_spikes = false;
    }

    /// Sets the time that new connections take, and returns the time before.
    pub(super) fn delay_connections(&self, delay: Duration) -> Duration {
        std::mem::replace(&mut lock(&self.0).connect_delay, delay)
    }

    /// Holds back everything from one member to another.
    pub(super) fn cut(&self, from: &str, to: &str) {
        lock(&self.0).cut.insert([from.to_owned(), to.to_owned()]);
    }

    pub(super) fn repair_all(&self) {
        lock(&self.0).cut.clear();
        for wire in self.wires() {
            wire.set(Flow::Normal);
        }
    }

    /// Returns the wires of all open connections, in random order.
    pub(super) fn wires(&self) -> Vec<Arc<Wire>> {
        let state = &mut *lock(&self.0);
        state.wires.retain(|wire| wire.strong_count() > 0);
        let mut wires: Vec<_> = state.wires.iter().filter_map(Weak::upgrade).collect();
        wires.sort_by_cached_key(|_| state.random.number());
        wires
    }

    fn add_wire(&self, ends: [String; 2], carries_answers: bool) -> Arc<Wire> {
        let wire = Arc::new(Wire {
            ends,
            carries_answers,
            flow: Mutex::new(Flow::Normal),
        });
        lock(&self.0).wires.push(Arc::downgrade(&wire));
        wire
    }

    /// Returns when a message arrives that is sent now.
    fn arrival(&self) -> Instant {
        let mut state = lock(&self.0);
        let is_slow = state.has_spikes && state.random.one_in(200);
        let ms = state.random.below(DELAY_MS_MAX) * if is_slow { 20 } else { 1 };
        Instant::now() + state.distance + Duration::from_millis(ms as u64)
    }

    /// Waits until a message on a wire has arrived.
    async fn pass(&self, wire: &Wire, arrival: Instant) -> io::Result<()> {
        sleep_until(arrival).await;
        loop {
            let flow = *lock(&wire.flow);
            match flow {
                Flow::Broken => return Err(io::ErrorKind::ConnectionReset.into()),
                Flow::Open => return Ok(()),
                Flow::Normal if !lock(&self.0).cut.contains(&wire.ends) => return Ok(()),
                Flow::Normal | Flow::Held => sleep(REPAIR_POLL).await,
            }
        }
    }

    /// Returns how many bytes to send together. Now and then, a message is divided anywhere.
    fn piece(&self) -> usize {
        let random = &mut lock(&self.0).random;
        if random.one_in(20) {
            return 1 + random.below(40);
        }
        BUFFER_BYTES
    }

    /// Copies a stream from one member to another.
    async fn copy(
        &self,
        wire: &Wire,
        mut from: impl AsyncRead + Unpin,
        mut to: impl AsyncWrite + Unpin,
    ) -> io::Result<()> {
        let (queue, mut under_way) = unbounded_channel();
        let send = async move {
            let mut buffer = vec![0; BUFFER_BYTES];
            while let Ok(len @ 1..) = from.read(&mut buffer[..self.piece()]).await {
                let _ = queue.send((self.arrival(), buffer[..len].to_vec()));
            }
            Ok(())
        };
        let deliver = async {
            while let Some((arrival, bytes)) = under_way.recv().await {
                self.pass(wire, arrival).await?;
                to.write_all(&bytes).await?;
            }
            Err::<(), _>(io::ErrorKind::UnexpectedEof.into())
        };
        try_join(send, deliver).await.map(drop)
    }
}

/// The network, as a member uses it.
pub(super) struct Connected<T> {
    pub(super) network: T,
    pub(super) links: Links,
    pub(super) power: Power,
}

impl<T: Transport> Transport for Connected<T> {
    fn address(&self) -> String {
        self.network.address()
    }

    fn connect<'a>(&'a self, address: &'a str) -> TransportFuture<'a, Connection> {
        Box::pin(async move {
            let (own, other) = (self.address(), address.to_owned());
            let there = self.links.add_wire([own.clone(), other.clone()], false);
            let back = self.links.add_wire([other, own], true);
            let delay = lock(&self.links.0).connect_delay;
            sleep(delay).await;
            self.links.pass(&there, self.links.arrival()).await?;
            self.links.pass(&back, self.links.arrival()).await?;
            if !self.power.is_on() {
                return Err(io::ErrorKind::NetworkDown.into());
            }
            let mut far = self.network.connect(address).await?;
            let (here, near) = duplex(BUFFER_BYTES);
            let links = self.links.clone();
            tokio::spawn(async move {
                let (near_reads, near_writes) = split(near);
                let (far_reads, far_writes) = split(far.stream());
                // The first error closes both directions.
                let there = links.copy(&there, near_reads, far_writes);
                let back = links.copy(&back, far_reads, near_writes);
                let _ = try_join(there, back).await;
            });
            Ok(Connection::new(here))
        })
    }

    fn accept(&self) -> TransportFuture<'_, TransportFuture<'static, Connection>> {
        self.network.accept()
    }
}
