//! A client for the Docker Engine on a manager's machine. `keeper.rs` looks after that engine, and `diagnosis.rs` finds out what it needs.
//!
//! The manager does not depend on the engine: once the cluster exists, an engine that does not answer is only a warning.
//!
//! Advice to leave a swarm always names the engine's own socket. At the manager's socket, the same command would end the cluster.

mod connection;
mod diagnosis;
mod keeper;

use std::collections::BTreeSet;
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use controlapi_rpc::SocketAddress;
use hyper::Method;
use hyper::client::conn::http1::SendRequest;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::sync::Mutex;

pub use self::keeper::{Keeper, worker_token};
use super::addresses::{Advertised, is_name};

/// Timeouts for a question and for a join. The engine itself waits 20 seconds for the latter.
const INFO_MAX: Duration = Duration::from_secs(10);
const JOIN_MAX: Duration = Duration::from_secs(30);
/// Timeout for leaving a swarm. The engine first stops the containers of its tasks.
const LEAVE_MAX: Duration = Duration::from_mins(2);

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
        "the Docker Engine at {0} is part of another swarm, or a restore has removed its node; take that swarm over with `stated import` on its manager if that is Docker's own, restore its backup first if its managers are lost, or start without --engine. To make it a node of this cluster, {rejoin}",
        rejoin = Rejoin(.0)
    )]
    OtherSwarm(SocketAddress),
    /// It has left the cluster, or its node was removed.
    #[error(
        "the Docker Engine at {0} is no longer a node of this cluster, and runs none of its tasks. If it has left the swarm, restart this server to join it again. If its node was removed, as by a restore, {rejoin}",
        rejoin = Rejoin(.0)
    )]
    Gone(SocketAddress),
    /// It has begun to join a swarm, but is no node.
    #[error(
        "the Docker Engine at {socket} is no node yet, and its swarm state is {state:?}: {cause:?}. If that lasts, and it should be a node of this cluster, {rejoin}",
        rejoin = Rejoin(.socket)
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
    /// It has an option with which it joins no swarm.
    #[error(
        "the Docker Engine at {0} cannot join a swarm, because it has the option `live-restore`; remove that from its daemon.json and restart it, or start without --engine"
    )]
    LiveRestore(SocketAddress),
}

/// The advice that makes the engine at a socket join again, and what that costs.
pub struct Rejoin<'a>(pub &'a SocketAddress);

impl fmt::Display for Rejoin<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "run `docker -H {} swarm leave` until it succeeds, and restart this server. That ends the containers of its tasks. Stop its other containers before, and start them afterwards, or they lose their overlay networks and their DNS names",
            self.0
        )
    }
}

/// The engine on this machine.
pub struct Engine {
    socket: SocketAddress,
    /// The connection for all requests, after [`Self::hold`]. Otherwise, each request has its own.
    held: Mutex<Option<SendRequest<String>>>,
}

/// The options with which the engine joins. It keeps them until it leaves.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinOptions {
    pub data_path: Option<String>,
    pub availability: Option<String>,
}

/// What an engine says about itself.
#[derive(Clone, PartialEq, Eq)]
struct Info {
    swarm: Swarm,
    /// Whether it still waits for its first session.
    is_pending: bool,
    has_live_restore: bool,
    hostname: String,
    /// The address that it gives to other engines.
    address: Option<IpAddr>,
    /// The addresses at which it looks for managers, sorted.
    managers: Vec<String>,
    /// Where it keeps its data.
    root: Option<PathBuf>,
}

/// The part of an engine in a swarm.
#[derive(Clone, PartialEq, Eq)]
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
    pub fn new(socket: SocketAddress) -> Self {
        let held = Mutex::default();
        Self { socket, held }
    }

    /// Fails for an engine that cannot become a node, before the server changes anything.
    ///
    /// `nodes` are the IDs in the state with which the server bootstraps a cluster, as after a restore. It is `None` for a join.
    pub async fn check(&self, nodes: Option<&[String]>) -> Result<(), EngineError> {
        let may_be_node = nodes.is_none_or(|nodes| !nodes.is_empty());
        let swarm = self.info().await.and_then(|info| match info.swarm {
            Swarm::None if info.has_live_restore => {
                Err(EngineError::LiveRestore(self.socket.clone()))
            }
            swarm => Ok(swarm),
        });
        match swarm {
            Ok(Swarm::None) => Ok(()),
            Ok(Swarm::Worker(id)) if nodes.is_none_or(|nodes| nodes.contains(&id)) => Ok(()),
            Ok(Swarm::Worker(_) | Swarm::Manager) => {
                Err(EngineError::OtherSwarm(self.socket.clone()))
            }
            Ok(Swarm::Joining(_)) if may_be_node => Ok(()),
            // The other nodes must not wait for this engine.
            Err(_) if may_be_node && nodes.is_some() => Ok(()),
            Ok(Swarm::Joining(error)) | Err(error) => Err(error),
        }
    }

    pub async fn swarm(&self) -> Result<Swarm, EngineError> {
        Ok(self.info().await?.swarm)
    }

    async fn info(&self) -> Result<Info, EngineError> {
        let info = self.get("/info").await?;
        let swarm = &info["Swarm"];
        let text = |value: &Value| {
            value
                .as_str()
                .filter(|text| !text.is_empty())
                .map(str::to_owned)
        };
        let state = text(&swarm["LocalNodeState"]);
        let state = state.ok_or_else(|| self.failed("its answer says nothing about swarms"))?;
        let managers = swarm["RemoteManagers"].as_array().into_iter().flatten();
        let managers: BTreeSet<_> = managers.filter_map(|peer| text(&peer["Addr"])).collect();
        Ok(Info {
            is_pending: state == "pending",
            has_live_restore: info["LiveRestoreEnabled"] == true,
            swarm: match &*state {
                "inactive" => Swarm::None,
                _ if state == "locked" || swarm["ControlAvailable"] == true => Swarm::Manager,
                _ if let Some(id) = text(&swarm["NodeID"]) => Swarm::Worker(id),
                _ => Swarm::Joining(EngineError::NoNode {
                    socket: self.socket.clone(),
                    state,
                    cause: text(&swarm["Error"])
                        .unwrap_or_else(|| "it reports no error".to_owned()),
                }),
            },
            hostname: text(&info["Name"]).unwrap_or_default(),
            address: text(&swarm["NodeAddr"]).and_then(|address| address.parse().ok()),
            managers: managers.into_iter().collect(),
            root: text(&info["DockerRootDir"]).map(PathBuf::from),
        })
    }

    /// Whether a container would suffer if the engine left its swarm. The containers of tasks count only if `with_tasks`.
    ///
    /// Leaving disconnects overlay networks, and erases the DNS names on all networks. The predefined networks have no such names.
    async fn is_needed(&self, with_tasks: bool) -> Result<bool, EngineError> {
        let containers = self.get("/containers/json?all=1").await?;
        let containers = containers.as_array();
        for container in containers.ok_or_else(|| self.failed("it lists no containers"))? {
            let has_ended = matches!(
                container["State"].as_str(),
                Some("created" | "exited" | "dead")
            );
            let networks = container["NetworkSettings"]["Networks"].as_object();
            let is_predefined = |name: &String| ["bridge", "host", "none"].contains(&&**name);
            let suffers = if container["Labels"]["com.docker.swarm.task"].is_string() {
                with_tasks && !has_ended
            } else if networks.is_some_and(|all| all.keys().all(is_predefined)) {
                false
            } else if has_ended && let Some(id) = container["Id"].as_str() {
                // It may have failed to start only because the engine has no session, and would not be started again.
                let details = self.get(&format!("/containers/{id}/json")).await?;
                !matches!(
                    details["HostConfig"]["RestartPolicy"]["Name"].as_str(),
                    Some("" | "no")
                )
            } else {
                true
            };
            if suffers {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Lets the engine join the manager on its machine, with a token of that cluster.
    pub async fn join_own(
        &self,
        manager: &Advertised,
        token: &str,
        options: &JoinOptions,
    ) -> Result<(), EngineError> {
        if is_name(&manager.address)
            && manager.own.is_loopback()
            && manager.listen.ip().is_unspecified()
        {
            return Err(EngineError::Loopback(manager.address.clone()));
        }
        // Not loopback: the engine takes the source of its route there for its own end of encrypted networks.
        let remote = SocketAddr::new(manager.own, manager.listen.port()).to_string();
        let advertise = fixed_address(&manager.address, manager.is_detected);
        self.join(&remote, token, None, advertise, options).await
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
}

/// Returns the address that a manager's engine advertises for good. Without one, the engine detects its address at each start.
pub fn fixed_address(advertised: &str, is_detected: bool) -> Option<&str> {
    Some(advertised).filter(|address| !is_detected && !is_name(address))
}
