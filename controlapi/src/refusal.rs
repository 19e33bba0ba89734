//! Errors of requests, with their texts.
//!
//! Clients match on texts, so each text begins with exactly SwarmKit's. Details for
//! people follow after `; `: ids, versions, what to do. `code.rs` assigns the status codes.

mod code;
mod nodes;
#[cfg(feature = "grpc")]
pub(crate) mod status;
pub(crate) mod text;

use controlapi_rules::Invalid;
use proposer::{AbortReason, HistoryError, RestoreError};
use store_core::{CreateError, DeleteError, Object, TransactionError, UpdateError, Version};
use store_objects::phrases::{IN_USE_BY, VERSIONS_OUT_OF_ORDER};

pub use self::code::Code;
pub use self::nodes::{NodeRefusal, RoleProblem};

/// SwarmKit's text for a write that its log cannot take.
pub const TOO_LARGE: &str = "raft: raft message is too large and can't be sent";

/// Why a request failed.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    /// The request itself is invalid.
    #[error(transparent)]
    Invalid(#[from] Invalid),
    /// No object has this id.
    #[error("{table} {id} not found")]
    NotFound {
        /// The table.
        table: &'static str,
        /// The requested id.
        id: String,
    },
    /// A removal of an object that does not exist.
    #[error("could not find {table} {id}")]
    NothingToRemove {
        /// The table.
        table: &'static str,
        /// The requested id.
        id: String,
    },
    /// A required field is missing or empty. For some fields, SwarmKit has special texts.
    #[error("{0}")]
    Required(&'static str),
    /// Another object has the name.
    #[error("{text}; {table} {holder} has that name")]
    NameTaken {
        /// SwarmKit's text, which depends on the table.
        text: String,
        /// The table.
        table: &'static str,
        /// The id of the object that has this name.
        holder: String,
    },
    /// An extension cannot have the name of a table.
    #[error("{text}; it is the name of a table")]
    TableName {
        /// SwarmKit's text.
        text: String,
    },
    /// An update changes more than the labels of an object that allows only that.
    #[error(
        "only updates to Labels are allowed; {table} {id}: create another under a new name, and let the services use that"
    )]
    OnlyLabels {
        /// The table.
        table: &'static str,
        /// The id.
        id: String,
    },
    /// Services use the object to be removed.
    #[error(
        "{table} '{name}' is in use by the following service{}: {}; update them first",
        if services.len() > 1 { "s" } else { "" },
        services.join(", ")
    )]
    ReferredTo {
        /// The table.
        table: &'static str,
        /// The name of the object to be removed.
        name: String,
        /// The names of the services, ordered by service id.
        services: Vec<String>,
    },
    /// There is already an ingress network.
    #[error("ingress network ({id}) is already present; there can be one")]
    IngressExists {
        /// Its id.
        id: String,
    },
    /// A predefined network cannot be removed.
    #[error("network {id} ({name}) is a swarm predefined network and cannot be removed")]
    NetworkPredefined {
        /// Its id.
        id: String,
        /// Its name.
        name: String,
    },
    /// A service or a task is attached to the network.
    #[error("network {id} {IN_USE_BY} {table} {user}")]
    NetworkInUse {
        /// The network's id.
        id: String,
        /// `service` or `task`.
        table: &'static str,
        /// The id of the attached service or task.
        user: String,
    },
    /// A service publishes ports through the ingress network.
    #[error("ingress network cannot be removed because service {service} depends on it")]
    IngressInUse {
        /// The service's id.
        service: String,
    },
    /// No extension has registered the kind of a resource.
    #[error("Kind {kind} is not registered; create an extension of that name first")]
    KindUnregistered {
        /// The kind.
        kind: String,
    },
    /// An update changes the name of a resource.
    #[error("cannot change resource name; resource {id} is named {name:?}")]
    ResourceRename {
        /// Its id.
        id: String,
        /// Its name.
        name: String,
    },
    /// A volume is published to nodes.
    #[error("volume is still in use; volume {id} is published to {nodes} nodes")]
    VolumeInUse {
        /// Its id.
        id: String,
        /// The number of nodes.
        nodes: usize,
    },
    /// The last manager of a cluster cannot become a worker.
    #[error("attempting to demote the last manager of the swarm; node {id} is the only one")]
    LastManager {
        /// The node's id.
        id: String,
    },
    /// Too few managers would be left to change the state.
    #[error(
        "can't remove member from the raft: this would result in a loss of quorum; without node {id}, {reachable} other managers answer, but {needed} are needed; start the missing ones, or demote those first"
    )]
    LosesQuorum {
        /// The node's id.
        id: String,
        /// Number of the remaining managers that answer.
        reachable: usize,
        /// Number of those that must answer.
        needed: usize,
    },
    /// A member of the log cannot be removed.
    #[error(
        "node {id} is a cluster manager and is a member of the raft cluster. It must be demoted to worker before removal: `statectl node demote {id}`"
    )]
    MemberRemoval {
        /// The node's id.
        id: String,
    },
    /// Managers run no tasks.
    #[error("node {id} runs `stated`, which cannot run tasks; its availability is always drain")]
    ManagerAvailability {
        /// The node's id.
        id: String,
    },
    /// A node that is up can only be removed by force.
    #[error("node {id} is not down and can't be removed; stop it, or use force")]
    NodeUp {
        /// The node's id.
        id: String,
    },
    /// The stored root certificate of a cluster is invalid.
    #[error("error loading cluster rootCA for update; cluster {id}: {why}")]
    RootUnreadable {
        /// The cluster's id.
        id: String,
        /// What is wrong with it.
        why: &'static str,
    },
    /// The root of a cluster cannot sign the next root.
    #[error("unable to generate a cross-signed certificate for root rotation")]
    CrossSigning,
    /// There is no cluster object.
    #[error("could not fetch cluster object; none is named default")]
    NoCluster,
    /// A service attaches to the ingress network explicitly. Only the cluster itself may do that.
    #[error("Service cannot be explicitly attached to the ingress network {name:?}; network {id}")]
    IngressAttachment {
        /// The network's name.
        name: String,
        /// Its id.
        id: String,
    },
    /// A service publishes a port through the ingress network, and there is none.
    #[error(
        "service needs ingress network, but no ingress network is present; create a network with ingress set"
    )]
    NoIngressNetwork,
    /// An update changes the deprecated list of networks.
    #[error(
        "networks must be migrated to TaskSpec before being changed; move spec.networks to spec.task.networks"
    )]
    NetworksNotMigrated,
    /// An update changes the mode of a service.
    #[error("service mode change is not allowed; service {id}: remove it and create another")]
    ModeChange {
        /// The service's id.
        id: String,
    },
    /// An update changes the name of a service.
    #[error(
        "renaming services is not supported; service {id} is named {name:?}, the update says {given:?}"
    )]
    Rename {
        /// The service's id.
        id: String,
        /// Its name.
        name: String,
        /// The name in the update.
        given: String,
    },
    /// A rollback of a service that was never updated.
    #[error("service {id} does not have a previous spec")]
    NoPreviousSpec {
        /// The service's id.
        id: String,
    },
    /// The store rejected a new object.
    #[error(transparent)]
    Create(#[from] CreateError),
    /// The store rejected an update.
    #[error(transparent)]
    Update(#[from] UpdateError),
    /// The store rejected a deletion.
    #[error(transparent)]
    Delete(#[from] DeleteError),
    /// The transaction was not committed, or this member is too far behind to answer a read.
    #[error("{}", aborted(.0))]
    Aborted(AbortReason),
    /// The transaction may have been committed, and may still be until a later one is.
    #[error(
        "it is not known whether the change is committed as version {version}: {reason}; it may still be committed, but not after a later change; read before trying again"
    )]
    OutcomeUnknown {
        /// Its version if it was committed.
        version: Version,
        /// Why the outcome is unknown.
        reason: AbortReason,
    },
    /// The connection to the leader broke after the request was sent. The leader may still get it, until the next election.
    #[error(
        "the leader at {leader} was lost ({why}); the change may have been made, or may still be made until the next election; read the state before you repeat it"
    )]
    LeaderLost {
        /// The leader's address.
        leader: String,
        /// What happened to the connection.
        why: String,
    },
    /// A backup cannot be restored.
    #[error("nothing was restored; {0}")]
    Backup(#[from] RestoreError),
    /// The digest of a version that this member does not have.
    #[error(
        "this member has no digest of version {version}; its state has version {reached}; ask for the digest again"
    )]
    VersionSkipped {
        /// The requested version.
        version: Version,
        /// The version of the state.
        reached: Version,
    },
    /// An unexpected error of the store.
    #[error("unforeseen: {0}")]
    Unforeseen(String),
    /// A watch request has an invalid entry.
    #[error("{text}; entries[{entry}]: {advice}")]
    WatchEntry {
        /// SwarmKit's text.
        text: &'static str,
        /// Position of the entry in the request, from 0.
        entry: usize,
        /// What to do instead.
        advice: &'static str,
    },
    /// All watches together have too many entries.
    #[error(
        "all watches together have too many entries; end other watches, or watch whole kinds and filter the changes in the \
         client"
    )]
    WatchEntriesFull,
    /// A watch cannot resume from the requested version.
    #[error("{}", unreachable_version(.0))]
    History(#[from] HistoryError),
    /// A node's request failed.
    #[error(transparent)]
    Node(#[from] NodeRefusal),
    /// The server ended a watch.
    #[error("the watch ended: {why}; resume it from version {resume_from}")]
    WatchEnded {
        /// Why.
        why: WatchEnded,
        /// The client has received all changes up to this version.
        resume_from: Version,
    },
}

/// Why the server ended a watch.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WatchEnded {
    /// The client received too slowly, and its buffer is full.
    #[error("the client fell behind")]
    Lagged,
    /// The server is shutting down.
    #[error("the server is shutting down")]
    ShuttingDown,
    /// The log has failed, so nothing can change until the server is restarted.
    #[error(transparent)]
    LogFailed(AbortReason),
}

impl Refusal {
    /// Returns the error for a request for an object that does not exist.
    #[must_use]
    pub fn not_found<O: Object>(id: &str) -> Self {
        Self::NotFound {
            table: O::TABLE,
            id: id.to_owned(),
        }
    }
}

impl From<TransactionError<Self>> for Refusal {
    fn from(error: TransactionError<Self>) -> Self {
        match error {
            TransactionError::Rejected(refusal) => refusal,
            TransactionError::Unknown { version, reason } => {
                Self::OutcomeUnknown { version, reason }
            }
            TransactionError::Aborted(reason) => Self::Aborted(reason),
            other => Self::Unforeseen(other.to_string()),
        }
    }
}

/// Returns SwarmKit's text for a transaction that the log did not accept.
fn aborted(reason: &AbortReason) -> String {
    let words = match reason {
        AbortReason::NotLeader { .. } => {
            "raft: failed to process the request: node lost leader status"
        }
        AbortReason::Stopped => "raft: failed to process the request: node is stopped",
        AbortReason::TooLarge { .. } | AbortReason::TooManyChanges { .. } => TOO_LARGE,
        // Only reads fail for this reason.
        AbortReason::NotCaughtUp(_) => return reason.to_string(),
        _ => "the change was not committed",
    };
    let advice = match reason {
        AbortReason::NoQuorum { missing, .. } if !missing.is_empty() => {
            "; if they run at new addresses, restart this manager with --join and one of those"
        }
        _ => "",
    };
    format!("{words}; {reason}{advice}")
}

/// Returns SwarmKit's text for a part of the history that the log does not have.
fn unreachable_version(error: &HistoryError) -> String {
    match error {
        HistoryError::Compacted { .. } => {
            format!(
                "requested index is unavailable due to compaction; {error}: list again, then watch from there"
            )
        }
        HistoryError::OutOfOrder { after, current, .. } => {
            format!(
                "{VERSIONS_OUT_OF_ORDER}; version {after} was asked for, the current version is {current}"
            )
        }
        error => error.to_string(),
    }
}
