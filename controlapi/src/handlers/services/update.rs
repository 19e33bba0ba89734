//! Applies an update to a service.

use std::mem;
use std::sync::Arc;
use std::time::SystemTime;

use controlapi_rules::Invalid;
use prost::Message as _;
use store_core::Read;
use store_objects::wire::update_config::FailureAction;
use store_objects::wire::update_service_request::Rollback;
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{
    NetworkAttachmentConfig, Service, ServiceSpec, Shared, UpdateStatus, Version,
};
use store_objects::{Id, Orchestration, task};
use store_specs::{rollback_obstacle, update_spec_at};

use super::{checks, name};
use crate::public::credentials;
use crate::refusal::Refusal;

/// The parts of an update request.
pub(super) struct Change {
    /// The version that the update is based on.
    pub(super) seen: Version,
    /// The service in that version, if it was written since.
    pub(super) read: Option<Arc<Service>>,
    pub(super) spec: Shared<ServiceSpec>,
    /// See [`Rollback`].
    pub(super) rollback: i32,
    pub(super) now: SystemTime,
}

impl Change {
    /// Returns the updated service with the version that the client saw. After the checks here, the store compares this
    /// version with the stored one. `bytes_max` limits the size of the service.
    pub(super) fn apply(
        &self,
        state: &impl Read<Schema = Orchestration>,
        stored: &Service,
        bytes_max: usize,
    ) -> Result<Service, Refusal> {
        let empty = ServiceSpec::default();
        self.check(state, &stored.id, stored.spec.as_deref().unwrap_or(&empty))?;
        let mut service = stored.clone();
        let seen = self.base(stored);
        service.meta.get_or_insert_default().version = Some(seen);
        if let Some(job) = &mut service.job_status {
            job.job_iteration.get_or_insert_default().index += 1;
            job.last_execution = Some(self.now.into());
        }
        if self.rollback == i32::from(Rollback::Previous) {
            self.roll_back(state, &mut service)?;
        } else {
            controlapi_rules::added_constraints(
                &self.spec,
                stored.spec.as_deref().unwrap_or(&empty),
            )?;
            let spec = credentials::restored(&self.spec, stored)?;
            update_spec_at(state, &mut service, &spec, seen, self.now);
            drop_previous_if_full(&mut service, bytes_max)?;
        }
        checks::ingress(state, service.spec.as_deref().unwrap_or(&empty))?;
        Ok(service)
    }

    /// Returns the version that the update continues. The manager's own writes, as of the update's status, are no conflict.
    fn base(&self, stored: &Service) -> Version {
        // Each request gives the spec a version, even if it changes nothing.
        let is_unchanged =
            |read: &Service| read.spec_version == stored.spec_version && read.spec == stored.spec;
        let current = stored.meta.and_then(|meta| meta.version);
        current
            .filter(|_| self.read.as_deref().is_some_and(is_unchanged))
            .unwrap_or(self.seen)
    }

    fn check(
        &self,
        state: &impl Read<Schema = Orchestration>,
        id: &str,
        stored: &ServiceSpec,
    ) -> Result<(), Refusal> {
        if self.spec.networks != stored.networks
            && task_networks(&self.spec) == task_networks(stored)
        {
            return Err(Refusal::NetworksNotMigrated);
        }
        controlapi_rules::name_servers(&self.spec, Some(stored))?;
        checks::references(state, &self.spec)?;
        if self.spec.mode.as_ref().map(mem::discriminant)
            != stored.mode.as_ref().map(mem::discriminant)
        {
            return Err(Refusal::ModeChange { id: id.to_owned() });
        }
        if name(&self.spec) != name(stored) {
            let (name, given) = (name(stored).to_owned(), name(&self.spec).to_owned());
            return Err(Refusal::Rename {
                id: id.to_owned(),
                name,
                given,
            });
        }
        Ok(())
    }

    /// Swaps the current spec with the previous one.
    fn roll_back(
        &self,
        state: &impl Read<Schema = Orchestration>,
        service: &mut Service,
    ) -> Result<(), Refusal> {
        let Some(previous) = &service.previous_spec else {
            return Err(Refusal::NoPreviousSpec {
                id: service.id.clone(),
            });
        };
        if let Some(obstacle) = rollback_obstacle(state, service) {
            return Err(Invalid::argument(obstacle)
                .advise("update the service to the spec that you want instead")
                .into());
        }
        checks::ports(state, previous, Some(&service.id))?;
        mem::swap(&mut service.spec, &mut service.previous_spec);
        mem::swap(
            &mut service.spec_version,
            &mut service.previous_spec_version,
        );
        // Undoing an incomplete rollback leads to the release that it rejects. As an update, that leaves the last good one the previous spec.
        let before = service.update_status.as_ref().map(UpdateStatus::state);
        let is_undone = matches!(
            before,
            Some(UpdateState::RollbackStarted | UpdateState::RollbackPaused)
        ) && state.count(task::BY_SERVICE.eq(Id::new(&service.id))) > 0;
        let next = if is_undone {
            UpdateState::Updating
        } else {
            UpdateState::RollbackStarted
        };
        service.update_status = Some(UpdateStatus {
            state: next.into(),
            message: "manually requested rollback".to_owned(),
            started_at: Some(self.now.into()),
            completed_at: None,
        });
        Ok(())
    }
}

/// Drops the previous spec if the service has no room for two. A large service could otherwise never be changed.
fn drop_previous_if_full(service: &mut Service, bytes_max: usize) -> Result<(), Refusal> {
    if service.encoded_len() <= bytes_max {
        return Ok(());
    }
    let config = service.spec.as_ref().and_then(|spec| spec.update);
    if config.is_some_and(|config| config.failure_action() == FailureAction::Rollback) {
        let text = format!(
            "a rollback needs the previous spec, but the service would have more than {bytes_max} bytes with both specs"
        );
        return Err(Invalid::argument(text)
            .at("spec.update.failure_action")
            .advise("choose another failure action, or move large values to configs")
            .into());
    }
    service.previous_spec_version = None;
    if service.previous_spec.take().is_some() {
        tracing::warn!(
            service = service.id,
            "the service is too large to keep its previous spec, so it cannot be rolled back"
        );
    }
    Ok(())
}

fn task_networks(spec: &ServiceSpec) -> &[NetworkAttachmentConfig] {
    spec.task.as_ref().map_or(&[], |task| &task.networks)
}

#[cfg(test)]
mod tests {
    use proposer::Loopback;
    use store_core::Store;
    use store_objects::wire::Task;

    use super::*;

    /// A spec may be large, and a service has two, so an update must move them instead of copying.
    #[test]
    fn an_update_and_a_rollback_move_specs_without_copying() {
        let same = |a: Option<&Shared<_>>, b: &Shared<_>| Shared::is_same(a.unwrap(), b);
        let store: Store<Orchestration> = Store::new(Loopback::new()).unwrap();
        let first = Shared::new(ServiceSpec::default());
        let stored = Service {
            id: "a".to_owned(),
            spec: Some(first.clone()),
            ..Service::default()
        };
        let mut change = Change {
            seen: Version::default(),
            read: None,
            spec: Shared::new(serde_json::from_str(r#"{"task": {"forceUpdate": 1}}"#).unwrap()),
            rollback: Rollback::None.into(),
            now: SystemTime::UNIX_EPOCH,
        };
        let updated = change.apply(&store.view(), &stored, usize::MAX).unwrap();
        assert!(same(updated.spec.as_ref(), &change.spec));
        assert!(same(updated.previous_spec.as_ref(), &first));

        change.rollback = Rollback::Previous.into();
        let back = change.apply(&store.view(), &updated, usize::MAX).unwrap();
        assert!(same(back.spec.as_ref(), &first));
        assert!(same(back.previous_spec.as_ref(), &change.spec));

        // Regression: after a second rollback, the next release made the rejected one the previous spec.
        let task = Task {
            id: "t".to_owned(),
            service_id: "a".to_owned(),
            ..Task::default()
        };
        store.update(|tx| tx.create(task.clone())).unwrap();
        let undone = change.apply(&store.view(), &back, usize::MAX).unwrap();
        change.rollback = Rollback::None.into();
        change.spec.task.get_or_insert_default().force_update = 2;
        let next = change.apply(&store.view(), &undone, usize::MAX).unwrap();
        assert!(same(next.previous_spec.as_ref(), &first));
    }
}
