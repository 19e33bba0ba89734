//! Produces responses only while there is memory for them, and counts their bytes until the client has received them.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use controlapi_rpc::aside;
use http_body::{Frame, SizeHint};
use stated_grpc::clients::{Call, InProgress, ResponsePermits};
use tokio::sync::OwnedSemaphorePermit;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Bytes;

use super::back_pressure::BackPressure;

/// The body of a response. Its request counts as in progress until the client has received everything.
pub(crate) struct ResponseBody {
    body: Body,
    call: Call,
    in_progress: Arc<(Option<OwnedSemaphorePermit>, InProgress)>,
    /// Present until the first poll. That one does not wait: the handler has already produced the message.
    permits: Option<ResponsePermits>,
    back_pressure: BackPressure,
}

impl ResponseBody {
    pub(crate) fn new(
        body: Body,
        call: Call,
        in_progress: (Option<OwnedSemaphorePermit>, InProgress),
    ) -> Self {
        Self {
            body,
            permits: Some(call.take_permits()),
            call,
            in_progress: Arc::new(in_progress),
            back_pressure: BackPressure::default(),
        }
    }
}

impl http_body::Body for ResponseBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let this = self.get_mut();
        let Call {
            clients, client, ..
        } = &this.call;
        let permits = this.permits.take();
        if permits.is_none() {
            ready!(this.back_pressure.poll_room(&this.call, context));
        }
        let body = Pin::new(&mut this.body);
        // Even computing the size of a long list takes milliseconds.
        let is_long = permits.as_ref().is_some_and(ResponsePermits::is_long_work);
        let bytes = if is_long { usize::MAX } else { 0 };
        let part = aside(bytes, || body.poll_frame(context));
        let count = |bytes| clients.count_unread(client, bytes, Arc::clone(&this.in_progress));
        let counted = part.map_ok(|part| part.map_data(count));
        // The client's next long work waits for memory, so it must not begin before this response is counted.
        drop(permits);
        counted
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
