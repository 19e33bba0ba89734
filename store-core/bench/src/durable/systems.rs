//! Opens each durable store, with default options where it then flushes before it answers.

mod bytes;

use std::path::Path;
use std::time::Duration;
use std::{mem, thread};

use anyhow::{Result, bail};
use proposer_journal::{Journal, JournalOptions};
use proposer_raft::{Authority, MemberId, Raft};
use rusqlite::Connection;
use store_core::Store;

use self::bytes::{Fjall, Redb};
use crate::transactions::ours::checked::{Ours, Things};
use crate::transactions::sqlite::Sqlite;
use crate::transactions::{Database, Field, Fields};

/// Flush each transaction, and cache up to a gigabyte.
const PRAGMAS: &str =
    "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA cache_size = -1000000";

/// The part of [`Database`] that is measured here.
#[expect(clippy::ptr_arg, reason = "as in `Database`")]
pub(super) trait Durable: Sync {
    fn load(&self, objects: Vec<Fields>);
    fn note_len(&self, id: &String) -> usize;
    fn set_note(&self, id: &String, note: String);

    /// Returns the store, if its writers are tokio tasks.
    fn for_tasks(&self) -> Option<&Store<Things>> {
        None
    }
}

struct Tasks(Ours);

impl Durable for Tasks {
    fn load(&self, objects: Vec<Fields>) {
        self.0.load(objects);
    }

    fn note_len(&self, id: &String) -> usize {
        self.0.note_len(id)
    }

    fn set_note(&self, id: &String, note: String) {
        self.0.set_note(id, note);
    }

    fn for_tasks(&self) -> Option<&Store<Things>> {
        Some(&self.0.0)
    }
}

impl<D: Database> Durable for D {
    fn load(&self, objects: Vec<Fields>) {
        self.insert(objects);
    }

    fn note_len(&self, id: &String) -> usize {
        self.get(id)
    }

    fn set_note(&self, id: &String, note: String) {
        self.update(id, &Field::Note(note));
    }
}

pub(super) fn open(system: &str, dir: &Path) -> Result<Box<dyn Durable>> {
    let path = dir.join(system);
    let journal =
        || Store::new(Journal::open_or_create(&path, JournalOptions::default())?).map(Ours);
    Ok(match system {
        "journal" => Box::new(journal()?),
        "tasks" => Box::new(Tasks(journal()?)),
        "members" => Box::new(leader(dir)?),
        "SQLite" => {
            let connection = Connection::open(path)?;
            connection.execute_batch(PRAGMAS)?;
            Box::new(Sqlite::on(connection))
        }
        "redb" => Box::new(Redb::open(&path)?),
        "fjall" => Box::new(Fjall::open(&path)?),
        _ => bail!("unknown system `{system}`"),
    })
}

/// Starts three members, and returns the leader. A later election ends the run, because nothing here should cause one.
fn leader(dir: &Path) -> Result<Ours> {
    let members = [1, 2, 3].map(|n| (MemberId::new(n), format!("127.0.0.1:2641{n}")));
    let authority = Authority::open(dir.join("authority.key"))?;
    let mut stores = Vec::new();
    for (id, _) in &members {
        let dir = dir.join(id.to_string());
        if !dir.exists() {
            authority.certify(&dir)?;
        }
        stores.push(Store::new(
            Raft::builder(*id)
                .members(&members)
                .dir(&dir)
                .open_or_create()?,
        )?);
    }
    for _ in 0..6_000 {
        if let Some(leader) = stores
            .iter()
            .find(|store| store.leading_term().is_some())
            .cloned()
        {
            // The followers run until the process ends.
            mem::forget(stores);
            return Ok(Ours(leader));
        }
        thread::sleep(Duration::from_millis(20));
    }
    bail!("no member leads after two minutes")
}
