//! One open connection. The server runs its statements in order, and each commits by itself.

use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::{Instant, SystemTime};

use futures_util::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::AbortHandle;
use tokio_postgres::error::SqlState;
use tokio_postgres::{AsyncMessage, Client, Row, Socket};

use crate::connection::statement::Statement;
use crate::error::{Error, Result};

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

/// Whether a prepared statement is still there at its next use. All connections of an instance share it.
#[derive(Clone)]
pub(super) struct MayPrepare(pub(super) Arc<AtomicBool>);

impl MayPrepare {
    /// These errors mean that a pooler has changed the server's process, which lacks the name, or has it for something else.
    fn learn_from(&self, error: tokio_postgres::Error) -> Error {
        let lost = [
            SqlState::INVALID_SQL_STATEMENT_NAME,
            SqlState::DUPLICATE_PSTATEMENT,
            SqlState::PROTOCOL_VIOLATION,
        ];
        if error.code().is_some_and(|code| lost.contains(code)) && self.0.swap(false, Relaxed) {
            tracing::warn!(
                "a pooler has lost a prepared statement, so this instance prepares no more; add `pgbouncer=true` to the URL"
            );
        }
        error.into()
    }
}

/// Dropping it closes the socket. That cancels nothing: the server still finishes a commit.
pub(crate) struct Connection {
    client: Arc<Client>,
    quoted_schema: String,
    has_warning: Arc<AtomicBool>,
    prepared: OnceLock<(&'static str, tokio_postgres::Statement)>,
    may_prepare: MayPrepare,
    /// It moves the bytes, and owns the socket.
    pub(super) task: AbortHandle,
    is_retired: AtomicBool,
    /// When its login has ended.
    pub(crate) opened: Instant,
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
            prepared: OnceLock::new(),
            may_prepare: may_prepare.clone(),
            task: task.abort_handle(),
            is_retired: AtomicBool::new(false),
            opened: Instant::now(),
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

    /// Lets the server keep one statement, which saves a quarter of a commit's time.
    ///
    /// Behind an undeclared pooler, its name may belong to another client's statement. So this is only for the append: no foreign statement
    /// takes its eleven parameters, and one of them names the schema.
    pub(crate) async fn prepare(&self, statement: &Statement) -> Result {
        if self.prepared.get().is_none() && self.may_prepare.0.load(Relaxed) {
            let types: Vec<_> = statement
                .parameters()
                .into_iter()
                .map(|(_, of)| of)
                .collect();
            let prepared = self
                .client
                .prepare_typed(&self.in_schema(statement.sql), &types)
                .await;
            let prepared = prepared.map_err(|error| self.may_prepare.learn_from(error))?;
            self.prepared.get_or_init(|| (statement.sql, prepared));
        }
        Ok(())
    }

    /// Sends the statement when the answer is first polled. The caller sets the deadline.
    pub(crate) fn send(&self, statement: Statement) -> Answer {
        let client = Arc::clone(&self.client);
        if let Some((_, prepared)) = self.prepared.get().filter(|(sql, _)| *sql == statement.sql) {
            let prepared = prepared.clone();
            let may_prepare = self.may_prepare.clone();
            return Box::pin(async move {
                let values: Vec<_> = statement
                    .parameters()
                    .into_iter()
                    .map(|(value, _)| value)
                    .collect();
                let rows = client.query(&prepared, &values).await;
                rows.map_err(|error| may_prepare.learn_from(error))
            });
        }
        let sql = self.in_schema(statement.sql);
        Box::pin(async move { Ok(client.query_typed(&sql, &statement.parameters()).await?) })
    }

    /// Runs several statements without parameters. The caller sets the deadline.
    pub(crate) async fn run_script(&self, sql: &str) -> Result {
        Ok(self.client.batch_execute(&self.in_schema(sql)).await?)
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
