//! Waits until the tasks of a service run, or cannot.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use store_objects::phrases::ROLLED_BACK;
use store_objects::wire::{Service, Task, TaskState};
use tokio::time::{Instant, sleep, timeout};

use super::obstacle::warnings;
use super::outlook::{Goal, Outlook, ServiceView, is_rolled_back};
use crate::detach::Detach;
use crate::error::Error;
use crate::kind::{Kind as _, name_or_id};
use crate::printable::printable;
use crate::session::Session;
use crate::verbs::Named;
use crate::{task, time};

/// How often to view, at most.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// How long all tasks must run before they count as stable. A container that fails at once has ended by then.
const STABLE_AFTER: Duration = Duration::from_secs(2);
/// How long nothing must be under way before the wait ends. The control loops react much faster.
const STUCK_AFTER: Duration = Duration::from_secs(3);
/// How long to wait for a leader. An election takes about two seconds.
const ELECTION_MAX: Duration = Duration::from_secs(15);
/// After so many failures in one slot, a wait without a time limit ends, although the restarts go on.
const FAILURES_MAX: usize = 4;

/// Warns of a spec that cannot work. Then waits for the service that the command has changed, unless the command detaches.
pub(super) async fn after_change(
    session: &mut Session<'_>,
    service: &Service,
    goal: Goal,
    detach: Detach,
) -> Result<(), Error> {
    let spec = service.spec.clone().unwrap_or_default();
    let mut warnings = warnings(&mut session.client, &spec).await;
    if goal == Goal::Count {
        warnings.extend(
            service
                .update_status
                .iter()
                .map(|status| printable(&status.message)),
        );
    }
    for warning in warnings {
        session.note(&format!("warning: {}: {warning}", name_or_id(service)))?;
    }
    if !detach.waits() {
        return Ok(());
    }
    let rollback = if is_rolled_back(service) {
        Rollback::Expected
    } else {
        Rollback::Fails
    };
    converge(session, service, goal, rollback, FAILURES_MAX).await
}

/// Arguments of `wait`.
#[derive(Debug, clap::Args)]
pub(crate) struct Wait {
    #[command(flatten)]
    services: Named,
    /// Fail if the tasks do not run by then. Default: no limit, but fail when the restarts of a task fail four times
    #[arg(long, value_name = "TIME", value_parser = time::parse)]
    within: Option<Duration>,
}

impl Wait {
    pub(super) async fn run(self, session: &mut Session<'_>) -> Result<(), Error> {
        let services = self.services.resolve::<Service>(session).await?;
        let failures_max = self.within.map_or(FAILURES_MAX, |_| usize::MAX);
        let waiting = async {
            for service in &services {
                converge(
                    session,
                    service,
                    Goal::Spec,
                    Rollback::FailsIfAutomatic,
                    failures_max,
                )
                .await?;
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

/// What a complete rollback means for a wait.
#[derive(Clone, Copy)]
enum Rollback {
    Expected,
    Fails,
    FailsIfAutomatic,
}

/// Waits until all tasks of a service run, or those of a job are complete. Notes what is missing whenever that changes.
async fn converge(
    session: &mut Session<'_>,
    service: &Service,
    goal: Goal,
    rollback: Rollback,
    failures_max: usize,
) -> Result<(), Error> {
    let failed = |why: &str| {
        Err(Error::NotConverged(printable(&format!(
            "{}: {why}",
            name_or_id(service)
        ))))
    };
    let (mut noted, mut failures) = (String::new(), Failures::default());
    let (mut last, mut since) = (Outlook::UnderWay, Instant::now());
    loop {
        let began = Instant::now();
        let view = ServiceView::read(&mut session.client, &service.id).await?;
        let text = printable(&view.summary());
        if text != noted {
            session.note(&text)?;
            noted = text;
        }
        match (view.rollback(), rollback) {
            (Some(message), Rollback::Fails) => return failed(message),
            (Some(message), Rollback::FailsIfAutomatic) if message.contains(ROLLED_BACK) => {
                return failed(message);
            }
            _ => {}
        }
        let outlook = view.outlook(&mut session.client, goal).await?;
        if outlook != last {
            (last, since) = (outlook, Instant::now());
        }
        match &last {
            Outlook::Paused(why) => return failed(why),
            Outlook::Complete(_) if since.elapsed() >= STABLE_AFTER => return Ok(()),
            Outlook::Stuck(why) if since.elapsed() >= STUCK_AFTER => return failed(why),
            Outlook::NoLeader if since.elapsed() >= ELECTION_MAX => {
                return failed(
                    "no manager leads, so nothing changes; `statectl cluster status` shows which ones to start",
                );
            }
            _ => {}
        }
        if let Some(task) = failures
            .count(&view, failures_max)
            .filter(|_| !view.is_updating())
        {
            let status = task.status.clone().unwrap_or_default();
            let cause = if status.err.is_empty() {
                "exit code 0"
            } else {
                &status.err
            };
            return failed(&format!(
                "{} has ended {failures_max} times: {cause}; the restarts go on; see `statectl service logs`, then update or remove the service",
                task.display_name()
            ));
        }
        // A large service takes long to read.
        sleep(LOOK_EVERY.max(2 * began.elapsed())).await;
    }
}

/// The tasks that have ended by themselves during a wait, and whose restarts have no limit.
#[derive(Default)]
struct Failures {
    /// `None` before the first view.
    seen: Option<BTreeSet<String>>,
    by_slot: BTreeMap<String, usize>,
}

impl Failures {
    /// Counts new failures. Returns one that reaches the limit in its slot.
    fn count<'a>(&mut self, view: &'a ServiceView, limit: usize) -> Option<&'a Task> {
        let is_past = self.seen.is_none();
        let (seen, mut found) = (self.seen.get_or_insert_default(), None);
        for task in &view.tasks {
            let has_limit = task
                .spec
                .as_ref()
                .and_then(|spec| spec.restart)
                .is_some_and(|policy| policy.max_attempts > 0);
            let has_failed = match task::state(task) {
                TaskState::Complete => task.job_iteration.is_none(),
                state => [TaskState::Failed, TaskState::Rejected].contains(&state),
            };
            if has_failed && !has_limit && seen.insert(task.id.clone()) && !is_past {
                let count = self.by_slot.entry(view.slot(task)).or_default();
                *count += 1;
                found = found.or((*count >= limit).then_some(task));
            }
        }
        found
    }
}
