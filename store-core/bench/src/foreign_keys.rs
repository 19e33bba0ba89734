//! Runs random operations on two tables that refer to themselves and to each other, in a store and in `SQLite`.
//!
//! Each operation must have the same outcome in both, and leave the same rows. `SQLite` checks its foreign keys at the end of each
//! statement, with `NO ACTION` or `CASCADE`. It keeps a list in a table of its own.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use proposer::Loopback;
use proposer::testing::Random;
use rusqlite::ffi::SQLITE_CONSTRAINT_FOREIGNKEY;
use rusqlite::{Connection, params};
use serde::{Deserialize, Serialize};
use store_core::{
    Kind, Meta, Object, Query, Read as _, ReferenceError, Store, TransactionError, WriteError,
    schema,
};

const SEEDS: u64 = 200;
const OPERATIONS: usize = 500;

/// The references of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Row {
    id: u32,
    /// To its own table with and without a cascade, and then the same to the other table.
    columns: [Option<u32>; 4],
    /// To the other table, without a cascade.
    list: BTreeSet<u32>,
}

#[derive(Debug)]
enum Operation {
    Upsert(Row),
    Delete(u32),
}

#[derive(Debug, PartialEq, Eq)]
enum Outcome {
    Done,
    NotFound,
    Violation,
}

trait Table: Kind<Tables, Key = u32> {
    fn of(row: Row) -> Self;
    fn row(&self) -> Row;
}

macro_rules! table {
    ($table:ident, $other:ident) => {
        #[derive(Debug, Serialize, Deserialize, Object)]
        struct $table {
            #[key]
            id: u32,
            meta: Meta,
            #[references(Self, cascade)]
            parent: Option<u32>,
            #[references(Self)]
            peer: Option<u32>,
            #[references($other, cascade)]
            owner: Option<u32>,
            #[references($other)]
            partner: Option<u32>,
            #[references($other)]
            list: BTreeSet<u32>,
        }

        impl Table for $table {
            fn of(Row { id, columns, list }: Row) -> Self {
                let (meta, [parent, peer, owner, partner]) = (Meta::default(), columns);
                Self {
                    id,
                    meta,
                    parent,
                    peer,
                    owner,
                    partner,
                    list,
                }
            }

            fn row(&self) -> Row {
                let columns = [self.parent, self.peer, self.owner, self.partner];
                Row {
                    id: self.id,
                    columns,
                    list: self.list.clone(),
                }
            }
        }
    };
}

table!(Host, Machine);
table!(Machine, Host);
schema! { struct Tables { Host, Machine } }

/// Runs all seeds, and prints how the operations have ended.
pub(crate) fn compare() -> Result<()> {
    let (mut violations, mut cascades) = (0, 0);
    for seed in 0..SEEDS {
        let (both, mut random) = (Both::new()?, Random::new(seed));
        let (keys, sparseness) = (3 + random.below(12), 2 + random.below(8));
        for number in 0..OPERATIONS {
            let (operation, before) = (operation(&mut random, keys, sparseness), both.len());
            let run = [Both::run::<Host>, Both::run::<Machine>][random.below(2)];
            let outcome = run(&both, &operation);
            let outcome = outcome
                .with_context(|| format!("seed {seed}, operation {number}: {operation:?}"))?;
            violations += usize::from(outcome == Outcome::Violation);
            cascades += usize::from(both.len() + 1 < before);
        }
    }
    println!(
        "SQLite {} agrees on {SEEDS} runs of {OPERATIONS} operations, with {violations} violations and {cascades} cascades.",
        rusqlite::version()
    );
    Ok(())
}

fn operation(random: &mut Random, keys: usize, sparseness: usize) -> Operation {
    let key = |random: &mut Random| u32::try_from(random.below(keys)).expect("few keys fit");
    let id = key(random);
    if random.one_in(4) {
        return Operation::Delete(id);
    }
    let mut target = |()| random.one_in(sparseness).then(|| key(random));
    let columns = [(); 4].map(&mut target);
    let list = [(); 2].into_iter().filter_map(target).collect();
    Operation::Upsert(Row { id, columns, list })
}

struct Both {
    store: Store<Tables>,
    sqlite: Connection,
}

impl Both {
    fn new() -> Result<Self> {
        let sqlite = Connection::open_in_memory()?;
        sqlite.pragma_update(None, "foreign_keys", true)?;
        for (table, other) in [(Host::TABLE, Machine::TABLE), (Machine::TABLE, Host::TABLE)] {
            sqlite.execute_batch(&format!(
                "CREATE TABLE {table} (
                     id INTEGER PRIMARY KEY,
                     parent REFERENCES {table} ON DELETE CASCADE, peer REFERENCES {table},
                     owner REFERENCES {other} ON DELETE CASCADE, partner REFERENCES {other});
                 CREATE TABLE {table}_list (id REFERENCES {table} ON DELETE CASCADE, target REFERENCES {other});"
            ))?;
        }
        let store = Store::new(Loopback::new())?;
        Ok(Self { store, sqlite })
    }

    fn len(&self) -> usize {
        let view = self.store.view();
        view.len::<Host>() + view.len::<Machine>()
    }

    fn run<O: Table>(&self, operation: &Operation) -> Result<Outcome> {
        let ours = self.run_in_store::<O>(operation)?;
        let theirs = match self.run_in_sqlite(O::TABLE, operation) {
            Err(rusqlite::Error::SqliteFailure(error, _))
                if error.extended_code.get() == SQLITE_CONSTRAINT_FOREIGNKEY =>
            {
                Outcome::Violation
            }
            other => other?,
        };
        ensure!(
            ours == theirs,
            "{ours:?} in the store, {theirs:?} in SQLite"
        );
        self.compare_rows::<Host>()?;
        self.compare_rows::<Machine>()?;
        Ok(ours)
    }

    fn run_in_store<O: Table>(&self, operation: &Operation) -> Result<Outcome> {
        let done = self.store.update(|tx| match operation {
            Operation::Upsert(row) => tx.upsert(O::of(row.clone())).map(|_| Outcome::Done),
            Operation::Delete(id) if tx.get::<O>(id).is_none() => Ok(Outcome::NotFound),
            Operation::Delete(id) => tx
                .delete::<O>(id)
                .map(|_| Outcome::Done)
                .map_err(WriteError::from),
        });
        match done {
            Err(TransactionError::Rejected(error)) if error.rule::<ReferenceError>().is_some() => {
                Ok(Outcome::Violation)
            }
            other => Ok(other?.value),
        }
    }

    fn run_in_sqlite(&self, table: &str, operation: &Operation) -> rusqlite::Result<Outcome> {
        let tx = self.sqlite.unchecked_transaction()?;
        let statement = |sql: String| self.sqlite.prepare_cached(&sql);
        match operation {
            Operation::Upsert(Row { id, columns, list }) => {
                let [parent, peer, owner, partner] = columns;
                statement(format!(
                    "INSERT INTO {table} VALUES (?1, ?2, ?3, ?4, ?5)
                     ON CONFLICT DO UPDATE SET parent = ?2, peer = ?3, owner = ?4, partner = ?5"
                ))?
                .execute(params![id, parent, peer, owner, partner])?;
                statement(format!("DELETE FROM {table}_list WHERE id = ?"))?.execute([id])?;
                for target in list {
                    statement(format!("INSERT INTO {table}_list VALUES (?, ?)"))?
                        .execute([id, target])?;
                }
            }
            Operation::Delete(id) => {
                if statement(format!("DELETE FROM {table} WHERE id = ?"))?.execute([id])? == 0 {
                    return Ok(Outcome::NotFound);
                }
            }
        }
        tx.commit().map(|()| Outcome::Done)
    }

    fn compare_rows<O: Table>(&self) -> Result<()> {
        let (table, view) = (O::TABLE, self.store.view());
        let statement = |sql: String| self.sqlite.prepare_cached(&sql);
        let mut rows = statement(format!("SELECT * FROM {table} ORDER BY id"))?;
        let mut list = statement(format!("SELECT target FROM {table}_list WHERE id = ?"))?;
        let theirs = rows.query_map([], |row| {
            let id = row.get(0)?;
            let columns = [row.get(1)?, row.get(2)?, row.get(3)?, row.get(4)?];
            let list = list.query_map([id], |row| row.get(0))?;
            let list = list.collect::<Result<_, _>>()?;
            Ok(Row { id, columns, list })
        })?;
        let theirs: Vec<_> = theirs.collect::<Result<_, _>>()?;
        let ours: Vec<_> = view.find(Query::<O>::all()).map(|it| it.row()).collect();
        ensure!(
            ours == theirs,
            "`{table}` has {ours:?} in the store, {theirs:?} in SQLite"
        );
        Ok(())
    }
}
