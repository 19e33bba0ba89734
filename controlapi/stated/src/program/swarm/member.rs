//! Answers `swarm init`, `join` and `leave` while the server has a store, beginning with the request that has made it a manager.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use controlapi_docker::{Change, ChangeError, Reply};
use proposer_journal::internal::Vault;
use stated_manager::Manager;
use stated_manager::cluster::{Leader, ManagerStatus};
use stated_manager::engine::{Engine, worker_token};
use stated_manager::member_name::member_id;
use store_core::{Read as _, Store};
use store_objects::wire::Node;
use store_objects::wire::node_status::State;
use store_objects::wire::raft_member_status::Reachability;
use store_objects::{Id, Orchestration, pairing};
use tokio::time::{sleep, timeout};

use super::{errors, init, leave};
use crate::program::error::RunError;
use crate::program::phase::{Departure, Entry, Phase};
use crate::program::process::Changes;
use crate::program::settings::Settings;

/// How long a client waits until this machine is a working node. Docker waits as long.
const READY_MAX: Duration = Duration::from_secs(20);
/// How long a manager that was just demoted waits until it has no vote. That usually takes a second.
const DEMOTION_MAX: Duration = Duration::from_secs(10);
/// Time in which a manager learns of its demotion: it reports to the others every 5 s.
const CATCH_UP_MAX: Duration = Duration::from_secs(6);
/// Pause between two looks at a condition.
const RETRY_AFTER: Duration = Duration::from_millis(20);

/// A server with an open store.
pub(in crate::program) struct Member<'a> {
    pub(in crate::program) settings: &'a Settings,
    pub(in crate::program) vault: &'a Arc<Vault>,
    pub(in crate::program) store: &'a Store<Orchestration>,
    pub(in crate::program) manager: &'a Manager,
}

impl Member<'_> {
    /// Runs the work of the `machine` and answers requests, until one of them ends the phase.
    pub(in crate::program) async fn attend(
        &self,
        entry: &mut Option<(Entry, Reply)>,
        changes: &mut Changes,
        machine: impl Future<Output = RunError>,
    ) -> Result<Phase, RunError> {
        // The machine's own attempts to let the engine join would only log an error.
        if let (Some((Entry::Init, _)), Some(socket), Some(member)) = (
            &entry,
            &self.settings.engine,
            self.manager.cluster().member(),
        ) {
            let (engine, options) = (Engine::new(socket.clone()), self.settings.join_options());
            let token = worker_token(&self.store.partial_view());
            if let Err(error) = engine
                .join_own(&member.advertised(), &token, &options)
                .await
            {
                return Ok(Phase::Leave(Departure {
                    with_engine: true,
                    keeps_state: false,
                    reply: entry.take().map(|(_, reply)| reply),
                    failure: Some(errors::of_engine(error)),
                }));
            }
        }
        let answering = pin!(async {
            if entry.is_some() {
                let outcome = self.ready().await;
                if let Some((_, reply)) = entry.take() {
                    reply.send(outcome);
                }
            }
            self.answer(changes).await
        });
        tokio::select! {
            error = machine => Err(error),
            next = answering => Ok(next),
        }
    }

    /// Returns what follows after the cluster has removed this manager. Its engine may still be a worker.
    pub(in crate::program) fn removed(&self, reason: String) -> Result<Phase, RunError> {
        if !self.settings.await_cluster {
            let path = self.settings.state_dir()?;
            return Err(RunError::Removed { path, reason });
        }
        tracing::warn!("this manager was removed from its cluster ({reason})");
        Ok(Phase::Leave(Departure::unattended()))
    }

    async fn answer(&self, changes: &mut Changes) -> Phase {
        loop {
            let (change, reply) = changes.next().await;
            self.manager.demotion().asked().await;
            if matches!(change, Change::Leave { force: false }) {
                self.catch_up().await;
            }
            let is_demoted = self.manager.demotion().check().is_err();
            let refusal = match change {
                Change::Leave { force } if force || is_demoted => {
                    match leave::check_engine(self.settings).await {
                        Ok(()) if is_demoted => {
                            return leave::requested(reply, !self.loses_vote().await);
                        }
                        Ok(()) => return leave::requested(reply, true),
                        Err(error) => error,
                    }
                }
                Change::Leave { .. } => ChangeError::unavailable(self.risk_of_leaving()),
                Change::Init(init) if init.force_new_cluster && !is_demoted => {
                    match init::check_recovery(&init) {
                        Ok(()) => return Phase::Recover(Arc::clone(self.vault), init, reply),
                        Err(error) => error,
                    }
                }
                Change::Init(_) | Change::Join(_) => errors::already_joined(),
            };
            reply.send(Err(refusal));
        }
    }

    /// Waits until this manager would know of its demotion. Without a leader, it cannot know, and gives up.
    async fn catch_up(&self) {
        tokio::select! {
            Ok(_) = self.store.view_latest() => {}
            () = self.manager.demotion().begun() => {}
            () = sleep(CATCH_UP_MAX) => {}
        }
    }

    /// Waits until this manager has a vote and its engine can run tasks. Returns the node ID that Docker's clients see.
    async fn ready(&self) -> Result<String, ChangeError> {
        let node = || {
            let (view, cluster) = (self.store.partial_view(), self.manager.cluster());
            let own = view.get::<Node>(Id::new(&cluster.node()))?;
            let is_reachable =
                own.manager_status.as_ref()?.reachability() == Reachability::Reachable;
            if !is_reachable || own.description.is_none() || cluster.leader() == Leader::Unknown {
                return None;
            }
            if self.settings.engine.is_none() {
                return Some(own.id.clone());
            }
            let engine = view.get::<Node>(Id::new(pairing::label(own, pairing::ENGINE_LABEL)?))?;
            let is_ready = engine.status.as_ref()?.state() == State::Ready;
            (is_ready && pairing::manager_of(engine) == Some(&own.id)).then(|| engine.id.clone())
        };
        poll(READY_MAX, node).await.ok_or_else(|| {
            ChangeError::unavailable(
                "Timeout was reached before node joined. The attempt continues in the background; `docker info` shows its state",
            )
        })
    }

    /// Waits until the other managers no longer need this one, which was demoted. Returns false if it does not learn that in time.
    async fn loses_vote(&self) -> bool {
        let Some(member) = self.manager.cluster().member() else {
            return false;
        };
        let own = member_id(&self.manager.cluster().node());
        let is_free = || {
            let mut members = member.log.members().into_iter();
            (!members.any(|it| it.id == own && (it.is_voter || it.is_changing))).then_some(())
        };
        poll(DEMOTION_MAX, is_free).await.is_some()
    }

    /// Returns why a manager leaves only with `--force`.
    fn risk_of_leaving(&self) -> String {
        let cluster = self.manager.cluster();
        let mut voters = cluster.members();
        voters.retain(|member| member.is_voter);
        let view = self.store.partial_view();
        let stays = |other: &&ManagerStatus| {
            let status = view
                .get::<Node>(Id::new(&other.node))
                .and_then(|node| node.manager_status.as_ref());
            other.node != cluster.node()
                && status.is_some_and(|status| status.reachability() == Reachability::Reachable)
        };
        let (remaining, all) = (voters.iter().filter(stays).count(), voters.len());
        let risk = if all <= 1 {
            "Removing the last manager ends the swarm; its state is moved aside.".to_owned()
        } else if cluster.leader() == Leader::Unknown {
            "Doing so may lose the consensus of your cluster. To restore a swarm that has lost consensus, use `docker swarm init --force-new-cluster`.".to_owned()
        } else if 2 * remaining <= all {
            format!(
                "Removing this node leaves {remaining} managers out of {all}. Without a Raft quorum your swarm will be inaccessible. Demote this node first."
            )
        } else {
            "Demote this node first.".to_owned()
        };
        format!(
            "You are attempting to leave the swarm on a node that is participating as a manager. {risk} Use `--force` to ignore this message."
        )
    }
}

async fn poll<T>(limit: Duration, look: impl Fn() -> Option<T>) -> Option<T> {
    let looking = async {
        loop {
            match look() {
                Some(found) => return found,
                None => sleep(RETRY_AFTER).await,
            }
        }
    };
    timeout(limit, looking).await.ok()
}
