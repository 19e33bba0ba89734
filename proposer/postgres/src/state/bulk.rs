//! The connection for checkpoints and old history. It runs on the courier's thread, so that any other thread can wait for it, even one of
//! the program's runtime.

use std::sync::{Arc, mpsc};
use std::thread::{self, ThreadId};

use tokio::runtime::Handle;
use tokio::sync::{Mutex, watch};
use tokio_postgres::Row;

use crate::connection::{Session, Statement};
use crate::trouble::{Result, Trouble};

#[derive(Clone)]
pub(crate) struct Bulk {
    pub(crate) runtime: Handle,
    thread: ThreadId,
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
        _ = is_stopping.wait_for(|it| *it) => Err(Trouble::stopped()),
        result = work => result,
    }
}

impl Bulk {
    pub(crate) fn new(
        runtime: Handle,
        thread: ThreadId,
        session: Session,
        is_stopping: watch::Receiver<bool>,
    ) -> Self {
        let session = Arc::new(Mutex::new(session));
        Self {
            runtime,
            thread,
            session,
            is_stopping,
        }
    }

    /// Await this on the courier's thread.
    pub(crate) async fn run(&self, statement: Statement) -> Result<Vec<Row>> {
        let run = async { self.session.lock().await.run(statement).await };
        until_stop(self.is_stopping.clone(), run).await
    }

    /// Blocks until the statement has ended.
    pub(crate) fn query(&self, statement: Statement) -> Result<Vec<Row>> {
        if thread::current().id() == self.thread {
            return Err(Trouble::unavailable(
                "a handler cannot wait for the database",
            ));
        }
        let ((sender, answer), this) = (mpsc::channel(), self.clone());
        self.runtime
            .spawn(async move { drop(sender.send(this.run(statement).await)) });
        answer.recv().unwrap_or_else(|_| Err(Trouble::stopped()))
    }

    /// Closes the connection until it is needed again. Call it on the courier's thread.
    pub(crate) fn close_if_idle(&self) {
        if let Ok(mut session) = self.session.try_lock() {
            session.close();
        }
    }
}
