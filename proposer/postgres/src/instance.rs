//! The calls of a program into an instance. They only tell the state, and wake its threads.

mod cluster;

use std::sync::{Arc, Mutex, OnceLock, mpsc};
use std::thread;
use std::time::Instant;

use proposer::internal::threads::{self, Joinable};
use proposer::process::Process;
use proposer::{
    AbortReason, Accepted, Caller, Change, HistoryError, Key, LogStats, Proposal, Rejected,
    Replica, RequestError, StartError, Version,
};

use crate::connection::Target;
use crate::driver::{self, Plan, Seat, caller};
use crate::error::{Error, Origin};
use crate::history;
use crate::options::POLL;
use crate::shared::{Shared, lock};
use crate::state::State;

pub(crate) struct Instance {
    pub(crate) shared: Arc<Shared>,
    pub(crate) key: Option<Key>,
    pub(crate) process: Process,
    /// The start takes it.
    plan: Mutex<Option<Plan>>,
    driver: OnceLock<Joinable>,
    seat: Arc<Seat>,
}

pub(crate) fn start_error(place: String, error: Error) -> StartError {
    match error.origin {
        Origin::Replica => StartError::Refused(error.what),
        _ => StartError::Database {
            place,
            problem: error.problem,
            what: error.what,
        },
    }
}

impl Instance {
    pub(crate) fn new(target: Target, plan: Plan) -> Self {
        Self {
            shared: Arc::new(Shared::new(target)),
            key: plan.key.clone(),
            process: Process::current(),
            plan: Mutex::new(Some(plan)),
            driver: OnceLock::new(),
            seat: Arc::default(),
        }
    }

    pub(crate) fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        let place = self.shared.target.place();
        let (report, result) = mpsc::channel();
        self.process.check_start(&place)?;
        // A stop waits for this lock, so that it finds the thread.
        let mut unused = lock(&self.plan);
        let plan = unused.take().ok_or(StartError::Started)?;
        self.shared.connect(&replica);
        let shared = Arc::clone(&self.shared);
        let seat = Arc::clone(&self.seat);
        let thread = threads::builder("postgres-log")
            .spawn(move || driver::run(&shared, &seat, replica, plan, &report));
        let spawned = thread.map(|thread| _ = self.driver.set(Joinable::new(thread)));
        drop(unused);
        let spawned =
            spawned.map_err(|error| Error::unavailable(threads::not_started(error).to_string()));
        let started =
            spawned.and_then(|()| result.recv().unwrap_or_else(|_| Err(Error::stopped())));
        started.map_err(|error| {
            self.stop();
            start_error(place, error)
        })
    }

    pub(crate) fn propose(&self, proposal: Proposal, caller: Caller) -> Result<Accepted, Rejected> {
        let id = proposal.id;
        let may_commit = caller == Caller::Blocking && caller::may_block();
        let (joins_previous, has_turn) = self.shared.decide(|state, _, effects| {
            state.propose(proposal, effects)?;
            let has_turn = may_commit && state.is_next(id);
            if has_turn {
                // The turn commits the proposal, or wakes the driver for it.
                effects.wakes_driver = false;
            }
            Ok((state.joins_previous(id), has_turn))
        })?;
        Ok(Accepted {
            joins_previous,
            turn: has_turn.then(|| caller::turn(&self.shared, &self.seat, id)),
        })
    }

    pub(crate) fn history(
        &self,
        after: Version,
        through: Version,
        bytes: usize,
    ) -> Result<Vec<Change>, HistoryError> {
        self.process
            .check()
            .map_err(|reason| HistoryError::Failed(reason.to_string()))?;
        history::between(&self.shared, after, through, bytes)
    }

    pub(crate) fn log_stats(&self) -> Option<LogStats> {
        let stats = || lock(&self.shared.log_stats).clone();
        let mut stats = self.process.is_current().then(stats)?;
        stats.is_halted = self.shared.look(State::is_halted);
        stats.standstill = self.shared.look(|it| it.standstill(Instant::now()));
        Some(stats)
    }

    /// Checks that this instance leads, and that the caller may wait for it.
    fn check_request(&self) -> Result<(), RequestError> {
        self.process
            .check()
            .map_err(|reason| RequestError::Failed(reason.to_string()))?;
        if self.shared.is_own_thread() {
            return Err(RequestError::Failed(
                "a callback of the log cannot wait for the log".to_owned(),
            ));
        }
        self.shared
            .look(State::open_term)
            .map(drop)
            .map_err(request_error)
    }

    pub(crate) fn compact_now(&self) -> Result<(), RequestError> {
        self.check_request()?;
        let (sender, result) = mpsc::channel();
        let requested = self
            .shared
            .decide(|state, _, effects| state.request_checkpoint(sender, effects));
        requested.map_err(request_error)?;
        result.recv().unwrap_or(Err(RequestError::Stopped))
    }

    /// A rollout stops the instances that are not ready first. One that has the only copy of some writes gets a timeout to save them.
    fn await_rescue(&self) {
        let deadline = Instant::now() + self.shared.target.options.timeout;
        while self.shared.decide(|state, _, _| state.hurry_rescue()) && Instant::now() < deadline {
            thread::sleep(POLL);
        }
    }

    pub(crate) fn stop(&self) {
        if !self.process.is_current() {
            return;
        }
        if !self.shared.is_own_thread() {
            self.await_rescue();
        }
        self.shared.end(AbortReason::Stopped);
        if self.shared.is_own_thread() {
            return;
        }
        drop(lock(&self.plan).take());
        if let Some(driver) = self.driver.get() {
            driver.join(|| ());
        }
    }
}

fn request_error(reason: AbortReason) -> RequestError {
    match reason {
        AbortReason::NotLeader { leader } => RequestError::NotLeader { leader },
        AbortReason::Stopped => RequestError::Stopped,
        other => RequestError::Failed(other.to_string()),
    }
}

impl Drop for Instance {
    fn drop(&mut self) {
        self.stop();
    }
}
