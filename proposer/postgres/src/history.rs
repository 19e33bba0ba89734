//! Committed transactions: the newest from memory, and older ones from the log's table.

use proposer::{Change, HistoryError, Version};

use crate::connection::statement;
use crate::error::{Error, Result};
use crate::shared::{Shared, lock};
use crate::tables::row::{Batch, Cursor, Reader, incomplete, proposals_after};
use crate::tables::sql;

type Changes = Vec<Change>;

enum Found {
    Changes(Changes),
    /// Nothing before this version can be read.
    After(Version),
}

/// Returns a range of transactions. If it reads them from the table, it stops once their size reaches `bytes`.
///
/// Without the database, the history is as short as that in memory. A watch then goes on with a snapshot instead of failing.
pub(crate) fn between(
    shared: &Shared,
    after: Version,
    through: Version,
    bytes: usize,
) -> std::result::Result<Changes, HistoryError> {
    let mut error = match lock(&shared.history).between(after, through) {
        Ok(changes) => return Ok(changes),
        Err(error) => error,
    };
    if let HistoryError::Compacted { oldest, .. } = &mut error {
        match read(shared, after, through, bytes) {
            Ok(Found::Changes(changes)) => return Ok(changes),
            Ok(Found::After(version)) => *oldest = version.max(after.next()).min(*oldest),
            Err(error) if error.is_fatal() => return Err(HistoryError::Failed(error.what)),
            Err(error) => {
                tracing::debug!("cannot read the history after version {after}: {error}");
            }
        }
    }
    Err(error)
}

fn read(shared: &Shared, after: Version, through: Version, mut bytes: usize) -> Result<Found> {
    let bulk = shared.bulk();
    let seal = shared.seal();
    let found = bulk.read_in_time(statement!(sql::FIND_VERSION, after.get().cast_signed()))?;
    let mut reader = Reader::after(Cursor::of(found.first().ok_or_else(incomplete)?)?);
    let mut changes = Vec::new();
    let mut last = after;
    let first = Version::new(reader.cursor.version.cast_unsigned());
    if first > after {
        return Ok(Found::After(first));
    }
    loop {
        let rows = bulk.read_in_time(reader.cursor.read(&shared.target))?;
        let batch = Batch::of(&rows, seal)?;
        let head = batch.head;
        if head.own_stamp != Some(reader.cursor.stamp) || head.last_seq == reader.cursor.seq {
            return Err(Error::unavailable("the log no longer has these rows"));
        }
        let entries = reader.take(batch)?;
        for proposal in proposals_after(&entries, after)? {
            let version = proposal.id.version;
            // The versions before a leap may belong to a history that was lost. An earlier release may have written a retired format.
            let payload = (version == last.next()).then(|| shared.replica.decode(proposal.payload));
            let Some(Ok(payload)) = payload else {
                return Ok(Found::After(version));
            };
            let epoch = proposal.epoch;
            changes.push(Change {
                version,
                epoch,
                payload,
            });
            (last, bytes) = (version, bytes.saturating_sub(proposal.payload.len()));
            if version == through || bytes == 0 {
                return Ok(Found::Changes(changes));
            }
        }
    }
}
