//! The connection for checkpoints and old history. It runs on the control thread, so that any other thread can wait for it, even one of
//! the program's runtime.

use std::sync::{Arc, mpsc};
use std::thread::{self, ThreadId};

use tokio::runtime::Handle;
use tokio::sync::{Mutex, watch};
use tokio_postgres::Row;

use crate::connection::{Dialer, Reach, Session, Statement};
use crate::error::{Error, Result};

#[derive(Clone)]
pub(crate) struct Bulk {
    pub(crate) runtime: Handle,
    thread: ThreadId,
    dialer: Arc<Dialer>,
    /// One statement runs at a time, which limits the memory for the answers.
    session: Arc<Mutex<Session>>,
    is_stopping: watch::Receiver<bool>,
}

/// Gives up on some work when the instance stops.
pub(crate) async fn until_stop<T>(
    mut is_stopping: watch::Receiver<bool>,
    work: impl Future<Output = Result<T>>,
) -> Result<T> {
    tokio::select! {
        biased;
        _ = is_stopping.wait_for(|it| *it) => Err(Error::stopped()),
        result = work => result,
    }
}

impl Bulk {
    pub(crate) fn new(
        runtime: Handle,
        thread: ThreadId,
        dialer: &Arc<Dialer>,
        is_stopping: watch::Receiver<bool>,
    ) -> Self {
        Self {
            runtime,
            thread,
            dialer: Arc::clone(dialer),
            session: Arc::new(Mutex::new(Session::new(dialer, Reach::ChosenServer, None))),
            is_stopping,
        }
    }

    /// Waits for the session, for one timeout at most. Await this on the control thread.
    pub(crate) async fn turn(&self) -> Result<tokio::sync::MutexGuard<'_, Session>> {
        let session = self
            .dialer
            .target
            .in_time(async { Ok(self.session.lock().await) })
            .await?;
        self.dialer.failure().map_or(Ok(session), Err)
    }

    /// Runs a statement that changes nothing. Await this on the control thread.
    pub(crate) async fn read(&self, statement: Statement) -> Result<Vec<Row>> {
        let read = async { self.turn().await?.repeat(statement).await };
        until_stop(self.is_stopping.clone(), read).await
    }

    /// Like [`read`](Self::read), on any other thread. One timeout covers the wait for other statements, the login and all attempts.
    pub(crate) fn read_in_time(&self, statement: Statement) -> Result<Vec<Row>> {
        let this = self.clone();
        self.wait_for(async move { this.dialer.target.in_time(this.read(statement)).await })
    }

    /// Runs a statement once, and blocks until it has ended.
    pub(crate) fn write(&self, statement: Statement) -> Result<Vec<Row>> {
        let this = self.clone();
        self.wait_for(async move { this.turn().await?.run(statement).await })
    }

    /// Runs some work on the control thread, and blocks until it has ended.
    pub(crate) fn wait_for<T: Send + 'static>(
        &self,
        work: impl Future<Output = Result<T>> + Send + 'static,
    ) -> Result<T> {
        if thread::current().id() == self.thread {
            return Err(Error::unavailable("a handler cannot wait for the database"));
        }
        let (sender, result) = mpsc::channel();
        let work = until_stop(self.is_stopping.clone(), work);
        self.runtime
            .spawn(async move { drop(sender.send(work.await)) });
        result.recv().unwrap_or_else(|_| Err(Error::stopped()))
    }

    /// Calls `close` unless a statement is running. Call it on the control thread.
    pub(crate) fn if_idle(&self, close: fn(&Session)) {
        if let Ok(session) = self.session.try_lock() {
            close(&session);
        }
    }
}
