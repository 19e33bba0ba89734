//! Decodes a record, finds its [residue](super::residue), and reproduces the record from both.

use std::any::TypeId;
use std::cell::RefCell;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::atomic::Ordering;

use proposer::DecodeError;

use crate::object::caught::caught;
use crate::object::fit::bytes::is_reordered;
use crate::object::fit::examine::{Declared, examine};
use crate::object::fit::mask::Mask;
use crate::object::fit::reading::Reading;
use crate::object::fit::tree::Tree;
use crate::object::nesting::with_stack_for;
use crate::object::purpose::meets_stowed;
use crate::object::with_buffer;
use crate::schema::codec::Record;
use crate::schema::dyn_object::DynObject;
use crate::schema::kind_def::KindDef;
use crate::schema::residue::{Kept, Residue, SHARED_MAX};

const RESTLESS: &str =
    "its encoding has changed since it was decoded, so its stored bytes cannot be reproduced";

thread_local! {
    /// Masks whose defaults are constant, each with the type of its objects. The last one was used most recently.
    static MASKS: RefCell<Vec<(TypeId, Residue)>> = const { RefCell::new(Vec::new()) };
}

/// A decoded record.
#[derive(Clone, Debug)]
pub struct Decoded {
    pub(crate) object: DynObject,
    pub(crate) residue: Option<Residue>,
    /// The size of the object's own encoding, if reading the record has shown it.
    pub(crate) own_len: Option<usize>,
}

impl Decoded {
    /// Decodes a record, and compares it with its object. Stowed values stay closed.
    pub(crate) fn read(record: Record<'_>) -> Result<Self, DecodeError> {
        let (kind, object) = (record.kind, record.decode()?);
        let is_current = record.format == kind.format;
        // The frame of another system cannot say that a record has an earlier format.
        if (is_current && kind.is_exact && !kind.is_derived)
            || (!is_current && kind.framing.is_some())
        {
            return Ok(object.into());
        }
        let compare = || caught(|| Ok(compare(&object, record)));
        // An object that cannot be encoded still opens, so that the program can correct it.
        let (residue, own_len) = with_stack_for(record.body, compare).map_or_else(
            |_| (Some(Residue::of_bytes(record, Reading::default())), None),
            |(residue, own_len)| (residue, Some(own_len)),
        );
        Ok(Self {
            object,
            residue,
            own_len,
        })
    }

    /// Returns the size of the object's own encoding, and counts it if necessary.
    pub(crate) fn own_len(&mut self) -> usize {
        *self.own_len.get_or_insert_with(|| self.object.body_len())
    }

    /// Returns the object.
    #[must_use]
    pub const fn object(&self) -> &DynObject {
        &self.object
    }
}

/// For an object whose record is its own encoding.
impl From<DynObject> for Decoded {
    fn from(object: DynObject) -> Self {
        Self {
            object,
            residue: None,
            own_len: None,
        }
    }
}

/// Returns the residue of an object, and the size of its own encoding.
fn compare(object: &DynObject, record: Record<'_>) -> (Option<Residue>, usize) {
    let kind = record.kind;
    with_buffer(|own| {
        if meets_stowed(|| object.erased().encode(own)) && !kind.may_have_stowed() {
            kind.has_stowed.store(true, Ordering::Relaxed);
        }
        let residue = if record.format == kind.format && record.body == own {
            None
        } else if !kind.is_derived {
            Some(Residue::of_bytes(record, Reading::default()))
        } else if let Some(masked) = Residue::of_mask(object, record, own) {
            Some(masked)
        } else if record.format == kind.format && is_reordered(record.body, own) {
            Some(Residue::of_bytes(record, Reading::default()))
        } else {
            let examined = Examined::of(object, record, Stowed::Closed);
            Some(Residue::of_bytes(
                record,
                examined.map_or_default(|it| it.reading),
            ))
        };
        (residue, own.len())
    })
}

impl Residue {
    fn of_bytes(record: Record<'_>, reading: Reading) -> Self {
        Self::new(record.format, Kept::Bytes(record.body.into()), reading)
    }

    /// Returns `None` unless the record only lacks entries of its object's encoding, and their defaults are constant.
    fn of_mask(object: &DynObject, record: Record<'_>, own: &[u8]) -> Option<Self> {
        let (of, mask) = (record.kind.type_id, Mask::between(record.body, own)?);
        let is_equal = |(other, residue): &(TypeId, Self)| {
            matches!(residue.kept(), Kept::Mask(it) if *it == mask)
                && (*other, residue.format()) == (of, record.format)
        };
        let known = MASKS.with_borrow_mut(|masks| {
            let (at, last) = (masks.iter().rposition(is_equal)?, masks.len() - 1);
            masks.swap(at, last);
            Some(masks[last].1.clone())
        });
        if known.is_some() {
            return known;
        }
        // A mask has a hash of its defaults, so one more decoding for each mask shows whether they are constant.
        if record.decode().ok()?.encoded() != own {
            return None;
        }
        let examined = Examined::of(object, record, Stowed::Closed);
        let reading = Reading {
            defaults: examined.ok()?.reading.defaults,
            ..Reading::default()
        };
        let residue = Self::new(record.format, Kept::Mask(mask), reading);
        MASKS.with_borrow_mut(|masks| {
            if masks.len() >= SHARED_MAX {
                masks.drain(..SHARED_MAX / 2);
            }
            masks.push((of, residue.clone()));
        });
        Some(residue)
    }

    /// Returns the residue of an object with the reading of its stowed values, if that says anything.
    pub(crate) fn with_stowed(object: &DynObject, residue: Option<&Self>) -> Option<Self> {
        if !object.kind().may_have_stowed() {
            return None;
        }
        let examine = |record: Record<'_>| {
            let read = || Ok(Examined::of(object, record, Stowed::Opened)?.reading);
            with_stack_for(record.body, || caught(read)).ok()
        };
        let reading = Record::stored(object, residue, examine).ok()??;
        if !reading.has_stowed() {
            return None;
        }
        Some(match residue {
            Some(residue) => Self::new(residue.format(), residue.kept().clone(), reading),
            None => Self::new(object.kind().format, Kept::Mask(Mask::default()), reading),
        })
    }
}

impl Record<'_> {
    /// Lends the record from which an object was decoded, or that its transaction has written.
    ///
    /// # Errors
    /// If the object's encoding depends on more than its value.
    pub(crate) fn stored<T>(
        object: &DynObject,
        residue: Option<&Residue>,
        work: impl FnOnce(Record<'_>) -> T,
    ) -> Result<T, DecodeError> {
        let Some(residue) = residue else {
            return Ok(Record::of(object, work));
        };
        let (kind, format) = (object.kind(), residue.format());
        match residue.kept() {
            Kept::Bytes(body) => Ok(work(Record { kind, format, body })),
            Kept::Mask(mask) => with_buffer(|body| {
                if !Record::of(object, |own| mask.reproduce(own.body, body)) {
                    return Err(RESTLESS.into());
                }
                Ok(work(Record { kind, format, body }))
            }),
        }
    }
}

/// Whether an examination looks into stowed values. That takes as long as decoding them several times.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stowed {
    Closed,
    Opened,
}

/// The tree of an object with the unknown entries of its record, and the reading of that record.
pub(super) struct Examined {
    pub(super) tree: Tree,
    pub(super) reading: Reading,
}

impl Examined {
    /// Needs a stack for the record.
    pub(super) fn of(
        object: &DynObject,
        record: Record<'_>,
        stowed: Stowed,
    ) -> Result<Self, DecodeError> {
        let mut tree = object.erased().tree()?;
        let view = |body: &[u8]| Record { body, ..record }.decode()?.erased().tree();
        let declared = Declared {
            opens_stowed: stowed == Stowed::Opened,
            ..declared(record.kind, record.format)
        };
        let reading = examine(&mut tree, record.body, &view, declared);
        Ok(Self { tree, reading })
    }
}

fn declared(kind: &KindDef, format: u32) -> Declared<'static> {
    let mut reader = DefaultHasher::new();
    (kind.type_id, format).hash(&mut reader);
    Declared {
        reader: reader.finish(),
        is_older: format < kind.format,
        is_converted: kind.converted_formats.contains(&format),
        has_older: kind.format > 1,
        dropped: kind.dropped_fields,
        ..Declared::default()
    }
}
