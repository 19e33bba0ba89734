//! The thread that applies commands.
//!
//! A slow command must not run on a worker of the program's runtime. Tokio does not move the task that a busy worker would run next, and
//! the other workers may sleep while nobody polls the sockets and timers. Commands take turns at the writer lock anyway, so one thread
//! is enough.

use futures_util::FutureExt as _;
use tokio::runtime::{Builder, Handle, Runtime, RuntimeFlavor};
use tokio::task::{JoinError, JoinHandle};

/// Runs the tasks of commands. Dropping it ends the thread.
pub(crate) struct CommandThread {
    runtime: Handle,
    /// `None` if the commands share the program's only thread.
    own: Option<Runtime>,
}

/// Cancels a task when dropped.
struct Cancel<T>(JoinHandle<T>);

impl CommandThread {
    /// Starts the thread, unless the current runtime has only one. Tests on such a runtime rely on its order and on its paused clock.
    ///
    /// # Panics
    /// Outside of a tokio runtime, or if no thread can be started.
    pub(crate) fn start() -> Self {
        let program = Handle::current();
        let own = (program.runtime_flavor() != RuntimeFlavor::CurrentThread).then(|| {
            // Of the program's flavor, so that a command may call `block_in_place`.
            let mut builder = Builder::new_multi_thread();
            builder
                .worker_threads(1)
                .thread_name("commands")
                .thread_stack_size(proposer::internal::threads::stack_bytes())
                .enable_all();
            builder.build().expect("commands need a thread")
        });
        let runtime = own.as_ref().map_or(program, |own| own.handle().clone());
        Self { runtime, own }
    }

    /// Starts a task that goes on even if nobody waits for it.
    pub(crate) fn spawn<T: Send + 'static>(
        &self,
        task: impl Future<Output = T> + Send + 'static,
    ) -> JoinHandle<T> {
        // Tokio compiles its tasks for each type of future.
        self.runtime.spawn(task.boxed())
    }

    /// Runs a task. Dropping the future cancels it, so that a command whose caller has given up does not wait for its turn.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        task: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, JoinError> {
        if self.own.is_none() {
            return Ok(task.await);
        }
        (&mut Cancel(self.spawn(task)).0).await
    }
}

impl Drop for CommandThread {
    fn drop(&mut self) {
        // Without waiting, because this may run in a task, even in one of the commands.
        if let Some(own) = self.own.take() {
            own.shutdown_background();
        }
    }
}

impl<T> Drop for Cancel<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}
