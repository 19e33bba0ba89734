//! The thread for everything that must go on while the replica is busy: heartbeats, letters between instances, and deadlines.
//!
//! It never calls the replica. Its two halves have a connection each, so that neither waits for a round trip of the other.

mod inbox;
mod outbox;

use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use proposer::{AbortReason, threads};
use tokio::runtime::{self, Runtime};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use crate::connection::{Session, statement};
use crate::state::bulk::Bulk;
use crate::state::roster::millis;
use crate::state::{POLL, Shared, lock};
use crate::tables::sql;

const SWEEP_INTERVAL: Duration = Duration::from_mins(1);

/// Dropping it says goodbye to the other instances, and waits for the thread.
pub(crate) struct Courier {
    begin: Option<oneshot::Sender<()>>,
    end: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

/// Returns the runtime of one thread. Its helpers only look up names and passwords.
pub(crate) fn new_runtime() -> io::Result<Runtime> {
    let mut builder = runtime::Builder::new_current_thread();
    builder.enable_all().max_blocking_threads(4).build()
}

impl Courier {
    /// Starts the thread, which at first only serves the [`Bulk`].
    pub(crate) fn start(shared: &Arc<Shared>) -> io::Result<Self> {
        let ((begin, on_begin), (end, ended)) = (oneshot::channel(), oneshot::channel());
        let (runtime, own) = (new_runtime()?, Arc::clone(shared));
        let handle = runtime.handle().clone();
        let thread = threads::builder("postgres-mail").spawn(move || {
            own.adopt_thread();
            runtime.block_on(run(&own, on_begin, ended));
            // A lookup that hangs must not hold up the stop.
            runtime.shutdown_background();
        });
        let thread = thread.map_err(threads::not_started)?;
        let (session, is_stopping) = (
            Session::new(&shared.target, None),
            shared.is_stopping.subscribe(),
        );
        shared
            .bulk
            .get_or_init(|| Bulk::new(handle, thread.thread().id(), session, is_stopping));
        Ok(Self {
            begin: Some(begin),
            end: Some(end),
            thread: Some(thread),
        })
    }

    /// Begins the heartbeats and the mail.
    pub(crate) fn begin(&mut self) {
        if let Some(begin) = self.begin.take() {
            _ = begin.send(());
        }
    }
}

impl Drop for Courier {
    fn drop(&mut self) {
        (self.begin, self.end) = (None, None);
        if let Some(thread) = self.thread.take() {
            _ = thread.join();
        }
    }
}

async fn run(shared: &Arc<Shared>, begun: oneshot::Receiver<()>, ended: oneshot::Receiver<()>) {
    if begun.await.is_err() {
        return;
    }
    let mut inbox = inbox::Inbox::new(shared);
    let mut outbox = tokio::spawn(outbox::run(Arc::clone(shared)));
    tokio::select! {
        _ = ended => {}
        never = inbox.run() => match never {},
        never = keep_deadlines(shared) => match never {},
        never = sweep(shared) => match never {},
    }
    let farewell = async {
        inbox.leave().await;
        // The handlers end soon, because the log has ended.
        {
            let mut mailbox = lock(&shared.mailbox);
            (mailbox.is_closed, mailbox.hint_due) = (true, Some(Instant::now()));
        }
        shared.outbox.notify_one();
        (&mut outbox).await
    };
    _ = timeout(shared.target.options.farewell(), farewell).await;
}

/// Ends the reads and calls that have waited too long, and reports a lease that has lapsed.
async fn keep_deadlines(shared: &Shared) -> std::convert::Infallible {
    let mut led = None;
    loop {
        sleep(POLL / 2).await;
        let now = Instant::now();
        let lost = lock(&shared.mailbox).end_calls(Some(now));
        drop(lost);
        let late = lock(&shared.questions).take_late(now);
        for question in late {
            let behind = || {
                AbortReason::NotCaughtUp("this instance has not read the log in time".to_owned())
            };
            let outage = lock(&shared.roster).outage();
            question.confirmation.answer(Err(
                outage.map_or_else(behind, AbortReason::DatabaseUnavailable)
            ));
        }
        let leads = shared.leading_term();
        if std::mem::replace(&mut led, leads) != leads {
            shared.changed.send_replace(());
        }
    }
}

/// The leader keeps the two tables without a log small. Each instance closes the connection that it rarely needs.
async fn sweep(shared: &Shared) -> std::convert::Infallible {
    loop {
        if shared.leading_term().is_some() {
            let age = millis(shared.target.options.timeout.max(SWEEP_INTERVAL));
            // The heartbeats report an outage.
            _ = shared.bulk().run(statement!(sql::SWEEP, age)).await;
        }
        shared.bulk().close_if_idle();
        sleep(SWEEP_INTERVAL).await;
    }
}
