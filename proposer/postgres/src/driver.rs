//! The thread that carries out the actions of the [state](crate::state): it reads and writes the log, and calls the replica. It waits for
//! the server in a runtime of its own, because a detour through another thread would slow each commit. The replica's code runs outside of
//! that runtime.
//!
//! | file | its part |
//! |---|---|
//! | `calls` | calls the replica |
//! | `append` | sends the leader's rows |
//! | `caller` | lets a blocking caller take the place of this thread for one commit |
//! | `compact` | decides when the leader saves a checkpoint |
//! | `doubt` | inspects the server, repairs or halts the log, and asks the other hosts |
//! | `resume` | ends a halt, during a start |

mod append;
pub(crate) mod caller;
mod calls;
mod compact;
mod doubt;
mod resume;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, mpsc};
use std::time::Instant;

use proposer::{AbortReason, Key, Replica};
use tokio::runtime::Runtime;
use tokio::time::timeout;
use tokio_postgres::Row;

use self::append::Appender;
use self::compact::Compactor;
use crate::checkpoint::Checkpoint;
use crate::connection::{Reach, Session, Statement, notice_closed, statement};
use crate::control::{Control, new_runtime};
use crate::error::{Error, Result};
use crate::options::millis;
use crate::servers;
use crate::setup::{Creation, Origin, identify};
use crate::shared::bulk::until_stop;
use crate::shared::{Shared, lock, tail};
use crate::state::{Action, State};
use crate::tables::row::{Batch, Cursor, Head, StoredRow};
use crate::tables::{additions, sql};

/// A checkpoint may be replaced while a start reads it.
const LOAD_ATTEMPTS: usize = 3;

/// What a start needs.
pub(crate) struct Plan {
    pub(crate) origin: Origin,
    pub(crate) key: Option<Key>,
}

/// Where the driver is while its thread sleeps.
pub(crate) type Seat = Mutex<Option<Box<Driver>>>;

pub(crate) struct Driver {
    shared: Arc<Shared>,
    runtime: Runtime,
    session: Session,
    replica: Arc<dyn Replica>,
    is_starting: bool,
    appender: Appender,
    compactor: Compactor,
    /// An error on a caller's thread, which the driver's thread has yet to handle.
    failure: Option<Error>,
}

/// Runs an instance from its start to its end. `report` gets the result of the start.
pub(crate) fn run(
    shared: &Arc<Shared>,
    seat: &Seat,
    replica: Arc<dyn Replica>,
    plan: Plan,
    report: &mpsc::Sender<Result>,
) {
    shared.adopt_thread();
    let (mut control, runtime) =
        match Control::start(shared).and_then(|it| Ok((it, new_runtime()?))) {
            Ok(both) => both,
            Err(error) => return drop(report.send(Err(Error::unavailable(error.to_string())))),
        };
    let mut driver = Box::new(Driver {
        shared: Arc::clone(shared),
        runtime,
        session: Session::new(&shared.dialer, Reach::ChosenServer, None),
        replica,
        is_starting: true,
        appender: Appender::default(),
        compactor: Compactor::new(&shared.target.options),
        failure: None,
    });
    let mut result = guarded(|| driver.start(plan, &mut control)).map(|()| Some(Instant::now()));
    let has_started = result.is_ok();
    _ = report.send(result.clone().map(drop));
    // It ends after a stop, once all proposals have ended, or with a fatal error.
    while let Ok(Some(end)) = result {
        *lock(seat) = Some(driver);
        shared.turn.sleep_until(end);
        driver = lock(seat).take().expect("a caller leaves it there");
        result = guarded(|| driver.work(end));
    }
    let failure = result.err();
    let reason = failure.map_or(AbortReason::Stopped, |it| AbortReason::Failed(it.what));
    shared.end(reason.clone());
    if has_started && reason != AbortReason::Stopped {
        tracing::error!("{}: {reason}", shared.target.place());
        _ = catch_unwind(AssertUnwindSafe(|| driver.replica.end(reason.clone())));
    }
    driver.finish(control);
}

fn guarded<T>(work: impl FnOnce() -> Result<T>) -> Result<T> {
    let panicked = |_| Err(Error::incompatible("the log's thread has panicked"));
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(panicked)
}

impl Driver {
    /// A stop does not wait for this work.
    fn wait_for<T>(&self, work: impl Future<Output = Result<T>>) -> Result<T> {
        self.runtime
            .block_on(until_stop(self.shared.is_stopping.subscribe(), work))
    }

    fn start(&mut self, Plan { origin, key }: Plan, control: &mut Control) -> Result {
        let shared = &Arc::clone(&self.shared);
        let target = &*shared.target;
        target.options.check()?;
        let creation = Creation {
            runtime: &self.runtime,
            target,
            key: key.as_ref(),
            replica: &*self.replica,
            formats: self.replica.formats(),
        };
        let (mut resume, mut preview) = (None, None);
        match origin {
            Origin::Existing => {}
            Origin::Empty => creation.run(&self.session, None)?,
            Origin::Backup(from) => creation.run(&self.session, Some(from))?,
            Origin::Resumed { choice, gives_up } => resume = Some((choice, gives_up)),
            Origin::Preview(version) => preview = Some(version),
        }
        self.wait_for(async {
            // An old primary may have booted again.
            if shared.dialer.has_choice().await {
                servers::survey(&shared.dialer, None).await;
            }
            let (seal, _) = identify(target, &self.session, key.as_ref()).await?;
            shared.seal.get_or_init(|| seal);
            additions::add_if_missing(target, &self.session).await
        })?;
        if preview.is_none() {
            self.replica.begin_catch_up();
        }
        match preview.flatten() {
            Some(version) => self.load_rescued(version)?,
            None => self.catch_up()?,
        }
        if preview.is_some() {
            shared.end(AbortReason::Stopped);
            return Ok(());
        }
        if let Some((choice, gives_up)) = resume {
            self.resume(choice, gives_up)?;
            self.run_until_idle()?;
        } else {
            self.end_catch_up()?;
        }
        self.is_starting = false;
        *lock(&shared.history) = tail(self.replica.log_position());
        // Its first call may take long.
        self.replica.state_bytes();
        self.replica.follow(None);
        self.wait_for(shared.send_heartbeat(&self.session))?;
        shared.decide(|state, _, _| state.end_start());
        // A lost election is repeated later, like any other.
        let result = self.run_until_idle();
        // Only now, because the notifications of a busy leader would never let this instance become idle.
        control.begin();
        self.outwait(result).map(drop)
    }

    /// Gives the replica the checkpoint and the log after it.
    fn catch_up(&mut self) -> Result {
        for attempts_left in (0..LOAD_ATTEMPTS).rev() {
            match self.load_checkpoint() {
                Err(error) if attempts_left > 0 && !error.is_fatal() => {}
                loaded => {
                    loaded?;
                    break;
                }
            }
        }
        self.run_until_idle()?.map(drop).ok_or_else(Error::stopped)
    }

    /// Lets the replica refuse its state, before this instance changes the log.
    fn end_catch_up(&self) -> Result {
        self.replica.end_catch_up().map_err(Error::refused_state)
    }

    /// Does the work after a sleep until `slept_until`. Returns the time of the next work, or `None` after the end.
    fn work(&mut self, slept_until: Instant) -> Result<Option<Instant>> {
        if slept_until <= Instant::now() {
            self.session.close_if_stale();
            self.runtime.block_on(notice_closed());
        }
        let result = self
            .failure
            .take()
            .map_or_else(|| self.run_until_idle(), Err);
        let end = self.outwait(result)?;
        if end.is_some() {
            self.compactor.poll(&self.shared, &self.replica);
        }
        Ok(end)
    }

    /// Gives the state an error that passes. Returns a fatal one.
    fn outwait(&self, result: Result<Option<Instant>>) -> Result<Option<Instant>> {
        match result {
            Err(error) if !error.is_fatal() => self.shared.decide(|state, now, effects| {
                state.fail(error, now, effects);
                Ok(Some(now))
            }),
            other => other,
        }
    }

    /// Carries out actions until there is none. Returns the time of the next one, or `None` after the end.
    fn run_until_idle(&mut self) -> Result<Option<Instant>> {
        loop {
            if self.shared.has_lost_control.load(Ordering::Acquire) {
                return Err(Error::incompatible("a task of this instance has panicked"));
            }
            match self.next() {
                Action::Wait(end) => return Ok(Some(end)),
                Action::End => return Ok(None),
                action => self.carry_out(action)?,
            }
        }
    }

    fn next(&self) -> Action {
        let applied = self.replica.log_position();
        self.shared
            .decide(|state, now, effects| state.next(applied, now, effects))
    }

    fn carry_out(&mut self, action: Action) -> Result {
        let shared = &self.shared;
        match action {
            Action::Wait(_) | Action::End => Ok(()),
            Action::Call(call) => self.call(call),
            Action::Read(cursor) => self.read(cursor),
            Action::List => self.wait_for(shared.send_heartbeat(&self.session)),
            Action::Inspect => self.inspect(),
            Action::Prove(server) => {
                let result = self.wait_for(self.prove(server));
                shared.decide(|state, now, _| state.count_proof(result, now));
                Ok(())
            }
            Action::Elect {
                seen,
                least,
                is_unwitnessed,
            } => self.elect(seen, least, is_unwitnessed),
            Action::Prepare { term, needs_epoch } => self.prepare(term, needs_epoch),
            Action::Encode(row, entry) => self.appender.encode(shared, &row, entry),
            Action::Append {
                rows,
                since,
                takes_more,
            } => {
                let append = self
                    .appender
                    .append(shared, &self.session, rows, since, takes_more);
                self.runtime.block_on(append);
                Ok(())
            }
            Action::Release(term) => {
                let release = statement!(sql::RELEASE, term);
                self.wait_for(self.session.commit(release)).map(drop)
            }
            Action::Repair(lost) => self.repair(&lost),
            Action::Depose(term) => {
                let depose = statement!(sql::DEPOSE, term, shared.seal().service);
                self.update_head(depose).map(drop)
            }
            Action::Halt { seen, newest } => self.halt(seen, newest),
            Action::Rescue => self.rescue(),
            Action::Survey => self.survey(),
            Action::GiveUp => Err(self.give_up()),
        }
    }

    fn read(&mut self, cursor: Cursor) -> Result {
        let shared = &self.shared;
        // A follower that is never idle must notice the end of its checkpoint, too.
        self.compactor.poll(shared, &self.replica);
        let rows = self.wait_for(self.session.repeat(cursor.read(&shared.target)))?;
        let batch = Batch::of(&rows, shared.seal());
        let mut batch = batch.inspect_err(|error| self.session.note_answer(error))?;
        if shared.target.options.repair_window.is_some() {
            let stored = rows[..batch.rows.len()].iter().map(StoredRow::of);
            batch.stored = stored.collect::<Result<_>>()?;
        }
        drop(rows);
        shared.decide(|state, now, effects| state.read(batch, now, effects))
    }

    async fn prove(&self, server: i64) -> Result {
        let prove = statement!(sql::PROVE, self.shared.id, server).frequent();
        let (connection, rows) = self.session.repeat_on(prove).await?;
        let rows = rows.inspect_err(|error| self.session.note_failed_commit(&connection, error))?;
        if connection.take_warning() {
            return Err(Error::unavailable(
                "somebody has cancelled the wait for its standby",
            ));
        }
        let is_same = rows.first().map(drop);
        is_same.ok_or_else(|| Error::unavailable("the server has changed during a read"))
    }

    fn elect(&self, seen: Head, least: i64, is_unwitnessed: bool) -> Result {
        let shared = &self.shared;
        let elect = statement!(
            sql::ELECT,
            seen.term,
            least,
            shared.target.host_names(),
            shared.target.schema.clone(),
            shared.id,
            self.replica.formats(),
            shared.seal().service,
            seen.is_in_place,
            seen.server,
            is_unwitnessed
        );
        let rows = self.update_head(elect)?;
        let won = match rows.first() {
            Some(row) => Some((row.try_get("term")?, row.try_get("needs_epoch")?)),
            None => None,
        };
        shared.decide(|state, now, _| state.count_election(won, now));
        Ok(())
    }

    /// Commits a statement that waits for the locks of all appends.
    fn update_head(&self, statement: Statement) -> Result<Vec<Row>> {
        let rows = self.wait_for(self.session.commit(statement));
        rows.inspect_err(|error| {
            if error.is_wait() {
                self.end_half_sent_statements();
            }
        })
    }

    /// If this fails, the next attempt tries again.
    fn end_half_sent_statements(&self) {
        let target = &self.shared.target;
        let end = statement!(
            sql::END_HALF_SENT,
            target.quoted_schema.clone(),
            millis(target.options.lease)
        );
        if self
            .wait_for(self.session.run(end))
            .is_ok_and(|ended| !ended.is_empty())
        {
            tracing::warn!(
                "ended a connection whose statement was cut off, and has held up the election"
            );
        }
    }

    fn prepare(&mut self, term: i64, needs_epoch: bool) -> Result {
        if needs_epoch {
            let begun = self.wait_for(self.session.commit(statement!(sql::EPOCH_BEGUN, term)))?;
            if begun.is_empty() {
                return Err(Error::unavailable(
                    "the leader has changed at the beginning of an epoch",
                ));
            }
        }
        let checkpoint = self.checkpoint()?;
        self.shared
            .decide(|state, _, _| state.continue_from(checkpoint.cursor));
        self.compactor.continue_from(checkpoint);
        Ok(())
    }

    fn checkpoint(&self) -> Result<Checkpoint> {
        Checkpoint::of(&self.wait_for(self.session.repeat(statement!(sql::CHECKPOINT)))?)
    }

    /// Lets another instance lead at once, and ends everything that waits.
    fn finish(mut self, control: Control) {
        let shared = &self.shared;
        let (term, leader) = shared.look(State::newest_term);
        if leader == shared.id {
            let release = self.session.run(statement!(sql::RELEASE, term));
            self.runtime
                .block_on(async { _ = timeout(shared.target.options.farewell(), release).await });
        }
        drop(control);
        self.compactor.finish();
        let calls = {
            let mut mailbox = lock(&shared.mailbox);
            mailbox.close(Instant::now());
            mailbox.end_calls(None)
        };
        drop(calls);
        drop(shared.decide(State::clear));
        self.runtime.shutdown_background();
    }
}
