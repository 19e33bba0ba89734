//! Looks after the engine of a manager's machine: lets it join, claims it (`pairs.rs`), and reports and repairs its problems.
//!
//! The only repair is to leave and join again as the same node (`return_token.rs`). That removes the containers of the engine's tasks, so
//! it waits until none runs, unless the cluster has given them up or the other engines cannot reach them.

use std::mem::{Discriminant, discriminant};
use std::time::Duration;

use control_core::plumbing::cluster_object;
use futures_util::future::BoxFuture;
use store_core::{Read as _, Snapshot, Store};
use store_objects::wire::Node;
use store_objects::wire::node_status::State;
use store_objects::{Id, Orchestration, pairing};
use tokio::time::{Instant, sleep};

use super::diagnosis::{Certificate, Diagnosis, Problem, Situation};
use super::{Engine, EngineError, Info, JoinOptions, Swarm};
use crate::addresses::Advertised;
use crate::cluster::Leader;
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
    pub advertised: &'a Advertised,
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
    /// Whether the engine is to join although it has been a node. One that an operator has taken out stays out until the next start.
    is_returning: bool,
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
            let socket_id = self
                .docker_socket
                .as_deref()
                .map(socket_id)
                .unwrap_or_default();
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
                    memory.node = Some(node.clone());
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
        let mut info = match self.engine.info().await {
            Ok(info) => info,
            Err(error) => return Some(error.into()),
        };
        if matches!(info.swarm, Swarm::None) && (memory.node.is_none() || memory.is_returning) {
            let view = self.store.view_latest().await.ok()?;
            let token = self
                .former_node(&view, &info, memory)
                .and_then(|node| self.return_token(&view, node));
            let token = token.unwrap_or_else(|| worker_token(&view));
            let joined = self
                .engine
                .join_own(self.advertised, &token, &self.options)
                .await;
            info = match joined.and(self.engine.info().await) {
                Ok(info) => info,
                Err(error) => return Some(error.into()),
            };
        }
        memory.is_returning &= !matches!(info.swarm, Swarm::Worker(_));
        let view = self.store.view_latest().await.ok()?;
        let cluster = self.manager.cluster();
        let others = cluster
            .members()
            .into_iter()
            .filter(|other| other.node != cluster.node());
        let situation = Situation {
            socket: &self.engine.0,
            view: &view,
            own: self.advertised,
            former: &self.manager.claim.borrow().former_addresses,
            others: &others.map(|other| other.address).collect::<Vec<_>>(),
            certificate: Certificate::read(info.directory.as_deref()),
            now: self.store.now(),
        };
        Some(situation.diagnose(&info))
    }

    /// Reports and repairs a problem. Returns the time until the next look.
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
        let is_lasting = memory
            .since
            .get_or_insert((kind, Instant::now()))
            .1
            .elapsed()
            >= PATIENCE;
        let text = match problem {
            Problem::OldAddress { matters: false, .. } => None,
            // A join that has timed out goes on in the engine, which must not look healthy meanwhile.
            Problem::Stuck(_) if !is_lasting => memory.reported.clone(),
            // Every engine is in these states for a moment.
            Problem::NoSession { .. } | Problem::Lost(_) if !is_lasting => None,
            _ => Some(problem.to_string()),
        };
        memory.was_working &= text.is_none();
        self.report(text, memory);
        // After a boot at a new address, the engine should join again before it starts its tasks.
        let is_due = is_lasting
            || matches!(problem, Problem::OldAddress { .. })
                && self.engine.runs_tasks().await == Ok(false);
        if is_due && problem.ends_by_joining() && self.may_leave(&problem, memory).await {
            tracing::warn!(
                "the engine of this machine leaves the cluster and joins again: {problem}"
            );
            (memory.is_returning, memory.since) = (true, None);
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

    /// Whether the engine can come back as the same node, and whether that is worth the containers of its tasks.
    async fn may_leave(&self, problem: &Problem, memory: &Memory) -> bool {
        let view = self.store.view();
        let Some(id) = &memory.node else {
            return self.engine.runs_tasks().await == Ok(false);
        };
        let node = view.get::<Node>(Id::new(id));
        let Some(node) = node.filter(|node| self.return_token(&view, node).is_some()) else {
            return false;
        };
        let is_down = node
            .status
            .as_ref()
            .is_some_and(|status| status.state() == State::Down);
        let is_cut_off = matches!(problem, Problem::OldAddress { matters: true, .. });
        is_down || is_cut_off || self.engine.runs_tasks().await == Ok(false)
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

    /// Returns `None` unless the leader would accept the token: it must know the pair, and have a release that knows such tokens.
    fn return_token(&self, view: &Snapshot<Orchestration>, engine: &Node) -> Option<String> {
        pairing::manager_of(engine)?;
        if let Leader::At { node, .. } = self.manager.cluster().leader()
            && !return_token::is_known_to(view.get::<Node>(Id::new(&node))?)
        {
            return None;
        }
        return_token::of(view, engine)
    }
}

/// Returns the token with which a new engine joins.
pub fn worker_token(view: &Snapshot<Orchestration>) -> String {
    let root = cluster_object(view)
        .ok()
        .and_then(|cluster| cluster.root_ca.as_ref());
    let tokens = root.and_then(|root| root.join_tokens.as_ref());
    tokens
        .map(|tokens| tokens.worker.clone())
        .unwrap_or_default()
}
