//! Tells a [`TypeVisitor`] the type of a key field. With `#[serde(with)]`, that type may lack serde's traits.

use std::borrow::Borrow;
use std::marker::PhantomData;

use serde::de::DeserializeOwned;

use super::{Object, TypeVisitor};

/// The field `K` of the table `O`. Its own `visit` takes precedence over that of [`UnreadableKey`] where its bounds hold.
#[derive(Debug)]
pub struct KeyField<O, K>(PhantomData<(O, K)>);

impl<O: Object, K: DeserializeOwned + Borrow<O::Key>> KeyField<O, K> {
    /// Visits the type.
    pub fn visit(visitor: &mut impl TypeVisitor) {
        visitor.key::<O, K>();
    }
}

/// The fallback of [`KeyField`].
pub trait UnreadableKey {
    /// Does nothing.
    fn visit(_: &mut impl TypeVisitor) {}
}

impl<O, K> UnreadableKey for KeyField<O, K> {}
