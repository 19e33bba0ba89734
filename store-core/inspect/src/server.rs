//! Serves a router as a task of a service.

use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::task::Poll;

use axum::Router;
use axum::extract::Request;
use axum::middleware::{Next, from_fn};
use axum::response::{IntoResponse as _, Response};
use futures_util::FutureExt as _;
use store_core::internal::catch_no_state;
use store_core::{ProblemKind, Schema};
use store_service::Service;
use tokio::net::{TcpListener, lookup_host};

use crate::error::{HttpError, negotiate, wants_json};
use crate::listener::{Room, listen};

/// Listens at an address, such as `[::]:8100`, and serves the routes as the task `http/ADDRESS`. Returns the address, which has the chosen
/// port if you give 0. `[::]` includes IPv4, and also works on a machine without IPv6.
///
/// While the member has no state, a handler ends at its first query of the store, and its request gets status 503. Probes and metrics work
/// meanwhile.
///
/// At the shutdown, it accepts no further requests, and answers the accepted ones until the deadline. Streams end only through their
/// `stop_on`. Each connection has `TCP_NODELAY`, without which some events of a stream would wait for 40 ms.
///
/// It raises the process's limit on open files to the hard limit, and all listeners together give their clients three quarters of those
/// files. Further requests get status 503, which is the [problem](store_core::Store::health) `too_many_connections`. Paths that end with
/// `/healthz`, `/readyz` or `/metrics` still work then. A connection ends after two minutes without a request, or without a further byte of
/// one. An idle stream stays.
///
/// # Errors
/// If it cannot listen there.
pub async fn serve<S: Schema>(
    service: &mut Service<S>,
    address: &str,
    routes: Router,
) -> io::Result<SocketAddr> {
    let listener = bind(address).await.map_err(|error| {
        io::Error::new(error.kind(), format!("cannot listen at {address}: {error}"))
    })?;
    let address = listener.local_addr()?;
    // A member that has a state keeps one.
    let routes = match service.store().try_view() {
        Ok(_) => routes,
        Err(_) => routes.layer(from_fn(unless_without_state)),
    };
    let reporter = service.store().reporter_of(ProblemKind::TooManyConnections);
    let shutdown = service.shutdown().clone();
    let server = listen(listener, routes, Room::of_process(), reporter, shutdown);
    service.early_task(&format!("http/{address}"), server.map(Ok));
    tracing::info!("listening at {address}");
    Ok(address)
}

/// Listens at the first address of a name that works.
async fn bind(name: &str) -> io::Result<TcpListener> {
    let mut listener = Err(io::ErrorKind::AddrNotAvailable.into());
    for address in lookup_host(name).await? {
        listener = listener.or_else(|_| proposer::internal::listen::listen(address));
    }
    TcpListener::from_std(listener?)
}

async fn unless_without_state(request: Request, next: Next) -> Response {
    let wants_json = wants_json(request.headers());
    let mut answer = pin!(next.run(request));
    poll_fn(|context| {
        catch_no_state(|| answer.as_mut().poll(context)).unwrap_or_else(|no_state| {
            Poll::Ready(negotiate(
                HttpError::from(no_state).into_response(),
                wants_json,
            ))
        })
    })
    .await
}
