//! Where long work runs. By default it runs in the caller's task, which needs no executor. A server keeps it away from its other clients.

use std::any::Any;
use std::future::ready;

use controlapi_rules::Steps;

use crate::manager::BoxFuture;
use crate::refusal::Refusal;

/// The result of [`Work`], without its type.
pub type Value = Box<dyn Any + Send>;
/// Work that ends early if its steps run out. It has no side effects, so it may run again with more steps.
pub type Work = Box<dyn Fn(&Steps) -> Value + Send>;

/// Shares threads and memory between the requests of a server.
pub trait Runtime: Send + Sync + 'static {
    /// Runs work to its end, and returns its value.
    fn run(&self, work: Work) -> BoxFuture<'_, Result<Value, Refusal>>;

    /// Calls `work` once, on this thread. Its length depends on a message of this size.
    fn aside(&self, bytes: usize, work: &mut dyn FnMut());

    /// Waits until the response to the current request may take this much memory.
    fn reserve(&self, bytes: usize) -> BoxFuture<'_, ()>;

    /// Each transaction calls this first.
    ///
    /// # Errors
    /// If the current request may not write any more.
    fn check_write(&self) -> Result<(), Refusal> {
        Ok(())
    }
}

/// Runs everything at once, in the caller's task.
pub(crate) struct Inline;

impl Runtime for Inline {
    fn run(&self, work: Work) -> BoxFuture<'_, Result<Value, Refusal>> {
        Box::pin(ready(Ok(work(&Steps::unlimited()))))
    }

    fn aside(&self, _bytes: usize, work: &mut dyn FnMut()) {
        work();
    }

    fn reserve(&self, _bytes: usize) -> BoxFuture<'_, ()> {
        Box::pin(ready(()))
    }
}
