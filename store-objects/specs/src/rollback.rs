//! Whether a service can return to its previous spec, and whether it may do so by itself.

use store_core::Read;
use store_objects::wire::update_config::FailureAction;
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{Config, Network, Secret, Service, UpdateStatus};
use store_objects::{Annotated as _, Id, Orchestration, references};

use crate::outdated::has_outdated_tasks;

/// Returns why the tasks of the service's previous spec could not start.
pub fn rollback_obstacle(
    state: &impl Read<Schema = Orchestration>,
    service: &Service,
) -> Option<String> {
    let Some(previous) = &service.previous_spec else {
        return Some("there is no previous spec to roll back to".to_owned());
    };
    let missing = references::all(previous).find(|reference| match reference.kind {
        Secret::KIND => state.get::<Secret>(Id::new(reference.id)).is_none(),
        Config::KIND => state.get::<Config>(Id::new(reference.id)).is_none(),
        _ => state.get::<Network>(Id::new(reference.id)).is_none(),
    })?;
    Some(format!(
        "cannot roll back: the previous spec needs {} {}, which was removed",
        missing.kind, missing.name
    ))
}

/// Whether an update of the service is under way or about to begin, and rolls back if it fails.
pub fn may_roll_back(state: &impl Read<Schema = Orchestration>, service: &Service) -> bool {
    let policy = service
        .spec
        .as_ref()
        .and_then(|spec| spec.update)
        .unwrap_or_default();
    policy.failure_action() == FailureAction::Rollback
        && match service.update_status.as_ref().map(UpdateStatus::state) {
            Some(UpdateState::Updating) => true,
            None => has_outdated_tasks(state, service),
            Some(_) => false,
        }
}
