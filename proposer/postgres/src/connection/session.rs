//! A connection that is opened when it is needed, and again after a failure. Several statements may be in flight on it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::Mutex;
use tokio_postgres::Row;

use crate::connection::dialer::{Dialer, Reach};
use crate::connection::link::{Connection, Listener};
use crate::connection::login::{Target, within};
use crate::connection::statement::Statement;
use crate::error::{Error, Origin, Result};

pub(crate) struct Session {
    dialer: Arc<Dialer>,
    reach: Reach,
    listener: Option<Listener>,
    open: Mutex<Option<Arc<Connection>>>,
}

impl Session {
    pub(crate) fn new(dialer: &Arc<Dialer>, reach: Reach, listener: Option<Listener>) -> Self {
        Self {
            dialer: Arc::clone(dialer),
            reach,
            listener,
            open: Mutex::default(),
        }
    }

    /// Returns the only session of a call that starts no instance.
    pub(crate) fn alone(target: &Arc<Target>) -> Self {
        Self::new(&Dialer::new(target), Reach::AnyServer, None)
    }

    pub(crate) fn dialer(&self) -> &Dialer {
        &self.dialer
    }

    fn is_usable(&self, connection: &Connection) -> bool {
        connection.is_usable() && self.dialer.is_current(connection)
    }

    /// Whether the next statement needs no login.
    pub(crate) fn is_open(&self) -> bool {
        let open = self.open.try_lock();
        open.is_ok_and(|open| open.as_ref().is_some_and(|it| self.is_usable(it)))
    }

    /// After an error, no statement of the caller was sent.
    pub(crate) async fn connect(&self) -> Result<Arc<Connection>> {
        let mut open = self.open.lock().await;
        let connection = match open.take().filter(|it| self.is_usable(it)) {
            Some(connection) => connection,
            None => {
                Arc::new(Box::pin(self.dialer.connect(self.reach, self.listener.as_ref())).await?)
            }
        };
        Ok(Arc::clone(open.insert(connection)))
    }

    /// Waits for the whole timeout. After an error, the statement may have been committed, or may still be.
    pub(crate) async fn run(&self, statement: Statement) -> Result<Vec<Row>> {
        self.run_on(&*self.connect().await?, statement).await
    }

    /// Like [`run`](Self::run), on a connection of this session.
    pub(crate) async fn run_on(
        &self,
        connection: &Connection,
        statement: Statement,
    ) -> Result<Vec<Row>> {
        let limit = self.dialer.target.options.timeout;
        self.run_within(limit, connection, statement).await
    }

    /// Runs a statement that is harmless to repeat. An open connection may have died unnoticed, so it gets only the time of one attempt,
    /// and a new one then gets the whole timeout.
    pub(crate) async fn repeat(&self, statement: Statement) -> Result<Vec<Row>> {
        self.repeat_on(statement).await?.1
    }

    /// Like [`repeat`](Self::repeat). After a login, it also returns the connection of the last attempt.
    pub(crate) async fn repeat_on(
        &self,
        statement: Statement,
    ) -> Result<(Arc<Connection>, Result<Vec<Row>>)> {
        let began = Instant::now();
        let connection = self.connect().await?;
        if connection.opened < began {
            let limit = self.dialer.target.options.attempt();
            match self.run_within(limit, &connection, statement.clone()).await {
                Err(error) if error.origin != Origin::Statement => {}
                result => return Ok((connection, result)),
            }
        }
        drop(connection);
        let connection = self.connect().await?;
        let result = self.run_on(&connection, statement).await;
        Ok((connection, result))
    }

    /// Runs a statement whose commit waits for the disk and for the standby.
    pub(crate) async fn commit(&self, statement: Statement) -> Result<Vec<Row>> {
        let connection = self.connect().await?;
        let rows = self.run_on(&connection, statement).await;
        rows.inspect_err(|error| self.note_failed_commit(&connection, error))
    }

    async fn run_within(
        &self,
        limit: Duration,
        connection: &Connection,
        statement: Statement,
    ) -> Result<Vec<Row>> {
        let rows = within(limit, Box::pin(connection.run(statement))).await;
        rows.inspect_err(|error| self.note_failure(connection, error))
    }

    /// Decides whether a connection, and its server, are used again after an error.
    pub(crate) fn note_failure(&self, connection: &Connection, error: &Error) {
        if error.calls_for_another_server() {
            self.dialer.leave(connection.generation);
        }
        match error.origin {
            // The statements behind it would wait in vain.
            Origin::Timeout => connection.close(),
            Origin::LostStatement => {}
            // A login may lead elsewhere, or bring new settings. But an error that lasts must not cause one for each statement.
            Origin::Statement
                if connection.opened.elapsed() < self.dialer.target.options.attempt() => {}
            _ => connection.retire(),
        }
    }

    /// Like [`note_failure`](Self::note_failure), for an error that the caller has found in the last answer.
    pub(crate) fn note_answer(&self, error: &Error) {
        if let Ok(open) = self.open.try_lock()
            && let Some(connection) = open.as_ref().filter(|_| error.calls_for_another_server())
        {
            self.note_failure(connection, error);
        }
    }

    /// Like [`note_failure`](Self::note_failure). A server that refuses a write may have a successor, whatever its reason is.
    pub(crate) fn note_failed_commit(&self, connection: &Connection, error: &Error) {
        self.note_failure(connection, error);
        if error.origin == Origin::Statement {
            self.dialer.leave(connection.generation);
        }
    }

    /// Closes the connection, unless a login is running. Statements in flight go on.
    pub(crate) fn close(&self) {
        if let Ok(mut open) = self.open.try_lock() {
            *open = None;
        }
    }

    /// Closes an idle connection to a server that the instance has left.
    pub(crate) fn close_if_stale(&self) {
        if let Ok(mut open) = self.open.try_lock() {
            open.take_if(|it| !self.is_usable(it));
        }
    }
}
