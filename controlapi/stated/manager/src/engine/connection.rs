//! Requests to the engine, and how to tell that it has stopped without calling it.
//!
//! If systemd holds the engine's socket, a new connection starts an engine that an operator has stopped. So the keeper holds one
//! connection. After the engine has closed that, the keeper waits until the engine's files show a start.

use std::error::Error;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::Duration;

use futures_util::FutureExt as _;
use http_body_util::{BodyExt as _, Limited};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::header::{CONTENT_TYPE, HOST};
use hyper::{Method, Request, StatusCode};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio::net::UnixStream;
use tokio::time::timeout;

use super::{Engine, EngineError, INFO_MAX, Info};

/// Maximum size of an answer, in bytes. The list of containers has about 2 kB for each.
const ANSWER_BYTES_MAX: usize = 16 << 20;

/// When the engine's socket and its root directory last changed. An engine changes the directory at each start, and also the socket
/// unless systemd holds that.
pub(super) type Stamp = [Option<(i64, i64)>; 2];

type Failure = Box<dyn Error + Send + Sync>;

impl Engine {
    /// Opens a connection for all further requests, unless one is open. Its end shows that the engine has stopped.
    pub(super) async fn hold(&self) {
        let mut held = self.held.lock().await;
        if held.as_ref().is_none_or(SendRequest::is_closed) {
            let open = async {
                let mut connection = self.connect().await?;
                // A proxy may close the connection after each answer, which then means nothing.
                for _ in 0..2 {
                    exchange(&mut connection, Method::GET, "/_ping", String::new()).await?;
                }
                Ok::<_, Failure>(connection)
            };
            *held = timeout(INFO_MAX, open).await.ok().and_then(Result::ok);
        }
    }

    /// Whether the engine has closed the connection of [`Self::hold`].
    pub(super) async fn has_hung_up(&self) -> bool {
        let held = self.held.lock().await;
        held.as_ref().is_some_and(SendRequest::is_closed)
    }

    pub(super) fn stamp(&self, info: &Info) -> Stamp {
        [Some(self.socket.path()), info.root.as_deref()].map(|path: Option<&Path>| {
            let file = fs::metadata(path?).ok()?;
            Some((file.ctime(), file.ctime_nsec()))
        })
    }

    async fn connect(&self) -> Result<SendRequest<String>, Failure> {
        let stream = UnixStream::connect(self.socket.path()).await?;
        let (sender, connection) = handshake(TokioIo::new(stream)).await?;
        tokio::spawn(connection.map(drop).boxed());
        Ok(sender)
    }

    pub(super) async fn get(&self, path: &str) -> Result<Value, EngineError> {
        self.call(Method::GET, path, String::new(), INFO_MAX).await
    }

    pub(super) async fn call(
        &self,
        method: Method,
        path: &str,
        body: String,
        limit: Duration,
    ) -> Result<Value, EngineError> {
        let mut held = self.held.lock().await;
        let call = async {
            match &mut *held {
                Some(connection) => exchange(connection, method, path, body).await,
                None => exchange(&mut self.connect().await?, method, path, body).await,
            }
        };
        let answer = timeout(limit, call).await;
        let answer = answer.unwrap_or_else(|_| Err("it does not answer".into()));
        // After a timeout or an answer that is too long, this end closes the connection.
        held.take_if(|_| {
            answer
                .as_ref()
                .is_err_and(|error| !error.is::<hyper::Error>())
        });
        let (status, answer) = answer.map_err(|error| self.failed(&error.to_string()))?;
        if !status.is_success() {
            return Err(EngineError::Refused {
                socket: self.socket.clone(),
                path: path.to_owned(),
                status: status.as_u16(),
                message: answer["message"]
                    .as_str()
                    .unwrap_or(status.as_str())
                    .to_owned(),
            });
        }
        Ok(answer)
    }

    pub(super) fn failed(&self, cause: &str) -> EngineError {
        EngineError::Request {
            socket: self.socket.clone(),
            cause: cause.to_owned(),
        }
    }
}

async fn exchange(
    connection: &mut SendRequest<String>,
    method: Method,
    path: &str,
    body: String,
) -> Result<(StatusCode, Value), Failure> {
    let request = Request::builder()
        .method(method)
        .uri(path)
        .header(HOST, "docker")
        .header(CONTENT_TYPE, "application/json")
        .body(body)?;
    connection.ready().await?;
    let (head, body) = connection.send_request(request).await?.into_parts();
    let body = Limited::new(body, ANSWER_BYTES_MAX).collect().await?;
    let answer = serde_json::from_slice(&body.to_bytes()).unwrap_or_default();
    Ok((head.status, answer))
}
