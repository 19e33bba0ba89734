//! The thread that reads and writes the log, and calls the replica. It waits for the server in a runtime of its own, because a detour
//! through another thread would slow each commit. The replica's code runs outside of that runtime.
//!
//! | file | its part |
//! |---|---|
//! | `follow` | reads and applies what is committed |
//! | `elect` | stands for election, and gives the leadership up |
//! | `append` | writes the leader's proposals |
//! | `compact` | decides when the leader saves a checkpoint |

mod append;
mod compact;
mod elect;
mod follow;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use proposer::erased::Replica;
use proposer::{AbortReason, Key, Peer};
use tokio::runtime::Runtime;
use tokio::time::{sleep, timeout, timeout_at};
use tokio_postgres::Row;

use self::compact::Compactor;
use crate::connection::{Session, Statement, statement};
use crate::courier::{Courier, new_runtime};
use crate::setup::{Creation, Origin, identify};
use crate::state::bulk::until_stop;
use crate::state::intake::Errand;
use crate::state::{POLL, Shared, lock, tail};
use crate::tables::row::Reader;
use crate::tables::sql;
use crate::trouble::{Result, Trouble};

/// A checkpoint may be replaced while a start reads it.
const LOAD_ATTEMPTS: usize = 3;

/// What a start needs.
pub(crate) struct Plan {
    pub(crate) origin: Origin,
    pub(crate) key: Option<Key>,
}

struct Driver<'a> {
    shared: &'a Arc<Shared>,
    runtime: &'a Runtime,
    session: Session,
    replica: Arc<Replica>,
    /// Its cursor is the last row that the replica has got.
    reader: Reader,
    is_starting: bool,
    /// The term that the replica was told to lead. The intake may be closed already.
    term: Option<i64>,
    /// The leader that the replica was last told of.
    followed: Option<Peer>,
    /// After a hand-over, this instance leaves the election to the others until then.
    abstains_until: Instant,
    has_warned_of_abstention: bool,
    last_news: Instant,
    next_poll: Instant,
    compactor: Compactor,
}

/// Runs an instance from its start to its end. `report` gets the result of the start.
pub(crate) fn run(
    shared: &Arc<Shared>,
    replica: Arc<Replica>,
    plan: Plan,
    report: &mpsc::Sender<Result>,
) {
    shared.adopt_thread();
    let (mut courier, runtime) =
        match Courier::start(shared).and_then(|it| Ok((it, new_runtime()?))) {
            Ok(both) => both,
            Err(error) => return drop(report.send(Err(Trouble::unavailable(error.to_string())))),
        };
    let mut driver = Driver {
        shared,
        runtime: &runtime,
        session: Session::new(&shared.target, None),
        replica,
        reader: Reader::default(),
        is_starting: true,
        term: None,
        followed: None,
        abstains_until: Instant::now(),
        has_warned_of_abstention: false,
        last_news: Instant::now(),
        next_poll: Instant::now(),
        compactor: Compactor::new(&shared.target.options),
    };
    let started = guarded(|| driver.start(plan, &mut courier));
    _ = report.send(started.clone());
    let failure = started
        .clone()
        .and_then(|()| guarded(|| driver.work()))
        .err();
    let reason = failure.map_or(AbortReason::Stopped, |it| AbortReason::Failed(it.what));
    shared.end(reason.clone());
    if started.is_ok() && reason != AbortReason::Stopped {
        tracing::error!("{}: {reason}", shared.target.place());
        _ = catch_unwind(AssertUnwindSafe(|| driver.replica.end(reason.clone())));
    }
    driver.finish(courier, &reason);
    runtime.shutdown_background();
}

fn guarded(work: impl FnOnce() -> Result) -> Result {
    let panicked = |_| Err(Trouble::incompatible("the log's thread has panicked"));
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(panicked)
}

impl Driver<'_> {
    /// Runs a statement. A stop does not wait for it.
    fn query(&mut self, statement: Statement) -> Result<Vec<Row>> {
        let answer = until_stop(
            self.shared.is_stopping.subscribe(),
            self.session.run(statement),
        );
        self.runtime.block_on(answer)
    }

    fn start(&mut self, Plan { origin, key }: Plan, courier: &mut Courier) -> Result {
        let (shared, target, key) = (self.shared, &*self.shared.target, key.as_ref());
        target.options.check()?;
        let formats = lock(&shared.roster).formats();
        let creation = Creation {
            runtime: self.runtime,
            target,
            key,
            replica: &*self.replica,
            formats,
        };
        match origin {
            Origin::Existing => {}
            Origin::Empty => creation.run(&mut self.session, None)?,
            Origin::Backup(from) => creation.run(&mut self.session, Some(from))?,
        }
        let identity = until_stop(
            shared.is_stopping.subscribe(),
            identify(target, &mut self.session, key),
        );
        let (seal, _) = self.runtime.block_on(identity)?;
        shared.seal.get_or_init(|| seal);
        for attempts_left in (0..LOAD_ATTEMPTS).rev() {
            match self.load_checkpoint() {
                Err(trouble) if attempts_left > 0 && !trouble.is_fatal() => {}
                loaded => {
                    loaded?;
                    break;
                }
            }
        }
        self.pull()?;
        self.is_starting = false;
        *lock(&shared.history) = tail(self.replica.log_position());
        // Its first call may take long.
        self.replica.state_bytes();
        self.replica.follow(None);
        self.beat()?;
        // A lost election is repeated later, like any other.
        let refreshed = self.refresh();
        courier.begin();
        self.outwait(refreshed)
    }

    /// Returns after a stop, once all proposals have ended, or with a fatal trouble.
    fn work(&mut self) -> Result {
        loop {
            let stepped = self.step();
            self.outwait(stepped)?;
            if self.shared.is_stopping() && lock(&self.shared.intake).is_empty() {
                return Ok(());
            }
        }
    }

    fn step(&mut self) -> Result {
        let shared = self.shared;
        if let Some(term) = self.term {
            self.commit_queued(term)?;
        }
        self.compactor.poll(shared, &self.replica, self.term);
        let (is_open, is_empty) = {
            let intake = lock(&shared.intake);
            (intake.term().is_ok(), intake.is_empty())
        };
        // An intake that has just been closed may still have proposals.
        if shared.is_stopping() || !(is_open || is_empty) {
            return Ok(());
        }
        let is_asked = || shared.has_news.load(SeqCst) || !lock(&shared.questions).is_empty();
        // Not at each wakeup, because the next question would wait behind a read that nobody needs.
        let is_due = match self.term {
            Some(_) => !is_open,
            None => self.next_poll <= Instant::now(),
        };
        if is_due || is_asked() || lock(&shared.roster).log_trouble.is_some() {
            self.refresh()?;
            self.next_poll = Instant::now() + shared.poll_pause(self.last_news);
        }
        if !is_asked() {
            let end = self.term.map_or(self.next_poll, |_| Instant::now() + POLL);
            self.runtime
                .block_on(async { _ = timeout_at(end.into(), shared.work.notified()).await });
        }
        Ok(())
    }

    /// Reports a trouble that passes, and pauses. Returns a fatal one.
    fn outwait(&mut self, result: Result) -> Result {
        let trouble = match result {
            Err(trouble) if !trouble.is_fatal() => trouble,
            other => return other,
        };
        if self.shared.is_stopping() {
            return Ok(());
        }
        let before = lock(&self.shared.roster)
            .log_trouble
            .replace(trouble.what.clone());
        if before.as_ref() != Some(&trouble.what) {
            tracing::warn!(
                "{}: cannot use the log; retrying: {trouble}",
                self.shared.target.place()
            );
        }
        let errand = lock(&self.shared.intake)
            .errand
            .take_if(|it| matches!(it, Errand::Raise(..)));
        if let Some(Errand::Raise(_, confirmation)) = errand {
            confirmation.answer(Err(AbortReason::DatabaseUnavailable(trouble.what)));
        }
        self.pause(POLL);
        Ok(())
    }

    /// Ends the report of a trouble.
    fn recover(&self) {
        if lock(&self.shared.roster).log_trouble.take().is_some() {
            tracing::info!("{}: the log can be used again", self.shared.target.place());
        }
    }

    fn pause(&self, time: Duration) {
        let pause = async {
            sleep(time).await;
            Ok(())
        };
        _ = self
            .runtime
            .block_on(until_stop(self.shared.is_stopping.subscribe(), pause));
    }

    /// Lets another instance lead at once, and ends everything that waits.
    fn finish(mut self, courier: Courier, reason: &AbortReason) {
        let shared = self.shared;
        let (term, leader) = {
            let roster = lock(&shared.roster);
            (roster.term, roster.leader)
        };
        if leader == shared.id {
            let release = self.session.run(statement!(sql::RELEASE, term));
            self.runtime
                .block_on(async { _ = timeout(shared.target.options.farewell(), release).await });
        }
        drop(courier);
        self.compactor.finish(shared);
        let (queued, errand) = {
            let mut intake = lock(&shared.intake);
            (intake.take_all(), intake.errand.take())
        };
        let calls = {
            let mut mailbox = lock(&shared.mailbox);
            mailbox.is_closed = true;
            mailbox.end_calls(None)
        };
        drop((queued, errand, calls));
        let questions = lock(&shared.questions).take_all();
        for question in questions {
            question.confirmation.answer(Err(reason.clone()));
        }
        shared.leader_changed.notify_all();
    }
}
