//! One value that owns the tasks of a service: it names them, ends them, and reports the first failure.

mod settling;
pub(crate) mod status;
mod tasks;

use std::fmt;
use std::time::Duration;

use futures_util::FutureExt as _;
use proposer::Term;
use store_core::__private::{ExpiringTables as _, ExpiringVisitor};
use store_core::internal::{handle_for, offline};
use store_core::{Expires, Kind, ProblemKind, Schema, Store, Version, WatchEnd};
use tokio::task::{spawn_blocking, yield_now};

use self::settling::Duty;
use self::status::{Entry, ServiceStatus};
use self::tasks::{Tasks, Work, repeat};
use crate::comparison::compare_members;
use crate::expiry::{delete_when_due, is_default_on, turn_default_off};
use crate::failure::Failure;
use crate::leading::while_leading;
use crate::liveness::Liveness;
use crate::reconciler::Reconciler;
use crate::reconciler::item::{Item, Next};
use crate::shutdown::Shutdown;

const COMPARISON: &str = "comparison";

/// The tasks of a service. Each begins once the member has a state, and has a name for the log, the metrics and the live page.
///
/// ```
/// # use store_core::{Meta, Object, Query, Read, Store, schema};
/// # use store_service::{Failure, Item, Next, Reconciler, Service, Shutdown};
/// # #[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize, Object)]
/// # struct Job { #[key] id: u64, meta: Meta, #[index] is_done: bool }
/// # schema! { struct Tables { Job } }
/// async fn run_job(store: Store<Tables>, item: Item<Job>) -> Result<Next, Failure> {
///     if !item.is_gone {
///         store.modify_async::<Job>(&item.object.id, |job| job.is_done = true).await?;
///     }
///     Ok(Next::Done)
/// }
///
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), Failure> {
/// let (store, shutdown) = (Store::<Tables>::in_memory()?, Shutdown::default());
/// let mut service = Service::new(&store, &shutdown);
/// service.reconcile("jobs", Reconciler::new(&store, Job::BY_IS_DONE.eq(&false)), run_job);
///
/// store.update(|tx| tx.create(Job::default()))?;
/// service.settle().await?;
/// assert_eq!(store.view().count(Job::BY_IS_DONE.eq(&true)), 1);
///
/// shutdown.begin();
/// service.run().await
/// # }
/// ```
///
/// By default, it also has these tasks, which [`ServiceOptions`] describes:
///
/// | name | task |
/// |---|---|
/// | `expiry/TABLE` | deletes the expired objects of each table with `#[expires]`, like [`expire_with_grace`](crate::expire_with_grace) |
/// | `comparison` | in a cluster, runs [`compare_members`] among the members with the same build |
///
/// Create one on every member. Dropping it cancels all tasks. A task whose name is taken fails at once, on every log.
#[must_use = "dropping a service cancels its tasks"]
pub struct Service<S: Schema> {
    store: Store<S>,
    tasks: Tasks,
    duties: Vec<(String, Duty)>,
}

/// Options of a [`Service`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ServiceOptions {
    /// How long the default expiry deletes nothing after a start, an election, a restore, or a jump of the clock. Clients that could not
    /// renew their objects during the outage get this time. Default: 60 s.
    ///
    /// Calling [`expire`](crate::expire), [`expire_with_grace`](crate::expire_with_grace) or [`Service::without_expiry`] for a table turns
    /// its default off.
    pub expiry_grace: Duration,
    /// The time between two comparisons of the members. `None` turns them off. Default: 10 min.
    pub comparison_interval: Option<Duration>,
}

impl Default for ServiceOptions {
    fn default() -> Self {
        Self {
            expiry_grace: Duration::from_mins(1),
            comparison_interval: Some(Duration::from_mins(10)),
        }
    }
}

impl<S: Schema> Service<S> {
    /// Starts the default tasks. All tasks end at `shutdown`.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub fn new(store: &Store<S>, shutdown: &Shutdown) -> Self {
        Self::with_options(store, shutdown, &ServiceOptions::default())
    }

    /// Like [`Service::new`], with options.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub fn with_options(store: &Store<S>, shutdown: &Shutdown, options: &ServiceOptions) -> Self {
        let mut service = Self {
            store: store.clone(),
            tasks: Tasks::new(shutdown.clone()),
            duties: Vec::new(),
        };
        S::Any::visit_expiring(&mut DefaultExpiry(&mut service, options.expiry_grace));
        match options.comparison_interval {
            Some(Duration::ZERO) => service.early_task(COMPARISON, async {
                Err("`comparison_interval` is zero; make it `None`, or longer".into())
            }),
            Some(interval) if store.cluster().is_some() => {
                let build = format!("{:016x}", offline::build_of(store));
                let work = compare_members(store, &build, interval).map(|_| Ok(()));
                service.early_task(COMPARISON, service.tasks.until_shutdown(work.boxed()));
            }
            Some(_) => service.tasks.reserved = Some(COMPARISON),
            None => {}
        }
        service
    }

    /// Runs a reconciler while this member leads, like [`Reconciler::run`]. At the shutdown, its runs in progress finish, and the
    /// waiting cleanups run until the deadline.
    pub fn reconcile<O: Kind<S>, W>(
        &mut self,
        name: &'static str,
        reconciler: Reconciler<S, O>,
        work: impl Fn(Store<S>, Item<O>) -> W + Send + Sync + 'static,
    ) where
        W: Future<Output = Result<Next, Failure>> + Send + 'static,
    {
        let store = self.store.clone();
        self.add_reconciler(name, reconciler, false, |it| {
            it.run(move |item| work(store.clone(), item))
        });
    }

    /// Like [`Service::reconcile`], but also runs while this member follows, like [`Reconciler::run_here`].
    pub fn reconcile_here<O: Kind<S>, W>(
        &mut self,
        name: &'static str,
        reconciler: Reconciler<S, O>,
        work: impl Fn(Store<S>, Item<O>) -> W + Send + Sync + 'static,
    ) where
        W: Future<Output = Result<Next, Failure>> + Send + 'static,
    {
        let store = self.store.clone();
        self.add_reconciler(name, reconciler, true, |it| {
            it.run_here(move |item| work(store.clone(), item))
        });
    }

    /// Runs `work` [while this member leads](while_leading), and cancels it at the shutdown.
    ///
    /// An error, as in an outage of the log, does not end the service: the task logs it, and begins again after a second. A panic does.
    /// Errors that go on for two minutes are the [problem](Store::health) `work_failing`.
    pub fn leader_task<W>(
        &mut self,
        name: &str,
        work: impl Fn(Store<S>, Term) -> W + Send + Sync + 'static,
    ) where
        W: Future<Output = Result<(), Failure>> + Send + 'static,
    {
        let store = self.store.clone();
        self.add_leader_task(
            name,
            Box::new(move |term| work(store.clone(), term).boxed()),
        );
    }

    /// Declares the silent agents of a table gone, while this member leads.
    pub fn liveness<O: Kind<S> + Clone + PartialEq>(&mut self, name: &str, liveness: &Liveness<O>) {
        let liveness = liveness.clone();
        self.leader_task(name, move |store, _| liveness.clone().count_rounds(store));
    }

    /// Runs `work` on this member, and cancels it at the shutdown. Its error ends the service.
    pub fn task(
        &mut self,
        name: &str,
        work: impl Future<Output = Result<(), Failure>> + Send + 'static,
    ) {
        self.graceful_task(name, self.tasks.until_shutdown(work.boxed()));
    }

    /// Like [`Service::task`], for work that ends by itself once the [shutdown](Service::shutdown) has begun. It has until the deadline.
    pub fn graceful_task(
        &mut self,
        name: &str,
        work: impl Future<Output = Result<(), Failure>> + Send + 'static,
    ) {
        let (state, shutdown) = (self.store.wait_for(Version::ZERO), self.shutdown().begun());
        self.early_task(name, async {
            tokio::select! {
                biased;
                // `run` reports the end of the store.
                reached = state => if reached.is_err() { return Ok(()) },
                () = shutdown => return Ok(()),
            }
            work.await
        });
    }

    /// Like [`Service::graceful_task`], but begins at once, even on a member that is still joining. Use it for a server of your own that
    /// answers probes, and read the store with [`Store::try_view`] there.
    pub fn early_task(
        &mut self,
        name: &str,
        work: impl Future<Output = Result<(), Failure>> + Send + 'static,
    ) {
        self.tasks.spawn_active(name, work.boxed());
    }

    /// Returns the store.
    #[must_use]
    pub const fn store(&self) -> &Store<S> {
        &self.store
    }

    /// Turns the default expiry of a table off, because the program deletes its objects in another way.
    pub fn without_expiry<O: Kind<S> + Expires>(&mut self) {
        turn_default_off::<O, S>(&self.store);
    }

    /// Returns the shutdown that ends the tasks.
    #[must_use]
    pub const fn shutdown(&self) -> &Shutdown {
        &self.tasks.shutdown
    }

    /// Returns a handle for the statistics of the tasks.
    #[must_use]
    pub fn status(&self) -> ServiceStatus {
        self.tasks.status.clone()
    }

    /// For a test: waits until each change has had its runs, including the changes of those runs, and until the default expiry has deleted
    /// what is due. After a jump of the [clock](crate::TestClock), that includes the runs that have become due.
    ///
    /// It waits for retries and for the grace of the expiry, so pause tokio's time. It does not wait for runs that are planned for later,
    /// or for other tasks. In a cluster, call it on the leader.
    ///
    /// # Errors
    /// If a task has failed or panicked. Also if the service has not settled after five minutes of tokio's time, as with a key that keeps
    /// failing, or if runs cause each other for ever.
    pub async fn settle(&self) -> Result<(), Failure> {
        let state = || {
            (
                self.store.view().version(),
                self.store.leading_term().is_some(),
            )
        };
        // A task that was just added gets its first turn.
        yield_now().await;
        self.tasks.check()?;
        let settled = settling::settle(&self.duties, &state).await;
        self.tasks.check().and(settled)
    }

    /// Waits for the shutdown or for the first failure. Then ends all tasks within the deadline, and closes the store, so that a leader
    /// hands over.
    ///
    /// # Errors
    /// If a task has failed or panicked, or the store has ended before the shutdown.
    pub async fn run(self) -> Result<(), Failure> {
        let Self {
            store, mut tasks, ..
        } = self;
        let first = tokio::select! {
            biased;
            () = tasks.shutdown.begun() => None,
            end = store.closed() => Some(end.into()),
            Some(failure) = tasks.next_failure() => Some(failure),
        };
        let later = tasks.end().await;
        spawn_blocking(move || store.close()).await?;
        first.or(later).map_or(Ok(()), Err)
    }

    fn add_reconciler<O: Kind<S>, R: Future<Output = WatchEnd> + Send + 'static>(
        &mut self,
        name: &'static str,
        reconciler: Reconciler<S, O>,
        runs_everywhere: bool,
        run: impl FnOnce(Reconciler<S, O>) -> R,
    ) {
        let status = reconciler.status();
        status.set_name(name);
        let work = run(reconciler.also_stop_on(self.shutdown().begun())).map(|end| match end {
            WatchEnd::Stopped => Ok(()),
            end => Err(end.into()),
        });
        self.tasks
            .spawn(name, Entry::Reconciler(status.clone()), work.boxed());
        self.duties
            .push((name.to_owned(), Duty::Reconcile(status, runs_everywhere)));
    }

    fn add_leader_task(&mut self, name: &str, work: Box<dyn Fn(Term) -> Work + Send + Sync>) {
        let (store, status, own) = (self.store.clone(), self.status(), name.to_owned());
        let leading = async move {
            let work = &*work;
            // `run` reports the end of the store.
            while_leading(&store, |term| {
                let reporter = store.reporter_of(ProblemKind::WorkFailing);
                repeat(&status, &own, reporter, move || work(term))
            })
            .await;
            Ok(())
        };
        let leading = self.tasks.until_shutdown(leading.boxed());
        self.tasks.spawn_task(name, leading);
    }
}

/// Adds the expiry of each table that it visits, with a grace.
struct DefaultExpiry<'a, S: Schema>(&'a mut Service<S>, Duration);

impl<S: Schema> ExpiringVisitor for DefaultExpiry<'_, S> {
    fn table<B: Schema, O: Kind<B> + Expires>(&mut self) {
        let (name, grace) = (format!("expiry/{}", O::TABLE), self.1);
        let store = handle_for::<B, S>(&self.0.store);
        let asked = store.clone();
        let is_due = move || {
            is_default_on::<O, B>(&asked)
                && O::next_expiry(&asked.view()).is_some_and(|it| it <= asked.now())
        };
        self.0.leader_task(&name, move |_, _| {
            let store = store.clone();
            async move {
                delete_when_due::<O, B>(&store, grace, || is_default_on::<O, B>(&store)).await;
                Ok(())
            }
        });
        self.0.duties.push((name, Duty::Expire(Box::new(is_due))));
    }
}

impl<S: Schema> fmt::Debug for Service<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Service")
            .field("tasks", &self.tasks)
            .finish_non_exhaustive()
    }
}
