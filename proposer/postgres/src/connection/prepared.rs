//! The statements that the server keeps for a connection.
//!
//! A pooler that the URL does not declare may lead a statement to another process of the server. There, its name is unknown, or belongs to
//! another client's statement, which must not run. The client chooses the names, so a statement gets further parameters that it does not
//! use. Their types spell a hash of its text, and the server refuses their values for any other statement.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio_postgres::error::SqlState;
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{Client, Row};

use crate::connection::statement::Statement;
use crate::error::{Error, Origin, Result};

/// A plan that was made for an empty table must not scan a long one, so a statement is prepared again after this many uses.
const USES_MAX: u32 = 1_024;
/// Each of these parameters has two bits of the hash.
const SIGNATURE_LEN: u32 = 12;

/// Whether a prepared statement is still there at its next use. All connections of an instance share it.
#[derive(Clone)]
pub(super) struct MayPrepare(pub(super) Arc<AtomicBool>);

impl MayPrepare {
    fn learn_from(&self, error: tokio_postgres::Error) -> Error {
        let lost = [
            SqlState::INVALID_SQL_STATEMENT_NAME,
            SqlState::DUPLICATE_PSTATEMENT,
            SqlState::INVALID_BINARY_REPRESENTATION,
            SqlState::PROTOCOL_VIOLATION,
        ];
        // A pooler also reports a lost server with the last code, but names no routine of the server.
        let refusal = error.as_db_error().filter(|it| it.routine().is_some());
        if !refusal.is_some_and(|it| lost.contains(it.code())) {
            return error.into();
        }
        if self.0.swap(false, Relaxed) {
            tracing::warn!(
                "a pooler has lost a prepared statement, so this instance prepares no more; add `pgbouncer=true` to the URL"
            );
        }
        let mut error = Error::from(error);
        error.origin = Origin::LostStatement;
        error
    }
}

pub(super) struct Prepared {
    statement: tokio_postgres::Statement,
    hash: u32,
    may_prepare: MayPrepare,
}

impl Prepared {
    pub(super) async fn run(&self, client: &Client, statement: &Statement) -> Result<Vec<Row>> {
        let all = statement
            .parameters()
            .into_iter()
            .chain(signature(self.hash));
        let values: Vec<_> = all.map(|(value, _)| value).collect();
        let rows = client.query(&self.statement, &values).await;
        rows.map_err(|error| self.may_prepare.learn_from(error))
    }
}

/// The four types have different lengths.
fn signature<'a>(hash: u32) -> impl Iterator<Item = (&'a (dyn ToSql + Sync), Type)> {
    (0..SIGNATURE_LEN).map(move |at| match (hash >> (2 * at)) & 3 {
        0 => (&false as _, Type::BOOL),
        1 => (&0_i16 as _, Type::INT2),
        2 => (&0_i32 as _, Type::INT4),
        _ => (&0_i64 as _, Type::INT8),
    })
}

struct Entry {
    sql: &'static str,
    prepared: Arc<Prepared>,
    uses: u32,
}

pub(super) struct PreparedSet {
    entries: Mutex<Vec<Entry>>,
    may_prepare: MayPrepare,
}

impl PreparedSet {
    pub(super) fn new(may_prepare: &MayPrepare) -> Self {
        Self {
            entries: Mutex::default(),
            may_prepare: may_prepare.clone(),
        }
    }

    fn entries(&self) -> MutexGuard<'_, Vec<Entry>> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_allowed(&self, statement: &Statement) -> bool {
        statement.is_frequent && self.may_prepare.0.load(Relaxed)
    }

    pub(super) fn lacks(&self, statement: &Statement) -> bool {
        let is_fresh = |it: &Entry| it.sql == statement.sql && it.uses < USES_MAX;
        self.is_allowed(statement) && !self.entries().iter().any(is_fresh)
    }

    /// `text` is that of the statement, with the schema.
    pub(super) async fn add(&self, client: &Client, statement: &Statement, text: &str) -> Result {
        let hash = crc32fast::hash(text.as_bytes());
        let all = statement.parameters().into_iter().chain(signature(hash));
        let types: Vec<_> = all.map(|(_, of)| of).collect();
        let prepared = client.prepare_typed(text, &types).await;
        let prepared = Arc::new(Prepared {
            statement: prepared.map_err(|error| self.may_prepare.learn_from(error))?,
            hash,
            may_prepare: self.may_prepare.clone(),
        });
        let mut entries = self.entries();
        entries.retain(|it| it.sql != statement.sql);
        entries.push(Entry {
            sql: statement.sql,
            prepared,
            uses: 0,
        });
        Ok(())
    }

    /// Counts one use.
    pub(super) fn get(&self, statement: &Statement) -> Option<Arc<Prepared>> {
        let mut entries = self.is_allowed(statement).then(|| self.entries())?;
        let entry = entries.iter_mut().find(|it| it.sql == statement.sql)?;
        entry.uses += 1;
        Some(Arc::clone(&entry.prepared))
    }
}

#[cfg(test)]
mod tests {
    use proposer_testing::PostgresServer;

    use super::*;
    use crate::connection::{Session, Target, statement};

    const ADD: &str = "select $1 + 1";
    const NAME: &str = "select name from pg_prepared_statements";

    #[tokio::test]
    async fn a_statement_is_planned_again_and_no_other_one_runs_under_its_name() {
        let Some(server) = PostgresServer::start("") else {
            return;
        };
        server.sql("create role tester login password 'a'");
        let url = format!("postgres://tester:a@127.0.0.1:{}/postgres", server.port());
        let session = Session::alone(&Arc::new(Target::new(&url, "any").unwrap()));
        let add = async || {
            let rows = session.run(statement!(ADD, 1).frequent()).await;
            assert_eq!(rows.unwrap()[0].get::<_, i64>(0), 2);
        };
        let name = async || -> String { session.run(statement!(NAME)).await.unwrap()[0].get(0) };
        add().await;
        let first = name().await;
        for _ in 0..USES_MAX {
            add().await;
        }
        let name = name().await;
        assert_ne!(name, first);

        // To this client, a pooler's other process looks like this.
        let other = signature(crc32fast::hash(b"select $1 + 2"));
        let types: Vec<_> = other.map(|(_, of)| of.to_string()).collect();
        let types = types.join(", ");
        let replace = format!("deallocate {name}; prepare {name} (int8, {types}) as select $1 + 2");
        let connection = session.connect().await.unwrap();
        connection.run_script(&replace).await.unwrap();
        add().await;
    }
}
