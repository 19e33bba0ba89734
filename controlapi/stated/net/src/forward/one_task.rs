//! Runs all parts of a connection to the leader in one task.
//!
//! tonic and hyper start three tasks for a connection, and one more for each request. A request would move between the processors at each
//! step. In one task, the requests that have arrived together take each step together, and share a system call.

use std::future::poll_fn;
use std::task::Poll;

use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use hyper::rt::Executor;
use tokio::sync::mpsc;

use crate::http2::RepollOnWake;

/// An executor. Its task ends when the executor is dropped and all its futures have ended.
pub(super) struct OneTask(mpsc::UnboundedSender<BoxFuture<'static, ()>>);

impl OneTask {
    pub(super) fn spawn() -> Self {
        let (sender, mut new) = mpsc::unbounded_channel();
        let (mut running, wakes) = (FuturesUnordered::new(), RepollOnWake::default());
        let task = poll_fn(move |context| {
            wakes.poll(context, |context| {
                let is_dropped = loop {
                    match new.poll_recv(context) {
                        Poll::Ready(Some(future)) => running.push(future),
                        end => break end.is_ready(),
                    }
                };
                while running.poll_next_unpin(context) == Poll::Ready(Some(())) {}
                if is_dropped && running.is_empty() {
                    return Poll::Ready(());
                }
                Poll::Pending
            })
        });
        tokio::spawn(task);
        Self(sender)
    }
}

impl Executor<BoxFuture<'static, ()>> for OneTask {
    fn execute(&self, future: BoxFuture<'static, ()>) {
        // Like `tokio::spawn`, this drops the future if the runtime has shut down.
        let _ = self.0.send(future);
    }
}

#[cfg(test)]
mod tests {
    use tokio::runtime::Handle;
    use tokio::sync::oneshot;
    use tokio::task::yield_now;

    use super::*;

    #[tokio::test]
    async fn the_task_ends_with_its_last_future() {
        let tasks = || Handle::current().metrics().num_alive_tasks();
        let (executor, (end, ended)) = (OneTask::spawn(), oneshot::channel());
        executor.execute(Box::pin(async { ended.await.unwrap() }));
        drop(executor);
        yield_now().await;
        assert_eq!(tasks(), 1);
        end.send(()).unwrap();
        yield_now().await;
        assert_eq!(tasks(), 0);
    }
}
