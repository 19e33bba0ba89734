//! How much of the committed log each member is known to have stored.
//!
//! Raft assumes that a member never forgets what it has acknowledged. One that starts from an old copy of its directory has forgotten, and
//! its vote can elect a leader without committed transactions. So the leader records what members acknowledge, all members pass that on,
//! and each one compares it with its own log before it answers anything.
//!
//! Invariant: each position is a lower bound. So an old or lost file can hide an old copy, but never accuses a healthy member, and the
//! file needs no flush.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;
use std::sync::Mutex;
use std::{fs, io};

use proposer::internal::files::{FileResult as _, Operation};

use crate::base::codec::{Decoder, Encode};
use crate::base::sync::lock;
use crate::base::types::LogId;

/// Begins the file; the digit is its format. The positions and a CRC-32 of them follow.
const MAGIC: &[u8] = b"STORED1\n";

/// The last committed log entry that each member has stored.
pub(crate) type Positions = BTreeMap<u64, LogId>;

#[derive(Default)]
pub(crate) struct Stored {
    positions: Mutex<Positions>,
    /// The file, and what it contains. Locked while it is written.
    file: Option<(PathBuf, Mutex<Positions>)>,
}

impl Stored {
    /// Reads the positions from a file, unless it is missing or torn.
    pub(crate) fn open(path: PathBuf) -> Self {
        let bytes = fs::read(&path).unwrap_or_default();
        let read = || {
            let (content, checksum) = bytes.strip_prefix(MAGIC)?.split_last_chunk()?;
            (crc32fast::hash(content).to_le_bytes() == *checksum).then_some(())?;
            decode(&mut Decoder(content)).ok()
        };
        let positions = read().unwrap_or_default();
        Self {
            positions: Mutex::new(positions.clone()),
            file: Some((path, Mutex::new(positions))),
        }
    }

    pub(crate) fn positions(&self) -> Positions {
        lock(&self.positions).clone()
    }

    pub(crate) fn position(&self, member: u64) -> Option<LogId> {
        lock(&self.positions).get(&member).copied()
    }

    /// Records that a member has stored a committed entry. Returns whether that is news.
    pub(crate) fn raise(&self, member: u64, entry: LogId) -> bool {
        let mut positions = lock(&self.positions);
        let is_news = positions.get(&member) < Some(&entry);
        if is_news {
            positions.insert(member, entry);
        }
        is_news
    }

    /// Forgets all members but some.
    pub(crate) fn retain(&self, is_kept: impl Fn(u64) -> bool) {
        lock(&self.positions).retain(|member, _| is_kept(*member));
    }

    /// Writes the file if it is out of date.
    pub(crate) fn save(&self) -> io::Result<()> {
        let Some((path, saved)) = &self.file else {
            return Ok(());
        };
        let mut saved = lock(saved);
        let positions = self.positions();
        if *saved != positions {
            let mut content = Vec::new();
            encode(&positions, &mut content);
            let checksum = crc32fast::hash(&content).to_le_bytes();
            let new = path.with_extension("new");
            let mut options = fs::File::options();
            let mut file = options
                .write(true)
                .create(true)
                .truncate(true)
                .mode(0o600)
                .open(&new)
                .on(Operation::Create, &new)?;
            file.write_all(&[MAGIC, &content, &checksum].concat())
                .on(Operation::Write, &new)?;
            fs::rename(&new, path).on(Operation::Rename, &new)?;
            *saved = positions;
        }
        Ok(())
    }
}

pub(crate) fn encode(positions: &Positions, out: &mut Vec<u8>) {
    out.number(positions.len() as u64);
    for (member, entry) in positions {
        for number in [*member, entry.leader_id.term, entry.index] {
            out.number(number);
        }
    }
}

pub(crate) fn decode(from: &mut Decoder<'_>) -> io::Result<Positions> {
    (0..from.number()?)
        .map(|_| {
            Ok((
                from.number()?,
                LogId::new_term_index(from.number()?, from.number()?),
            ))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const FORMAT_1: &[u8] = include_bytes!("../../tests/fixtures/stored-1");

    #[test]
    fn the_file_keeps_its_format_and_a_torn_one_accuses_nobody() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("stored");
        let stored = Stored::open(path.clone());
        assert!(stored.raise(2, LogId::new_term_index(3, 100)));
        assert!(!stored.raise(2, LogId::new_term_index(3, 99)));
        stored.save().unwrap();
        assert_eq!(fs::read(&path).unwrap(), FORMAT_1);
        assert_eq!(Stored::open(path.clone()).positions(), stored.positions());
        for cut in 0..FORMAT_1.len() {
            let mut torn = FORMAT_1.to_vec();
            torn[cut..].fill(0x7f);
            fs::write(&path, torn).unwrap();
            assert!(Stored::open(path.clone()).positions().is_empty(), "{cut}");
        }
    }
}
