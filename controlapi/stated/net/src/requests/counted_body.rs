//! Limits the memory that requests take once they are decoded: that of each message, and that of all requests together.
//!
//! The server decodes a request of one message when its body ends. So that end waits until there is memory. A request that has this memory
//! needs nothing more from its client.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use http_body::Frame;
use tokio::sync::{AcquireError, OwnedSemaphorePermit, Semaphore};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Bytes;

use super::decoded_size::{DecodedSize, ENTRY_BYTES};
use super::request_body::HeldMemory;
use crate::limits::Limits;

/// Maximum number of entries in a request, as on Docker's socket. A service with all 16,384 ports needs an eighth.
const ENTRIES_MAX: usize = 1 << 17;
/// The same for a message of a stream. These never wait for memory. An engine sends one line of a log in each.
const STREAM_ENTRIES_MAX: usize = 1 << 13;
/// Requests up to this number of entries never wait for memory.
const SMALL_ENTRIES_MAX: usize = 128;

/// The memory for the entries of all decoded requests. Clones share it.
#[derive(Clone, Debug)]
pub(super) struct DecodeMemory {
    entries: Arc<Semaphore>,
    all: u32,
}

impl DecodeMemory {
    pub(super) fn new(limits: &Limits) -> Self {
        let all = ((limits.receive_mib_max as usize) << 20) / ENTRY_BYTES;
        Self {
            entries: Arc::new(Semaphore::new(all)),
            all: u32::try_from(all).unwrap_or(u32::MAX),
        }
    }
}

/// The body of a request. Fails before it delivers the part that gives a message too many entries.
pub(super) struct CountedBody {
    body: Body,
    size: DecodedSize,
    entries_max: usize,
    /// `None` for a stream, and once the request has asked for memory.
    memory: Option<DecodeMemory>,
    waiting: Option<BoxFuture<'static, Result<OwnedSemaphorePermit, AcquireError>>>,
    held: HeldMemory,
}

impl CountedBody {
    /// Returns the body of a request of one message, which adds its memory to `held`.
    pub(super) fn single(
        body: Body,
        size: DecodedSize,
        memory: DecodeMemory,
        held: HeldMemory,
    ) -> Self {
        Self {
            body,
            size,
            entries_max: ENTRIES_MAX,
            memory: Some(memory),
            waiting: None,
            held,
        }
    }

    pub(super) fn stream(body: Body, size: DecodedSize) -> Self {
        Self {
            body,
            size,
            entries_max: STREAM_ENTRIES_MAX,
            memory: None,
            waiting: None,
            held: HeldMemory::default(),
        }
    }

    const fn entries(&self) -> usize {
        self.size.bytes().div_ceil(ENTRY_BYTES)
    }
}

impl http_body::Body for CountedBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let this = self.get_mut();
        if this.waiting.is_none() {
            let part = ready!(Pin::new(&mut this.body).poll_frame(context)).transpose()?;
            // Trailers only end the request: gRPC defines none.
            if let Some(data) = part.and_then(|part| part.into_data().ok()) {
                this.size.add(&data);
                if this.entries() > this.entries_max {
                    return Poll::Ready(Some(Err(Status::resource_exhausted(format!(
                        "the lists and maps of the request have more than {} entries; send fewer at a time",
                        this.entries_max
                    )))));
                }
                return Poll::Ready(Some(Ok(Frame::data(data))));
            }
            if let Some(DecodeMemory { entries, all }) = this.memory.take()
                && this.entries() > SMALL_ENTRIES_MAX
            {
                let wanted = u32::try_from(this.entries()).map_or(all, |wanted| wanted.min(all));
                this.waiting = Some(entries.acquire_many_owned(wanted).boxed());
            }
        }
        if let Some(waiting) = &mut this.waiting {
            let permit = ready!(waiting.as_mut().poll(context));
            this.held.add(permit.into_iter().collect());
            (this.waiting, this.body) = (None, Body::empty());
        }
        Poll::Ready(None)
    }
}
