//! Finds out why a manager's engine does not work, and whether joining again would help.
//!
//! Joining again removes the engine's containers and its certificate. So it needs proof that the engine is a worker of this cluster, or
//! that it has no identity to lose. The text of the engine's error is no proof; its certificate is.

use std::io::ErrorKind;
use std::net::IpAddr;
use std::path::Path;
use std::time::SystemTime;
use std::{fs, slice};

use control_authority::{Credentials, WORKER};
use control_core::plumbing::{cluster_object, is_revoked};
use control_rpc::SocketAddress;
use prost_types::Timestamp;
use store_core::{Query, Read as _, Snapshot};
use store_objects::pairing::is_manager_process;
use store_objects::wire::Node;
use store_objects::wire::node_status::State;
use store_objects::{Id, Orchestration};

use super::{EngineError, Info, Swarm};
use crate::addresses::{Advertised, is_local};

/// What is wrong with an engine.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Problem {
    #[error(transparent)]
    Engine(#[from] EngineError),
    /// It has no node ID, and has either no certificate or one of this cluster.
    #[error(transparent)]
    Stuck(EngineError),
    #[error(
        "the Docker Engine runs no tasks, because its certificate is valid only from {0} until {1}; check the clock if that is wrong"
    )]
    Certificate(Timestamp, Timestamp),
    #[error(
        "the Docker Engine runs no tasks, because it looks for its managers at {0}, where there is none"
    )]
    Lost(String),
    #[error(
        "the Docker Engine has no session with the managers at {known}, and gets no tasks; its own log says why. It keeps trying. If that still fails after some minutes, the last resort is to run `docker -H {socket} swarm leave`, which removes the containers of its tasks, and to restart this server"
    )]
    NoSession {
        socket: SocketAddress,
        known: String,
    },
    /// `matters` is false while there is no other engine.
    #[error(
        "the Docker Engine tells the other engines to reach it at {address}, from which this machine has moved, so its overlay networks do not work"
    )]
    OldAddress { address: IpAddr, matters: bool },
}

impl Problem {
    /// Whether the problem ends if the engine leaves and joins.
    pub(super) const fn ends_by_joining(&self) -> bool {
        !matches!(self, Self::Engine(_) | Self::NoSession { .. })
    }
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

/// The certificate in an engine's directory.
pub(super) enum Certificate {
    Found(Box<Credentials>),
    Missing,
    /// Usually, only root may read it.
    Unreadable,
}

impl Certificate {
    pub(super) fn read(directory: Option<&Path>) -> Self {
        let Some(directory) = directory else {
            return Self::Unreadable;
        };
        match fs::read(directory.join("certificates/swarm-node.crt")) {
            Ok(text) => Credentials::new(&[], &text, &[])
                .map_or(Self::Unreadable, |it| Self::Found(it.into())),
            Err(error) if error.kind() == ErrorKind::NotFound && directory.is_dir() => {
                Self::Missing
            }
            Err(_) => Self::Unreadable,
        }
    }
}

/// What the manager knows besides the engine's own words.
pub(super) struct Situation<'a> {
    pub(super) socket: &'a SocketAddress,
    /// The latest state.
    pub(super) view: &'a Snapshot<Orchestration>,
    pub(super) own: &'a Advertised,
    /// The addresses that this manager has advertised before.
    pub(super) former: &'a [IpAddr],
    /// The advertised addresses of the other managers.
    pub(super) others: &'a [String],
    pub(super) certificate: Certificate,
    pub(super) now: SystemTime,
}

impl Situation<'_> {
    pub(super) fn diagnose(&self, info: &Info) -> Diagnosis {
        let socket = self.socket.clone();
        let (id, failure) = match (&info.swarm, &self.certificate) {
            (Swarm::None, _) => return EngineError::Gone(socket).into(),
            (Swarm::Manager, _) => return EngineError::OtherSwarm(socket).into(),
            (Swarm::Worker(id), _) => (id, None),
            (Swarm::Joining(error), Certificate::Found(own)) if self.is_of_worker(own) => {
                (&own.identity.node, Some(error))
            }
            (Swarm::Joining(error), certificate) => {
                // An engine has a node ID as soon as it has loaded a certificate.
                let is_blank = match certificate {
                    Certificate::Found(_) => false,
                    Certificate::Missing => true,
                    Certificate::Unreadable => info.is_pending,
                };
                let problem = if is_blank {
                    Problem::Stuck
                } else {
                    Problem::Engine
                };
                return Diagnosis {
                    node: None,
                    problem: Some(problem(error.clone())),
                };
            }
        };
        let Some(node) = self.view.get::<Node>(Id::new(id)) else {
            let error = if is_revoked(self.view, id) {
                EngineError::Gone
            } else {
                EngineError::OtherSwarm
            };
            return error(socket).into();
        };
        let is_ready = node
            .status
            .as_ref()
            .is_some_and(|status| status.state() == State::Ready);
        let problem = match failure {
            None if is_ready && !info.is_pending => self.old_address(info, id),
            None => self
                .invalid_certificate()
                .or_else(|| Some(self.no_session(info))),
            Some(error) => self
                .invalid_certificate()
                .or_else(|| Some(Problem::Stuck(error.clone()))),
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

    fn invalid_certificate(&self) -> Option<Problem> {
        match &self.certificate {
            Certificate::Found(own) if !own.validity.contains(&self.now) => Some(
                Problem::Certificate(own.validity.start.into(), own.validity.end.into()),
            ),
            _ => None,
        }
    }

    fn no_session(&self, info: &Info) -> Problem {
        let local = self.own.local();
        let leads_to_manager = |address: &String| {
            self.others.contains(address) || address.parse().is_ok_and(|it| local.contains(&it))
        };
        let mut known = info.managers.clone();
        known.sort();
        known.dedup();
        if known.is_empty() || known.iter().any(leads_to_manager) {
            let (socket, known) = (self.socket.clone(), known.join(", "));
            Problem::NoSession { socket, known }
        } else {
            Problem::Lost(known.join(", "))
        }
    }

    fn old_address(&self, info: &Info, id: &str) -> Option<Problem> {
        // Any other address that is not local may be one that a router forwards.
        let is_old = |address: &IpAddr| self.former.contains(address) && !is_local(*address);
        let address = info.address.filter(is_old)?;
        let mut nodes = self.view.find(Query::<Node>::all());
        let matters = nodes
            .any(|node| node.id != id && node.description.is_some() && !is_manager_process(node));
        Some(Problem::OldAddress { address, matters })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use control_authority::{Issuer, new_root, signing_request};
    use proposer::Loopback;
    use store_core::Store;
    use store_objects::IdSource;
    use store_objects::wire::{Cluster, NodeRole, NodeStatus};

    use super::*;
    use crate::bootstrap::bootstrap;

    const HERE: &str = "127.0.0.1:2377";
    const GONE: &str = "192.0.2.7:2377";

    /// Tries every combination of an engine's state, its certificate, and the manager that it knows.
    #[tokio::test]
    async fn only_an_own_or_a_blank_engine_joins_again_and_only_if_that_helps() {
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
        let own = Advertised::new(HERE, false, HERE.parse().unwrap()).await;
        let (_, request) = signing_request().unwrap();
        let certificate = |kind| {
            let (cluster, role, days) = match kind {
                "missing" => return Certificate::Missing,
                "unreadable" => return Certificate::Unreadable,
                "valid" => (&ours, NodeRole::Worker, 0),
                "expired" => (&ours, NodeRole::Worker, 100),
                "of a manager" => (&ours, NodeRole::Manager, 100),
                _ => (&other, NodeRole::Worker, 100),
            };
            let issued = now - Duration::from_hours(24 * days);
            let text = Issuer::of(cluster)
                .unwrap()
                .issue(&request, "down", role, issued);
            Certificate::Found(Credentials::new(&[], &text.unwrap(), &[]).unwrap().into())
        };
        for kind in [
            "missing",
            "unreadable",
            "valid",
            "expired",
            "of a manager",
            "foreign",
        ] {
            let certificate = certificate(kind);
            let situation = Situation {
                socket: &socket,
                view: &view,
                own: &own,
                former: &[],
                others: &[],
                certificate,
                now,
            };
            for state in [
                "inactive", "manager", "error", "pending", "up", "down", "stranger",
            ] {
                for known in [HERE, GONE] {
                    let swarm = match state {
                        "inactive" => Swarm::None,
                        "manager" => Swarm::Manager,
                        "error" | "pending" => Swarm::Joining(EngineError::Gone(socket.clone())),
                        id => Swarm::Worker(id.to_owned()),
                    };
                    let info = Info {
                        swarm,
                        is_pending: state == "pending",
                        hostname: String::new(),
                        address: Some(own.own),
                        managers: vec![known.to_owned()],
                        directory: None,
                    };
                    let joins = match (state, kind) {
                        ("error" | "pending", "missing" | "valid" | "expired")
                        | ("pending", "unreadable")
                        | ("down", "expired" | "of a manager" | "foreign") => true,
                        ("down", _) => known == GONE,
                        _ => false,
                    };
                    let problem = situation.diagnose(&info).problem;
                    let case = format!("{state}, {kind}, {known}: {problem:?}");
                    assert_eq!(problem.is_none(), state == "up", "{case}");
                    assert_eq!(
                        problem.as_ref().is_some_and(Problem::ends_by_joining),
                        joins,
                        "{case}"
                    );
                    let advice = problem.map(|it| it.to_string()).unwrap_or_default();
                    assert!(!advice.contains("docker swarm leave"), "{case}");
                }
            }
        }
    }
}
