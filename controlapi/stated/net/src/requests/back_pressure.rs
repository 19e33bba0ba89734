//! Stops the body of a request or response while there is no memory for responses.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use stated_grpc::clients::Call;

/// The state of a body's wait for memory.
#[derive(Default)]
pub(super) struct BackPressure(Option<Pin<Box<dyn Future<Output = ()> + Send>>>);

impl BackPressure {
    /// Is ready if a response to this call may be produced now.
    pub(super) fn poll_room(&mut self, call: &Call, context: &mut Context<'_>) -> Poll<()> {
        if !call.clients.has_room_for(&call.client) {
            let room = self.0.get_or_insert_with(|| {
                let call = call.clone();
                Box::pin(async move { call.clients.room_for(&call.client).await })
            });
            ready!(room.as_mut().poll(context));
        }
        self.0 = None;
        Poll::Ready(())
    }
}
