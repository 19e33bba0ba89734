//! Replaces the spec of a service: what that means for its update, and for a later rollback.

use store_core::Read;
use store_objects::Orchestration;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{ReplicatedService, Service, ServiceSpec, Shared, UpdateStatus, Version};

use crate::equivalence::{has_same_policies, is_same_endpoint, is_same_placement, is_same_task};
use crate::outdated::{has_only_outdated_tasks, has_outdated_tasks};

/// How the message of a paused update ends after a request that did not resume it.
const STILL_PAUSED: &str =
    ", but tasks with an earlier spec remain until you update it again or roll it back";

/// The most important difference between two specs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Difference {
    /// The number of tasks, or the labels of the service.
    ScaleOrLabels,
    /// How the tasks are updated, their registry credentials, or nothing.
    Policies,
    /// Where the tasks run.
    Placement,
    /// All tasks must be replaced.
    Tasks,
}

/// Gives a service a new spec. `version` is that of the service before the change.
///
/// - After an update or rollback has completed, the old spec becomes the previous one, as in SwarmKit. Until then, the last good spec stays.
/// - An update or rollback that is under way continues, unless the new spec replaces its tasks.
/// - Scaling and new labels leave a paused update paused, if tasks with an earlier spec remain. Every other request resumes it.
pub fn update_spec(
    state: &impl Read<Schema = Orchestration>,
    service: &mut Service,
    spec: &Shared<ServiceSpec>,
    version: Version,
) {
    let is_scaled = service.spec.as_ref().is_some_and(|it| it.mode != spec.mode);
    // The orchestrator sets the status only after the request.
    let is_about_to_begin = service.update_status.is_none()
        && service.previous_spec.is_some()
        && has_only_outdated_tasks(state, service);
    replace(service, spec, version, is_about_to_begin);
    review_pause(state, service, if is_scaled { "scaled" } else { "changed" });
}

/// The first half of [`update_spec`]. It does not notice an update that is about to begin.
#[deprecated(since = "0.2.7", note = "use `update_spec`")]
pub fn replace_spec(service: &mut Service, spec: &Shared<ServiceSpec>, version: Version) {
    replace(service, spec, version, false);
}

/// The second half of [`update_spec`]: ends a pause if no task with an earlier spec remains.
#[deprecated(since = "0.2.7", note = "use `update_spec`")]
pub fn end_needless_pause(state: &impl Read<Schema = Orchestration>, service: &mut Service) {
    review_pause(state, service, "scaled");
}

fn replace(
    service: &mut Service,
    spec: &Shared<ServiceSpec>,
    version: Version,
    is_about_to_begin: bool,
) {
    use UpdateState::{Paused, RollbackPaused, RollbackStarted, Updating};

    let state = service.update_status.as_ref().map(UpdateStatus::state);
    let before = service.spec.replace(spec.clone());
    let before_version = service.spec_version.replace(version);
    let change = before
        .as_ref()
        .map_or(Difference::Tasks, |before| difference(before, spec));
    // During a rollback, the current spec is the last good one, and another placement may be the failed release again.
    let is_rollback = matches!(state, Some(RollbackStarted | RollbackPaused));
    let is_release =
        change == Difference::Tasks || (is_rollback && change == Difference::Placement);
    match state {
        Some(Updating | RollbackStarted) if !is_release => {}
        Some(Paused | RollbackPaused) if change == Difference::ScaleOrLabels => {}
        Some(Updating | RollbackStarted | Paused | RollbackPaused) => {
            resume(service, is_rollback && !is_release);
        }
        // Docker's client does not wait for the tasks of a service whose update is complete.
        _ => service.update_status = None,
    }
    let is_update = is_about_to_begin || matches!(state, Some(Updating | Paused));
    if !is_update && (is_release || !is_rollback) {
        service.previous_spec = before;
        service.previous_spec_version = before_version;
    } else if change != Difference::Tasks
        && before.is_some_and(|before| before.mode != spec.mode)
        && let Some(previous) = &mut service.previous_spec
    {
        // A rollback must not undo scaling that was no part of the release.
        previous.mode = spec.mode;
    }
}

/// Lets the orchestrator begin the update or rollback anew. Without a status, a release that has failed would count as complete.
fn resume(service: &mut Service, is_rollback: bool) {
    let status = service.update_status.insert(UpdateStatus::default());
    status.set_state(if is_rollback {
        UpdateState::RollbackStarted
    } else {
        UpdateState::Updating
    });
}

/// Ends a pause that protects no task, or says that it goes on. It belongs in the transaction of the request: Docker's client reads the
/// status at once, and fails if the update is paused.
fn review_pause(state: &impl Read<Schema = Orchestration>, service: &mut Service, verb: &str) {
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
            status.message = format!("{}; the service was {verb}{STILL_PAUSED}", status.message);
        }
        service.update_status = Some(status);
    } else {
        resume(service, status.state() == UpdateState::RollbackPaused);
    }
}

fn difference(before: &ServiceSpec, after: &ServiceSpec) -> Difference {
    let [old, new] = [before, after].map(|spec| spec.task.clone().unwrap_or_default());
    if !is_same_task(&old, &new)
        || !is_same_endpoint(before.endpoint.as_ref(), after.endpoint.as_ref())
    {
        Difference::Tasks
    } else if !is_same_placement(&old, &new) {
        Difference::Placement
    } else if (before.mode != after.mode || before.annotations != after.annotations)
        && has_same_policies(before, after)
        && before.networks == after.networks
    {
        Difference::ScaleOrLabels
    } else {
        Difference::Policies
    }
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
                replace(&mut service, &next, Version { index: 7 }, false);
                assert_eq!(service.spec, Some(next));
                assert_eq!(service.spec_version, Some(Version { index: 7 }));
                (service.update_status, service.previous_spec)
            };
            let resumed = |state: UpdateState| {
                Some(UpdateStatus {
                    state: state.into(),
                    ..UpdateStatus::default()
                })
            };
            let is_over = [UpdateState::Unknown, UpdateState::Completed].contains(&state);
            let status = resumed(UpdateState::Updating).filter(|_| !is_over);
            let begins = (status, Some(spec(previous, 3)));
            assert_eq!(replaced(spec(newest, 5)), begins, "{state:?}");
            let keeps = |state, replicas| (resumed(state), Some(spec(oldest, replicas)));
            let (unchanged, scaled) = match state {
                _ if is_over => (begins.clone(), begins),
                UpdateState::Paused => (keeps(UpdateState::Updating, 3), keeps(state, 5)),
                UpdateState::RollbackPaused => {
                    (keeps(UpdateState::RollbackStarted, 3), keeps(state, 5))
                }
                _ => (keeps(state, 3), keeps(state, 5)),
            };
            assert_eq!(replaced(spec(current, 3)), unchanged, "{state:?}");
            assert_eq!(replaced(spec(current, 5)), scaled, "{state:?}");
        }
    }
}
