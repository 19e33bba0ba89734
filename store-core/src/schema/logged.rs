//! A transaction on its way through the log: its changes, and the records that it owns.
//!
//! On the leader, a record is what the write has encoded. On a follower, it is the record that the change came with.

use std::sync::Arc;

use proposer::{DecodeError, Payload};

use crate::schema::changes::{Changes, LARGE_BYTES, exempt_len};
use crate::schema::codec::{self, Record};
use crate::schema::def::SchemaDef;
use crate::schema::dyn_object::DynObject;
use crate::schema::event::Event;
use crate::schema::growth::Growth;
use crate::schema::originals::Original;
use crate::schema::read_back;
use crate::schema::records::{Body, Records};

/// Number of bytes by which an update may grow an object without counting as growth on a full disk. Allows for a new time,
/// version or status.
const LITTLE_GROWTH: usize = 64;

/// The store's payload.
pub(crate) struct Logged {
    pub(crate) content: Content,
    records: Records,
    /// By how much the deleted objects are larger than their tombstones in these changes.
    omitted_len: usize,
}

/// What a replica needs to apply a transaction.
#[derive(Clone)]
pub(crate) struct Content {
    pub(crate) changes: Changes,
    /// The size of the new objects in this program's encoding, if that is known.
    pub(crate) added: Option<Growth>,
    /// The records of an earlier format, each with the position of its change, in ascending order.
    pub(crate) originals: Vec<(usize, Arc<Original>)>,
    /// Whether this program is known to read back the objects from its own encoding.
    pub(crate) are_checked: bool,
}

impl Content {
    /// Decodes changes, and shows each with its record to `visit`. It encodes nothing, so that a start is fast.
    pub(crate) fn decode(
        schema: &SchemaDef,
        bytes: &[u8],
        mut visit: impl FnMut(&Event, Record<'_>),
    ) -> Result<Self, DecodeError> {
        let entries = codec::read_changes(schema, bytes)?;
        let (mut events, mut originals) = (Vec::with_capacity(entries.len()), Vec::new());
        for (at, (action, record)) in entries.into_iter().enumerate() {
            let change = Event::new(action, read_back::decode(record)?);
            originals.extend(record.to_original(change.object()).map(|it| (at, it)));
            visit(&change, record);
            events.push(change);
        }
        Ok(Self {
            changes: Changes::new(events, bytes.len()),
            added: None,
            originals,
            are_checked: false,
        })
    }

    /// Returns the content of any payload. One that is not the store's own, such as plain bytes, is decoded.
    pub(crate) fn of(schema: &SchemaDef, payload: &dyn Payload) -> Result<Self, DecodeError> {
        match payload.downcast_ref::<Logged>() {
            Some(logged) => Ok(logged.content.clone()),
            None => Self::decode(schema, &payload.to_vec(), |_, _| {}),
        }
    }
}

impl Logged {
    /// Returns the changes of a transaction, which has checked their objects.
    pub(crate) fn written(changes: Changes, added: Growth, records: Records) -> Self {
        let content = Content {
            changes,
            added: Some(added),
            originals: Vec::new(),
            are_checked: true,
        };
        Self::new(content, records)
    }

    /// Returns changes that no transaction has made. Their objects are counted now, and encoded on demand.
    pub(crate) fn of(events: Vec<Event>) -> Self {
        let mut records = Records::default();
        for object in events.iter().map(Event::object) {
            records.push(Body::counted(object.kind(), object.body_len()));
        }
        Self::unchecked(events, records)
    }

    /// Decodes the transaction of another replica, and compares each record with the one that this program would write.
    pub(crate) fn decode(schema: &SchemaDef, bytes: &[u8]) -> Result<Self, DecodeError> {
        // A copy of a restore would double its memory.
        let mut records = Records::new(bytes.len() <= LARGE_BYTES);
        let (mut added, mut are_checked) = (Growth::default(), true);
        let mut content = Content::decode(schema, bytes, |change, record| {
            let kind = record.kind;
            let (own_len, is_same) = read_back::compare(change.object(), record);
            are_checked &= is_same;
            if change.added().is_some() {
                added = added + Growth::of_body(kind, own_len);
            }
            // The frame of another system cannot say that a record has an earlier format.
            let fits_frame = kind.framing.is_none() || record.format == kind.format;
            let body = if records.keeps_bytes() && fits_frame {
                records.stage(record)
            } else {
                Body::counted(kind, own_len)
            };
            records.push(body);
        })?;
        content.changes.encoded_len = encoded_len(&content.changes, &records);
        (content.added, content.are_checked) = (Some(added), are_checked);
        Ok(Self::new(content, records))
    }

    fn unchecked(events: Vec<Event>, records: Records) -> Self {
        let encoded_len = encoded_len(&events, &records);
        let content = Content {
            changes: Changes::new(events, encoded_len),
            added: None,
            originals: Vec::new(),
            are_checked: false,
        };
        Self::new(content, records)
    }

    fn new(content: Content, mut records: Records) -> Self {
        records.seal();
        Self {
            content,
            records,
            omitted_len: 0,
        }
    }

    fn record(&self, at: usize) -> Option<Record<'_>> {
        let kind = self.content.changes[at].object().kind();
        self.records.get(at, kind)
    }
}

impl Payload for Logged {
    fn encoded_len(&self) -> usize {
        self.content.changes.encoded_len()
    }

    fn encode(&self, out: &mut Vec<u8>) {
        codec::write_changes(&self.content.changes, |at| self.record(at), out);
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
            let (change, body) = match (tombstone(change), self.record(at)) {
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
        let mut short = Self::unchecked(events, records);
        short.omitted_len = self.encoded_len().saturating_sub(short.encoded_len());
        if short.omitted_len == 0 {
            return None;
        }
        short.content.changes.removed_len = changes.removed_len.saturating_sub(short.omitted_len);
        Some(Arc::new(short))
    }

    fn exempt_len(&self) -> usize {
        exempt_len(&self.content.changes)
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
        codec::write_changes(changes, |_| None, out);
    }

    /// Decodes the changes of a transaction. Updates do not contain the old object.
    ///
    /// # Errors
    /// If the bytes are not encoded changes of this schema.
    pub fn decode_changes(&self, bytes: &[u8]) -> Result<Vec<Event>, DecodeError> {
        let entries = codec::read_changes(self, bytes)?.into_iter();
        entries
            .map(|(action, record)| Ok(Event::new(action, read_back::decode(record)?)))
            .collect()
    }

    /// Appends an object as a checkpoint stores it.
    pub fn write_record(&self, object: &DynObject, out: &mut Vec<u8>) {
        Record::of(object, |record| record.write(out));
    }

    /// Reads the next object of a checkpoint, and advances `body`. Returns `None` if its table is retired.
    ///
    /// # Errors
    /// If `body` does not begin with an object of this schema.
    pub fn read_record(&self, body: &mut &[u8]) -> Result<Option<DynObject>, DecodeError> {
        let record = codec::read_record(self, body)?;
        record.map(read_back::decode).transpose()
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
