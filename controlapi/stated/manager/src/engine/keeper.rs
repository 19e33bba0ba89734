//! Looks after the engine of a manager's machine: lets it join, claims it (`pairs.rs`), and reports its problems.
//!
//! | the engine | the keeper |
//! |---|---|
//! | has stopped | does not call it until it starts, because systemd would start it for the call |
//! | is in no swarm, and has been no node of this cluster since the server started | lets it join |
//! | can never get a session again, and no container needs it | lets it leave and join as the same node (`return_token.rs`) |
//! | has any other problem | reports the problem, with the command that repairs it |

use std::mem::{Discriminant, discriminant};
use std::time::Duration;

use controlapi::internal::cluster_object;
use futures_util::future::BoxFuture;
use store_core::{Read as _, Snapshot, Store};
use store_objects::wire::Node;
use store_objects::wire::node_status::State;
use store_objects::{Id, Orchestration, pairing};
use tokio::time::{Instant, sleep};

use super::connection::Stamp;
use super::diagnosis::{Diagnosis, Problem, Situation, has_state, read_certificate};
use super::{Engine, EngineError, Info, JoinOptions, Swarm};
use crate::addresses::resolve;
use crate::cluster::Member;
use crate::pairs::{Claimed, paired_engines};
use crate::socket_mounts::socket_id;
use crate::{Manager, return_token};

/// Pause between two looks at the engine: while it has a new problem, while it has an old one, and while it works.
const RETRY_AFTER: Duration = Duration::from_secs(1);
const WATCH_EVERY: Duration = Duration::from_secs(5);
const CHECK_EVERY: Duration = Duration::from_secs(10);
/// Time in which a problem may end by itself. An engine waits for up to 8 s between two attempts to connect, and 5 s for an answer.
const PATIENCE: Duration = Duration::from_secs(15);

/// A manager and the engine of its machine.
pub struct Keeper<'a> {
    pub engine: Engine,
    pub store: &'a Store<Orchestration>,
    pub manager: &'a Manager,
    pub member: &'a Member,
    /// The path at which the manager serves Docker's API.
    pub docker_socket: Option<String>,
    pub options: JoinOptions,
    /// Whether a worker of another swarm only causes a warning.
    pub tolerates_stranger: bool,
}

/// What the keeper remembers between two looks.
#[derive(Default)]
struct Memory {
    /// The engine's node, once it has been seen as one.
    node: Option<String>,
    /// Whether an engine without a swarm is the operator's work. It then stays out until the next start.
    stays_out: bool,
    /// The engine's last answer, and the stamp of its files at that time.
    seen: Option<(Info, Stamp)>,
    /// The kind of the current problem, and when it was first seen.
    since: Option<(Discriminant<Problem>, Instant)>,
    /// The last report, so that the log does not repeat it.
    reported: Option<String>,
    was_working: bool,
}

impl<'a> Keeper<'a> {
    /// Returns only if the engine turns out to be in another swarm.
    #[inline(never)]
    pub fn run(self) -> BoxFuture<'a, EngineError> {
        Box::pin(async move {
            let socket_id = self.docker_socket.as_deref().map_or_default(socket_id);
            let mut memory = Memory::default();
            loop {
                self.manager.demotion().absent().await;
                let Some(Diagnosis { node, problem }) = self.look(&mut memory).await else {
                    // Without a leader, no engine has a session.
                    memory.since = None;
                    sleep(RETRY_AFTER).await;
                    continue;
                };
                if let Some(Problem::Engine(error @ EngineError::OtherSwarm(_))) = &problem
                    && memory.node.is_none()
                    && (!self.tolerates_stranger
                        || matches!(self.engine.swarm().await, Ok(Swarm::Manager)))
                {
                    return error.clone();
                }
                if let Some(node) = node {
                    (memory.node, memory.stays_out) = (Some(node.clone()), true);
                    self.manager.claim(|claim| {
                        claim.engine = Claimed::Engine {
                            node,
                            docker_socket: self.docker_socket.clone(),
                            socket_id: socket_id.clone(),
                        };
                    });
                }
                sleep(self.attend(problem, &mut memory).await).await;
            }
        })
    }

    /// Lets the engine join if it should, and returns its state. `None` if the latest state of the cluster is not available.
    async fn look(&self, memory: &mut Memory) -> Option<Diagnosis> {
        if self.engine.has_hung_up().await
            && let Some((info, stamp)) = &memory.seen
            && self.engine.stamp(info) == *stamp
        {
            let is_ready = self.is_in_state(memory, State::Ready);
            let problem = (!is_ready).then(|| Problem::Stopped(self.engine.socket.clone()));
            return Some(Diagnosis {
                node: None,
                problem,
            });
        }
        self.engine.hold().await;
        let mut info = match self.engine.info().await {
            Ok(info) => info,
            Err(error) => return Some(error.into()),
        };
        memory.seen = Some((info.clone(), self.engine.stamp(&info)));
        let own = self.member.advertised();
        if matches!(info.swarm, Swarm::None) && !memory.stays_out {
            let view = self.store.view_latest().await.ok()?;
            let token = self
                .former_node(&view, &info, memory)
                .and_then(|node| return_token(&view, node));
            let token = token.unwrap_or_else(|| worker_token(&view));
            let joined = self.engine.join_own(&own, &token, &self.options).await;
            info = match joined.and(self.engine.info().await) {
                Ok(info) => info,
                Err(error) => return Some(error.into()),
            };
        }
        memory.stays_out |= match &info.swarm {
            Swarm::Worker(id) => self.store.partial_view().get::<Node>(Id::new(id)).is_some(),
            // The keeper sends the engine only to its own manager.
            Swarm::Joining(_) => !info.managers.iter().any(|address| own.has_local(address)),
            Swarm::None | Swarm::Manager => false,
        };
        let current = resolve(&own.address).await.map(|address| address.ip());
        let mut former = self.manager.claim.borrow().former_addresses.clone();
        former.retain(|address| Some(*address) != current);
        let view = self.store.view_latest().await.ok()?;
        let situation = Situation {
            socket: &self.engine.socket,
            view: &view,
            former: &former,
            certificate: info.root.as_deref().and_then(read_certificate),
            now: self.store.now(),
        };
        Some(situation.diagnose(&info))
    }

    /// Reports or repairs a problem. Returns the time until the next look.
    async fn attend(&self, problem: Option<Problem>, memory: &mut Memory) -> Duration {
        let Some(problem) = problem else {
            if !memory.was_working {
                tracing::info!(node = memory.node, "the engine of this machine runs tasks");
            }
            (memory.since, memory.was_working) = (None, true);
            self.report(None, memory);
            return CHECK_EVERY;
        };
        let kind = discriminant(&problem);
        memory.since.take_if(|(old, _)| *old != kind);
        let (_, since) = memory.since.get_or_insert((kind, Instant::now()));
        let is_lasting = since.elapsed() >= PATIENCE;
        // Every engine is without a session for a moment.
        if is_lasting || !matches!(problem, Problem::NoSession { .. }) {
            memory.was_working = false;
            self.report(Some(problem.to_string()), memory);
        } else {
            self.report(None, memory);
        }
        if is_lasting && self.may_leave(&problem, memory).await {
            tracing::warn!(
                "the engine of this machine leaves the cluster and joins again, because it can get no session"
            );
            (memory.stays_out, memory.since) = (false, None);
            match self.engine.leave().await {
                Ok(()) => return Duration::ZERO,
                Err(error) => tracing::warn!("{error}"),
            }
        }
        if is_lasting { WATCH_EVERY } else { RETRY_AFTER }
    }

    fn report(&self, problem: Option<String>, memory: &mut Memory) {
        if let Some(new) = problem.as_ref().filter(|_| problem != memory.reported) {
            tracing::warn!("{new}");
        }
        memory.reported.clone_from(&problem);
        self.manager.claim(|claim| claim.problem = problem);
    }

    /// Whether the engine can get no session, leaving harms no container, and the engine can come back as the same node.
    async fn may_leave(&self, problem: &Problem, memory: &Memory) -> bool {
        let (Some(id), Some((info, _))) = (&memory.node, &memory.seen) else {
            return false;
        };
        let is_locked_out = match problem {
            Problem::Certificate { .. } => true,
            Problem::NoSession { .. } => self.leads_nowhere(&info.managers).await,
            _ => false,
        };
        // The cluster has given up the tasks of a node that is down. An engine without a node ID would leave their containers behind.
        let may_end_tasks =
            self.is_in_state(memory, State::Down) && matches!(info.swarm, Swarm::Worker(_));
        if !is_locked_out {
            return false;
        }
        let is_needed = self.engine.is_needed(!may_end_tasks).await;
        if let Err(error) = &is_needed {
            tracing::warn!("cannot tell whether the engine may join again by itself: {error}");
        }
        if is_needed != Ok(false) {
            return false;
        }
        // An operator may have acted meanwhile.
        let is_unchanged = self.engine.info().await.as_ref() == Ok(info);
        let view = self.store.partial_view();
        let token = view
            .get::<Node>(Id::new(id))
            .and_then(|node| return_token(&view, node));
        is_unchanged && token.is_some() && !self.is_in_state(memory, State::Ready)
    }

    /// Whether no manager answers at any of these addresses. Comparing them would not do: a name or a router may lead to a manager.
    async fn leads_nowhere(&self, addresses: &[String]) -> bool {
        let (own, cluster) = (self.member.advertised(), self.manager.cluster());
        for address in addresses {
            if own.has_local(address) || cluster.connect(address).await.is_ok() {
                return false;
            }
        }
        !addresses.is_empty()
    }

    fn is_in_state(&self, memory: &Memory, state: State) -> bool {
        let view = self.store.partial_view();
        let node = memory
            .node
            .as_ref()
            .and_then(|id| view.get::<Node>(Id::new(id)));
        node.is_some_and(|node| has_state(node, state))
    }

    /// Returns the node that an engine without a swarm has been. If this process has not seen it, its host name must still be the same,
    /// because the state directory may have moved to another machine.
    fn former_node<'v>(
        &self,
        view: &'v Snapshot<Orchestration>,
        info: &Info,
        memory: &Memory,
    ) -> Option<&'v Node> {
        paired_engines(view, &self.manager.cluster().node()).find(|node| {
            let hostname = node.description.as_ref().map(|known| &known.hostname);
            memory.node.as_ref() == Some(&node.id) || hostname == Some(&info.hostname)
        })
    }
}

/// Returns `None` unless the leader would accept the token: it must know the pair.
fn return_token(view: &Snapshot<Orchestration>, engine: &Node) -> Option<String> {
    pairing::manager_of(engine)?;
    return_token::of(view, engine)
}

/// Returns the token with which a new engine joins.
pub fn worker_token(view: &Snapshot<Orchestration>) -> String {
    let root = cluster_object(view)
        .ok()
        .and_then(|cluster| cluster.root_ca.as_ref());
    let tokens = root.and_then(|root| root.join_tokens.as_ref());
    tokens.map_or_default(|tokens| tokens.worker.clone())
}
