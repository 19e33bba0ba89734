//! `statectl service update`: changes only the fields that have a flag.

use clap::builder::NonEmptyStringValueParser;
use store_objects::wire::update_service_request::Rollback;
use store_objects::wire::{Service, ServiceSpec, Shared, UpdateServiceRequest, Version};

use super::converge::after_change;
use super::outlook::{Goal, is_paused};
use super::registry_auth::RegistryAuth;
use super::spec::{self, References, Removals, SpecFlags};
use crate::detach::Detach;
use crate::edit::{conflict, edit};
use crate::error::{Error, is_conflict};
use crate::kind::{Requests as _, present, version};
use crate::resolve::resolve;
use crate::session::Session;

/// Arguments of `update`.
#[derive(Debug, clap::Args)]
pub(crate) struct Update {
    /// Name or ID of the service, or the first characters of its ID
    #[arg(value_name = "NAME|ID", value_parser = NonEmptyStringValueParser::new())]
    service: String,
    /// Update only if the service still has this version. Default: update the newest version
    #[arg(long, value_name = "VERSION")]
    if_version: Option<u64>,
    /// Replace all tasks, even if nothing else changes
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    detach: Detach,
    #[command(flatten)]
    registry_auth: RegistryAuth,
    #[command(flatten)]
    removals: Removals,
    #[command(flatten)]
    flags: SpecFlags,
}

impl Update {
    pub(super) async fn run(mut self, session: &mut Session<'_>) -> Result<(), Error> {
        let service = resolve::<Service>(&mut session.client, &self.service).await?;
        self.removals.resolve(&mut session.client).await?;
        let references = self.flags.references(session).await?;
        let mut wanted = service.spec().cloned().unwrap_or_default();
        self.change(&mut wanted, &references)?;
        self.registry_auth.read(session, &wanted)?;
        let change = |spec: &mut ServiceSpec| self.change(spec, &references);
        let edited = edit(&mut session.client, service, self.if_version, change).await?;
        let service = edited.object().clone();
        session.print_edited(edited)?;
        if let Some(warning) = controlapi_rpc::warnings::of_credentials(&wanted, &service) {
            session.note(&format!("warning: {warning}"))?;
        }
        after_change(session, &service, Goal::Spec, self.detach).await
    }

    fn change(&self, spec: &mut ServiceSpec, references: &References) -> Result<(), Error> {
        self.removals.apply(spec);
        if self.force {
            let task = spec.task.get_or_insert_default();
            task.force_update = task.force_update.wrapping_add(1);
        }
        self.flags.apply(spec, references)?;
        self.registry_auth.apply(spec)
    }
}

/// Restores the previous spec of a service.
///
/// After a conflict, this is retried only if the spec is still the same. Otherwise the previous spec is a different one.
pub(super) async fn roll_back(
    session: &mut Session<'_>,
    service: &str,
    detach: Detach,
) -> Result<(), Error> {
    let mut service = resolve::<Service>(&mut session.client, service).await?;
    let service = loop {
        let expected = version(&service);
        let request = UpdateServiceRequest {
            service_id: service.id.clone(),
            service_version: Some(Version { index: expected }),
            spec: service.spec.map(Shared::into_inner),
            rollback: Rollback::Previous.into(),
        };
        match Box::pin(session.client.control.update_service(request)).await {
            Err(status) if is_conflict(&status) => {
                let stored = Service::get(&mut session.client, &service.id).await?;
                if stored.spec_version != service.spec_version || version(&stored) == expected {
                    return Err(conflict(&stored, expected));
                }
                service = stored;
            }
            updated => break present(updated?.into_inner().service)?,
        }
    };
    session.print_one(&service)?;
    after_change(session, &service, Goal::Spec, detach).await
}

/// Parses a service with its number of tasks, such as `web=5`.
pub(super) fn scale_from(text: &str) -> Result<(String, u64), &'static str> {
    text.split_once('=')
        .filter(|(service, _)| !service.is_empty())
        .and_then(|(service, count)| Some((service.to_owned(), count.parse().ok()?)))
        .ok_or("write NAME=COUNT, such as web=5")
}

/// Changes the number of tasks of services. If one of them does not exist, changes none.
pub(super) async fn scale(
    session: &mut Session<'_>,
    services: Vec<(String, u64)>,
    detach: Detach,
) -> Result<(), Error> {
    let mut found = Vec::new();
    for (service, count) in services {
        found.push((
            resolve::<Service>(&mut session.client, &service).await?,
            count,
        ));
    }
    let mut scaled = Vec::new();
    for (service, count) in found {
        let change = |spec: &mut ServiceSpec| spec::scale(spec, count);
        let edited = edit(&mut session.client, service, None, change).await?;
        scaled.push(edited.object().clone());
        session.print_edited(edited)?;
    }
    for service in &scaled {
        let goal = if is_paused(service) {
            Goal::Count
        } else {
            Goal::Spec
        };
        after_change(session, service, goal, detach).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use store_objects::wire::ReplicatedJob;
    use store_objects::wire::service_spec::Mode;
    use store_objects::wire::task_spec::Runtime;

    use super::*;
    use crate::sample;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        update: Update,
    }

    fn update(flags: &str) -> Result<Update, String> {
        let line = Line::try_parse_from(
            ["update", "web"]
                .into_iter()
                .chain(flags.split_whitespace()),
        );
        line.map(|line| line.update)
            .map_err(|error| error.to_string())
    }

    fn before() -> ServiceSpec {
        Shared::into_inner(sample::full_service("s1").spec.unwrap())
    }

    fn after(flags: &str) -> ServiceSpec {
        let mut spec = before();
        update(flags)
            .unwrap()
            .change(&mut spec, &References::default())
            .unwrap();
        spec
    }

    #[test]
    fn without_flags_nothing_changes() {
        assert_eq!(after(""), before());
    }

    /// `--label` used to delete all other labels.
    #[test]
    fn fields_without_a_flag_stay() {
        for flag in ["--label", "--label-add"] {
            let mut expected = before();
            let labels = &mut expected.annotations.get_or_insert_default().labels;
            labels.insert("a".to_owned(), "1".to_owned());
            assert_eq!(after(&format!("{flag} a=1")), expected);
        }
    }

    #[test]
    fn added_items_can_be_removed() {
        let changes = [
            ("--label-add a=1", "--label-rm a"),
            ("--env-add C=3", "--env-rm C"),
            ("--publish-add 8443:443", "--publish-rm 443"),
            ("--mount-add type=bind,source=/a,target=/b", "--mount-rm /b"),
            (
                "--constraint-add node.id==n1",
                "--constraint-rm node.id==n1",
            ),
        ];
        for (add, remove) in changes {
            let mut spec = after(add);
            assert_ne!(spec, before(), "{add}");
            update(remove)
                .unwrap()
                .change(&mut spec, &References::default())
                .unwrap();
            assert_eq!(spec, before(), "{remove}");
        }
        let removals = "--secret-rm password --config-rm motd --network-rm w1";
        let task = after(removals).task.unwrap();
        let Some(Runtime::Container(container)) = &task.runtime else {
            panic!("no container")
        };
        assert_eq!(
            (
                container.secrets.len(),
                container.configs.len(),
                task.networks.len()
            ),
            (0, 0, 0)
        );
    }

    /// `--replicas` used to remove the limit of a job.
    #[test]
    fn a_job_keeps_its_limit() {
        for (max_concurrent, expected) in [(2, 2), (5, 9)] {
            let mode = |max_concurrent, total_completions| {
                Some(Mode::ReplicatedJob(ReplicatedJob {
                    max_concurrent,
                    total_completions,
                }))
            };
            let mut spec = ServiceSpec {
                mode: mode(max_concurrent, 5),
                ..ServiceSpec::default()
            };
            let update = update("--replicas 9").unwrap();
            update.change(&mut spec, &References::default()).unwrap();
            assert_eq!(spec.mode, mode(expected, 9));
        }
    }

    #[test]
    fn force_replaces_the_tasks() {
        let mut expected = before();
        expected.task.get_or_insert_default().force_update += 1;
        assert_eq!(after("--force"), expected);
    }
}
