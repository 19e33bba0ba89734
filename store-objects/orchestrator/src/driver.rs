//! Runs the control loops on a store: feeds them with events, and commits their plans.

use std::collections::BTreeSet;
use std::io;
use std::mem::replace;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, JoinHandle, Thread};
use std::time::{Duration, Instant};

use futures_core::Stream as _;
use proposer::{AbortReason, Epoch};
use store_core::{
    BaseOf, FailedItem, Followed, ItemError, Kind, Read as _, Schema, Store, TransactionError,
    Watch, WriteTx,
};
use store_objects::wire::{Cluster, Network, Node, Service, Task};
use store_objects::{Id, IdSource, Orchestration};

use crate::control_loop::{ControlLoop, View};
use crate::kept::{KeptTasks, Refusals};
use crate::last_failure::LastFailure;
use crate::manager::Manager;
use crate::plan::Dropped::{Kept, Superseded, TooLarge};
use crate::plan::{Change, Grant, Plan, Reports, ServiceChange, Step, TOO_LARGE};
use crate::rewind::rewind_in;
use crate::size::{Content, fits};
use crate::steps::write_what_applies;

/// Number of transactions that may wait for the loops, for example while they commit a large plan. A million new tasks take 5 000.
const TRANSACTIONS_BEHIND_MAX: usize = 1 << 16;

/// Pause after the log could not take a plan, for example because the disk is full.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// How often idle loops read the clock. A timer does not notice when it is set.
const CLOCK_EVERY: Duration = Duration::from_secs(1);
/// If this much time passes between two readings of the clock, the process or the store stood still.
const STANDSTILL_MIN: Duration = Duration::from_secs(10);

/// The running control loops of a store. Dropping it stops them.
#[derive(Debug)]
#[must_use = "dropping the handle stops the control loops"]
pub struct Handle {
    is_stopped: Arc<AtomicBool>,
    /// Set when the loops have ended without a panic.
    has_ended: Arc<AtomicBool>,
    failure: Arc<LastFailure>,
    thread: Option<JoinHandle<()>>,
}

/// Starts the control loops of a cluster on a thread of their own.
///
/// Only the leader runs them: start them when this replica [begins to lead](Store::leading_term), and drop the handle when it no longer
/// does. They also end when the store is closed, or refuses a plan because it does not lead; [`Handle::failure`] says so. Loops of two
/// leaders do no harm, because the log rejects the writes of the earlier one.
///
/// The loops read the time of day from the [store's clock](store_core::StoreOptions::clock).
///
/// # Errors
/// If the operating system cannot start a thread.
pub fn start(store: impl OrchestratedStore, ids: IdSource) -> io::Result<Handle> {
    store.start_loops(ids)
}

/// Like [`start`], for a program that receives reports about tasks before it stores them.
///
/// `is_reported` says whether the store has all that a task's node can know of it. Until then, the task does not pass an update.
/// [`start`] takes that for granted while the node is `READY`.
///
/// # Errors
/// Those of `start`.
pub fn start_with_reports(
    store: Store<Orchestration>,
    ids: IdSource,
    is_reported: impl Fn(&Task) -> bool + Send + 'static,
) -> io::Result<Handle> {
    spawn(store, ids, Reports::new(is_reported))
}

/// A [`Store`] whose schema is [`Orchestration`], or extends it.
pub trait OrchestratedStore {
    /// Implements [`start`].
    ///
    /// # Errors
    /// Those of `start`.
    fn start_loops(self, ids: IdSource) -> io::Result<Handle>;
}

impl<S: Schema> OrchestratedStore for Store<S>
where
    Orchestration: BaseOf<S>,
    Cluster: Kind<S>,
    Network: Kind<S>,
    Node: Kind<S>,
    Service: Kind<S>,
    Task: Kind<S>,
{
    fn start_loops(self, ids: IdSource) -> io::Result<Handle> {
        spawn(self, ids, Reports::default())
    }
}

fn spawn<S: Schema>(store: Store<S>, ids: IdSource, reports: Reports) -> io::Result<Handle>
where
    Orchestration: BaseOf<S>,
    Cluster: Kind<S>,
    Network: Kind<S>,
    Node: Kind<S>,
    Service: Kind<S>,
    Task: Kind<S>,
{
    // No loop observes other tables, and each event would wake their thread.
    let watch = Watch::any_of([
        Watch::table::<Cluster>(),
        Watch::table::<Network>(),
        Watch::table::<Node>(),
        Watch::table::<Service>(),
        Watch::table::<Task>(),
    ])
    .with_capacity(TRANSACTIONS_BEHIND_MAX);
    let is_stopped = Arc::new(AtomicBool::new(false));
    let has_ended = Arc::new(AtomicBool::new(false));
    let (stop, ended) = (Arc::clone(&is_stopped), Arc::clone(&has_ended));
    let failure = Arc::new(LastFailure::default());
    let failed = Arc::clone(&failure);
    let run = move || {
        while run(&store, &watch, &ids, &reports, &stop, &failed) {}
        ended.store(true, Ordering::Release);
    };
    let thread = proposer::internal::threads::builder("orchestrator")
        .spawn(run)
        .map_err(proposer::internal::threads::not_started)?;
    Ok(Handle {
        is_stopped,
        has_ended,
        failure,
        thread: Some(thread),
    })
}

impl Handle {
    /// Returns why the loops could not commit their last plan. `None` if they could.
    ///
    /// They retry every second, unless the reason [ends all writes](TransactionError::ends_writes). They also log it with `tracing`.
    #[must_use]
    pub fn failure(&self) -> Option<AbortReason> {
        self.failure.reason()
    }

    /// Whether the loops have panicked. Nothing assigns or replaces tasks then, until the loops are started again.
    #[must_use]
    pub fn has_panicked(&self) -> bool {
        let thread = self.thread.as_ref();
        thread.is_some_and(JoinHandle::is_finished) && !self.has_ended.load(Ordering::Acquire)
    }
}

impl Drop for Handle {
    /// Waits until the current plan is committed.
    fn drop(&mut self) {
        self.is_stopped.store(true, Ordering::Release);
        if let Some(thread) = self.thread.take() {
            thread.thread().unpark();
            // A panic of the loops has been printed by its thread.
            drop(thread.join());
        }
    }
}

/// Commits a plan in as few transactions as the limits of the store allow. Drops the steps that are no longer valid.
///
/// If the replacement of a task is too large for the log, creates only the new task; the next plan stops the old one. Skips other steps
/// that are too large, and says so in the `update_status` of their service.
///
/// # Errors
/// If a transaction is not committed. The loops must then be resumed.
///
/// # Blocking
/// Until everything is committed.
pub fn commit(store: &Store<Orchestration>, plan: &Plan) -> Result<(), TransactionError<!>> {
    commit_in(store, plan, store.view().epoch()).map(drop)
}

/// Commits a plan, unless a restore has ended its epoch: the addresses in it may have other owners in the restored state. Returns
/// the tasks that it could not delete.
fn commit_in<S: Schema>(
    store: &Store<S>,
    plan: &Plan,
    epoch: Epoch,
) -> Result<Refusals, TransactionError<!>>
where
    Orchestration: BaseOf<S>,
{
    let check = |tx: &WriteTx<'_, S>| (tx.epoch() == epoch).then_some(()).ok_or(Superseded);
    // After a superseded step, the loops receive the event of the change that came first.
    if !plan.grants.is_empty() {
        write_what_applies(store, &plan.grants, |tx, grant| {
            check(tx)?;
            let content = match grant {
                Grant::Note { .. } | Grant::UpdateNote { .. } => Content::Status,
                _ => Content::Data,
            };
            let fits = Orchestration::write(tx, |tx| fits(tx, content, |tx| grant.apply(tx)))?;
            fits.then_some(()).ok_or(Superseded)
        })?;
    }
    let skipped = write_what_applies(store, plan.steps(), |tx, step| {
        check(tx)?;
        let apply = |tx: &mut WriteTx<'_, Orchestration>| plan.apply(step, tx);
        let fits = Orchestration::write(tx, |tx| fits(tx, Content::of(step), apply));
        fits?.then_some(()).ok_or(TooLarge)
    })?;
    let (mut too_large, mut kept) = (Vec::new(), Refusals::new());
    for FailedItem { index, error } in skipped {
        match error {
            ItemError::TooLarge | ItemError::Rejected(TooLarge) => {
                too_large.push(&plan.steps()[index]);
            }
            ItemError::Rejected(Kept { task, reason }) => drop(kept.insert(task, reason)),
            ItemError::Rejected(Superseded) => {}
        }
    }
    let mut smaller = Plan::new(plan.now());
    let mut explained = BTreeSet::new();
    for step in too_large {
        if let [_, .., created @ Change::Create(_)] = &step[..] {
            smaller.push(vec![created.clone()]);
        } else if let [Change::Delete { task }] = &step[..] {
            let reason = "the task and the objects that cascade from it are too large for the log";
            kept.insert(task.clone(), reason.to_owned());
        } else if let Some(service) = service_of(&Orchestration::view(store.view()), step)
            && explained.insert(service.id.clone())
        {
            smaller.explain_service(service, TOO_LARGE);
        }
    }
    if !smaller.is_empty() {
        commit_in(store, &smaller, epoch)?;
    }
    Ok(kept)
}

/// Returns the service whose tasks need a step.
fn service_of<'a>(view: &'a View, step: &Step) -> Option<&'a Arc<Service>> {
    step.iter().find_map(|change| {
        let service = match change {
            Change::Create(task) => &task.service_id,
            Change::Task { task, .. } => &view.get::<Task>(Id::new(task))?.service_id,
            Change::Service {
                service,
                change: ServiceChange::Endpoint(_),
                ..
            } => service,
            _ => return None,
        };
        view.get::<Service>(Id::new(service))
    })
}

/// Resumes the loops and runs them. Returns whether to do so again; otherwise they have ended.
fn run<S: Schema>(
    store: &Store<S>,
    watch: &Watch<S>,
    ids: &IdSource,
    reports: &Reports,
    is_stopped: &AtomicBool,
    failure: &LastFailure,
) -> bool
where
    Orchestration: BaseOf<S>,
{
    let (epoch, mut latest) = (store.view().epoch(), store.now());
    let mut read_at = Instant::now();
    if let Err(error) = rewind_in(store, latest) {
        failure.set(&error);
        return !error.ends_writes() && pause(is_stopped);
    }
    let mut changes = store.follow(watch.clone()).skipping_ahead();
    let waker = Waker::from(Arc::new(Unpark(thread::current())));
    let mut context = Context::from_waker(&waker);
    let (mut manager, mut wake_at) = (Manager::new(ids.clone()), None);
    let mut kept = KeptTasks::default();
    while !is_stopped.load(Ordering::Acquire) {
        let mut has_changed = false;
        while let Poll::Ready(next) = Pin::new(&mut changes).poll_next(&mut context) {
            match next {
                Some(Ok(Followed::Snapshot(view))) if view.epoch() != epoch => return true,
                Some(Ok(Followed::Snapshot(view))) => {
                    manager = Manager::new(ids.clone());
                    manager.resume(&Orchestration::view(view));
                }
                Some(Ok(Followed::Changes(batch))) => {
                    batch.iter().for_each(|event| manager.observe(event));
                }
                Some(Err(_)) | None => return false,
            }
            has_changed = true;
        }
        let now = store.now();
        let Ok(shown) = now.duration_since(replace(&mut latest, now)) else {
            return true;
        };
        let skipped = skipped(shown, replace(&mut read_at, Instant::now()).elapsed());
        let is_due = kept.is_due() || wake_at.is_some_and(|time| time <= now);
        if has_changed || skipped.is_some() || is_due {
            let mut plan = Plan::new(now);
            plan.reports = reports.clone();
            if let Some(skipped) = skipped {
                plan = plan.after_pause(now - skipped);
            }
            match Orchestration::view(store.partial_view()) {
                view if view.epoch() == epoch => {
                    manager.plan(&view, &mut plan);
                    kept.plan(&view, &mut plan);
                }
                _ => return true,
            }
            wake_at = plan.next_wake();
            match commit_in(store, &plan, epoch) {
                Ok(refusals) => _ = kept.record(refusals),
                Err(error) => {
                    // Its events would end the pause.
                    drop(changes);
                    failure.set(&error);
                    return !error.ends_writes() && pause(is_stopped);
                }
            }
            failure.clear();
        } else {
            let left = wake_at.map(|time| time.duration_since(now).unwrap_or_default());
            thread::park_timeout(left.unwrap_or(CLOCK_EVERY).min(CLOCK_EVERY));
        }
    }
    false
}

/// Returns how much of the time that the clock has `shown` does not count. `measured` is the same time on the monotonic clock.
fn skipped(shown: Duration, measured: Duration) -> Option<Duration> {
    if measured >= STANDSTILL_MIN {
        return Some(shown);
    }
    shown.checked_sub(measured).filter(|&it| it >= CLOCK_EVERY)
}

/// Waits before a retry. Returns false if the loops are stopped.
fn pause(is_stopped: &AtomicBool) -> bool {
    let start = Instant::now();
    while !is_stopped.load(Ordering::Acquire) {
        match RETRY_AFTER.checked_sub(start.elapsed()) {
            Some(left) if !left.is_zero() => thread::park_timeout(left),
            _ => return true,
        }
    }
    false
}

/// Wakes a thread when there are events.
struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_jump_and_a_standstill_do_not_count_but_a_long_plan_does() {
        let seconds = Duration::from_secs;
        for (shown, measured, expected) in [(61, 1, Some(60)), (60, 60, Some(60)), (5, 5, None)] {
            let skipped = skipped(seconds(shown), seconds(measured));
            assert_eq!(skipped, expected.map(seconds));
        }
    }

    /// Regression: while the disk was full, every small write of others ended the pause.
    #[test]
    fn the_pause_before_a_retry_ends_only_in_time_or_when_the_loops_stop() {
        let start = Instant::now();
        thread::current().unpark();
        assert!(pause(&AtomicBool::new(false)));
        assert!(start.elapsed() >= RETRY_AFTER);
        assert!(!pause(&AtomicBool::new(true)));
    }
}
