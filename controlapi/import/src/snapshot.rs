//! etcd's snapshot files: a checksum around the content, and the position of the last entry that it contains.

use std::path::{Path, PathBuf};

use prost::Message;
use prost::bytes::Bytes;

use crate::error::Error;
use crate::files;

/// `snappb.Snapshot`.
#[derive(Message)]
struct Envelope {
    /// It is declared as `uint32`, whose decoder would drop damaged bits above the 32nd.
    #[prost(uint64, tag = "1")]
    crc: u64,
    #[prost(bytes = "bytes", tag = "2")]
    data: Bytes,
}

/// `raftpb.Snapshot`.
#[derive(Message)]
struct Content {
    #[prost(bytes = "bytes", tag = "1")]
    data: Bytes,
    #[prost(message, required, tag = "2")]
    last: Position,
}

/// The position of an entry, as in `raftpb.SnapshotMetadata`.
#[derive(Clone, Copy, Message)]
pub(crate) struct Position {
    #[prost(uint64, tag = "2")]
    pub(crate) index: u64,
    #[prost(uint64, tag = "3")]
    pub(crate) term: u64,
}

pub(crate) struct Snapshot {
    pub(crate) path: PathBuf,
    pub(crate) sealed: Bytes,
    pub(crate) last: Position,
}

/// Reads the newest snapshot of a swarm. A small swarm has none.
pub(crate) fn newest(dir: &Path) -> Result<Option<Snapshot>, Error> {
    let Some(file) = files::numbered(&dir.join(files::SNAPSHOTS), ".snap")?.pop() else {
        return Ok(None);
    };
    let damaged = |error| Error::damaged(&file.path, 0, error);
    let Envelope { crc, data } = Envelope::decode(files::read(&file.path)?).map_err(damaged)?;
    if data.is_empty() || crc != u64::from(crc32c::crc32c(&data)) {
        return Err(Error::damaged(&file.path, 0, "its checksum is wrong"));
    }
    let Content { data, last } = Content::decode(data).map_err(damaged)?;
    Ok(Some(Snapshot {
        path: file.path,
        sealed: data,
        last,
    }))
}
