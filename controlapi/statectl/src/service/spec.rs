//! Flags that set fields in the spec of a service.
//!
//! The flags are Docker's. A missing flag changes nothing. A flag that can be repeated adds an item to a list, or replaces the
//! item with the same name. To remove items, `service update` has `-rm` flags ([`Removals`]). Names of networks, secrets and
//! configs are replaced with IDs first ([`References`]). The server decides whether the spec is valid.

mod container;
mod mounts;
mod options;
mod placement;
mod policies;
mod ports;
mod references;
mod removals;
mod resources;
mod service;

use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{ContainerSpec, ServiceSpec, TaskSpec};

pub(super) use self::references::References;
pub(crate) use self::references::file_defaults;
pub(super) use self::removals::Removals;
pub(super) use self::service::scale;
use crate::error::Error;
use crate::logs::LogFlags;
use crate::session::Session;

/// Flags of both `create` and `update`.
///
/// Contains only groups of flags, because clap does not support nested groups.
#[derive(Debug, clap::Args)]
pub(super) struct SpecFlags {
    #[command(flatten)]
    service: service::ServiceFlags,
    #[command(flatten)]
    container: container::ContainerFlags,
    #[command(flatten)]
    mounts: mounts::MountFlags,
    #[command(flatten)]
    resources: resources::ResourceFlags,
    #[command(flatten)]
    placement: placement::PlacementFlags,
    #[command(flatten)]
    references: references::ReferenceFlags,
    #[command(flatten)]
    ports: ports::PortFlags,
    #[command(flatten)]
    logs: LogFlags,
    #[command(flatten)]
    restart: policies::RestartFlags,
    #[command(flatten)]
    update: policies::UpdateFlags,
}

impl SpecFlags {
    /// Looks up the objects that the flags refer to.
    pub(super) async fn references(&self, session: &mut Session<'_>) -> Result<References, Error> {
        self.references.warn(session)?;
        self.references.resolve(&mut session.client).await
    }

    /// Applies the flags to a spec.
    ///
    /// # Errors
    /// If a flag conflicts with the service. The spec is then partly changed.
    pub(super) fn apply(
        &self,
        spec: &mut ServiceSpec,
        references: &References,
    ) -> Result<(), Error> {
        self.service.apply(spec)?;
        self.ports.apply(spec);
        self.update.apply(&mut spec.update);

        let task = spec.task.get_or_insert_default();
        self.container.apply(task)?;
        self.mounts.apply(task)?;
        self.resources.apply(task);
        self.placement.apply(task);
        self.logs.apply(&mut task.log_driver);
        self.restart.apply(task);
        references.apply(task)
    }
}

/// Replaces the first item for which `is_same` is true, or else adds an item at the end.
///
/// The order of the other items stays, because a spec with another order replaces all tasks.
fn put<T: Clone>(list: &mut Vec<T>, item: &T, is_same: impl Fn(&T, &T) -> bool) {
    match list.iter_mut().find(|stored| is_same(item, stored)) {
        Some(stored) => stored.clone_from(item),
        None => list.push(item.clone()),
    }
}

/// Returns the container of a task. Creates one if the task has no runtime.
pub(super) fn container(task: &mut TaskSpec) -> Result<&mut ContainerSpec, Error> {
    match task
        .runtime
        .get_or_insert_with(|| Runtime::Container(ContainerSpec::default()))
    {
        Runtime::Container(container) => Ok(container),
        Runtime::Generic(_) | Runtime::Attachment(_) => Err(Error::Usage(
            "this service runs no containers; flags about containers cannot change it".into(),
        )),
    }
}
