//! A connection that is opened when it is needed, and again after each failure.

use std::sync::Arc;

use tokio_postgres::Row;

use crate::connection::link::{Connection, Listener};
use crate::connection::login::Target;
use crate::connection::statement::Statement;
use crate::trouble::Result;

pub(crate) struct Session {
    target: Arc<Target>,
    listener: Option<Listener>,
    open: Option<Connection>,
}

impl Session {
    pub(crate) fn new(target: &Arc<Target>, listener: Option<Listener>) -> Self {
        Self {
            target: Arc::clone(target),
            listener,
            open: None,
        }
    }

    /// After an error, no statement of the caller was sent.
    pub(crate) async fn connect(&mut self) -> Result<&Connection> {
        let connection = match self.open.take().filter(|it| !it.is_closed()) {
            Some(connection) => connection,
            None => Box::pin(self.open_again()).await?,
        };
        Ok(self.open.insert(connection))
    }

    async fn open_again(&self) -> Result<Connection> {
        let connection = self.target.log_in(self.listener.as_ref()).await?;
        if let Some(Listener { channel, .. }) = &self.listener {
            let listen = format!("listen {channel}");
            self.target.in_time(connection.run_script(&listen)).await?;
        }
        Ok(connection)
    }

    /// After an error, the statement may have been committed, or may still be.
    pub(crate) async fn run(&mut self, statement: Statement) -> Result<Vec<Row>> {
        let answer = self.connect().await?.send(statement);
        let rows = self.target.in_time(answer).await;
        rows.inspect_err(|_| self.close())
    }

    pub(crate) fn close(&mut self) {
        self.open = None;
    }
}
