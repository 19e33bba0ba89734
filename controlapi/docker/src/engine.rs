//! Passes requests on to the Docker Engine beside the manager. Each gets a connection of its own, and bodies are streamed.

use std::fmt::Display;
use std::mem;
use std::path::{Path, PathBuf};
use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::header::{CONNECTION, EXPECT, HOST};
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode};
use axum::response::Response;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use hyper::client::conn::http1;
use hyper::upgrade;
use hyper_util::rt::TokioIo;
use tokio::io::AsyncWriteExt as _;
use tokio::net::UnixStream;
use tokio::time::timeout;

use crate::error::{Error, Result};
use crate::path::ApiVersion;
use crate::raw_stream::{RawStream, tunnel};

/// How long an answer about the cluster waits for the engine's part. The cluster must stay manageable while an engine hangs.
const ANSWER_MAX: Duration = Duration::from_secs(5);
/// Maximum size of that part, in bytes.
const ANSWER_BYTES_MAX: usize = 16 << 20;

/// An engine, as one client needs it.
#[derive(Clone, Debug)]
pub(crate) struct Engine {
    pub(crate) socket: PathBuf,
    /// The client's version of the API.
    pub(crate) version: ApiVersion,
}

impl Engine {
    /// Sends a request as it is. If the engine upgrades the connection, the request's extensions live until that ends.
    pub(crate) async fn pass(&self, mut request: Request) -> Result<Response> {
        let client = upgrade::on(&mut request);
        let extensions = mem::take(request.extensions_mut());
        let stream = self.connect().await?;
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
                        tunnel(&[], TokioIo::new(client), TokioIo::new(engine)).await;
                    }
                    drop(extensions);
                }
                .boxed(),
            );
        }
        Ok(response.map(Body::new))
    }

    /// Sends a request whose response the client reads directly. The engine closes the connection afterwards, so that no request about
    /// the swarm can follow.
    pub(crate) async fn open_raw(&self, mut head: Parts, body: &[u8]) -> Result<RawStream> {
        head.headers
            .insert(CONNECTION, HeaderValue::from_static("close"));
        head.headers.remove(EXPECT);
        let mut request =
            format!("{} {} {:?}\r\n", head.method, head.uri, head.version).into_bytes();
        for (name, value) in &head.headers {
            request.extend([name.as_str().as_bytes(), b": ", value.as_bytes(), b"\r\n"].concat());
        }
        request.extend([b"\r\n", body].concat());
        let mut engine = self.connect().await?;
        let sent = engine.write_all(&request).await;
        sent.map_err(|error| self.failed(&error))?;
        Ok(RawStream {
            engine,
            extensions: head.extensions,
        })
    }

    /// Asks for the engine's part of an answer: in the client's version of the API, or else in the closest one that the engine has.
    pub(crate) async fn get(&self, target: &str) -> Result<Response> {
        let refusal = match self
            .get_exactly(&format!("/v{}{target}", self.version))
            .await
        {
            Err(error) if error.status() == StatusCode::BAD_REQUEST => error,
            answer => return answer,
        };
        let versions = self.json(self.get_exactly("/version").await?).await?;
        let limit = |name: &str| {
            versions[name]
                .as_str()
                .and_then(ApiVersion::parse)
                .unwrap_or(self.version)
        };
        match self
            .version
            .max(limit("MinAPIVersion"))
            .min(limit("ApiVersion"))
        {
            closest if closest == self.version => Err(refusal),
            closest => self.get_exactly(&format!("/v{closest}{target}")).await,
        }
    }

    /// Asks for a target as it is, and fails unless that succeeds in time.
    pub(crate) async fn get_exactly(&self, target: &str) -> Result<Response> {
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
        self.json(self.get(target).await?).await
    }

    async fn json(&self, response: Response) -> Result<serde_json::Value> {
        let body = to_bytes(response.into_body(), ANSWER_BYTES_MAX);
        let body = timeout(ANSWER_MAX, body)
            .await
            .map_err(|error| self.failed(&error))?;
        serde_json::from_slice(&body.map_err(|error| self.failed(&error))?)
            .map_err(|error| self.failed(&error))
    }

    async fn connect(&self) -> Result<UnixStream> {
        let stream = UnixStream::connect(&self.socket).await;
        stream.map_err(|error| self.failed(&error))
    }

    fn failed(&self, error: &dyn Display) -> Error {
        let socket = self.socket.display();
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
    find_local_network(engine, name).await
}

/// Returns a box, so that the caller's crate does not compile the HTTP client again.
#[inline(never)]
fn find_local_network<'a>(engine: &'a Path, name: &'a str) -> BoxFuture<'a, Option<String>> {
    Box::pin(async move {
        let engine = Engine {
            socket: engine.to_owned(),
            version: ApiVersion::NEWEST,
        };
        let networks = engine
            .json(engine.get_exactly("/networks").await.ok()?)
            .await
            .ok()?;
        let is_local = |network: &&serde_json::Value| network["Scope"] != "swarm";
        let mut local = networks.as_array()?.iter().filter(is_local);
        let found = local.find(|network| network["Name"] == name)?;
        found["Id"].as_str().map(str::to_owned)
    })
}
