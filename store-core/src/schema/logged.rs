//! A transaction on its way through the log: its changes, and the records that it owns.
//!
//! On the leader, a record is what the write has encoded. On a follower, it is the record that the change came with.

use std::collections::BTreeMap;
use std::sync::Arc;

use proposer::{DecodeError, Payload};

use crate::schema::builds::Builds;
use crate::schema::changes::{Changes, LARGE_BYTES, exempt_len};
use crate::schema::codec::{self, Item, Record};
use crate::schema::decoded::Decoded;
use crate::schema::def::SchemaDef;
use crate::schema::dyn_object::DynObject;
use crate::schema::event::Event;
use crate::schema::framing::Action;
use crate::schema::growth::Growth;
use crate::schema::read_back;
use crate::schema::records::{Body, Records};
use crate::schema::residue::Residue;

/// Number of bytes by which an update may grow an object without counting as growth on a full disk. Allows for a new time,
/// version or status.
const LITTLE_GROWTH: usize = 64;

/// The store's payload.
pub(crate) struct Logged {
    pub(crate) content: Content,
    records: Records,
    /// By how much the deleted objects are larger than their tombstones in these changes.
    omitted_len: usize,
    /// The encoded change that has the list of builds, or nothing.
    listing: Box<[u8]>,
}

/// What a replica needs to apply a transaction.
#[derive(Clone)]
pub(crate) struct Content {
    pub(crate) changes: Changes,
    /// The size of the new objects in this program's encoding, if that is known.
    pub(crate) added: Option<Growth>,
    /// By the positions of their changes.
    pub(crate) residues: BTreeMap<usize, Residue>,
    /// The new list of builds, if the transaction changes it.
    pub(crate) builds: Option<Arc<Builds>>,
    /// The changes of retired tables.
    pub(crate) retired: Box<[(Action, &'static str)]>,
}

impl Content {
    fn new(changes: Changes, residues: BTreeMap<usize, Residue>) -> Self {
        Self {
            changes,
            added: None,
            residues,
            builds: None,
            retired: Box::default(),
        }
    }

    /// Decodes changes that are to be applied, and not to be stored again.
    pub(crate) fn decode(schema: &SchemaDef, bytes: &[u8]) -> Result<Self, DecodeError> {
        Self::decode_with(schema, bytes, |action, record| match action {
            Action::Delete => record.decode().map(Decoded::from),
            Action::Create | Action::Update => Decoded::read(record),
        })
    }

    fn decode_with(
        schema: &SchemaDef,
        bytes: &[u8],
        mut read: impl FnMut(Action, Record<'_>) -> Result<Decoded, DecodeError>,
    ) -> Result<Self, DecodeError> {
        let items = codec::read_changes(schema, bytes)?;
        let (mut events, mut residues) = (Vec::with_capacity(items.len()), BTreeMap::new());
        let (mut added, mut builds, mut retired) = (Some(Growth::default()), None, Vec::new());
        for (action, item) in items {
            match item {
                Item::Builds(list) => builds = Some(list.into()),
                Item::Retired(table) => retired.push((action, table)),
                Item::Object(record) => {
                    let decoded = read(action, record)?;
                    if action != Action::Delete {
                        let size = decoded.own_len.map(|len| Growth::of_body(record.kind, len));
                        added = added.zip(size).map(|(sum, size)| sum + size);
                    }
                    residues.extend(decoded.residue.map(|it| (events.len(), it)));
                    events.push(Event::new(action, decoded.object));
                }
            }
        }
        Ok(Self {
            added,
            builds,
            retired: retired.into(),
            ..Self::new(Changes::new(events, bytes.len()), residues)
        })
    }

    /// Returns the content of any payload. One that is not the store's own, such as plain bytes, is decoded.
    pub(crate) fn of(schema: &SchemaDef, payload: &dyn Payload) -> Result<Self, DecodeError> {
        match payload.downcast_ref::<Logged>() {
            Some(logged) => Ok(logged.content.clone()),
            None => Self::decode(schema, &payload.to_vec()),
        }
    }
}

impl Logged {
    /// Returns the changes of a transaction, and the list of builds if it has changed that.
    pub(crate) fn written(
        changes: Changes,
        added: Growth,
        records: Records,
        builds: Option<Arc<Builds>>,
    ) -> Self {
        let content = Content {
            added: Some(added),
            builds,
            ..Content::new(changes, records.residues())
        };
        Self::new(content, records)
    }

    /// Returns changes that no transaction has made. Their objects are counted now, and encoded on demand.
    pub(crate) fn of(events: Vec<Event>) -> Self {
        let mut records = Records::default();
        for object in events.iter().map(Event::object) {
            records.push(Body::counted(object.kind(), object.body_len()));
        }
        Self::measured(events, records, None)
    }

    /// Decodes the transaction of another replica, so that it can be both applied and stored.
    pub(crate) fn decode(schema: &SchemaDef, bytes: &[u8]) -> Result<Self, DecodeError> {
        // A copy of a restore would double its memory.
        let mut records = Records::new(bytes.len() <= LARGE_BYTES);
        let mut content = Content::decode_with(schema, bytes, |action, record| {
            let kind = record.kind;
            // The frame of another system cannot say that a record has an earlier format.
            let fits_frame = kind.framing.is_none() || record.format == kind.format;
            let is_copied = records.keeps_bytes() && fits_frame;
            let mut decoded = match action {
                Action::Delete if is_copied => record.decode()?.into(),
                _ => Decoded::read(record)?,
            };
            let body = match &decoded.residue {
                _ if is_copied => records.stage(record),
                Some(residue) => Body::reproduced(record, Some(residue.clone())),
                None => Body::counted(kind, decoded.own_len()),
            };
            records.push(body);
            if action != Action::Delete {
                // The thread that applies the transaction would otherwise count it.
                decoded.own_len();
            }
            Ok(decoded)
        })?;
        content.changes.encoded_len = encoded_len(&content.changes, &records);
        Ok(Self::new(content, records))
    }

    fn measured(events: Vec<Event>, records: Records, builds: Option<Arc<Builds>>) -> Self {
        let encoded_len = encoded_len(&events, &records);
        let content = Content {
            builds,
            ..Content::new(Changes::new(events, encoded_len), records.residues())
        };
        Self::new(content, records)
    }

    fn new(content: Content, mut records: Records) -> Self {
        records.seal();
        Self {
            listing: content
                .builds
                .as_ref()
                .map_or_default(|it| it.to_change().into()),
            content,
            records,
            omitted_len: 0,
        }
    }

    fn record(&self, at: usize) -> Option<Record<'_>> {
        let kind = self.content.changes[at].object().kind();
        self.records.get(at, kind)
    }

    /// Returns the format in which it stores a change.
    pub(crate) fn format(&self, at: usize) -> u32 {
        self.records.body(at).format()
    }
}

impl Payload for Logged {
    fn encoded_len(&self) -> usize {
        self.listing.len() + self.content.changes.encoded_len()
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.listing);
        let changes = &self.content.changes;
        codec::write_changes(changes, |at, place| {
            let change = &changes[at];
            let mut write = |record: Record<'_>| record.write_change(change.action(), place, out);
            match self.record(at) {
                Some(record) => write(record),
                None => Record::stored(
                    change.object(),
                    self.records.body(at).residue.as_ref(),
                    write,
                )
                .expect("the record was reproduced when it was measured"),
            }
        });
    }

    fn grows(&self) -> bool {
        let changes = &self.content.changes;
        let is_update = |change: &&Event| matches!(change, Event::Updated { .. });
        let allowance = LITTLE_GROWTH * changes.iter().filter(is_update).count();
        let before = Growth::removed(changes).len() + self.omitted_len;
        Growth::added(changes).len() > before + allowance
    }

    /// Replaces deleted objects by their tombstones, if those can be read back.
    fn shortened(&self) -> Option<Arc<dyn Payload>> {
        let changes = &self.content.changes;
        let mut events = Vec::with_capacity(changes.len());
        let mut records = Records::new(self.records.keeps_bytes());
        for (at, change) in changes.iter().enumerate() {
            // A tombstone has the current format, which some members may not read yet.
            let is_current = self.format(at) == change.object().kind().format;
            let (change, body) = match (tombstone(change).filter(|_| is_current), self.record(at)) {
                (Some(short), _) => {
                    let body = Body::counted(short.kind(), short.body_len());
                    (Event::Deleted(short), body)
                }
                (None, Some(record)) => (change.clone(), records.stage(record)),
                (None, None) => (change.clone(), self.records.body(at).clone()),
            };
            events.push(change);
            records.push(body);
        }
        let mut short = Self::measured(events, records, self.content.builds.clone());
        short.content.residues.clone_from(&self.content.residues);
        short.omitted_len = self.encoded_len().saturating_sub(short.encoded_len());
        if short.omitted_len == 0 {
            return None;
        }
        short.content.changes.removed_len = changes.removed_len.saturating_sub(short.omitted_len);
        Some(Arc::new(short))
    }

    fn exempt_len(&self) -> usize {
        self.listing.len() + exempt_len(&self.content.changes)
    }

    fn kept_len(&self) -> usize {
        self.content.changes.kept_len() + self.records.bytes()
    }
}

/// Returns the payload of a transaction with these changes. It is public for tests.
#[must_use]
pub fn payload(changes: Vec<Event>) -> Arc<dyn Payload> {
    Arc::new(Logged::of(changes))
}

/// Reading and writing the bytes of the log and of checkpoints without a store, for example to import the data of another system.
impl SchemaDef {
    /// Appends the changes of a transaction as the log stores them.
    pub fn encode_changes(&self, changes: &[Event], out: &mut Vec<u8>) {
        codec::write_changes(changes, |at, place| {
            let change = &changes[at];
            Record::of(change.object(), |record| {
                record.write_change(change.action(), place, out);
            });
        });
    }

    /// Decodes the changes of a transaction. Updates do not contain the old object.
    ///
    /// # Errors
    /// If the bytes are not encoded changes of this schema.
    pub fn decode_changes(&self, bytes: &[u8]) -> Result<Vec<Event>, DecodeError> {
        let mut changes = Vec::new();
        for (action, item) in codec::read_changes(self, bytes)? {
            if let Item::Object(record) = item {
                changes.push(Event::new(action, record.decode()?));
            }
        }
        Ok(changes)
    }

    /// Appends an object as a checkpoint stores it.
    pub fn write_record(&self, object: &DynObject, out: &mut Vec<u8>) {
        Record::of(object, |record| record.write(out));
    }

    /// Reads the next object of a checkpoint, and advances `body`. Returns `None` for a retired table, and for the store's own records.
    ///
    /// # Errors
    /// If `body` does not begin with an object of this schema.
    pub fn read_record(&self, body: &mut &[u8]) -> Result<Option<DynObject>, DecodeError> {
        match codec::read_record(self, body)? {
            (Item::Object(record), _) => record.decode().map(Some),
            (Item::Retired(_) | Item::Builds(_), _) => Ok(None),
        }
    }
}

fn encoded_len(changes: &[Event], records: &Records) -> usize {
    let len = |(at, change): (_, &Event)| records.body(at).change_len(change.object().kind());
    changes.iter().enumerate().map(len).sum()
}

/// Returns what the log may store in place of a deleted object.
fn tombstone(change: &Event) -> Option<DynObject> {
    let Event::Deleted(object) = change else {
        return None;
    };
    let short = object.tombstone()?;
    let is_valid = object.erased().has_key_of(short.as_any()) && read_back::is_decodable(&short);
    is_valid.then_some(short)
}
