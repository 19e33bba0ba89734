//! Answers connections while a member does not run yet: one message each.

use std::io;
use std::sync::Arc;

use futures_util::FutureExt as _;
use tokio::time::{sleep, timeout};

use crate::member::protocol::frame::{Channel, Frame};
use crate::member::protocol::{ACCEPT_PAUSE, CONNECT_TIMEOUT};
use crate::transport::Transport;

/// Answers every greeting with an error.
pub(crate) async fn refuse_all(transport: &dyn Transport, why: String) -> ! {
    let refusal = move |_| Frame::failed(&io::Error::other(&*why));
    answer_once(transport, Arc::new(refusal)).await
}

/// Answers the first message of each connection by its kind, and closes the connection.
pub(super) async fn answer_once(
    transport: &dyn Transport,
    answer: Arc<dyn Fn(u8) -> Frame + Send + Sync>,
) -> ! {
    loop {
        let Ok(handshake) = transport.accept().await else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let answer = Arc::clone(&answer);
        let answered = async move {
            let mut channel = Channel::new(handshake.await?);
            let (kind, _) = channel.receive().await?;
            channel.send(answer(kind)).await
        };
        tokio::spawn(timeout(CONNECT_TIMEOUT, answered).map(drop).boxed());
    }
}
