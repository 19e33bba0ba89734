//! A checkpoint is stored in parts. Each statement moves a few parts, so none runs long or holds up vacuum.
//!
//! Saving one first removes what the current checkpoint has replaced. Until then, that stays for the instances that are still reading it.

use std::io::{self, Read, Write};

use proposer::{LogPosition, Replica, RestoreError};
use tokio::sync::mpsc;

use crate::connection::statement;
use crate::error::{Error, Result};
use crate::shared::Shared;
use crate::state::State;
use crate::tables::row::{Cursor, PART_BYTES, incomplete, missing, signed};
use crate::tables::seal::{Seal, random};
use crate::tables::sql;

/// The parts that one statement reads. As many again may wait for the replica.
const PARTS_AT_ONCE: usize = 4;
/// The rows of the log that one statement removes.
const ROWS_AT_ONCE: u16 = 256;

/// A checkpoint, by its table and its ID.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Saved {
    Checkpoint(i64),
    Rescued(i64),
}

/// The current checkpoint.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Checkpoint {
    /// `None` if the log begins with an empty state.
    id: Option<i64>,
    parts: i64,
    pub(crate) bytes: u64,
    /// The state has all rows up to this one, and perhaps some later ones.
    pub(crate) cursor: Cursor,
}

impl Checkpoint {
    /// Takes the answer to [`sql::CHECKPOINT`].
    pub(crate) fn of(rows: &[tokio_postgres::Row]) -> Result<Self> {
        let row = rows.first().ok_or_else(incomplete)?;
        if row.try_get::<_, Option<i64>>("seq")?.is_none() {
            return Err(missing(row.try_get("checkpoint_seq")?));
        }
        Ok(Self {
            id: row.try_get("checkpoint")?,
            parts: row.try_get("checkpoint_parts")?,
            bytes: row.try_get::<_, i64>("checkpoint_bytes")?.cast_unsigned(),
            cursor: Cursor::of(row)?,
        })
    }

    /// Gives the state to the replica, and returns its position.
    pub(crate) fn load(&self, shared: &Shared, replica: &dyn Replica) -> Result<LogPosition> {
        match self.id {
            Some(id) => Saved::Checkpoint(id).load(self.parts, shared, replica),
            None => Ok(replica.log_position()),
        }
    }
}

impl Saved {
    /// Returns what messages call it, the purpose of its seals, and its ID.
    const fn names(self) -> (&'static str, &'static str, i64) {
        match self {
            Self::Checkpoint(id) => ("the checkpoint", "checkpoint", id),
            Self::Rescued(id) => ("the rescued state", "rescue", id),
        }
    }

    /// Gives its `count` parts to the replica, and returns its position. The control thread fetches the next parts meanwhile.
    pub(crate) fn load(
        self,
        count: i64,
        shared: &Shared,
        replica: &dyn Replica,
    ) -> Result<LogPosition> {
        let (name, purpose, id) = self.names();
        let read = match self {
            Self::Checkpoint(_) => sql::READ_PARTS,
            Self::Rescued(_) => sql::halt::READ_RESCUE_PARTS,
        };
        let bulk = shared.bulk().clone();
        let seal = shared.seal().clone();
        let (sender, parts) = mpsc::channel(PARTS_AT_ONCE);
        let fetch = async move |sender: &mpsc::Sender<_>| {
            for first in (0..count).step_by(PARTS_AT_ONCE) {
                let end = count.min(first + signed(PARTS_AT_ONCE));
                let rows = bulk.read(statement!(read, id, first, end)).await?;
                if signed(rows.len()) != end - first {
                    let current = Checkpoint::of(&bulk.read(statement!(sql::CHECKPOINT)).await?)?;
                    return Err(if current.id == Some(id) {
                        Error::damaged("a part of the checkpoint is missing")
                    } else {
                        Error::unavailable(format!(
                            "{name} was replaced while this instance was reading it"
                        ))
                    });
                }
                for (part, row) in (first..).zip(rows) {
                    let content = seal.open(purpose, &[id, part], row.try_get("data")?);
                    let content =
                        content.map_err(|flaw| flaw.of(&format!("part {part} of {name}")))?;
                    sender
                        .send(Ok(content.into_owned()))
                        .await
                        .map_err(|_| Error::stopped())?;
                }
            }
            Ok(())
        };
        shared.bulk().runtime.spawn(async move {
            if let Err(error) = fetch(&sender).await {
                _ = sender.send(Err(error)).await;
            }
        });
        let mut from = Loading {
            parts,
            part: io::Cursor::default(),
            error: None,
        };
        let restored = replica.restore(&mut from);
        from.error.map_or(Ok(()), Err)?;
        restored.map_err(|error| match error {
            // An older one is that of another server, as the next read shows.
            RestoreError::Io(_) | RestoreError::Older { .. } => {
                Error::unavailable(error.to_string())
            }
            RestoreError::Damaged { .. } => Error::damaged(error),
            _ => Error::incompatible(format!("this instance cannot use {name}: {error}")),
        })
    }
}

struct Loading {
    parts: mpsc::Receiver<Result<Vec<u8>>>,
    part: io::Cursor<Vec<u8>>,
    /// The replica may report it as damage.
    error: Option<Error>,
}

impl Read for Loading {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        if self.part.position() == self.part.get_ref().len() as u64 {
            match self.parts.blocking_recv() {
                Some(Ok(part)) => self.part = io::Cursor::new(part),
                Some(Err(error)) => self.error = Some(error),
                None => {}
            }
        }
        match &self.error {
            Some(error) => Err(io::Error::other(error.clone())),
            None => self.part.read(into),
        }
    }
}

/// Writes a state in parts. `write` gets the number and the stored bytes of each. Returns the number of parts, and the size of the state.
pub(crate) fn write_parts(
    (seal, saved): (&Seal, Saved),
    save: impl FnOnce(&mut dyn Write) -> io::Result<()>,
    write: &mut dyn FnMut(i64, Vec<u8>) -> Result,
) -> io::Result<(i64, i64)> {
    let (_, purpose, id) = saved.names();
    let mut count = 0;
    let mut bytes = 0;
    let mut out = Saving {
        part: Vec::new(),
        write: &mut |content| {
            write(count, seal.close(purpose, &[id, count], content)?)?;
            (count, bytes) = (count + 1, bytes + signed(content.len()));
            Ok(())
        },
    };
    save(&mut out)?;
    out.end_part()?;
    Ok((count, bytes))
}

struct Saving<'a> {
    part: Vec<u8>,
    write: &'a mut dyn FnMut(&[u8]) -> Result,
}

impl Saving<'_> {
    fn end_part(&mut self) -> io::Result<()> {
        (self.write)(&self.part).map_err(io::Error::other)?;
        self.part.clear();
        Ok(())
    }
}

impl Write for Saving<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.part.len() == PART_BYTES && !bytes.is_empty() {
            self.end_part()?;
        }
        let len = bytes.len().min(PART_BYTES - self.part.len());
        self.part.extend_from_slice(&bytes[..len]);
        Ok(len)
    }

    /// Does nothing, because only a whole checkpoint is of use.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Saves the state of the leader of `term`, which has applied the log up to `cursor`.
pub(crate) fn save(
    shared: &Shared,
    replica: &dyn Replica,
    term: i64,
    cursor: Cursor,
) -> io::Result<Checkpoint> {
    let bulk = shared.bulk();
    let id = random();
    let lead = |statement| {
        let row = bulk.write(statement)?.pop();
        row.ok_or_else(|| Error::unavailable("this instance no longer leads"))
    };
    let make_room = || -> Result {
        let begun = lead(statement!(sql::BEGIN_CHECKPOINT, term, id))?;
        while !bulk.write(statement!(sql::REMOVE_PARTS))?.is_empty() {}
        let replaced = begun.try_get::<_, i64>("first_seq")?..begun.try_get("checkpoint_seq")?;
        for first in replaced.step_by(ROWS_AT_ONCE.into()) {
            bulk.write(statement!(
                sql::REMOVE_ROWS,
                first,
                first + i64::from(ROWS_AT_ONCE)
            ))?;
        }
        Ok(())
    };
    make_room().map_err(io::Error::other)?;
    let write =
        &mut |part: i64, data: Vec<u8>| lead(statement!(sql::WRITE_PART, id, part, data)).map(drop);
    let (count, bytes) = write_parts(
        (shared.seal(), Saved::Checkpoint(id)),
        |out| replica.save(out).map(drop),
        write,
    )?;
    let newest = shared.look(State::anchor);
    let publish = statement!(
        sql::PUBLISH,
        term,
        id,
        count,
        bytes,
        cursor.seq,
        newest.seq,
        newest.stamp
    );
    lead(publish).map_err(io::Error::other)?;
    Ok(Checkpoint {
        id: Some(id),
        parts: count,
        bytes: bytes.cast_unsigned(),
        cursor,
    })
}
