//! The changes of one transaction, as they go through the log.

use std::fmt;
use std::ops::Deref;
use std::sync::{Arc, Mutex};

use proposer::{DecodeError, Payload};

use crate::object::codec::kept::{self, KEPT_BYTES_MAX};
use crate::schema::event::Event;
use crate::schema::growth::Growth;
use crate::schema::originals::Original;
use crate::schema::{self, Schema, codec, kind_of, read_back};

/// Number of bytes by which an update may grow an object without counting as growth on a full disk. Allows for a new time,
/// version or status.
const LITTLE_GROWTH: usize = 64;

/// Changes above this size, such as those of a restore, take a noticeable share of the memory.
const LARGE_BYTES: usize = KEPT_BYTES_MAX;

/// The changes of one transaction, in order. Stores submit them to the proposer. Clones share them.
pub struct Changes<S: Schema> {
    events: Arc<[Event<S>]>,
    /// Computed only once, because it has to visit all fields of the objects.
    encoded_len: usize,
    /// The size of the objects that they replace or delete. Zero unless the store counts its size, which needs that pass anyway.
    removed_len: usize,
    in_transit: Option<Arc<InTransit>>,
    /// Whether this program is known to read back the objects from its own encoding.
    pub(crate) are_checked: bool,
}

/// What changes need only until they are applied. The history does not keep it.
#[derive(Default)]
struct InTransit {
    /// The encoded changes, if the writer has prepared them. The first encoding takes them, because a log may keep its payloads.
    bytes: Mutex<Option<Vec<u8>>>,
    /// The size of the objects that decoded changes add.
    added: Option<Growth>,
    /// One for each decoded change, if any has one.
    originals: Vec<Option<Arc<Original>>>,
    /// By how much the deleted objects are larger than their tombstones in these changes.
    omitted_len: usize,
}

impl<S: Schema> Changes<S> {
    /// Returns a shared reference to the changes.
    #[must_use]
    pub fn shared(&self) -> Arc<[Event<S>]> {
        Arc::clone(&self.events)
    }

    /// Returns changes whose objects were checked.
    pub(crate) fn with_len(events: impl Into<Arc<[Event<S>]>>, encoded_len: usize) -> Self {
        Self {
            events: events.into(),
            encoded_len,
            removed_len: 0,
            in_transit: None,
            are_checked: true,
        }
    }

    /// Decodes changes that no log will get again. Their size is that of the bytes, even if this program encodes them differently.
    pub(crate) fn decode_unchecked(bytes: &[u8]) -> Result<Self, DecodeError> {
        let events = S::decode_changes(bytes)
            .map_err(|error| codec::unknown_table_of_change::<S>(bytes).unwrap_or(error))?;
        let originals = codec::originals(&events, bytes);
        let mut changes = Self::with_len(events, bytes.len());
        changes.are_checked = false;
        if !originals.is_empty() {
            changes.in_transit().originals = originals;
        }
        Ok(changes)
    }

    fn in_transit(&mut self) -> &mut InTransit {
        Arc::get_mut(self.in_transit.get_or_insert_default())
            .expect("no clone because the changes are new")
    }

    /// Encodes new changes for the log, if this thread has [kept] the bytes of all their objects. Otherwise the log's thread encodes them,
    /// which holds no writer lock.
    pub(crate) fn encode_now(&mut self) {
        kept::sort();
        let is_kept = |object| (kind_of::<S>(object).is_kept)(object);
        if !self.are_large() && self.iter().map(Event::object).all(is_kept) {
            let mut bytes = Vec::with_capacity(self.encoded_len);
            S::encode_changes(self, &mut bytes);
            self.in_transit().bytes = Mutex::new(Some(bytes));
        }
    }

    /// Returns by how much the changes grow the state. Updates must have their old objects.
    pub(crate) fn measure(&mut self) -> Growth {
        let known = self.in_transit.as_ref().and_then(|it| it.added);
        known.unwrap_or_else(|| Growth::added(self)) - self.measure_removed()
    }

    /// Notes and returns the size of the objects that the changes remove.
    pub(crate) fn measure_removed(&mut self) -> Growth {
        let removed = Growth::removed(self);
        self.removed_len = removed.len();
        removed
    }

    /// Returns an upper bound for the size of their old and new objects.
    pub(crate) const fn objects_len(&self) -> usize {
        self.encoded_len + self.removed_len
    }

    /// Returns the changes, so that they get their old objects. Clones keep what they have.
    pub(crate) fn events_mut(&mut self) -> &mut [Event<S>] {
        Arc::make_mut(&mut self.events)
    }

    /// Lets the size of applied changes cover the objects that they have deleted. The log may have had only their tombstones.
    pub(crate) fn count_deleted(&mut self) {
        let deleted = self
            .iter()
            .filter(|change| matches!(change, Event::Deleted(_)));
        self.encoded_len = self
            .encoded_len
            .max(deleted.map(S::encoded_change_len).sum());
    }

    pub(crate) const fn are_large(&self) -> bool {
        self.encoded_len > LARGE_BYTES
    }

    /// Returns what the history keeps.
    pub(crate) fn bare(self) -> Self {
        Self {
            in_transit: None,
            are_checked: true,
            ..self
        }
    }

    /// Returns the record from which a change was converted, if it had an earlier format.
    pub(crate) fn original(&self, place: usize) -> Option<Arc<Original>> {
        self.in_transit.as_ref()?.originals.get(place)?.clone()
    }
}

impl<S: Schema> From<Vec<Event<S>>> for Changes<S> {
    fn from(changes: Vec<Event<S>>) -> Self {
        let encoded_len = changes.iter().map(read_back::len).sum();
        Self {
            are_checked: false,
            ..Self::with_len(changes, encoded_len)
        }
    }
}

impl<S: Schema> Deref for Changes<S> {
    type Target = [Event<S>];

    fn deref(&self) -> &[Event<S>] {
        &self.events
    }
}

impl<S: Schema> Clone for Changes<S> {
    fn clone(&self) -> Self {
        Self {
            events: Arc::clone(&self.events),
            encoded_len: self.encoded_len,
            removed_len: self.removed_len,
            in_transit: self.in_transit.clone(),
            are_checked: self.are_checked,
        }
    }
}

impl<S: Schema> fmt::Debug for Changes<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

impl<S: Schema> Payload for Changes<S> {
    fn encoded_len(&self) -> usize {
        self.encoded_len
    }

    fn grows(&self) -> bool {
        let of = |object: &S::Any| S::encoded_change_len(&Event::Created(object.clone()));
        let mut before = self.in_transit.as_ref().map_or(0, |it| it.omitted_len);
        let mut after = 0;
        for event in self.iter() {
            match event {
                Event::Created(new) => after += of(new),
                Event::Updated { old, new } => {
                    before += old.as_ref().map_or(0, of) + LITTLE_GROWTH;
                    after += of(new);
                }
                Event::Deleted(old) => before += of(old),
            }
        }
        after > before
    }

    /// In a history, each new object is in the state, or a later transaction counts it as removed. So the two sizes need not be added.
    fn kept_len(&self) -> usize {
        self.encoded_len.max(self.removed_len)
    }

    fn exempt_len(&self) -> usize {
        exempt_len(self)
    }

    /// Replaces deleted objects by their tombstones, if those can be read back.
    fn shortened(&self) -> Option<Self> {
        let shorten = |event: &Event<S>| match event {
            Event::Deleted(old) => {
                let kind = kind_of::<S>(old);
                let short = Event::Deleted((kind.tombstone)(old)?);
                let is_valid =
                    (kind.has_key_of)(old, short.object()) && read_back::is_decodable(&short);
                is_valid.then_some(short)
            }
            Event::Created(_) | Event::Updated { .. } => None,
        };
        let (mut events, mut has_tombstone) = (Vec::with_capacity(self.len()), false);
        for event in self.iter() {
            let short = shorten(event);
            has_tombstone |= short.is_some();
            events.push(short.unwrap_or_else(|| event.clone()));
        }
        if !has_tombstone {
            return None;
        }
        let mut short = Self::from(events);
        let omitted_len = self.encoded_len.saturating_sub(short.encoded_len);
        short.in_transit().omitted_len = omitted_len;
        short.removed_len = self.removed_len.saturating_sub(omitted_len);
        (omitted_len > 0).then_some(short)
    }

    fn encode(&self, out: &mut Vec<u8>) {
        let in_transit = self.in_transit.as_ref();
        match in_transit.and_then(|it| it.bytes.lock().ok()?.take()) {
            Some(bytes) => out.extend_from_slice(&bytes),
            None => S::encode_changes(self, out),
        }
    }

    fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut changes = Self::decode_unchecked(bytes)?;
        let _scope = kept::Scope::open();
        // The comparison makes further copies of the bytes.
        let same = if changes.are_large() {
            None
        } else {
            let mut objects = changes.iter().map(Event::object);
            if objects.all(read_back::keep::<S>) {
                kept::sort();
                changes.in_transit().added = Some(Growth::added(&changes));
            }
            read_back::len_if_same(&changes, bytes)
        };
        changes.are_checked = same.is_some();
        changes.encoded_len = same.unwrap_or_else(|| changes.iter().map(read_back::len).sum());
        Ok(changes)
    }

    fn formats() -> Vec<u8> {
        schema::formats::<S>()
    }

    fn check_formats(formats: &[u8]) -> Result<(), DecodeError> {
        schema::check_formats::<S>(formats)
    }
}

/// Returns the size of the largest deletion, which does not count towards the log's limit.
pub(crate) fn exempt_len<S: Schema>(changes: &[Event<S>]) -> usize {
    let mut largest = 0;
    for change in changes {
        if let Event::Deleted(_) = change {
            largest = largest.max(S::encoded_change_len(change));
        }
    }
    largest
}
