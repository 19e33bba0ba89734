//! `docker swarm leave`. As with Docker, the other managers are not told: they count this one as unreachable until it is demoted.

use controlapi_docker::{ChangeError, Reply};
use hyper::StatusCode;
use stated_manager::engine::{Engine, EngineError, Swarm};

use super::enrollment::{Enrollment, Plan, Step};
use super::{errors, state_files};
use crate::program::error::RunError;
use crate::program::phase::{Departure, Phase};
use crate::program::process::Process;
use crate::program::service_manager;
use crate::program::settings::{LISTEN_REMOTE, Settings};

/// Returns the phase for a request to leave that was accepted.
pub(super) const fn requested(reply: Reply, keeps_state: bool) -> Phase {
    Phase::Leave(Departure {
        with_engine: true,
        keeps_state,
        reply: Some(reply),
        failure: None,
    })
}

/// Fails if the engine does not answer. It could not leave, and would go on running the cluster's tasks.
pub(super) async fn check_engine(settings: &Settings) -> Result<(), ChangeError> {
    engine_node(settings)
        .await
        .map(drop)
        .map_err(errors::of_engine)
}

/// Handles the request on a server that manages no cluster: only its engine can leave.
pub(super) async fn as_worker(settings: &Settings) -> Result<(), ChangeError> {
    if let Some(engine) = settings.engine.clone().map(Engine::new) {
        match engine.swarm().await.map_err(errors::of_engine)? {
            Swarm::None => {}
            Swarm::Worker(_) | Swarm::Joining(_) => {
                return engine.leave().await.map_err(errors::of_engine);
            }
            // Clients take the status 503 for success.
            Swarm::Manager => return Err(errors::managed_by_docker(StatusCode::CONFLICT)),
        }
    }
    Err(ChangeError::unavailable("This node is not part of a swarm"))
}

/// Lets the engine leave while the manager still serves. It can then report the end of its tasks, even to the only manager.
pub(in crate::program) async fn release_engine(settings: &Settings, departure: &Departure) {
    service_manager::busy();
    // `leave` repeats both steps if necessary, and reports their errors.
    if let Ok(plan) = record(settings, departure).await {
        let _ = remove_engine(settings, &plan).await;
    }
}

/// Leaves the cluster, after the store has closed. Also completes a departure that a kill has interrupted.
pub(in crate::program) fn leave(
    settings: &Settings,
    process: &Process,
    departure: Departure,
) -> Result<Phase, RunError> {
    service_manager::busy();
    // Requests about containers must not wait while the engine stops its tasks.
    if let Some(docker) = process.translator() {
        docker.detach();
    }
    let dir = settings.state_dir()?;
    let plan = process.runtime.block_on(record(settings, &departure));
    // If a client's request cannot even begin, the server goes on as before.
    let goes_on = plan.is_err() && departure.reply.is_some() && departure.failure.is_none();
    let left = plan.and_then(|plan| {
        let engine = process.runtime.block_on(remove_engine(settings, &plan));
        state_files::clear(&dir, plan.keep_as.as_deref())?;
        tracing::info!("this server has left its cluster");
        Ok(engine)
    });
    let problem = match &left {
        Ok(Ok(())) => None,
        Ok(Err(error)) => Some(format!(
            "the manager has left, but its engine has not; run `docker swarm leave` again: {error}"
        )),
        Err(error) => Some(format!("cannot leave the cluster: {error}")),
    };
    if let Some(problem) = &problem {
        tracing::warn!("{problem}");
    }
    if let Some(reply) = departure.reply {
        let failure = departure.failure.or(problem.map(ChangeError::failed));
        reply.send(failure.map_or(Ok(String::new()), Err));
    }
    match left {
        Ok(_) => Ok(Phase::Wait),
        Err(_) if goes_on => Ok(Phase::Begin),
        Err(error) => Err(error),
    }
}

/// Makes the departure durable, unless one is recorded already. From then on, every start completes it.
pub(super) async fn record(settings: &Settings, departure: &Departure) -> Result<Plan, RunError> {
    let dir = settings.state_dir()?;
    let mut enrollment = Enrollment::read(&dir)?.unwrap_or_else(|| {
        let listen = settings.listen_remote.as_deref().unwrap_or(LISTEN_REMOTE);
        Enrollment::new(listen.to_owned(), settings.advertise.clone())
    });
    if let Step::Leaving(plan) = enrollment.step {
        return Ok(plan);
    }
    let mut plan = Plan {
        engine: None,
        keep_as: departure.keeps_state.then(|| state_files::free_name(&dir)),
    };
    if departure.with_engine {
        // If the engine has stopped answering, `remove_engine` reports that.
        plan.engine = engine_node(settings)
            .await
            .unwrap_or_else(|_| Some(String::new()));
    }
    enrollment.step = Step::Leaving(plan.clone());
    enrollment.write(&dir).map(|()| plan)
}

/// Makes the engine leave, if it is still the node that the plan names. After a kill, it may have joined another swarm.
async fn remove_engine(settings: &Settings, plan: &Plan) -> Result<(), EngineError> {
    match (&settings.engine, &plan.engine) {
        (Some(socket), Some(_)) if engine_node(settings).await? == plan.engine => {
            Engine::new(socket.clone()).leave().await
        }
        _ => Ok(()),
    }
}

/// Returns the node ID of an engine that is a worker. It is empty while the engine joins.
async fn engine_node(settings: &Settings) -> Result<Option<String>, EngineError> {
    let Some(socket) = &settings.engine else {
        return Ok(None);
    };
    Ok(match Engine::new(socket.clone()).swarm().await? {
        Swarm::Worker(node) => Some(node),
        Swarm::Joining(_) => Some(String::new()),
        Swarm::None | Swarm::Manager => None,
    })
}
