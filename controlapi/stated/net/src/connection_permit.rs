//! The right of a connection to be open. Every connection of every listener holds one.

use std::future::poll_fn;
use std::net::IpAddr;
use std::pin::Pin;
use std::task::{Context, Poll};

use stated_grpc::clients::{Client, Clients, InProgress};
use tokio::sync::{OwnedSemaphorePermit, oneshot};

/// One of the connections that a listener may have. Dropping it lets the listener accept another one.
#[derive(Debug)]
pub(super) struct ConnectionPermit {
    /// All clients of the listener.
    pub(super) clients: Clients,
    pub(super) client: Client,
    /// Keeps a connection from being idle although it has no requests.
    pub(super) busy: Option<InProgress>,
    /// Gets a message when the connection must close to make room for other clients.
    close: Option<oneshot::Receiver<()>>,
    /// Whether the message has arrived.
    is_lost: bool,
    _permit: OwnedSemaphorePermit,
}

impl ConnectionPermit {
    pub(super) fn new(
        clients: &Clients,
        address: Option<IpAddr>,
        permit: OwnedSemaphorePermit,
    ) -> Self {
        let (client, close) = clients.add();
        client.set_address(address);
        Self {
            clients: clients.clone(),
            client,
            busy: None,
            close: Some(close),
            is_lost: false,
            _permit: permit,
        }
    }

    /// Ready once the server needs the permit or its memory for other clients. The connection must then close.
    pub(super) fn poll_lost(&mut self, context: &mut Context<'_>) -> Poll<()> {
        if let Some(close) = &mut self.close
            && let Poll::Ready(requested) = Pin::new(close).poll(context)
        {
            self.close = None;
            // An error means that the server has stopped accepting clients, so the connection can stay open.
            self.is_lost = requested.is_ok();
        }
        if self.is_lost {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    }

    /// Runs work on the connection. Returns `None` if the permit is lost first.
    pub(super) async fn while_kept<T>(&mut self, work: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            done = work => Some(done),
            () = poll_fn(|context| self.poll_lost(context)) => None,
        }
    }
}
