//! Replaces the spec of a service: what that means for its update, and for a later rollback.

use store_core::Read;
use store_objects::Orchestration;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{ReplicatedService, Service, ServiceSpec, Shared, UpdateStatus, Version};

use crate::outdated::has_outdated_tasks;

/// What the message of a paused update says after the service was scaled.
const STILL_PAUSED: &str = "; the service was scaled, but tasks with an earlier spec remain until you update it again or roll it back";

/// Gives a service a new spec. `version` is that of the service before the change.
///
/// Scaling leaves a paused update paused; every other change begins a new update. A rollback leads to the last spec whose update was
/// complete.
pub fn replace_spec(service: &mut Service, spec: &Shared<ServiceSpec>, version: Version) {
    let state = service.update_status.as_ref().map(UpdateStatus::state);
    let before = service.spec.replace(spec.clone());
    let before_version = service.spec_version.replace(version);
    let is_paused = matches!(
        state,
        Some(UpdateState::Paused | UpdateState::RollbackPaused)
    );
    if is_paused
        && before
            .as_ref()
            .is_some_and(|before| is_scaled(before, spec))
    {
        if let Some(previous) = &mut service.previous_spec {
            previous.mode = spec.mode;
        }
        return;
    }
    if !matches!(state, Some(UpdateState::Updating | UpdateState::Paused)) {
        service.previous_spec = before;
        service.previous_spec_version = before_version;
    }
    service.update_status = None;
}

/// Ends a pause that protects no task, because no task with an earlier spec remains. Call it after [`replace_spec`], in the same
/// transaction: Docker's client reads the status at once, and fails if the update is paused.
pub fn end_needless_pause(state: &impl Read<Schema = Orchestration>, service: &mut Service) {
    let mode = service.spec.as_ref().and_then(|spec| spec.mode);
    let is_paused = |status: &mut UpdateStatus| {
        matches!(
            status.state(),
            UpdateState::Paused | UpdateState::RollbackPaused
        )
    };
    let Some(mut status) = service.update_status.take_if(is_paused) else {
        return;
    };
    if mode != Some(Mode::Replicated(ReplicatedService { replicas: 0 }))
        && has_outdated_tasks(state, service)
    {
        if !status.message.ends_with(STILL_PAUSED) {
            status.message.push_str(STILL_PAUSED);
        }
        service.update_status = Some(status);
    }
}

/// Whether the number of tasks is the only difference.
fn is_scaled(before: &ServiceSpec, after: &ServiceSpec) -> bool {
    let scaled = || ServiceSpec {
        mode: after.mode,
        ..before.clone()
    };
    before.mode != after.mode && scaled() == *after
}

#[cfg(test)]
mod tests {
    use store_objects::wire::TaskSpec;

    use super::*;

    fn spec(release: u64, replicas: u64) -> Shared<ServiceSpec> {
        Shared::new(ServiceSpec {
            task: Some(Shared::new(TaskSpec {
                force_update: release,
                ..TaskSpec::default()
            })),
            mode: Some(Mode::Replicated(ReplicatedService { replicas })),
            ..ServiceSpec::default()
        })
    }

    #[test]
    fn the_state_of_the_update_decides_about_the_previous_spec() {
        let (oldest, current, newest) = (1, 2, 3);
        for (state, previous) in [
            (UpdateState::Unknown, current),
            (UpdateState::Completed, current),
            (UpdateState::RollbackStarted, current),
            (UpdateState::RollbackPaused, current),
            (UpdateState::Updating, oldest),
            (UpdateState::Paused, oldest),
        ] {
            let service = Service {
                spec: Some(spec(current, 3)),
                previous_spec: Some(spec(oldest, 3)),
                update_status: Some(UpdateStatus {
                    state: state.into(),
                    ..UpdateStatus::default()
                }),
                ..Service::default()
            };
            let replaced = |next| {
                let mut service = service.clone();
                replace_spec(&mut service, &next, Version { index: 7 });
                assert_eq!(service.spec, Some(next));
                assert_eq!(service.spec_version, Some(Version { index: 7 }));
                (service.update_status, service.previous_spec)
            };
            let begins = (None, Some(spec(previous, 3)));
            assert_eq!(replaced(spec(newest, 5)), begins, "{state:?}");
            assert_eq!(replaced(spec(current, 3)), begins, "{state:?}");
            let scaled = match state {
                UpdateState::Paused | UpdateState::RollbackPaused => {
                    (service.update_status.clone(), Some(spec(oldest, 5)))
                }
                _ => begins,
            };
            assert_eq!(replaced(spec(current, 5)), scaled, "{state:?}");
        }
    }
}
