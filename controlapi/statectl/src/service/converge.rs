//! Waits until the tasks of a service run.

use std::io::{self, IsTerminal as _};
use std::time::Duration;

use store_objects::wire::list_service_statuses_response::ServiceStatus;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{Service, Task, TaskState, UpdateStatus, list_tasks_request};
use tokio::time::{Instant, sleep, timeout};

use super::statuses;
use crate::error::Error;
use crate::kind::{Kind as _, Requests as _};
use crate::session::Session;
use crate::verbs::Named;
use crate::{task, time};

/// How often to look.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// How long all tasks must run before they count as stable. A container that fails at once has ended by then.
const STABLE_AFTER: Duration = Duration::from_secs(2);

/// The option of commands that change services.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct Detach {
    /// Return at once. Without this, the command waits until the tasks run if its output is a terminal
    #[arg(short, long)]
    detach: bool,
}

impl Detach {
    /// Waits for a service that the command has changed.
    pub(super) async fn wait_for(
        self,
        session: &mut Session<'_>,
        service: &Service,
    ) -> Result<(), Error> {
        if self.detach || !io::stdout().is_terminal() {
            return Ok(());
        }
        converge(session, service).await
    }
}

/// Arguments of `wait`.
#[derive(Debug, clap::Args)]
pub(crate) struct Wait {
    #[command(flatten)]
    services: Named,
    /// Fail if the tasks do not run by then. Default: no limit
    #[arg(long, value_name = "TIME", value_parser = time::parse)]
    within: Option<Duration>,
}

impl Wait {
    pub(super) async fn run(self, session: &mut Session<'_>) -> Result<(), Error> {
        let services = self.services.resolve::<Service>(session).await?;
        let waiting = async {
            for service in &services {
                converge(session, service).await?;
            }
            Ok(())
        };
        match self.within {
            Some(limit) => {
                let ended = timeout(limit, waiting).await;
                ended.unwrap_or(Err(Error::NotConverged(format!(
                    "the tasks do not run after {limit:?}"
                ))))
            }
            None => waiting.await,
        }
    }
}

/// Waits until all tasks of a service run, or those of a job are complete. Notes what is missing whenever that changes.
async fn converge(session: &mut Session<'_>, service: &Service) -> Result<(), Error> {
    let mut noted = String::new();
    let mut complete_since = None;
    loop {
        let service = Service::get(&mut session.client, &service.id).await?;
        let status = statuses(&mut session.client, std::slice::from_ref(&service)).await?;
        let status = status.get(&service.id).cloned().unwrap_or_default();
        let update = update(&service);
        let (done, total) = progress(&service, &status);
        // Tasks that are about to be replaced may still run, and count.
        if update != Update::Ended || done != total || is_stopping(session, &service).await? {
            complete_since = None;
        } else if complete_since.get_or_insert_with(Instant::now).elapsed() >= STABLE_AFTER {
            return Ok(());
        }
        let mut text = format!("{}: {done}/{total} tasks", service.display_name());
        if (done < total || update == Update::Paused)
            && let Some(problem) = newest_problem(session, &service).await?
        {
            text = format!("{text}; {problem}");
        }
        if text != noted {
            session.note(&text)?;
            noted = text;
        }
        if update == Update::Paused {
            let status = service.update_status.unwrap_or_default();
            return Err(Error::NotConverged(status.message));
        }
        sleep(LOOK_EVERY).await;
    }
}

/// Returns the number of tasks that run, and of those that should. For jobs, the completed and the total ones.
pub(super) fn progress(service: &Service, status: &ServiceStatus) -> (u64, u64) {
    let (running, complete) = (status.running_tasks, status.completed_tasks);
    match service.spec.as_ref().and_then(|spec| spec.mode) {
        Some(Mode::Replicated(mode)) => (running, mode.replicas),
        Some(Mode::ReplicatedJob(mode)) => (complete, mode.total_completions),
        // The server does not count completed tasks as desired.
        Some(Mode::GlobalJob(_)) => (complete, complete.saturating_add(status.desired_tasks)),
        Some(Mode::Global(_)) | None => (running, status.desired_tasks),
    }
}

/// How far the update or the rollback of a service is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Update {
    InProgress,
    /// It has stopped because of a failure.
    Paused,
    /// It is complete, or there was none.
    Ended,
}

fn update(service: &Service) -> Update {
    let status = service.update_status.as_ref();
    match status.map(UpdateStatus::state) {
        Some(UpdateState::Updating | UpdateState::RollbackStarted) => Update::InProgress,
        Some(UpdateState::Paused | UpdateState::RollbackPaused) => Update::Paused,
        _ => Update::Ended,
    }
}

/// Whether tasks run that should not.
async fn is_stopping(session: &mut Session<'_>, service: &Service) -> Result<bool, Error> {
    let unwanted = list_tasks_request::Filters {
        service_ids: vec![service.id.clone()],
        desired_states: [TaskState::Shutdown, TaskState::Remove]
            .map(i32::from)
            .into(),
        ..Default::default()
    };
    let tasks = Task::fetch(&mut session.client, unwanted).await?;
    let mut states = tasks
        .iter()
        .filter_map(|task| Some(task.status.as_ref()?.state));
    Ok(states.any(|state| state == i32::from(TaskState::Running)))
}

/// Returns the latest error of a task that should run, or of one that it replaces.
async fn newest_problem(
    session: &mut Session<'_>,
    service: &Service,
) -> Result<Option<String>, Error> {
    let of_service = list_tasks_request::Filters {
        service_ids: vec![service.id.clone()],
        ..Default::default()
    };
    let tasks = task::fetch_sorted(&mut session.client, of_service).await?;
    let problems = tasks.iter().filter_map(|task| {
        let status = task.status.as_ref()?;
        let is_problem = status.state != i32::from(TaskState::Running) && !status.err.is_empty();
        let time = status.timestamp.map(|time| (time.seconds, time.nanos));
        is_problem.then(|| (time, format!("{}: {}", task.display_name(), status.err)))
    });
    Ok(problems.max().map(|(_, text)| text))
}

#[cfg(test)]
mod tests {
    use store_objects::wire::{GlobalJob, GlobalService, ReplicatedJob, ServiceSpec, Shared};

    use super::*;

    #[test]
    fn jobs_count_completed_tasks() {
        let status = ServiceStatus {
            desired_tasks: 2,
            running_tasks: 1,
            completed_tasks: 3,
            ..ServiceStatus::default()
        };
        let job = ReplicatedJob {
            max_concurrent: 2,
            total_completions: 5,
        };
        for (mode, expected) in [
            (Mode::ReplicatedJob(job), (3, 5)),
            (Mode::GlobalJob(GlobalJob {}), (3, 5)),
            (Mode::Global(GlobalService {}), (1, 2)),
        ] {
            let spec = ServiceSpec {
                mode: Some(mode),
                ..ServiceSpec::default()
            };
            let service = Service {
                spec: Some(Shared::new(spec)),
                ..Service::default()
            };
            assert_eq!(progress(&service, &status), expected, "{mode:?}");
        }
    }
}
