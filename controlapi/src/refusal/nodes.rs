//! Errors of requests from nodes: joining, renewing certificates, and running tasks.

use proposer::RequestError;
use store_objects::phrases::WAS_DEMOTED;

/// Why a node's request failed. Texts begin with SwarmKit's.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum NodeRefusal {
    /// The role in the client's certificate does not allow the method.
    #[error(
        "Permission denied: unauthorized peer role: rpc error: code = PermissionDenied desc = {0}"
    )]
    Role(RoleProblem),
    /// The join token is wrong, or there is none.
    #[error(
        "A valid join token is necessary to join this cluster; `statectl cluster join-token worker` prints one, and `join-token manager` that for managers"
    )]
    Token,
    /// A server that wants to become a manager has sent the token for workers.
    #[error(
        "this is the token for workers; `statectl cluster join-token manager` prints the right one"
    )]
    WorkerToken,
    /// The manager that has received the request was demoted.
    #[error(
        "This node is not a swarm manager. It {WAS_DEMOTED}, and refuses all requests; use another manager, where `statectl node promote {id}` brings this one back"
    )]
    Demoted {
        /// The manager's id, or that of the engine beside it.
        id: String,
    },
    /// The promotion of a manager whose certificate the others no longer accept.
    #[error(
        "manager {id} cannot come back, because the root certificate was replaced after its demotion; run `statectl node rm {id}`, and let it join with an empty directory"
    )]
    MissedRotation {
        /// The manager's id.
        id: String,
    },
    /// A renewal for a node that was removed.
    #[error("node {id} not found when attempting to renew certificate")]
    RenewalOfUnknown {
        /// The node's id.
        id: String,
    },
    /// A question about the certificate of a node that does not exist.
    #[error("NotFound; there is no node {id:?}")]
    UnknownCertificate {
        /// The requested id.
        id: String,
    },
    /// A request needs a node's certificate, but comes from the local socket.
    #[error(
        "only nodes can call this method; connect to the remote port with a node's certificate"
    )]
    NotANode,
    /// A Docker Engine wants to take part in the log.
    #[error(
        "only a `stated` can be a manager of this cluster; leave, then join with the worker token, which `statectl cluster join-token worker` prints"
    )]
    EngineAsManager,
    /// The promotion of a Docker Engine.
    #[error(
        "node {id} is a Docker Engine, and only a `stated` can be a manager; `statectl cluster join-token manager` prints the token for managers. If `stated --await-cluster` runs on that machine, run `docker swarm join` there with that token; otherwise start `stated` there with --join, --token and --engine"
    )]
    EnginePromotion {
        /// The node's id.
        id: String,
    },
    /// The other managers could not reach a new one.
    #[error(
        "could not connect to prospective new cluster member using its advertised address {address}: {cause}; start it with --advertise and an address that other machines reach"
    )]
    ManagerUnreachable {
        /// The address.
        address: String,
        /// What went wrong.
        cause: String,
    },
    /// The log cannot change its members.
    #[error("cannot change the managers: {0}")]
    Membership(RequestError),
    /// The session has ended, or belongs to another connection of the node.
    #[error("session invalid")]
    SessionInvalid,
    /// The node has no session: its heartbeats have stopped, or the server has restarted.
    #[error("node not registered")]
    NotRegistered,
    /// A session for a node that was removed.
    #[error("node not found")]
    NoSuchNode,
    /// The node has opened too many sessions in a short time.
    #[error("node {id} exceeded rate limit count of registrations")]
    TooManySessions {
        /// The node's id.
        id: String,
    },
    /// The server is shutting down.
    #[error("node must disconnect; the server is shutting down")]
    MustDisconnect,
    /// Logs for a client that no longer wants them.
    #[error("unknown subscription ID")]
    UnknownSubscription,
    /// Logs for a second client on one stream.
    #[error("different subscription IDs in the same session; open a stream for each subscription")]
    OtherSubscription,
    /// Logs in the name of another node.
    #[error("log message belongs to another node; its context must name the node that sends it")]
    LogElsewhere,
    /// The status of a task that runs elsewhere.
    #[error("cannot update a task not assigned this node; task {task} is on {node:?}")]
    TaskElsewhere {
        /// The task's id.
        task: String,
        /// The id of its node.
        node: String,
    },
    /// An attachment on a node that takes no new tasks.
    #[error(
        "node {id} is paused or drained, so no new container on it can join a network of the cluster; run `docker node update --availability active {id}` on a manager"
    )]
    NotActive {
        /// The node's id.
        id: String,
    },
}

/// What is wrong with a client's certificate.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RoleProblem {
    /// The client has not presented a certificate.
    #[error("no client certificates in request")]
    NoCertificate,
    /// None of the certificate's roles may call the method.
    #[error("Permission denied: remote certificate not part of OUs: [{allowed}]")]
    Role {
        /// The allowed roles, separated by blanks.
        allowed: &'static str,
    },
    /// The certificate belongs to another cluster.
    #[error("Permission denied: remote certificate not part of organization: {cluster}")]
    Cluster {
        /// The id of this cluster.
        cluster: String,
    },
    /// The node was demoted, but its certificate is still that of a manager.
    #[error(
        "Permission denied: node {node} {WAS_DEMOTED}, and is no manager in version {version} of the state"
    )]
    Demoted {
        /// The node's id.
        node: String,
        /// The version of the state that says so.
        version: u64,
    },
    /// The node was removed.
    #[error("Permission denied: node {node} was removed from swarm")]
    Removed {
        /// The node's id.
        node: String,
    },
}
