//! Runs long work without delaying short requests.
//!
//! A runtime thread serves many clients, so a handler must not occupy it for long. But if every request moved to another
//! thread, short ones would queue behind long ones. So work whose length depends on the request or on the stored objects
//! first runs on the runtime thread, with a small budget of steps; nearly all work finishes there. The rest starts over on
//! a thread for long work.
//!
//! # Fair shares
//! Long work may use half of the processors, at least one. The threads take turns of a few milliseconds, so a list of
//! moderate length waits for the turns of others, not for all of their work. A client runs one piece of long work at a
//! time, so it gets no larger share by sending more requests.
//!
//! If the client disconnects, the transport drops the handler's future, which stops the work at its next step.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::available_parallelism;

use controlapi::internal::{Runtime, Value, Work};
use controlapi::{BoxFuture, Refusal};
use controlapi_rules::Steps;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::spawn_blocking;

use crate::clients::Call;
use crate::term;

/// Budget of work on a runtime thread, in steps: less than a millisecond.
const SHORT_STEPS: usize = 1_024;
/// Maximum number of threads that take turns. Each of them may hold a large, incomplete answer.
const THREADS_MAX: usize = 32;

/// Limits the threads for long work. Clones share the limits.
#[derive(Clone, Debug)]
pub(super) struct LongWork {
    threads: Arc<Semaphore>,
    /// One permit for each thread that may run at the same time.
    turns: Arc<Semaphore>,
}

impl LongWork {
    pub(super) fn new() -> Self {
        let processors = available_parallelism().map_or(1, usize::from);
        Self {
            threads: Arc::new(Semaphore::new(THREADS_MAX)),
            turns: Arc::new(Semaphore::new((processors / 2).max(1))),
        }
    }

    /// Runs work to completion and returns its value. The work may run twice.
    ///
    /// # Errors
    /// If the work panics on a thread for long work, or the runtime shuts down.
    ///
    /// # Cancel safety
    /// Dropping the future stops the work.
    async fn complete(&self, work: Work) -> Result<Value, Refusal> {
        let call = Call::current();
        let short = match &call {
            Some(call) => Some(call.begin_short_work().await),
            None => None,
        };
        if let Some(value) = try_now(&work) {
            return Ok(value);
        }
        drop(short);
        if let Some(call) = &call {
            call.begin_long_work().await;
        }
        let thread = Arc::clone(&self.threads)
            .acquire_owned()
            .await
            .expect("a permit because the semaphore is never closed");
        let unwanted = SetOnDrop(Arc::default());
        let is_unwanted = Arc::clone(&unwanted.0);
        let turn = Turn::new(Arc::clone(&self.turns));
        let running = spawn_blocking(move || {
            turn.next();
            let value = work(&Steps::in_turns(is_unwanted, move || turn.next()));
            drop(thread);
            value
        });
        let ended = running.await;
        ended.map_err(|error| Refusal::Unforeseen(error.to_string()))
    }
}

impl Runtime for LongWork {
    fn run(&self, work: Work) -> BoxFuture<'_, Result<Value, Refusal>> {
        Box::pin(self.complete(work))
    }

    fn aside(&self, bytes: usize, work: &mut dyn FnMut()) {
        controlapi_rpc::aside(bytes, work);
    }

    fn reserve(&self, bytes: usize) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if let Some(call) = Call::current() {
                call.reserve(bytes).await;
            }
        })
    }

    fn check_write(&self) -> Result<(), Refusal> {
        term::check()
    }
}

/// The right of a thread to run.
struct Turn {
    turns: Arc<Semaphore>,
    runtime: Handle,
    permit: Cell<Option<OwnedSemaphorePermit>>,
}

impl Turn {
    fn new(turns: Arc<Semaphore>) -> Self {
        Self {
            turns,
            runtime: Handle::current(),
            permit: Cell::new(None),
        }
    }

    /// Ends the thread's turn, if it has one, and waits for the next one. The semaphore serves threads in order, so all
    /// others run first.
    fn next(&self) {
        drop(self.permit.take());
        let next = Arc::clone(&self.turns).acquire_owned();
        let permit = self.runtime.block_on(next);
        let permit = permit.expect("a permit because the semaphore is never closed");
        self.permit.set(Some(permit));
    }
}

/// Runs work on this thread. Returns its value if it finishes within [`SHORT_STEPS`].
fn try_now<T>(work: &impl Fn(&Steps) -> T) -> Option<T> {
    let steps = Steps::limited(SHORT_STEPS);
    let value = work(&steps);
    (!steps.ran_out()).then_some(value)
}

/// Sets the flag when dropped.
struct SetOnDrop(Arc<AtomicBool>);

impl Drop for SetOnDrop {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::sync::mpsc;
    use std::task::{Context, Poll, Waker};
    use std::time::Duration;

    use tokio::time::timeout;

    use super::*;
    use crate::clients::{Client, Clients};

    const PATIENCE: Duration = Duration::from_mins(1);

    async fn run<T: Send + 'static>(
        long_work: &LongWork,
        work: impl Fn(&Steps) -> T + Send + 'static,
    ) -> Result<T, Refusal> {
        let value = long_work.run(Box::new(move |steps| Box::new(work(steps))));
        Ok(*value.await?.downcast().unwrap())
    }

    #[tokio::test]
    async fn short_work_does_not_wait_for_long_work() {
        let long_work = LongWork::new();
        while let Ok(thread) = long_work.threads.try_acquire() {
            thread.forget();
        }
        let short = run(&long_work, |steps| steps.spend(SHORT_STEPS - 1));
        assert!(short.await.unwrap());
        let long = pin!(run(&long_work, |steps| while steps.spend(1) {}));
        let polled = long.poll(&mut Context::from_waker(Waker::noop()));
        assert!(polled.is_pending(), "long work waits for a thread");
    }

    /// Regression: a short list waited for all work that had begun before it.
    #[tokio::test]
    async fn long_work_takes_turns() {
        let long_work = LongWork::new();
        let processors = long_work.turns.available_permits();
        let endless = |steps: &Steps| while steps.spend(1) {};
        let mut running: Vec<_> = (0..=processors)
            .map(|_| Box::pin(run(&long_work, endless)))
            .collect();
        for work in &mut running {
            let polled = work.as_mut().poll(&mut Context::from_waker(Waker::noop()));
            assert!(polled.is_pending());
        }
        let finite = run(&long_work, |steps| {
            (0..10 * SHORT_STEPS).all(|_| steps.spend(1))
        });
        let finite = timeout(PATIENCE, finite).await;
        assert!(finite.expect("it gets turns").unwrap());
    }

    /// Regression: one client with many long requests made all others wait.
    #[tokio::test]
    async fn a_client_runs_one_piece_of_long_work_at_a_time() {
        let long_work = LongWork::new();
        let clients = Clients::new(1, None);
        let (greedy, _open) = clients.add();
        let (other, _open) = clients.add();
        let start = |client: &Client| {
            let call = Call::new(clients.clone(), client.clone());
            let endless = |steps: &Steps| while steps.spend(1) {};
            Box::pin(call.scope(run(&long_work, endless)))
        };
        let threads = long_work.threads.available_permits();
        let mut running = Vec::new();
        for (client, used) in [(&greedy, 1), (&greedy, 1), (&other, 2)] {
            let mut work = start(client);
            let polled = work.as_mut().poll(&mut Context::from_waker(Waker::noop()));
            assert!(polled.is_pending());
            assert_eq!(long_work.threads.available_permits(), threads - used);
            running.push(work);
        }
    }

    /// Regression: the work continued after its client had disconnected, and occupied a processor.
    #[tokio::test]
    async fn work_stops_when_its_future_is_dropped() {
        let long_work = LongWork::new();
        let (sender, finished) = mpsc::channel();
        let work = move |steps: &Steps| {
            while steps.spend(1) {}
            sender.send(()).unwrap();
        };
        let mut running = Box::pin(run(&long_work, work));
        let polled = running
            .as_mut()
            .poll(&mut Context::from_waker(Waker::noop()));
        assert_eq!(polled.map(drop), Poll::Pending);
        finished
            .recv()
            .expect("it runs out of steps on this thread");
        drop(running);
        finished
            .recv_timeout(PATIENCE)
            .expect("it stops on its own thread");
    }
}
