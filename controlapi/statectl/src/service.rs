//! `statectl service`.

mod converge;
mod create;
mod generated_name;
mod logs;
mod mode;
mod obstacle;
mod outlook;
mod registry_auth;
mod show;
mod spec;
mod update;

use std::collections::BTreeMap;

use store_objects::wire::list_service_statuses_response::ServiceStatus;
use store_objects::wire::{
    ListServiceStatusesRequest, Network, Service, Task, TaskState, list_tasks_request,
};

pub(crate) use self::obstacle::warnings;
pub(crate) use self::spec::file_defaults;
use crate::connect::Client;
use crate::detach::Detach;
use crate::error::Error;
use crate::kind::{Kind, Requests as _, View};
use crate::output::Table;
use crate::selection::Selection;
use crate::session::Session;
use crate::verbs::{Inspect, List, Named};
use crate::{names, task};

/// The commands for services.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Verb {
    /// List services; one more filter: mode=MODE
    #[command(visible_alias = "list")]
    Ls(List),
    /// Show services and their tasks
    Inspect(Inspect),
    /// Create a service, and print its ID
    Create(Box<create::Create>),
    /// Change a service, and print its ID
    Update(Box<update::Update>),
    /// Change the number of tasks of services
    Scale {
        /// Name or ID of a service, with its new number of tasks, such as web=5
        #[arg(required = true, value_name = "NAME|ID=COUNT", value_parser = update::scale_from)]
        services: Vec<(String, u64)>,
        #[command(flatten)]
        detach: Detach,
    },
    /// Restore the spec that a service had before its last update, and print its ID
    Rollback {
        /// Name or ID of the service, or the first characters of its ID
        #[arg(value_name = "NAME|ID")]
        service: String,
        #[command(flatten)]
        detach: Detach,
    },
    /// List the tasks of services, including those that have ended; more filters: node=NAME|ID, state=STATE, desired-state=STATE
    Ps(task::Ps),
    /// Show what the tasks of services write
    Logs(logs::Logs),
    /// Wait until all tasks of services run, or those of jobs are complete
    ///
    /// Fails with the reason if the last update was paused or rolled back, or if nothing that is under way can start the missing tasks.
    Wait(converge::Wait),
    /// Remove services and their tasks
    #[command(visible_alias = "remove")]
    Rm(Named),
}

impl Verb {
    pub(crate) async fn run(self, session: &mut Session<'_>) -> Result<(), Error> {
        match self {
            Self::Ls(list) => list.run::<Service>(session, |_| true).await,
            Self::Inspect(inspect) => inspect.run::<Service>(session).await,
            Self::Create(create) => create.run(session).await,
            Self::Update(update) => Box::pin(update.run(session)).await,
            Self::Scale { services, detach } => update::scale(session, services, detach).await,
            Self::Rollback { service, detach } => {
                update::roll_back(session, &service, detach).await
            }
            Self::Ps(ps) => ps.run::<Service>(session).await,
            Self::Logs(logs) => logs.run(session).await,
            Self::Wait(wait) => wait.run(session).await,
            Self::Rm(named) => named.remove::<Service>(session, false).await,
        }
    }
}

impl Kind for Service {
    const FILTERS: &'static [&'static str] = &["mode"];

    async fn list(client: &mut Client, selection: &Selection) -> Result<Vec<Self>, Error> {
        let modes = mode::selected(selection)?;
        let mut services = Self::fetch(client, Self::filters(selection)).await?;
        // The server has no filter by mode.
        services.retain(|service| {
            modes.is_empty() || modes.contains(&mode::name(service.spec.as_deref()))
        });
        Ok(services)
    }

    async fn table(client: &mut Client, services: &[Self], view: View) -> Result<Table, Error> {
        let mut table = show::table(services, &statuses(client, services).await?, view);
        let updates = updates(client, services).await?;
        if updates.iter().any(|update| !update.is_empty()) {
            table.column("UPDATE", updates);
        }
        Ok(table)
    }

    async fn details(&self, client: &mut Client, view: View) -> Result<String, Error> {
        let statuses = statuses(client, std::slice::from_ref(self)).await?;
        let of_service = list_tasks_request::Filters {
            service_ids: vec![self.id.clone()],
            ..Default::default()
        };
        let tasks = task::fetch_sorted(client, of_service).await?;
        let nodes = task::nodes_of(client, &tasks).await;
        let task = self.spec.as_ref().and_then(|spec| spec.task.as_ref());
        let networks = task.map_or_default(|task| task.networks.as_slice());
        let ids = || networks.iter().map(|network| &network.target);
        let names = names::by_id::<Network>(client, ids()).await;
        let networks = ids()
            .map(|id| {
                names
                    .get(id)
                    .map_or_else(|| id.clone(), Network::display_name)
            })
            .collect();
        let details = show::details(self, &statuses, networks, view);
        Ok(details + &task::section(&tasks, &nodes, view))
    }
}

/// Says of each service how far its update is. Empty if it has none, or a complete one.
async fn updates(client: &mut Client, services: &[Service]) -> Result<Vec<String>, Error> {
    let unfinished = services
        .iter()
        .filter(|service| show::update(service, 0).is_some());
    let service_ids: Vec<_> = unfinished.map(|service| service.id.clone()).collect();
    let mut updated = BTreeMap::new();
    if !service_ids.is_empty() {
        let desired_states = vec![TaskState::Running.into()];
        let current = list_tasks_request::Filters {
            service_ids,
            desired_states,
            up_to_date: true,
            ..Default::default()
        };
        for task in Task::fetch(client, current).await? {
            let runs = task::state(&task) == TaskState::Running;
            *updated.entry(task.service_id).or_default() += usize::from(runs);
        }
    }
    let text = |service: &Service| {
        show::update(
            service,
            updated.get(&service.id).copied().unwrap_or_default(),
        )
    };
    Ok(services
        .iter()
        .map(|service| text(service).unwrap_or_default())
        .collect())
}

/// Task counts of services, by id.
type Statuses = BTreeMap<String, ServiceStatus>;

/// Returns the task counts of services.
async fn statuses(client: &mut Client, services: &[Service]) -> Result<Statuses, Error> {
    let ids = services.iter().map(|service| service.id.clone()).collect();
    let request = ListServiceStatusesRequest { services: ids };
    let request = client.freshness.request(request);
    let answer = client.control.list_service_statuses(request).await?;
    let by_id = |status: ServiceStatus| (status.service_id.clone(), status);
    Ok(answer
        .into_inner()
        .statuses
        .into_iter()
        .map(by_id)
        .collect())
}
