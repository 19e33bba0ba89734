//! Passes requests on to the Docker Engine beside the manager. Each gets a connection of its own, and bodies are streamed.

use std::fmt::Display;
use std::mem;
use std::path::{Path, PathBuf};
use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::StatusCode;
use axum::http::header::HOST;
use axum::response::Response;
use futures_util::FutureExt as _;
use hyper::client::conn::http1;
use hyper::upgrade::{self, Upgraded};
use hyper_util::rt::TokioIo;
use tokio::io::{self, AsyncWriteExt as _};
use tokio::net::UnixStream;
use tokio::time::timeout;

use crate::error::{Error, Result};

/// How long an answer about the cluster waits for the engine's part. The cluster must stay manageable while an engine hangs.
const ANSWER_MAX: Duration = Duration::from_secs(5);
/// Maximum size of that part, in bytes.
const ANSWER_BYTES_MAX: usize = 16 << 20;

/// The socket of an engine.
#[derive(Clone, Debug)]
pub(crate) struct Engine(pub(crate) PathBuf);

impl Engine {
    /// Sends a request as it is. If the engine upgrades the connection, the request's extensions live until that ends.
    pub(crate) async fn pass(&self, mut request: Request) -> Result<Response> {
        let client = upgrade::on(&mut request);
        let extensions = mem::take(request.extensions_mut());
        let stream = UnixStream::connect(&self.0)
            .await
            .map_err(|error| self.failed(&error))?;
        let (mut sender, connection) = http1::handshake(TokioIo::new(stream))
            .await
            .map_err(|error| self.failed(&error))?;
        tokio::spawn(connection.with_upgrades().map(drop).boxed());
        let mut response = sender
            .send_request(request)
            .await
            .map_err(|error| self.failed(&error))?;
        if response.status() == StatusCode::SWITCHING_PROTOCOLS {
            let engine = upgrade::on(&mut response);
            tokio::spawn(
                async move {
                    if let (Ok(client), Ok(engine)) = (client.await, engine.await) {
                        tunnel(client, engine).await;
                    }
                    drop(extensions);
                }
                .boxed(),
            );
        }
        Ok(response.map(Body::new))
    }

    /// Asks for the engine's part of an answer, and fails unless that succeeds in time.
    pub(crate) async fn get(&self, target: &str) -> Result<Response> {
        let request = Request::get(target)
            .header(HOST, "docker")
            .body(Body::empty());
        let request = request.map_err(|error| Error::invalid(error.to_string()))?;
        let response = timeout(ANSWER_MAX, self.pass(request))
            .await
            .map_err(|error| self.failed(&error))??;
        match response.status() {
            StatusCode::OK => Ok(response),
            status => Err(Error::new(
                status,
                format!("the Docker Engine answers {target} with {status}"),
            )),
        }
    }

    /// Like [`Self::get`], and parses the body.
    pub(crate) async fn get_json(&self, target: &str) -> Result<serde_json::Value> {
        let body = to_bytes(self.get(target).await?.into_body(), ANSWER_BYTES_MAX);
        let body = timeout(ANSWER_MAX, body)
            .await
            .map_err(|error| self.failed(&error))?;
        serde_json::from_slice(&body.map_err(|error| self.failed(&error))?)
            .map_err(|error| self.failed(&error))
    }

    fn failed(&self, error: &dyn Display) -> Error {
        let socket = self.0.display();
        Error::new(
            StatusCode::BAD_GATEWAY,
            format!(
                "the Docker Engine at unix://{socket} does not answer: {error}; check that it runs"
            ),
        )
    }
}

/// Returns the ID of the network with this name that only the engine at this socket has. `None` also if the engine does not answer.
///
/// A network of the cluster must not take that name: the engine would find both, and start no container on either.
pub async fn local_network(engine: &Path, name: &str) -> Option<String> {
    let networks = Engine(engine.to_owned()).get_json("/networks").await.ok()?;
    let is_local = |network: &&serde_json::Value| network["Scope"] != "swarm";
    let mut local = networks.as_array()?.iter().filter(is_local);
    let found = local.find(|network| network["Name"] == name)?;
    found["Id"].as_str().map(str::to_owned)
}

/// Copies both directions until the engine's output ends. The end of the input, or an engine that stops reading it, loses no output.
async fn tunnel(client: Upgraded, engine: Upgraded) {
    let (mut from_client, mut to_client) = io::split(TokioIo::new(client));
    let (mut from_engine, mut to_engine) = io::split(TokioIo::new(engine));
    // Each side sees an error as the end of its connection.
    let input = async {
        let _ = io::copy(&mut from_client, &mut to_engine).await;
        let _ = to_engine.shutdown().await;
        // Closing a socket with unread input would reset the client's end.
        let _ = io::copy(&mut from_client, &mut io::sink()).await;
        std::future::pending::<()>().await;
    };
    tokio::select! {
        _ = io::copy(&mut from_engine, &mut to_client) => {}
        () = input => {}
    }
}
