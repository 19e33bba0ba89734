//! The Docker Engine on a manager's machine: lets it join, and claims it (`pairs.rs`).
//!
//! An engine leaves a swarm only at a user's request, because that deletes its containers. The manager does not depend on the engine: once
//! the cluster exists, an engine that does not answer is only a warning.

use std::error::Error;
use std::net::SocketAddr;
use std::time::Duration;

use control_core::plumbing::{cluster_object, is_revoked};
use control_rpc::SocketAddress;
use futures_util::FutureExt as _;
use http_body_util::{BodyExt as _, Limited};
use hyper::client::conn::http1::handshake;
use hyper::header::{CONNECTION, CONTENT_TYPE, HOST};
use hyper::{Method, Request};
use hyper_util::rt::TokioIo;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use store_core::{Read as _, Store};
use store_objects::wire::Node;
use store_objects::{Id, Orchestration};
use tokio::net::UnixStream;
use tokio::time::{sleep, timeout};

use super::Manager;
use super::addresses::{ELSEWHERE, is_name, resolve, source_towards};
use super::pairs::Claim;
use super::socket_mounts::socket_id;

/// Timeouts for a question and for a join. The engine itself waits 20 seconds for the latter.
const INFO_MAX: Duration = Duration::from_secs(10);
const JOIN_MAX: Duration = Duration::from_secs(30);
/// Timeout for leaving a swarm. The engine first stops the containers of its tasks.
const LEAVE_MAX: Duration = Duration::from_mins(2);
/// Maximum size of an answer, in bytes. Real ones have a few thousand.
const ANSWER_BYTES_MAX: usize = 1 << 20;
/// Pause between two looks at the engine: until it is paired, and afterwards.
const RETRY_AFTER: Duration = Duration::from_secs(1);
const CHECK_EVERY: Duration = Duration::from_secs(15);

/// Why the engine of `--engine` cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum EngineError {
    /// It does not answer.
    #[error(
        "cannot use the Docker Engine at {socket}: {cause}; check that it runs and that this user may use it, or correct --engine"
    )]
    Request {
        /// Its socket.
        socket: SocketAddress,
        /// What went wrong.
        cause: String,
    },
    /// It refuses a request.
    #[error("the Docker Engine at {socket} refuses {path}: {message}")]
    Refused {
        /// Its socket.
        socket: SocketAddress,
        /// The path of the request.
        path: String,
        /// The HTTP status of its answer.
        status: u16,
        /// The text of its answer.
        message: String,
    },
    /// It belongs to another cluster.
    #[error(
        "the Docker Engine at {0} is part of another swarm, and was left alone with its containers; take that swarm over with `stated import` on its manager, restore its backup first if its managers are lost, or start without --engine. If a restore has removed its node, see \"Backup\" in docs/operating.md"
    )]
    OtherSwarm(SocketAddress),
    /// It has left the cluster, or its node was removed.
    #[error(
        "the Docker Engine at {0} is no longer a node of this cluster; to join it again, run `docker swarm leave` and restart this server"
    )]
    Gone(SocketAddress),
    /// It has begun to join a swarm, but is no node.
    #[error(
        "the Docker Engine at {socket} is no node yet, and its swarm state is {state:?}: {cause:?}; if that lasts, run `docker swarm leave --force` on it"
    )]
    NoNode {
        /// Its socket.
        socket: SocketAddress,
        /// Its `LocalNodeState`, such as `pending` or `error`.
        state: String,
        /// The error that it reports.
        cause: String,
    },
    /// It would tell other engines to reach it at a loopback address.
    #[error(
        "the Docker Engine of this machine cannot join: {0} resolves to a loopback address here, and the machine has no default route; correct /etc/hosts, or give --listen-remote the IP address that other machines reach"
    )]
    Loopback(String),
}

/// The engine on this machine.
pub struct Engine(pub SocketAddress);

/// The options with which the engine joins. It keeps them until it leaves.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinOptions {
    pub data_path: Option<String>,
    pub availability: Option<String>,
}

/// What an engine says about itself.
pub enum Swarm {
    None,
    /// It is a worker with this node id.
    Worker(String),
    /// It is joining, or has failed to.
    Joining(EngineError),
    /// It manages a swarm, which cannot be this cluster.
    Manager,
}

impl Engine {
    /// Fails for an engine that cannot become a node, before the server changes anything.
    ///
    /// `nodes` are the IDs in the state with which the server founds a cluster, as after a restore. It is `None` if the server joins one.
    pub async fn check(&self, nodes: Option<&[String]>) -> Result<(), EngineError> {
        let may_be_node = nodes.is_none_or(|nodes| !nodes.is_empty());
        match self.swarm().await {
            Ok(Swarm::None) => Ok(()),
            Ok(Swarm::Worker(id)) if nodes.is_none_or(|nodes| nodes.contains(&id)) => Ok(()),
            Ok(Swarm::Worker(_) | Swarm::Manager) => Err(EngineError::OtherSwarm(self.0.clone())),
            Ok(Swarm::Joining(_)) if may_be_node => Ok(()),
            // The other nodes must not wait for this engine.
            Err(_) if may_be_node && nodes.is_some() => Ok(()),
            Ok(Swarm::Joining(error)) | Err(error) => Err(error),
        }
    }

    /// Lets the engine join, and keeps the manager's claim up to date. Returns only if the engine turns out to be in another swarm.
    ///
    /// `listen` is the address that the remote port is bound to. With `tolerates_stranger`, an unknown worker only causes a warning.
    pub async fn pair(
        &self,
        store: &Store<Orchestration>,
        manager: &Manager,
        listen: SocketAddr,
        docker_socket: Option<String>,
        options: &JoinOptions,
        tolerates_stranger: bool,
    ) -> EngineError {
        let socket_id = docker_socket.as_deref().map(socket_id).unwrap_or_default();
        let (mut was_paired, mut last) = (false, Ok(None));
        loop {
            manager.demotion().absent().await;
            let node = self.node(store, manager, listen, was_paired, options).await;
            let is_fatal = async || {
                !was_paired
                    && (!tolerates_stranger || matches!(self.swarm().await, Ok(Swarm::Manager)))
            };
            match &node {
                _ if node == last => {}
                Ok(None) => {}
                Ok(Some(node)) => {
                    tracing::info!(node, "the engine of this machine runs tasks");
                    manager.claim(&Claim::Engine {
                        node: node.clone(),
                        docker_socket: docker_socket.clone(),
                        socket_id: socket_id.clone(),
                    });
                    was_paired = true;
                }
                Err(error @ EngineError::OtherSwarm(_)) if is_fatal().await => {
                    return error.clone();
                }
                Err(error) => tracing::warn!("{error}"),
            }
            last = node;
            sleep(if was_paired { CHECK_EVERY } else { RETRY_AFTER }).await;
        }
    }

    /// Returns the id of the engine's node, if it is known yet. An engine that an operator has taken out stays out.
    async fn node(
        &self,
        store: &Store<Orchestration>,
        manager: &Manager,
        listen: SocketAddr,
        was_paired: bool,
        options: &JoinOptions,
    ) -> Result<Option<String>, EngineError> {
        let mut swarm = self.swarm().await?;
        if matches!(swarm, Swarm::None) && !was_paired {
            self.join_own(store, manager, listen, options).await?;
            swarm = self.swarm().await?;
        }
        let id = match swarm {
            Swarm::None => return Err(EngineError::Gone(self.0.clone())),
            Swarm::Manager => return Err(EngineError::OtherSwarm(self.0.clone())),
            Swarm::Joining(error) => return Err(error),
            Swarm::Worker(id) => id,
        };
        // An old state may lack the node.
        let Ok(view) = store.view_latest().await else {
            return Ok(None);
        };
        if view.get::<Node>(Id::new(&id)).is_some() {
            Ok(Some(id))
        } else if is_revoked(&view, &id) {
            Err(EngineError::Gone(self.0.clone()))
        } else {
            Err(EngineError::OtherSwarm(self.0.clone()))
        }
    }

    pub async fn swarm(&self) -> Result<Swarm, EngineError> {
        let info = self
            .call(Method::GET, "/info", String::new(), INFO_MAX)
            .await?;
        let swarm = &info["Swarm"];
        let text = |field| swarm[field].as_str().filter(|text| !text.is_empty());
        Ok(match swarm["LocalNodeState"].as_str() {
            None => return Err(self.failed("its answer says nothing about swarms")),
            Some("inactive") => Swarm::None,
            Some(state) if state == "locked" || swarm["ControlAvailable"] == true => Swarm::Manager,
            Some(_) if let Some(id) = text("NodeID") => Swarm::Worker(id.to_owned()),
            Some(state) => Swarm::Joining(EngineError::NoNode {
                socket: self.0.clone(),
                state: state.to_owned(),
                cause: text("Error").unwrap_or("it reports no error").to_owned(),
            }),
        })
    }

    /// Lets the engine join the cluster of the manager on its machine.
    pub async fn join_own(
        &self,
        store: &Store<Orchestration>,
        manager: &Manager,
        listen: SocketAddr,
        options: &JoinOptions,
    ) -> Result<(), EngineError> {
        let tokens = cluster_object(&store.view())
            .ok()
            .and_then(|cluster| cluster.root_ca.as_ref()?.join_tokens.clone());
        let address = manager
            .cluster()
            .member()
            .map_or("", |member| &member.address);
        let address = without_loopback(address, listen).await?;
        let token = tokens.unwrap_or_default().worker;
        self.join(&address, &token, None, without_name(&address), options)
            .await
    }

    /// Lets the engine join the manager at `remote`.
    pub async fn join(
        &self,
        remote: &str,
        token: &str,
        listen: Option<&str>,
        advertise: Option<&str>,
        options: &JoinOptions,
    ) -> Result<(), EngineError> {
        let request = json!({
            // Required, although a worker does not listen.
            "ListenAddr": listen.unwrap_or("0.0.0.0:2377"),
            "AdvertiseAddr": advertise.unwrap_or_default(),
            "DataPathAddr": options.data_path.as_deref().unwrap_or_default(),
            "Availability": options.availability.as_deref().unwrap_or_default(),
            "RemoteAddrs": [remote],
            "JoinToken": token,
        });
        self.call(Method::POST, "/swarm/join", request.to_string(), JOIN_MAX)
            .await
            .map(drop)
    }

    /// Makes a worker leave its swarm.
    pub async fn leave(&self) -> Result<(), EngineError> {
        self.call(
            Method::POST,
            "/swarm/leave?force=true",
            String::new(),
            LEAVE_MAX,
        )
        .await
        .map(drop)
    }

    async fn call(
        &self,
        method: Method,
        path: &str,
        body: String,
        limit: Duration,
    ) -> Result<Value, EngineError> {
        let call = async {
            let request = Request::builder()
                .method(method)
                .uri(path)
                .header(HOST, "docker")
                .header(CONNECTION, "close");
            let request = request
                .header(CONTENT_TYPE, "application/json")
                .body(body)?;
            let (mut sender, connection) =
                handshake(TokioIo::new(UnixStream::connect(self.0.path()).await?)).await?;
            tokio::spawn(connection.map(drop).boxed());
            let (head, body) = sender.send_request(request).await?.into_parts();
            let body = Limited::new(body, ANSWER_BYTES_MAX)
                .collect()
                .await?
                .to_bytes();
            let answer: Value = serde_json::from_slice(&body).unwrap_or_default();
            Ok::<_, Box<dyn Error + Send + Sync>>((head.status, answer))
        };
        let answer = timeout(limit, call)
            .await
            .map_err(|_| self.failed("it does not answer"))?;
        let (status, answer) = answer.map_err(|error| self.failed(&error.to_string()))?;
        if !status.is_success() {
            return Err(EngineError::Refused {
                socket: self.0.clone(),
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

    fn failed(&self, cause: &str) -> EngineError {
        EngineError::Request {
            socket: self.0.clone(),
            cause: cause.to_owned(),
        }
    }
}

/// Returns the address that a manager's engine advertises. In place of a name, it takes the address from which it reaches the cluster.
pub fn without_name(advertised: &str) -> Option<&str> {
    Some(advertised).filter(|address| !is_name(address))
}

/// Returns the manager's address for its engine. That is the advertised one, unless it is a name that resolves to loopback here, although
/// other machines can reach the manager.
async fn without_loopback(advertised: &str, listen: SocketAddr) -> Result<String, EngineError> {
    let is_misleading = is_name(advertised)
        && !listen.ip().is_loopback()
        && resolve(advertised)
            .await
            .is_some_and(|found| found.ip().is_loopback());
    if !is_misleading {
        return Ok(advertised.to_owned());
    }
    let ip = Some(listen.ip()).filter(|ip| !ip.is_unspecified());
    let ip = ip.or_else(|| source_towards(ELSEWHERE));
    let ip = ip.ok_or_else(|| EngineError::Loopback(advertised.to_owned()))?;
    Ok(SocketAddr::new(ip, listen.port()).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Regression: on Debian, the engine told all others to reach it at 127.0.0.1.
    #[tokio::test]
    async fn a_name_that_resolves_to_loopback_is_replaced() {
        for (advertised, listen, expected) in [
            ("localhost:1", "10.1.2.3:2377", "10.1.2.3:2377"),
            ("localhost:1", "127.0.0.1:2377", "localhost:1"),
            ("127.0.0.1:1", "10.1.2.3:2377", "127.0.0.1:1"),
        ] {
            let address = without_loopback(advertised, listen.parse().unwrap()).await;
            assert_eq!(address.unwrap(), expected);
        }
    }
}
