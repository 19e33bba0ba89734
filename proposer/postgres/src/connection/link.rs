//! One open connection. The server runs its statements in order, and each commits by itself.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Instant, SystemTime};

use futures_util::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::{AbortHandle, yield_now};
use tokio_postgres::{AsyncMessage, Client, Row, Socket};

use crate::connection::prepared::{MayPrepare, PreparedSet};
use crate::connection::statement::Statement;
use crate::error::{Origin, Result};

/// The server's function that waits for a standby. It warns only if that wait is cancelled, and the warning has no code of its own.
const STANDBY_WAIT: &str = "SyncRepWaitForLSN";

/// The rows of a statement. They arrive only after its commit.
pub(crate) type Answer = BoxFuture<'static, Result<Vec<Row>>>;

/// Receives the notifications of a channel.
#[derive(Clone)]
pub(crate) struct Listener {
    /// A plain name of SQL.
    pub(crate) channel: String,
    pub(crate) receive: Arc<dyn Fn(&str) + Send + Sync>,
}

/// Lets the connections of the current runtime see what has happened while no thread ran it, such as that the server has closed one.
pub(crate) async fn notice_closed() {
    // The runtime first polls the sockets, and then their tasks.
    yield_now().await;
    yield_now().await;
}

/// Dropping it closes the socket. That cancels nothing: the server still finishes a commit.
pub(crate) struct Connection {
    client: Arc<Client>,
    quoted_schema: String,
    has_warning: Arc<AtomicBool>,
    prepared: PreparedSet,
    /// It moves the bytes, and owns the socket.
    pub(super) task: AbortHandle,
    is_retired: AtomicBool,
    /// When its login has ended.
    pub(crate) opened: Instant,
    /// The host of the URL, as `HOST:PORT`.
    pub(crate) host: String,
    /// It tells servers apart.
    pub(super) server_start: SystemTime,
    /// See [`Dialer`](super::Dialer).
    pub(super) generation: u64,
}

impl Connection {
    /// The current runtime moves its bytes from now on.
    pub(super) fn new<T: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
        client: Client,
        mut socket: tokio_postgres::Connection<Socket, T>,
        quoted_schema: &str,
        may_prepare: &MayPrepare,
        listener: Option<&Listener>,
    ) -> Self {
        let has_warning = Arc::<AtomicBool>::default();
        let listener = listener.cloned();
        let warned = Arc::clone(&has_warning);
        let task = tokio::spawn(async move {
            while let Some(Ok(message)) = poll_fn(|context| socket.poll_message(context)).await {
                match (message, &listener) {
                    (AsyncMessage::Notification(hint), Some(listener))
                        if hint.channel() == listener.channel =>
                    {
                        (listener.receive)(hint.payload());
                    }
                    (AsyncMessage::Notice(notice), _) if notice.routine() == Some(STANDBY_WAIT) => {
                        warned.store(true, Relaxed);
                    }
                    _ => {}
                }
            }
        });
        Self {
            client: Arc::new(client),
            quoted_schema: quoted_schema.to_owned(),
            has_warning,
            prepared: PreparedSet::new(may_prepare),
            task: task.abort_handle(),
            is_retired: AtomicBool::new(false),
            opened: Instant::now(),
            host: String::new(),
            server_start: SystemTime::UNIX_EPOCH,
            generation: 0,
        }
    }

    pub(super) fn is_usable(&self) -> bool {
        !self.client.is_closed() && !self.is_retired.load(Relaxed)
    }

    /// Lets the statements in flight end, but gets no further ones.
    pub(super) fn retire(&self) {
        self.is_retired.store(true, Relaxed);
    }

    /// Closes the socket, which fails the statements in flight.
    pub(super) fn close(&self) {
        self.retire();
        self.task.abort();
    }

    /// Lets the server keep a frequent statement, because planning it takes longer than running it.
    pub(crate) async fn prepare(&self, statement: &Statement) -> Result {
        if self.prepared.lacks(statement) {
            let text = self.in_schema(statement.sql);
            self.prepared.add(&self.client, statement, &text).await?;
        }
        Ok(())
    }

    /// Prepares and runs a statement whose order among others does not matter. The caller sets the deadline.
    pub(super) async fn run(&self, statement: Statement) -> Result<Vec<Row>> {
        let result = match self.prepare(&statement).await {
            Ok(()) => self.send(statement.clone()).await,
            Err(error) => Err(error),
        };
        match result {
            Err(error) if error.origin == Origin::LostStatement => self.send(statement).await,
            result => result,
        }
    }

    /// Sends the statement when the answer is first polled. The caller sets the deadline.
    pub(crate) fn send(&self, statement: Statement) -> Answer {
        let client = Arc::clone(&self.client);
        if let Some(prepared) = self.prepared.get(&statement) {
            return Box::pin(async move { prepared.run(&client, &statement).await });
        }
        let sql = self.in_schema(statement.sql);
        Box::pin(async move { Ok(client.query_typed(&sql, &statement.parameters()).await?) })
    }

    /// Runs several statements without parameters. The caller sets the deadline.
    pub(crate) async fn run_script(&self, sql: &str) -> Result {
        self.run_verbatim(&self.in_schema(sql)).await
    }

    /// Like [`run_script`](Self::run_script), for a text in which an `@` may be a part of a name.
    pub(crate) async fn run_verbatim(&self, sql: &str) -> Result {
        Ok(self.client.batch_execute(sql).await?)
    }

    fn in_schema(&self, sql: &str) -> String {
        sql.replace('@', &self.quoted_schema)
    }

    /// Whether the server has warned, since the last call, that its standby may lack a commit.
    pub(crate) fn take_warning(&self) -> bool {
        self.has_warning.swap(false, Relaxed)
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.task.abort();
    }
}
