//! Serves a TCP port that needs no certificate: for metrics, for the page, or for gossip.
//!
//! Its connections are pending in the sense of `clients/admission.rs`, so new ones replace them. They also end after a timeout. Neither
//! applies once the port trusts the client.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, StreamExt as _};
use stated_grpc::clients::{Capacity, Class, Client, Clients};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::incoming::{first_byte, incoming_tcp};
use super::open_files::open_port_connections;

/// Time for the request and the response of a client that is not trusted.
const VISIT_MAX: Duration = Duration::from_secs(10);

/// The client of one connection.
#[derive(Clone)]
pub(super) struct Visitor(Clients, Client);

impl Visitor {
    /// Lets the connection stay, unless trusted clients have half of the port's connections.
    pub(super) fn trust(&self) {
        self.0.admit(&self.1, Class::Manager);
    }
}

/// Handles a connection whose first byte has arrived.
pub(super) type Visit = dyn Fn(TcpStream, Visitor) -> BoxFuture<'static, ()> + Send + Sync;

/// Accepts connections until the future is dropped, which also closes them. `name` names the port in warnings.
pub(super) async fn serve(listener: TcpListener, name: &'static str, visit: Arc<Visit>) {
    let capacity = Capacity {
        workers_max: 0,
        spare: open_port_connections() / 2,
    };
    let mut accepted = incoming_tcp(listener, name, 0, capacity);
    let mut connections = JoinSet::new();
    while let Some((stream, mut permit)) = accepted.next().await {
        let (client, visit) = (permit.client.clone(), Arc::clone(&visit));
        let visitor = Visitor(permit.clients.clone(), client.clone());
        let serving = async move {
            first_byte(&stream, &client).await;
            let _busy = client.begin();
            visit(stream, visitor).await;
        };
        let client = permit.client.clone();
        let timeout = async move {
            sleep(VISIT_MAX).await;
            if client.is_admitted() {
                pending::<()>().await;
            }
        };
        connections.spawn(
            async move {
                tokio::select! {
                    _ = permit.while_kept(serving) => {}
                    () = timeout => {}
                }
            }
            .boxed(),
        );
        while connections.try_join_next().is_some() {}
    }
}
