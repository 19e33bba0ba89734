//! Replaces the spec of a service: what that means for its update, and for a later rollback.

use std::time::SystemTime;

use store_core::Read;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{ReplicatedService, Service, ServiceSpec, Shared, UpdateStatus, Version};
use store_objects::{Id, Orchestration, task};

use crate::equivalence::{has_same_policies, is_same_endpoint, is_same_placement, is_same_task};
use crate::internal::release::Release;
use crate::outdated::has_outdated_tasks;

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

/// Gives a service a new spec. `version` is that of the service before the change, and `now` the time of the transaction.
///
/// - The old spec becomes the previous spec, as in SwarmKit, once every slot has run it for the monitor period. Until then, the last good
///   spec stays. It also stays if the request replaces no task, and the update is still under way.
/// - An update or rollback that is under way continues. It begins anew if the new spec replaces its tasks, or if it has failed in a slot
///   that still has its old task.
/// - A new release of a global service always begins an update. The control loops could not tell that later, if the request excludes the
///   nodes of all old tasks, or these nodes are away.
/// - Scaling and new labels leave a paused update paused, if tasks with an earlier spec remain. Every other request resumes it.
pub fn update_spec_at(
    state: &impl Read<Schema = Orchestration>,
    service: &mut Service,
    spec: &Shared<ServiceSpec>,
    version: Version,
    now: SystemTime,
) {
    let is_scaled = service.spec.as_ref().is_some_and(|it| it.mode != spec.mode);
    let release = Release::of(state, service);
    let change = service.spec.as_ref().map(|old| difference(old, spec));
    // The update goes on, and may still roll this release back.
    let is_on_trial =
        update_state(service) == UpdateState::Updating && change != Some(Difference::Tasks);
    let is_good = needs_no_proof(service) || (!is_on_trial && release.is_proven(now));
    // This reads many slots, and decides nothing about scaling or a new release.
    let is_behind = is_under_way(service)
        && matches!(change, Some(Difference::Policies | Difference::Placement))
        && release.has_left_a_slot_behind();
    set_status(service, spec, is_behind);
    if change == Some(Difference::Tasks) && is_deployed_globally(state, service) {
        resume(service, false);
    }
    set_spec(service, spec, version, is_good);
    review_pause(state, service, if is_scaled { "scaled" } else { "changed" });
}

/// Whether a service is global, and has had a task.
fn is_deployed_globally(state: &impl Read<Schema = Orchestration>, service: &Service) -> bool {
    let mut tasks = state.find(task::BY_SERVICE.eq(Id::new(&service.id)));
    let mode = service.spec.as_ref().and_then(|spec| spec.mode);
    matches!(mode, Some(Mode::Global(_))) && tasks.next().is_some()
}

fn update_state(service: &Service) -> UpdateState {
    let status = service.update_status.as_ref();
    status.map_or(UpdateState::Unknown, UpdateStatus::state)
}

fn is_under_way(service: &Service) -> bool {
    matches!(
        update_state(service),
        UpdateState::Updating | UpdateState::RollbackStarted
    )
}

/// Whether the previous spec is no better than the current spec, whatever the tasks do.
fn needs_no_proof(service: &Service) -> bool {
    // Only a rollback leads to a lower version. A second rollback leads to the higher version again, which the first has rejected.
    let index = |version: Option<Version>| version.unwrap_or_default().index;
    let has_returned = index(service.spec_version) < index(service.previous_spec_version);
    has_returned
        || service.job_status.is_some()
        || service.previous_spec.is_none()
        || has_same_previous_release(service)
}

/// Whether a rollback would change nothing for the tasks.
#[must_use]
pub fn has_same_previous_release(service: &Service) -> bool {
    let specs = service.previous_spec.as_ref().zip(service.spec.as_ref());
    specs.is_some_and(|(previous, current)| {
        matches!(
            difference(previous, current),
            Difference::ScaleOrLabels | Difference::Policies
        )
    })
}

/// Sets the status of the update for a request with this spec.
fn set_status(service: &mut Service, spec: &ServiceSpec, is_behind: bool) {
    use UpdateState::{Paused, RollbackPaused, RollbackStarted, Updating};

    let state = update_state(service);
    let before = service.spec.as_ref();
    let change = before.map_or(Difference::Tasks, |before| difference(before, spec));
    // During a rollback, the current spec is the last good one, and another placement may be the failed release again.
    let is_rollback = matches!(state, RollbackStarted | RollbackPaused);
    let is_release =
        change == Difference::Tasks || (is_rollback && change == Difference::Placement);
    match state {
        Updating | RollbackStarted | Paused | RollbackPaused
            if change == Difference::ScaleOrLabels => {}
        Updating | RollbackStarted if !is_release && !is_behind => {}
        Updating | RollbackStarted | Paused | RollbackPaused => {
            resume(service, is_rollback && !is_release);
        }
        // Docker's client does not wait for the tasks of a service whose update is complete.
        _ => service.update_status = None,
    }
}

/// Replaces the spec. The old spec becomes the previous spec if it `is_good`.
fn set_spec(service: &mut Service, spec: &Shared<ServiceSpec>, version: Version, is_good: bool) {
    let before = service.spec.replace(spec.clone());
    let before_version = service.spec_version.replace(version);
    if is_good {
        service.previous_spec = before;
        service.previous_spec_version = before_version;
    } else if before
        .is_some_and(|it| it.mode != spec.mode && difference(&it, spec) != Difference::Tasks)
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
    fn a_request_resumes_an_update_and_keeps_the_last_good_spec() {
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
            let replaced = |next: Shared<ServiceSpec>| {
                let mut service = service.clone();
                set_status(&mut service, &next, false);
                set_spec(
                    &mut service,
                    &next,
                    Version { index: 7 },
                    previous == current,
                );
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
            let keeps = |state, replicas| {
                let replicas = if previous == oldest { replicas } else { 3 };
                (resumed(state), Some(spec(previous, replicas)))
            };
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
