//! Builds the objects of a swarm from its snapshot and its log.

use std::collections::BTreeMap;
use std::path::Path;

use prost::Message;
use prost::bytes::Bytes;
use store_core::{DecodeError, DynObject, Event, Schema as _};
use store_objects::wire::{ClusterSnapshot, RaftMember};
use store_objects::{Orchestration, StoreObject};

use crate::error::Error;
use crate::fields::{Field, fields, unknown};
use crate::keys::Keys;
use crate::log::Log;
use crate::{files, snapshot};

/// The messages around objects.
const REQUEST: &str = ".docker.swarmkit.v1.InternalRaftRequest";
const STORE: &str = ".docker.swarmkit.v1.StoreSnapshot";
/// The fields of a snapshot.
const SNAPSHOT_VERSION: usize = 1;
const SNAPSHOT_MEMBERS: usize = 2;
const SNAPSHOT_STORE: usize = 3;

/// The state of a swarm, as one of its managers has stored it.
#[derive(Debug)]
#[non_exhaustive]
pub struct Swarm {
    /// All objects, ordered by table and ID.
    pub objects: Vec<StoreObject>,
    /// The last address of each node that is or was a manager, by the ID of the node. Docker does not store it in the node's object.
    pub addresses: BTreeMap<String, String>,
    /// The index of the last entry of the log. No object has a higher version.
    pub last_index: u64,
    /// The manager's certificate in PEM. It names the manager's node.
    pub certificate: Vec<u8>,
    /// Whether the directory needs the unlock key.
    pub is_locked: bool,
    /// The size of an incomplete write at the end of the log, which was left out.
    pub torn_bytes: usize,
    /// Whether the last file of the log has just become full. Docker may already have begun another, which an incomplete copy could lack.
    pub is_last_file_full: bool,
}

/// How much of the snapshot and the entries is decoded.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Progress {
    /// The number of bytes so far.
    pub bytes: usize,
    /// The number of bytes in all.
    pub total_bytes: usize,
}

/// Reads the directory of a Docker manager, and reports the progress to `tell`. A directory without autolock needs no `unlock_key`.
///
/// If the manager runs, the result can be out of date, and a file can vanish meanwhile: see [`is_in_use`](crate::is_in_use).
///
/// # Errors
/// If the directory is not a manager's, is locked, damaged or incomplete, or has something that this release does not know.
pub fn read(
    dir: &Path,
    unlock_key: Option<&[u8; 32]>,
    mut tell: impl FnMut(Progress),
) -> Result<Swarm, Error> {
    let keys = keys(dir, unlock_key)?;
    let snapshot = snapshot::newest(dir)?;
    let log = Log::read(
        dir,
        snapshot.as_ref().map_or_default(|snapshot| snapshot.last),
    )?;
    let sealed = log.entries.iter().map(|entry| &entry.sealed);
    let sealed = sealed.chain(snapshot.as_ref().map(|snapshot| &snapshot.sealed));
    let (mut bytes, total_bytes) = (0, sealed.map(Bytes::len).sum());
    let mut advance = |more| {
        bytes += more;
        tell(Progress { bytes, total_bytes });
    };
    let mut state = State::default();
    if let Some(snapshot) = &snapshot {
        let plain = keys.decrypt(&snapshot.sealed, &snapshot.path, 0)?;
        let loaded = state.load(&plain, &mut advance);
        loaded.map_err(|error| undecodable("the snapshot", &error))?;
    }
    for entry in &log.entries {
        let plain = keys.decrypt(&entry.sealed, &entry.path, entry.offset)?;
        let applied = if entry.changes_members {
            state.change_members(&plain)
        } else {
            state.apply(&plain)
        };
        applied.map_err(|error| undecodable("the log", &error))?;
        advance(entry.sealed.len());
    }
    Ok(Swarm {
        objects: checked(state.objects)?,
        addresses: state.addresses,
        last_index: log.last_index(),
        certificate: files::read(&dir.join("certificates/swarm-node.crt"))?.into(),
        is_locked: keys.are_locked,
        torn_bytes: log.torn_bytes,
        is_last_file_full: log.is_last_file_full,
    })
}

/// Returns the manager's keys, or says what else the directory is.
fn keys(dir: &Path, unlock_key: Option<&[u8; 32]>) -> Result<Keys, Error> {
    dir.read_dir().map_err(files::failed(dir))?;
    let has_log = !files::numbered(&dir.join(files::LOG), ".wal")?.is_empty();
    if !has_log && !dir.join("certificates").exists() {
        return Err(Error::NoSwarm(dir.to_owned()));
    }
    let file = dir.join("certificates/swarm-node.key");
    match Keys::read(&file, unlock_key)? {
        Some(keys) => Ok(keys),
        None if has_log => Err(Error::damaged(&file, 0, "it has no header `raft-dek`")),
        None => Err(Error::Worker(dir.to_owned())),
    }
}

/// The content was authentic, so Docker has written what cannot be decoded.
fn undecodable(part: &str, error: &DecodeError) -> Error {
    Error::Unknown {
        object: part.to_owned(),
        what: format!("a record ({error})"),
    }
}

/// The objects by table and ID, each with its first unknown field. Such a field does no harm if a later entry replaces the object.
type Objects = BTreeMap<(&'static str, String), (StoreObject, Option<String>)>;

/// `raftpb.ConfChange`. A removal has no member.
#[derive(Message)]
struct MemberChange {
    #[prost(message, optional, tag = "4")]
    member: Option<RaftMember>,
}

fn typed(object: &DynObject) -> StoreObject {
    StoreObject::of(object).expect("the schema has decoded the object")
}

#[derive(Default)]
struct State {
    objects: Objects,
    addresses: BTreeMap<String, String>,
}

impl State {
    fn load(
        &mut self,
        snapshot: &[u8],
        advance: &mut impl FnMut(usize),
    ) -> Result<(), DecodeError> {
        for field in fields(snapshot) {
            let Field { number, value, .. } = field?;
            match number {
                SNAPSHOT_STORE => {
                    for record in fields(value) {
                        let whole = record?.whole;
                        if let Some(object) = Orchestration::def().read_record(&mut &*whole)? {
                            self.put(typed(&object), unknown(STORE, whole));
                        }
                        advance(whole.len());
                    }
                }
                SNAPSHOT_MEMBERS => self.note(ClusterSnapshot::decode(value)?.members),
                SNAPSHOT_VERSION if value == [0] => {}
                other => return Err(format!("field {other} of `Snapshot`").into()),
            }
        }
        Ok(())
    }

    fn apply(&mut self, request: &[u8]) -> Result<(), DecodeError> {
        for field in fields(request) {
            let whole = field?.whole;
            for change in Orchestration::def().decode_changes(whole)? {
                match change {
                    Event::Created(new) | Event::Updated { new, .. } => {
                        self.put(typed(&new), unknown(REQUEST, whole));
                    }
                    Event::Deleted(old) => {
                        let old = typed(&old);
                        self.objects.remove(&(old.table(), old.id().to_owned()));
                    }
                }
            }
        }
        Ok(())
    }

    fn put(&mut self, object: StoreObject, unknown: Option<String>) {
        self.objects
            .insert((object.table(), object.id().to_owned()), (object, unknown));
    }

    fn change_members(&mut self, change: &[u8]) -> Result<(), DecodeError> {
        self.note(MemberChange::decode(change)?.member);
        Ok(())
    }

    fn note(&mut self, members: impl IntoIterator<Item = RaftMember>) {
        let addresses = members
            .into_iter()
            .map(|member| (member.node_id, member.addr));
        self.addresses.extend(addresses);
    }
}

fn checked(objects: Objects) -> Result<Vec<StoreObject>, Error> {
    let checked = objects.into_values().map(|(object, unknown)| {
        let Some(what) = unknown else {
            return Ok(object);
        };
        let name = object.annotations().map(|annotations| &*annotations.name);
        let name = name.filter(|name| !name.is_empty()).unwrap_or(object.id());
        let object = format!("{} {}", object.table(), name.escape_debug());
        Err(Error::Unknown { object, what })
    });
    checked.collect()
}
