//! A network with delays, and with links that are cut in one direction.

use std::collections::BTreeSet;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::try_join;
use proposer::testing::Random;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, duplex, split};
use tokio::time::sleep;

use crate::base::sync::lock;
use crate::simulation::power::Power;
use crate::transport::{Connection, Transport, TransportFuture};

/// Longest delay of a message in milliseconds. Now and then one takes twenty times as long.
const DELAY_MS_MAX: usize = 6;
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
}

impl Links {
    pub(super) fn new(random: Random) -> Self {
        let cut = BTreeSet::new();
        Self(Arc::new(Mutex::new(State { random, cut })))
    }

    /// Holds back everything from one member to another.
    pub(super) fn cut(&self, from: &str, to: &str) {
        lock(&self.0).cut.insert([from.to_owned(), to.to_owned()]);
    }

    pub(super) fn repair_all(&self) {
        lock(&self.0).cut.clear();
    }

    /// Takes as long as a message between these members.
    async fn pass(&self, ends: &[String; 2]) {
        while lock(&self.0).cut.contains(ends) {
            sleep(REPAIR_POLL).await;
        }
        let ms = {
            let random = &mut lock(&self.0).random;
            let is_slow = random.one_in(200);
            random.below(DELAY_MS_MAX) * if is_slow { 20 } else { 1 }
        };
        sleep(Duration::from_millis(ms as u64)).await;
    }

    /// Copies a stream from one member to another.
    async fn copy(
        &self,
        ends: [String; 2],
        mut from: impl AsyncRead + Unpin,
        mut to: impl AsyncWrite + Unpin,
    ) -> io::Result<()> {
        let mut buffer = vec![0; BUFFER_BYTES];
        loop {
            let len = from.read(&mut buffer).await?;
            if len == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            self.pass(&ends).await;
            to.write_all(&buffer[..len]).await?;
        }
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
            let there = [self.address(), address.to_owned()];
            let back = [address.to_owned(), self.address()];
            self.links.pass(&there).await;
            self.links.pass(&back).await;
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
                let there = links.copy(there, near_reads, far_writes);
                let back = links.copy(back, far_reads, near_writes);
                let _ = try_join(there, back).await;
            });
            Ok(Connection::new(here))
        })
    }

    fn accept(&self) -> TransportFuture<'_, TransportFuture<'static, Connection>> {
        self.network.accept()
    }
}
