//! Starts and ends the tasks of a service. It knows neither the schema nor what they do.

use std::panic::AssertUnwindSafe;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use store_core::ProblemReporter;
use store_core::internal::COMMITS;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tracing::Instrument as _;

use super::status::{Entry, ServiceStatus, TaskStats};
use crate::failure::{Failure, panic_text};
use crate::shutdown::Shutdown;
use crate::streak::Streak;

/// The pause before a task of the leader begins again after an error.
const RETRY_AFTER: Duration = Duration::from_secs(1);

pub(super) type Work = BoxFuture<'static, Result<(), Failure>>;

/// Dropping it cancels all tasks.
#[derive(Debug)]
pub(super) struct Tasks {
    pub(super) shutdown: Shutdown,
    pub(super) status: ServiceStatus,
    /// The name of a task that only other logs have.
    pub(super) reserved: Option<&'static str>,
    running: JoinSet<Result<(), Failure>>,
    first_failure: Arc<OnceLock<String>>,
}

impl Tasks {
    pub(super) fn new(shutdown: Shutdown) -> Self {
        Self {
            shutdown,
            status: ServiceStatus::default(),
            reserved: None,
            running: JoinSet::new(),
            first_failure: Arc::default(),
        }
    }

    /// Starts work that ends by itself after the shutdown has begun. It fails instead if its name is taken.
    pub(super) fn spawn(&mut self, name: &str, entry: Entry, mut work: Work) {
        if self.reserved == Some(name) || !self.status.add(name, entry) {
            work = Box::pin(async {
                Err("the service has another task with this name; rename it".into())
            });
        }
        let (name, first_failure) = (name.to_owned(), self.first_failure.clone());
        self.running.spawn(async move {
            let ended = AssertUnwindSafe(work).catch_unwind().await;
            let ended = ended.unwrap_or_else(|panic| {
                Err(format!("it panicked: {}", panic_text(&*panic)).into())
            });
            ended.map_err(|error| {
                let text = format!("the task `{name}` has failed: {error}");
                _ = first_failure.set(text.clone());
                text.into()
            })
        });
    }

    /// Returns the first failure of a task so far.
    pub(super) fn check(&self) -> Result<(), Failure> {
        self.first_failure
            .get()
            .map_or(Ok(()), |text| Err(text.as_str().into()))
    }

    /// Like [`Tasks::spawn`], in a span of the highest level, so that each line in the log has the name.
    pub(super) fn spawn_task(&mut self, name: &str, work: Work) {
        let work = work.instrument(tracing::error_span!(target: COMMITS, "task", name));
        self.spawn(name, Entry::Task(TaskStats::default(), None), work.boxed());
    }

    /// Returns the work, which the shutdown cancels.
    pub(super) fn until_shutdown(&self, work: Work) -> Work {
        let begun = self.shutdown.begun();
        Box::pin(async {
            tokio::select! {
                biased;
                () = begun => Ok(()),
                ended = work => ended,
            }
        })
    }

    /// Like [`Tasks::spawn_task`], for a task that is active until it ends.
    pub(super) fn spawn_active(&mut self, name: &str, work: Work) {
        let (status, own) = (self.status.clone(), name.to_owned());
        let work = async move {
            let _active = status.activate(&own);
            work.await
        };
        self.spawn_task(name, work.boxed());
    }

    /// Waits for the next task that fails. Returns `None` once all have ended.
    pub(super) async fn next_failure(&mut self) -> Option<Failure> {
        loop {
            if let Err(failure) = self
                .running
                .join_next()
                .await?
                .unwrap_or_else(|error| Err(error.into()))
            {
                return Some(failure);
            }
        }
    }

    /// Begins the shutdown, and waits for the tasks until its deadline. Returns the first failure meanwhile.
    pub(super) async fn end(mut self) -> Option<Failure> {
        let (shutdown, mut first) = (self.shutdown.clone(), None);
        shutdown.begin();
        loop {
            tokio::select! {
                biased;
                failure = self.next_failure() => match failure {
                    Some(failure) => _ = first.get_or_insert(failure),
                    None => return first,
                },
                () = shutdown.deadline() => return first,
            }
        }
    }
}

/// Runs the work of one leadership until it succeeds.
pub(super) async fn repeat(
    status: &ServiceStatus,
    name: &str,
    reporter: ProblemReporter,
    work: impl Fn() -> Work,
) {
    let (active, mut streak) = (status.activate(name), Streak::new(reporter));
    while let Err(error) = streak.watch(work(), || active.recover()).await {
        let error = error.to_string();
        if let Some(failures) = streak.fail(name, &error) {
            tracing::warn!(failures, "the task has failed, and begins again: {error}");
        }
        active.fail(error);
        sleep(RETRY_AFTER).await;
    }
}
