//! Finds out why a manager's engine does not work.
//!
//! The keeper may act on the result, so it needs proof that the engine is a worker of this cluster. The text of the engine's error is no
//! proof; its node ID or its certificate is.

use std::net::IpAddr;
use std::path::Path;
use std::time::SystemTime;
use std::{fs, slice};

use controlapi::internal::{cluster_object, is_revoked};
use controlapi_authority::{Credentials, WORKER};
use controlapi_rpc::SocketAddress;
use prost_types::Timestamp;
use store_core::{Query, Read as _, Snapshot};
use store_objects::pairing::is_manager_process;
use store_objects::wire::Node;
use store_objects::wire::node_status::State;
use store_objects::{Id, Orchestration};

use super::{EngineError, Info, Rejoin, Swarm};
use crate::addresses::is_local;

/// What is wrong with an engine.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Problem {
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error(
        "the Docker Engine at {0} has stopped, and runs no tasks; start it, as with `systemctl start docker`. If it runs already, restart this server"
    )]
    Stopped(SocketAddress),
    #[error(
        "the Docker Engine gets no tasks, because its certificate is valid only from {from} until {until}; check the clock if that is wrong. This server repairs that by itself only if no container would suffer. Otherwise, {}",
        Rejoin(.socket)
    )]
    Certificate {
        socket: SocketAddress,
        from: Timestamp,
        until: Timestamp,
    },
    #[error(
        "the Docker Engine has no session with the managers at {known}, and gets no tasks; its own log says why. It keeps trying. If no manager is at these addresses any more, or if it still fails after some minutes, {}",
        Rejoin(.socket)
    )]
    NoSession {
        socket: SocketAddress,
        known: String,
    },
    #[error(
        "the Docker Engine tells the other engines to reach it at {address}, which this machine does not have. Unless a router forwards that address, its overlay networks do not reach other machines. To repair that, {}",
        Rejoin(.socket)
    )]
    OldAddress {
        socket: SocketAddress,
        address: IpAddr,
    },
}

/// The state of an engine.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Diagnosis {
    /// The ID of its node in this cluster, if that is certain.
    pub(super) node: Option<String>,
    pub(super) problem: Option<Problem>,
}

impl From<EngineError> for Diagnosis {
    fn from(error: EngineError) -> Self {
        Self {
            node: None,
            problem: Some(error.into()),
        }
    }
}

/// Returns the certificate in an engine's root directory. Usually, only root may read it.
pub(super) fn read_certificate(root: &Path) -> Option<Credentials> {
    let text = fs::read(root.join("swarm/certificates/swarm-node.crt")).ok()?;
    Credentials::new(&[], &text, &[])
}

pub(super) fn has_state(node: &Node, state: State) -> bool {
    node.status.as_ref().is_some_and(|it| it.state() == state)
}

/// What the manager knows besides the engine's own words.
pub(super) struct Situation<'a> {
    pub(super) socket: &'a SocketAddress,
    /// The latest state.
    pub(super) view: &'a Snapshot<Orchestration>,
    /// The addresses that this manager has advertised before, and no longer does under any name.
    pub(super) former: &'a [IpAddr],
    pub(super) certificate: Option<Credentials>,
    pub(super) now: SystemTime,
}

impl Situation<'_> {
    pub(super) fn diagnose(&self, info: &Info) -> Diagnosis {
        let socket = self.socket.clone();
        let own = self.certificate.as_ref().filter(|it| self.is_of_worker(it));
        let id = match (&info.swarm, own) {
            // An engine that shuts down says that it is in no swarm. One that has left has deleted its certificate.
            (Swarm::None, Some(own))
                if self.view.get::<Node>(Id::new(&own.identity.node)).is_some() =>
            {
                return Diagnosis {
                    node: None,
                    problem: Some(Problem::Stopped(socket)),
                };
            }
            (Swarm::None, _) => return EngineError::Gone(socket).into(),
            (Swarm::Manager, _) => return EngineError::OtherSwarm(socket).into(),
            (Swarm::Worker(id), _) => id,
            (Swarm::Joining(_), Some(own)) => &own.identity.node,
            (Swarm::Joining(error), None) => return error.clone().into(),
        };
        let Some(node) = self.view.get::<Node>(Id::new(id)) else {
            if own.is_some() || is_revoked(self.view, id) {
                return EngineError::Gone(socket).into();
            }
            return EngineError::OtherSwarm(socket).into();
        };
        let problem = match (&info.swarm, own) {
            (Swarm::Worker(_), _) if has_state(node, State::Ready) && !info.is_pending => {
                self.old_address(info, id)
            }
            (_, Some(own)) if !own.validity.contains(&self.now) => Some(Problem::Certificate {
                socket,
                from: own.validity.start.into(),
                until: own.validity.end.into(),
            }),
            (Swarm::Joining(error), _) => Some(error.clone().into()),
            _ => Some(Problem::NoSession {
                socket,
                known: info.managers.join(", "),
            }),
        };
        Diagnosis {
            node: Some(id.clone()),
            problem,
        }
    }

    fn is_of_worker(&self, certificate: &Credentials) -> bool {
        let identity = &certificate.identity;
        identity.roles == slice::from_ref(&WORKER)
            && cluster_object(self.view).is_ok_and(|cluster| cluster.id == identity.cluster)
    }

    /// An old address matters only if there is another engine.
    fn old_address(&self, info: &Info, id: &str) -> Option<Problem> {
        // Any other address that is not local may be one that a router forwards.
        let is_old = |address: &IpAddr| self.former.contains(address) && !is_local(*address);
        let address = info.address.filter(is_old)?;
        let mut nodes = self.view.find(Query::<Node>::all());
        let socket = self.socket.clone();
        nodes
            .any(|node| node.id != id && node.description.is_some() && !is_manager_process(node))
            .then_some(Problem::OldAddress { socket, address })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use controlapi_authority::{Issuer, new_root, signing_request};
    use proposer::Loopback;
    use store_core::Store;
    use store_objects::IdSource;
    use store_objects::wire::{Cluster, NodeRole, NodeStatus};

    use super::*;
    use crate::bootstrap::bootstrap;

    /// Tries every combination of an engine's state and its certificate.
    #[test]
    fn only_an_own_engine_without_a_session_may_be_repaired() {
        let store = Store::new(Loopback::new()).unwrap();
        bootstrap(&store, &IdSource::new()).unwrap();
        for (id, state) in [("up", State::Ready), ("down", State::Down)] {
            let status = Some(NodeStatus {
                state: state.into(),
                ..NodeStatus::default()
            });
            let node = Node {
                id: id.to_owned(),
                status,
                ..Node::default()
            };
            store.update(|tx| tx.create(node.clone())).unwrap();
        }
        let (view, now) = (store.view(), SystemTime::now());
        let ours = Cluster::clone(cluster_object(&view).unwrap());
        let other = Cluster {
            id: "other".to_owned(),
            root_ca: Some(new_root(false)),
            ..Cluster::default()
        };
        let socket: SocketAddress = "unix:///engine.sock".parse().unwrap();
        let (_, request) = signing_request().unwrap();
        let certificate = |kind| {
            let (cluster, role, days) = match kind {
                "missing" => return None,
                "valid" => (&ours, NodeRole::Worker, 0),
                "expired" => (&ours, NodeRole::Worker, 100),
                "of a manager" => (&ours, NodeRole::Manager, 100),
                _ => (&other, NodeRole::Worker, 100),
            };
            let issued = now - Duration::from_hours(24 * days);
            let text = Issuer::of(cluster)
                .unwrap()
                .issue(&request, "down", role, issued);
            Some(Credentials::new(&[], &text.unwrap(), &[]).unwrap())
        };
        for kind in ["missing", "valid", "expired", "of a manager", "foreign"] {
            let certificate = certificate(kind);
            let situation = Situation {
                socket: &socket,
                view: &view,
                former: &[],
                certificate,
                now,
            };
            for state in [
                "inactive", "manager", "error", "pending", "up", "down", "stranger",
            ] {
                let swarm = match state {
                    "inactive" => Swarm::None,
                    "manager" => Swarm::Manager,
                    "error" | "pending" => Swarm::Joining(EngineError::Gone(socket.clone())),
                    id => Swarm::Worker(id.to_owned()),
                };
                let info = Info {
                    swarm,
                    is_pending: state == "pending",
                    has_live_restore: false,
                    hostname: String::new(),
                    address: None,
                    managers: Vec::new(),
                    root: None,
                };
                let problem = situation.diagnose(&info).problem;
                let case = format!("{state}, {kind}: {problem:?}");
                assert_eq!(problem.is_none(), state == "up", "{case}");
                let has_expired =
                    matches!((state, kind), ("error" | "pending" | "down", "expired"));
                assert_eq!(
                    matches!(problem, Some(Problem::Certificate { .. })),
                    has_expired,
                    "{case}"
                );
                assert_eq!(
                    matches!(problem, Some(Problem::NoSession { .. })),
                    state == "down" && !has_expired,
                    "{case}"
                );
                let advice = problem.map_or_default(|it| it.to_string());
                assert!(!advice.contains("docker swarm leave"), "{case}");
                assert_eq!(
                    advice.ends_with(&Rejoin(&socket).to_string()),
                    state != "up" && !matches!((state, kind), ("inactive", "valid" | "expired")),
                    "{case}"
                );
                if state == "stranger" {
                    // A restore has removed its node.
                    let is_own = matches!(kind, "valid" | "expired");
                    assert_eq!(advice.contains("no longer a node"), is_own, "{case}");
                }
            }
        }
    }
}
