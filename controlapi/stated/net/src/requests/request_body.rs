//! Counts the memory of large requests from their arrival until they are handled.
//!
//! The server buffers a message until its last byte has arrived. Its first five bytes contain its length, which shows
//! whether it is large. Only bytes that have arrived count, because a client could announce any length and send nothing.
//! If there is no memory for the next part of a message, the part waits, and HTTP/2 flow control stops the client.
//!
//! # Progress
//! - Requests that all wait for each other's memory would never complete. So part of the memory is reserved for one
//!   request at a time, which then needs no more.
//! - While a request waits, others whose clients have stopped sending fail and release their memory.
//! - Every request must arrive in time, whatever its size. Otherwise clients could occupy all places for requests without
//!   sending anything.

use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use http_body::{Body as _, Frame};
use stated_grpc::clients::{Call, Client};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, Sleep, sleep_until};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Bytes;

use super::back_pressure::BackPressure;
use super::{HEADER_BYTES, STREAM_WINDOW};
use crate::limits::Limits;
use crate::swarmkit_errors::REQUEST_BYTES_MAX;

/// Bytes per permit of the semaphore.
const PERMIT_BYTES: usize = 1 << 10;
/// How long the client of a large request may send nothing while other requests wait for memory.
const SILENCE_MAX: Duration = Duration::from_secs(1);

/// The memory for all large requests. Clones share it.
#[derive(Clone, Debug)]
pub(super) struct ReceiveMemory(Arc<Pools>);

#[derive(Debug)]
struct Pools {
    /// Memory for parts of messages.
    shared: Arc<Semaphore>,
    /// Memory for one message of any size.
    reserved: Arc<Semaphore>,
    /// Cloned by each request that waits for memory.
    waiting: Arc<()>,
    /// How long a request may take to arrive.
    arrival: Duration,
}

/// The memory of one request. Released when the last clone is dropped.
#[derive(Clone, Debug, Default)]
pub(super) struct HeldMemory(Arc<Mutex<Vec<OwnedSemaphorePermit>>>);

impl HeldMemory {
    pub(super) fn add(&self, permits: Vec<OwnedSemaphorePermit>) {
        let mut held = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        held.extend(permits);
    }
}

/// Memory for the next part of a message.
struct Grant {
    permits: Vec<OwnedSemaphorePermit>,
    /// The request needs no more memory until it has received more than this many bytes.
    covered: usize,
}

impl ReceiveMemory {
    pub(super) fn new(limits: &Limits) -> Self {
        let shared = ((limits.receive_mib_max as usize) << 20) - REQUEST_BYTES_MAX;
        Self(Arc::new(Pools {
            shared: Arc::new(Semaphore::new(shared / PERMIT_BYTES)),
            reserved: Arc::new(Semaphore::new(1)),
            waiting: Arc::default(),
            arrival: Duration::from_secs(limits.receive_seconds.into()),
        }))
    }

    /// Waits for memory for a message of which `received` bytes have arrived. `covered` of them already have memory; if
    /// none do, first waits for the client's other large requests.
    async fn obtain(self, client: Client, received: usize, covered: usize) -> Grant {
        let never_closed = "permits because the semaphore is never closed";
        let mut permits = Vec::new();
        if covered == 0 {
            let place = client.large_requests().acquire_owned().await;
            permits.push(place.expect(never_closed));
        }
        let Pools {
            shared,
            reserved,
            waiting,
            ..
        } = &*self.0;
        let _waiting = Arc::clone(waiting);
        let missing = (received - covered).div_ceil(PERMIT_BYTES);
        let parts = u32::try_from(missing).expect("a small number because messages are small");
        let (permit, covered) = tokio::select! {
            biased;
            parts = Arc::clone(shared).acquire_many_owned(parts) => (parts, covered + missing * PERMIT_BYTES),
            whole = Arc::clone(reserved).acquire_owned() => (whole, usize::MAX),
        };
        permits.push(permit.expect(never_closed));
        Grant { permits, covered }
    }

    /// Whether any request waits for memory.
    fn is_short(&self) -> bool {
        Arc::strong_count(&self.0.waiting) > 1
    }
}

/// The body of a request. Counts the memory of the first message only: no service accepts a second one that could be large.
pub(super) struct RequestBody {
    body: Body,
    call: Call,
    back_pressure: BackPressure,
    memory: ReceiveMemory,
    held: HeldMemory,
    /// Bytes of the header that are still missing.
    header_left: usize,
    /// Length of the message; valid once the header is complete.
    length: u32,
    /// Whether the timeouts apply until the body ends, and not only until the first message has arrived.
    must_end: bool,
    /// Bytes received so far.
    received: usize,
    /// Bytes of a large message that have memory.
    covered: usize,
    /// The last part of a large message, while it has no memory.
    waiting: Option<Waiting>,
    /// When the request began. Later if it had to wait for memory: the client could not send meanwhile.
    begun: Instant,
    last_part: Instant,
    /// Created only if the request does not arrive at once.
    timeout: Option<Pin<Box<Sleep>>>,
}

struct Waiting {
    part: Option<Frame<Bytes>>,
    since: Instant,
    grant: Pin<Box<dyn Future<Output = Grant> + Send>>,
}

impl RequestBody {
    /// Returns a body that adds its memory to `held`.
    pub(super) fn new(body: Body, call: Call, memory: ReceiveMemory, held: HeldMemory) -> Self {
        let now = Instant::now();
        Self {
            body,
            call,
            back_pressure: BackPressure::default(),
            memory,
            held,
            header_left: HEADER_BYTES,
            length: 0,
            must_end: false,
            received: 0,
            covered: 0,
            waiting: None,
            begun: now,
            last_part: now,
            timeout: None,
        }
    }

    /// For a method with one message. Its handler waits for the end of the body, so a client that withholds it would keep the memory.
    pub(super) const fn ending_in_time(mut self) -> Self {
        self.must_end = true;
        self
    }

    /// Whether the first message is complete.
    const fn has_arrived(&self) -> bool {
        self.header_left == 0 && self.received >= HEADER_BYTES + self.length as usize
    }

    /// Whether the message needs memory. The decoder rejects messages over the limit as soon as it has read the header.
    const fn is_large(&self) -> bool {
        self.header_left == 0
            && self.length > STREAM_WINDOW
            && self.length as usize <= REQUEST_BYTES_MAX
    }

    /// Fails once the request has taken too long to arrive, or if others need its memory and its client sends nothing.
    fn poll_timeout(&mut self, context: &mut Context<'_>) -> Poll<Status> {
        let arrival = self.memory.0.arrival;
        loop {
            let end = self.begun + arrival;
            let timeout = self.timeout.get_or_insert_with(|| {
                let check = Instant::now() + SILENCE_MAX;
                let next = if self.covered > 0 {
                    end.min(check)
                } else {
                    end
                };
                Box::pin(sleep_until(next))
            });
            ready!(timeout.as_mut().poll(context));
            self.timeout = None;
            if Instant::now() >= end {
                return Poll::Ready(Status::unavailable(format!(
                    "the request did not arrive within {arrival:?}; send it again, or start the server with a higher --receive-seconds"
                )));
            }
            if self.covered > 0 && self.last_part.elapsed() >= SILENCE_MAX && self.memory.is_short()
            {
                return Poll::Ready(Status::unavailable(
                    "the request stopped arriving while others waited for its memory; send it again, or start the server with a higher --receive-mib-max",
                ));
            }
        }
    }

    /// Counts a part that has arrived, and reads the header from it.
    fn count(&mut self, part: &Frame<Bytes>) {
        let data = part.data_ref().map_or_default(|data| &data[..]);
        for byte in data.iter().take(self.header_left) {
            // The flag comes first; the four bytes of the length shift it out.
            self.length = self.length << 8 | u32::from(*byte);
            self.header_left -= 1;
        }
        self.received += data.len();
        self.last_part = Instant::now();
    }

    /// Returns the next part of the request.
    fn poll_part(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        if self.waiting.is_none() {
            if self.has_arrived() {
                // The handler runs when the body ends.
                ready!(self.back_pressure.poll_room(&self.call, context));
            }
            let part = match Pin::new(&mut self.body).poll_frame(context) {
                Poll::Ready(Some(Ok(part))) => part,
                Poll::Pending if self.must_end || !self.has_arrived() => {
                    return self.poll_timeout(context).map(|status| Some(Err(status)));
                }
                other => return other,
            };
            self.count(&part);
            if !self.is_large() || self.received <= self.covered {
                return Poll::Ready(Some(Ok(part)));
            }
            let memory = self.memory.clone();
            let grant = memory.obtain(self.call.client.clone(), self.received, self.covered);
            self.waiting = Some(Waiting {
                part: Some(part),
                since: self.last_part,
                grant: Box::pin(grant),
            });
        }
        let waiting = self
            .waiting
            .as_mut()
            .expect("a part because it was just set");
        let Grant { permits, covered } = ready!(waiting.grant.as_mut().poll(context));
        self.held.add(permits);
        self.covered = covered;
        self.last_part = Instant::now();
        self.begun += waiting.since.elapsed();
        let part = waiting.part.take();
        self.waiting = None;
        Poll::Ready(part.map(Ok))
    }
}

impl http_body::Body for RequestBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        self.get_mut().poll_part(context)
    }

    fn is_end_stream(&self) -> bool {
        self.waiting.is_none() && self.body.is_end_stream()
    }
}
