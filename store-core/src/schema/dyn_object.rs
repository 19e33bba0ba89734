//! An object of any table.

use std::any::Any;
use std::sync::Arc;
use std::{fmt, ptr};

use proposer::{DecodeError, Version};
use store_btree::AnyArc;

use crate::engine::read_ahead::Part;
use crate::object::erased::Erased;
use crate::object::meta::Meta;
use crate::object::{Object, with_buffer};
use crate::schema::kind::Kind;
use crate::schema::kind_def::{KindDef, ObjectType};
use crate::schema::{AnyObject as _, Schema};

const OF_ITS_KIND: &str = "the functions of a kind get only objects of that kind";

/// An object of any table, as an [`Event`](crate::Event) has it. Clones share the object.
///
/// ```
/// # use store_core::{DynObject, Meta, Object, Schema, schema};
/// # #[derive(Debug, Default, serde::Serialize, serde::Deserialize, Object)]
/// # struct Job { #[key] id: u64, meta: Meta }
/// # #[derive(Debug, Default, serde::Serialize, serde::Deserialize, Object)]
/// # struct Worker { #[key] id: u64, meta: Meta }
/// schema! { struct Tables { Job, Worker } }
/// type Any = <Tables as Schema>::Any;
///
/// let object = DynObject::from(Any::Job(Job::default().into()));
/// assert_eq!(object.table(), "job");
/// assert!(object.of::<Job>().is_some() && object.of::<Worker>().is_none());
/// assert!(matches!(object.to_any::<Tables>(), Some(Any::Job(_))));
/// ```
#[derive(Clone)]
pub struct DynObject(AnyArc<KindDef>);

impl DynObject {
    /// Hides the type of an object of the schema `S`.
    #[inline]
    pub fn new<S: Schema, O: Kind<S>>(object: Arc<O>) -> Self {
        Self::with(O::object_type(), object)
    }

    #[inline]
    pub(crate) fn with<O: Object>(of: &'static ObjectType, object: Arc<O>) -> Self {
        Self(AnyArc::new(&of.0, object))
    }

    /// Returns the object, if it has this type.
    #[inline]
    #[must_use]
    pub fn of<O: Object>(&self) -> Option<&Arc<O>> {
        self.0.downcast_ref()
    }

    /// Returns the object in the enum of a schema, on which you can match. `None` if the schema does not have its table.
    #[must_use]
    pub fn to_any<S: Schema>(&self) -> Option<S::Any> {
        S::Any::of(self)
    }

    /// Returns the name of its table.
    #[must_use]
    pub const fn table(&self) -> &'static str {
        self.kind().table()
    }

    /// Returns its version and times.
    #[must_use]
    pub fn meta(&self) -> Meta {
        self.erased().meta()
    }

    /// Returns the position of its table in the schema.
    #[inline]
    #[must_use]
    pub const fn ordinal(&self) -> usize {
        self.kind().ordinal
    }

    #[inline]
    pub(crate) const fn kind(&self) -> &'static KindDef {
        self.0.description()
    }

    /// Like [`DynObject::of`], for a caller that knows the type.
    #[inline]
    pub(crate) fn typed<O: Object>(&self) -> &Arc<O> {
        self.of().expect(OF_ITS_KIND)
    }

    /// Returns an object that nothing else holds.
    pub(super) fn unshared<O: Object>(&mut self) -> &mut O {
        let object = self.0.downcast_mut().expect(OF_ITS_KIND);
        Arc::get_mut(object).expect("nothing else holds the object")
    }

    pub(crate) fn erased(&self) -> &dyn Erased {
        (self.kind().erased)(self)
    }

    pub(crate) fn as_any(&self) -> &dyn Any {
        self.erased()
    }

    /// Returns the encoded primary key.
    pub(crate) fn key(&self) -> Vec<u8> {
        self.erased().encoded_key().as_slice().to_vec()
    }

    /// Returns the address of the object, which its clones share.
    pub(crate) fn address(&self) -> usize {
        ptr::from_ref(self.erased()).addr()
    }

    /// Returns the number of references to the object.
    pub(crate) fn holders(&self) -> usize {
        (self.kind().holders)(self)
    }

    pub(crate) fn read_ahead(&self, part: Part) {
        (self.kind().read_ahead)(self, part);
    }

    pub(crate) fn encoded(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.erased().encode(&mut out);
        out
    }

    /// Returns the size of the encoded object.
    pub(crate) fn body_len(&self) -> usize {
        let is_trusted = self.kind().is_derived || self.kind().is_exact;
        if is_trusted {
            return self.erased().encoded_len();
        }
        // A wrong `encoded_len` would make the entry in the log unreadable.
        with_buffer(|out| {
            self.erased().encode(out);
            out.len()
        })
    }

    /// Compares the encodings of two objects of one kind. Equal versions prove nothing, because the objects may be from different histories.
    pub(crate) fn is_equal_to(&self, other: &Self) -> bool {
        if self.address() == other.address() {
            return true;
        }
        with_buffer(|first| {
            with_buffer(|second| {
                self.erased().encode(first);
                other.erased().encode(second);
                first == second
            })
        })
    }

    /// Returns a copy with another version and other times. An object need not implement `Clone`, so it is decoded.
    pub(crate) fn with_meta(&self, meta: Meta) -> Result<Self, DecodeError> {
        let kind = self.kind();
        let mut copy = kind.decode(kind.format, &self.encoded())?;
        copy.set_meta(meta);
        Ok(copy)
    }

    /// Changes the version and the times of an object that nothing else holds.
    pub(crate) fn set_meta(&mut self, meta: Meta) {
        (self.kind().set_meta)(self, meta);
    }

    /// Returns its [tombstone](Object::tombstone).
    pub(crate) fn tombstone(&self) -> Option<Self> {
        (self.kind().tombstone)(self)
    }

    pub(crate) fn is_tombstone(&self) -> bool {
        let Some(tombstone) = self.tombstone() else {
            return false;
        };
        if self.kind().is_derived {
            // A struct's default value may differ between calls, and between releases.
            return self.meta().version == Version::ZERO;
        }
        tombstone.is_equal_to(self)
    }
}

impl fmt::Debug for DynObject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.erased().fmt(f)
    }
}
