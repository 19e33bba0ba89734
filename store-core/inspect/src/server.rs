//! Serves a router as a task of a service.

use std::io;
use std::net::SocketAddr;

use axum::Router;
use axum::serve::ListenerExt as _;
use store_core::Schema;
use store_service::Service;
use tokio::net::TcpListener;

/// Listens at an address, such as `0.0.0.0:8100`, and serves the routes as the task `http/ADDRESS`. Returns the address, which has the chosen
/// port if you give 0.
///
/// At the shutdown, it accepts no further requests, and answers the accepted ones until the deadline. Streams end only through their
/// `stop_on`. Each connection has `TCP_NODELAY`, without which some events of a stream would wait for 40 ms.
///
/// # Errors
/// If it cannot listen there.
pub async fn serve<S: Schema>(
    service: &mut Service<S>,
    address: &str,
    routes: Router,
) -> io::Result<SocketAddr> {
    let listener = TcpListener::bind(address).await;
    let listener = listener.map_err(|error| {
        io::Error::new(error.kind(), format!("cannot listen at {address}: {error}"))
    })?;
    let address = listener.local_addr()?;
    // The option fails only for a connection that has ended.
    let listener = listener.tap_io(|connection| _ = connection.set_nodelay(true));
    let server = axum::serve(listener, routes).with_graceful_shutdown(service.shutdown().begun());
    service.graceful_task(&format!("http/{address}"), async { Ok(server.await?) });
    tracing::info!("listening at {address}");
    Ok(address)
}
