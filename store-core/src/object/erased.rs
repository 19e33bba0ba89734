//! The methods of an object, for code that does not know its type. Each program compiles only these few lines for each of its tables.

use std::any::Any;
use std::fmt;

use proposer::DecodeError;

use crate::object::codec::findings::Findings;
use crate::object::encoding::Encoding;
use crate::object::error::RuleError;
use crate::object::fit::tree::Tree;
use crate::object::key::KeyBuf;
use crate::object::meta::Meta;
use crate::object::{Object, key_text};

/// An [`Object`] of any type. The methods without a comment are those of that trait and of [`Encoding`].
pub(crate) trait Erased: Any + fmt::Debug {
    /// Returns the encoded primary key.
    fn encoded_key(&self) -> KeyBuf;

    /// Returns the primary key as errors show it.
    fn key_text(&self) -> String;

    /// Whether another object has the same type and primary key.
    fn has_key_of(&self, other: &dyn Any) -> bool;

    fn meta(&self) -> Meta;

    fn encode(&self, out: &mut Vec<u8>);

    fn encoded_len(&self) -> usize;

    fn encode_checked(&self, out: &mut Vec<u8>) -> Result<Findings, RuleError>;

    fn count_checked(&self) -> Result<(usize, Findings), RuleError>;

    fn check_decoded(&self, decoded: Option<&dyn Any>) -> Result<(), RuleError>;

    fn content_hash(&self) -> Option<u128>;

    fn tree(&self) -> Result<Tree, DecodeError>;
}

impl<O: Object> Erased for O {
    fn encoded_key(&self) -> KeyBuf {
        KeyBuf::of(self.key())
    }

    fn key_text(&self) -> String {
        key_text(self.key())
    }

    fn has_key_of(&self, other: &dyn Any) -> bool {
        matches!(other.downcast_ref::<O>(), Some(other) if other.key() == self.key())
    }

    fn meta(&self) -> Meta {
        Object::meta(self)
    }

    fn encode(&self, out: &mut Vec<u8>) {
        Encoding::encode(self, out);
    }

    fn encoded_len(&self) -> usize {
        Encoding::encoded_len(self)
    }

    fn encode_checked(&self, out: &mut Vec<u8>) -> Result<Findings, RuleError> {
        Encoding::encode_checked(self, out)
    }

    fn count_checked(&self) -> Result<(usize, Findings), RuleError> {
        Encoding::count_checked(self)
    }

    fn check_decoded(&self, decoded: Option<&dyn Any>) -> Result<(), RuleError> {
        Encoding::check_decoded(self, decoded.and_then(<dyn Any>::downcast_ref))
    }

    fn content_hash(&self) -> Option<u128> {
        Encoding::content_hash(self)
    }

    fn tree(&self) -> Result<Tree, DecodeError> {
        Encoding::tree(self)
    }
}
