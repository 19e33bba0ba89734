//! Tells a [`TypeVisitor`] about an index. The type of its keys may lack serde's traits.

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::index::Index;
use super::key::Key;
use super::{Object, TypeVisitor};

/// An index. Its own `visit` takes precedence over that of [`UnreadableIndex`] where its bounds hold.
#[derive(Debug)]
pub struct IndexOf<T>(pub T);

impl<O: Object, K> IndexOf<Index<O, K>>
where
    K: Key + Serialize + ToOwned<Owned: DeserializeOwned> + ?Sized + 'static,
{
    /// Visits the index.
    pub fn visit(&self, visitor: &mut impl TypeVisitor) {
        visitor.index(self.0);
    }
}

/// The fallback of [`IndexOf`].
pub trait UnreadableIndex {
    /// Does nothing.
    fn visit(&self, _: &mut impl TypeVisitor) {}
}

impl<T> UnreadableIndex for IndexOf<T> {}
