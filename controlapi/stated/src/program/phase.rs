//! The phases of the process. Without `--await-cluster`, it only begins, serves and ends.

use std::sync::Arc;

use controlapi_docker::{ChangeError, Init, Reply};
use proposer_journal::internal::Vault;
use stated_net::remote::Remote;

/// The next thing that the process does.
pub(super) enum Phase {
    /// Looks at the state directory, and waits for the key if that is locked.
    Begin,
    /// Waits for `docker swarm init` or `join`. Opens no state that appears meanwhile, because somebody may still be copying it.
    Wait,
    Serve(Start),
    Leave(Departure),
    /// Carries out `docker swarm init --force-new-cluster`.
    Recover(Arc<Vault>, Box<Init>, Reply),
    End,
}

/// A state directory that is ready to be served.
pub(super) struct Start {
    pub(super) vault: Arc<Vault>,
    /// The remote port, if it is open already.
    pub(super) remote: Option<Remote>,
    /// The request that has prepared the directory, until it is answered.
    pub(super) entry: Option<(Entry, Reply)>,
}

/// How a client has made this server a manager.
pub(super) enum Entry {
    Init,
    Join {
        /// The address of another manager.
        address: String,
        /// The node of the engine, if the request has let the engine join.
        engine: Option<String>,
    },
    Recovery,
}

/// How this server leaves its cluster.
pub(super) struct Departure {
    /// Whether the engine leaves, too.
    pub(super) with_engine: bool,
    /// Whether the state is moved aside instead of being deleted.
    pub(super) keeps_state: bool,
    pub(super) reply: Option<Reply>,
    /// The error for the client, if the departure undoes an `init` or a `join` that has failed.
    pub(super) failure: Option<ChangeError>,
}

impl Departure {
    /// Returns a departure that no client has asked for. It destroys nothing: the engine stays, and the state is moved aside.
    pub(super) const fn unattended() -> Self {
        Self {
            with_engine: false,
            keeps_state: true,
            reply: None,
            failure: None,
        }
    }
}

impl From<Arc<Vault>> for Start {
    fn from(vault: Arc<Vault>) -> Self {
        Self {
            vault,
            remote: None,
            entry: None,
        }
    }
}
