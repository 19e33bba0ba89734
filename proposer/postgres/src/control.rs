//! The thread for everything that must go on while the replica is busy: heartbeats, the mail between instances, and deadlines.
//!
//! It never calls the replica. Its tasks share one connection, which is therefore never idle, and send without waiting for each other.

mod receive;
mod send;

use std::io;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use futures_util::FutureExt as _;
use proposer::DatabaseProblem;
use proposer::internal::threads;
use tokio::runtime::{self, Runtime};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout, timeout_at};

use crate::connection::{Listener, Reach, Session, statement};
use crate::mailbox::Call;
use crate::options::{POLL, millis};
use crate::shared::bulk::Bulk;
use crate::shared::{Shared, lock};
use crate::tables::{additions, sql};

const SWEEP_INTERVAL: Duration = Duration::from_mins(1);

/// Dropping it says goodbye to the other instances, and waits for the thread.
pub(crate) struct Control {
    begin: Option<oneshot::Sender<()>>,
    end: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

/// Returns the runtime of one thread. Its helpers only look up names and passwords.
pub(crate) fn new_runtime() -> io::Result<Runtime> {
    let mut builder = runtime::Builder::new_current_thread();
    builder.enable_all().max_blocking_threads(4).build()
}

impl Control {
    /// Starts the thread, which at first only serves the [`Bulk`].
    pub(crate) fn start(shared: &Arc<Shared>) -> io::Result<Self> {
        let (begin, beginning) = oneshot::channel();
        let (end, ended) = oneshot::channel();
        let runtime = new_runtime()?;
        let handle = runtime.handle().clone();
        let own = Arc::clone(shared);
        let thread = threads::builder("postgres-control").spawn(move || {
            own.adopt_thread();
            runtime.block_on(fail_on_panic(Arc::clone(&own), run(&own, beginning, ended)));
            // A lookup that hangs must not hold up the stop.
            runtime.shutdown_background();
        });
        let thread = thread.map_err(threads::not_started)?;
        let bulk = Bulk::new(
            handle,
            thread.thread().id(),
            &shared.dialer,
            shared.is_stopping.subscribe(),
        );
        shared.bulk.get_or_init(|| bulk);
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

impl Drop for Control {
    fn drop(&mut self) {
        self.begin = None;
        self.end = None;
        if let Some(thread) = self.thread.take() {
            _ = thread.join();
        }
    }
}

/// Runs a task without which the instance would look alive, but do no work.
async fn fail_on_panic(shared: Arc<Shared>, task: impl Future<Output = ()>) {
    if AssertUnwindSafe(task).catch_unwind().await.is_err() {
        shared.has_lost_control.store(true, Ordering::Release);
        shared.wake_driver();
    }
}

async fn run(shared: &Arc<Shared>, beginning: oneshot::Receiver<()>, ended: oneshot::Receiver<()>) {
    if beginning.await.is_err() {
        return;
    }
    // The start may have used it. At a limit of connections, the heartbeats need its place.
    shared.bulk().if_idle(Session::close);
    let own = Arc::clone(shared);
    let listener = shared.target.can_listen().then(|| Listener {
        channel: send::channel(shared),
        receive: Arc::new(move |hint| receive::take_hint(&own, hint)),
    });
    let session = Arc::new(Session::new(&shared.dialer, Reach::AnyServer, listener));
    let sender = send::run(Arc::clone(shared), Arc::clone(&session));
    let sender = tokio::spawn(fail_on_panic(Arc::clone(shared), sender));
    tokio::select! {
        biased;
        _ = ended => {}
        never = send_heartbeats(shared, &session) => match never {},
        never = receive::run(shared, &session) => match never {},
        never = keep_deadlines(shared) => match never {},
        never = sweep(shared, &session) => match never {},
    }
    let farewell = async {
        _ = session.run(statement!(sql::LEAVE, shared.id)).await;
        // The handlers end soon, because the log has ended.
        lock(&shared.mailbox).close(Instant::now());
        shared.sender.notify_one();
        sender.await
    };
    _ = timeout(shared.target.options.farewell(), farewell).await;
}

async fn send_heartbeats(shared: &Shared, session: &Session) -> ! {
    loop {
        let began = Instant::now();
        let next = match shared.send_heartbeat(session).await {
            Ok(()) => began + shared.target.options.heartbeat(),
            Err(error) => {
                if error.problem == DatabaseProblem::NoTables {
                    // Somebody may have restored a dump of release 0.2.14.
                    _ = additions::add_if_missing(&shared.target, session).await;
                }
                Instant::now() + POLL.min(shared.target.options.heartbeat())
            }
        };
        _ = timeout_at(next.into(), shared.heartbeats.notified()).await;
    }
}

/// Ends the reads and the calls that have waited too long.
async fn keep_deadlines(shared: &Shared) -> ! {
    loop {
        sleep(POLL / 2).await;
        let late = lock(&shared.mailbox).end_calls(Some(Instant::now()));
        shared.decide(|state, now, effects| {
            if late.iter().any(Call::is_for_leader) {
                state.note_reply(false, now);
            }
            state.tick(now, effects);
        });
        drop(late);
        shared.bulk().if_idle(Session::close_if_stale);
    }
}

/// The leader ends the reads of frozen instances, and keeps the tables of instances and of mail small. Each instance closes the connection that it
/// rarely needs.
async fn sweep(shared: &Shared, session: &Session) -> ! {
    let target = &shared.target;
    let mut next_sweep = Instant::now();
    loop {
        let is_due = next_sweep <= Instant::now();
        if is_due {
            next_sweep = Instant::now() + SWEEP_INTERVAL;
            shared.bulk().if_idle(Session::close);
        }
        // The heartbeats report an outage.
        if shared
            .look(|state| state.leading_term(Instant::now()))
            .is_some()
        {
            let end = statement!(
                sql::END_FROZEN_READS,
                target.quoted_schema.clone(),
                millis(target.options.timeout)
            );
            if session.run(end).await.is_ok_and(|ended| !ended.is_empty()) {
                tracing::warn!(
                    "ended a connection of a frozen instance, whose read has held up vacuum"
                );
            }
            if is_due {
                let age = millis(target.options.timeout.max(SWEEP_INTERVAL));
                _ = session.run(statement!(sql::SWEEP, age)).await;
            }
        }
        sleep(
            target
                .options
                .timeout
                .min(next_sweep.saturating_duration_since(Instant::now())),
        )
        .await;
    }
}
