//! `swarm init`, `join` and `leave` as values. They start and stop the manager itself, so the server carries them out, not the control API.

use std::fmt::{self, Display};

use axum::http::StatusCode;
use store_objects::wire::ClusterSpec;
use tokio::sync::oneshot;
use tonic::Status;

use crate::error::{Error, Result};
use crate::json::{FromJson, Value};
use crate::objects::cluster;

/// Maximum number of addresses in a request to join. Each one that does not answer takes seconds.
const REMOTES_MAX: usize = 16;

/// A change of the cluster that this machine belongs to.
#[derive(Debug)]
pub enum Change {
    /// `docker swarm init`.
    Init(Box<Init>),
    /// `docker swarm join`.
    Join(Box<Join>),
    /// `docker swarm leave`.
    Leave {
        /// Whether a manager may leave, too.
        force: bool,
    },
}

/// The options that `init` and `join` share, as the client has written them. `None` if the request leaves an option out.
#[derive(Debug)]
#[non_exhaustive]
pub struct NodeOptions {
    /// `--listen-addr`.
    pub listen: Option<String>,
    /// `--advertise-addr`.
    pub advertise: Option<String>,
    /// `--data-path-addr`.
    pub data_path: Option<String>,
    /// `active`, `pause` or `drain`.
    pub availability: Option<String>,
}

/// The options of `docker swarm init`.
#[derive(Debug)]
#[non_exhaustive]
pub struct Init {
    /// The options for this machine.
    pub node: NodeOptions,
    /// `--force-new-cluster`.
    pub force_new_cluster: bool,
    /// `--default-addr-pool`.
    pub address_pools: Vec<String>,
    /// `--default-addr-pool-mask-length`.
    pub subnet_bits: Option<u32>,
    /// `--data-path-port`.
    pub data_path_port: Option<u32>,
    autolock: bool,
    request: Value,
}

/// The options of `docker swarm join`.
#[derive(Debug)]
#[non_exhaustive]
pub struct Join {
    /// The options for this machine.
    pub node: NodeOptions,
    /// The addresses of managers; at least one.
    pub remotes: Vec<String>,
    /// The token for managers, or the token for workers.
    pub token: String,
}

/// The way back to the client that has asked for a [`Change`].
#[derive(Debug)]
pub struct Reply(pub(crate) oneshot::Sender<Result<String>>);

/// Why a [`Change`] has failed.
#[derive(Debug)]
pub struct ChangeError(Error);

impl Init {
    /// Applies the cluster settings that the request names. Autolock is never turned off, because clients send `false` unasked.
    ///
    /// # Errors
    /// If a setting is invalid or not supported.
    pub fn apply(&self, spec: &mut ClusterSpec) -> std::result::Result<(), ChangeError> {
        let before = spec.encryption_config.unwrap_or_default();
        let applied = self
            .request
            .get_with("Spec", |json| cluster::update(spec, json));
        let after = spec.encryption_config.get_or_insert_default();
        after.auto_lock_managers |= before.auto_lock_managers || self.autolock;
        applied.map_err(ChangeError)
    }

    pub(crate) fn read(request: Value) -> Result<Self> {
        let number = |name| Ok::<_, Error>(Some(request.get(name)?).filter(|number| *number != 0));
        Ok(Self {
            node: NodeOptions::read(&request)?,
            force_new_cluster: request.get("ForceNewCluster")?,
            address_pools: request.get("DefaultAddrPool")?,
            subnet_bits: number("SubnetSize")?,
            data_path_port: number("DataPathPort")?,
            autolock: request.get("AutoLockManagers")?,
            request,
        })
    }
}

impl FromJson for Join {
    fn read(json: &Value) -> Result<Self> {
        let remotes: Vec<String> = json.get("RemoteAddrs")?;
        if !(1..=REMOTES_MAX).contains(&remotes.len()) {
            return Err(Error::invalid(format!(
                "at least 1 RemoteAddr is required to join; name at most {REMOTES_MAX}"
            )));
        }
        Ok(Self {
            node: NodeOptions::read(json)?,
            remotes,
            token: json.get("JoinToken")?,
        })
    }
}

impl FromJson for NodeOptions {
    fn read(json: &Value) -> Result<Self> {
        let text =
            |name| Ok::<_, Error>(Some(json.get::<String>(name)?).filter(|it| !it.is_empty()));
        let availability = text("Availability")?.map(|word| word.to_lowercase());
        if let Some(word) = &availability
            && !["active", "pause", "drain"].contains(&&**word)
        {
            return Err(Error::invalid(format!(
                "invalid Availability: {word:?}; use active, pause or drain"
            )));
        }
        Ok(Self {
            listen: text("ListenAddr")?,
            advertise: text("AdvertiseAddr")?,
            data_path: text("DataPathAddr")?,
            availability,
        })
    }
}

impl Reply {
    /// Answers the client. After `init`, the text is the ID of this machine's node.
    pub fn send(self, outcome: std::result::Result<String, ChangeError>) {
        // Fails if the client has left.
        let _ = self.0.send(outcome.map_err(|error| error.0));
    }

    /// Whether the client has left.
    #[must_use]
    pub fn is_abandoned(&self) -> bool {
        self.0.is_closed()
    }
}

impl ChangeError {
    /// Returns an error with this HTTP status.
    #[must_use]
    pub fn new(status: StatusCode, text: impl Display) -> Self {
        Self(Error::new(status, text.to_string()))
    }

    /// Returns the error for a wrong option.
    #[must_use]
    pub fn invalid(text: impl Display) -> Self {
        Self::new(StatusCode::BAD_REQUEST, text)
    }

    /// Returns the error for a change that the state of this machine, or of its cluster, does not allow.
    #[must_use]
    pub fn unavailable(text: impl Display) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, text)
    }

    /// Returns the error for a failure of the server.
    #[must_use]
    pub fn failed(text: impl Display) -> Self {
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, text)
    }
}

impl Display for ChangeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl std::error::Error for ChangeError {}

impl From<Status> for ChangeError {
    fn from(status: Status) -> Self {
        Self(status.into())
    }
}
