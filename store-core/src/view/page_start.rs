//! Where a page begins, as a token says that another release of the program may have written.
//!
//! A token has an encoded key. If a release encodes or orders the keys differently, the same bytes divide the objects differently, and a
//! page would skip or repeat some. So a token also has a hash of what determines the order, and is refused if that differs.

use crate::engine::Table;
use crate::object::Object;
use crate::object::key::key_range::KeyRange;
use crate::object::key::order::Order;
use crate::object::key::{Key as _, KeyBuf};
use crate::view::cursor::Place;
use crate::view::pagination::PageError;

/// The place after which a page begins.
#[derive(Debug, Default)]
pub(super) struct PageStart {
    pub(super) place: Place,
    /// The [hash of the order](Table::order_hash) in which the place lies.
    pub(super) order: u32,
}

impl<O: Object> Table<O> {
    /// Returns the start of the page after an entry of an index, or of the primary key.
    pub(super) fn page_start(&self, index: Option<usize>, place: Place) -> PageStart {
        let order = self.order_hash(index).unwrap_or(0);
        PageStart { place, order }
    }

    /// Checks that the start of a page lies in the order that this release has for an index, or for the primary key.
    pub(super) fn check_order(
        &self,
        index: Option<usize>,
        start: &PageStart,
    ) -> Result<(), PageError> {
        match self.order_hash(index) {
            Some(order) if start.place.key.is_some() && start.order != order => {
                Err(PageError::OtherRelease)
            }
            _ => Ok(()),
        }
    }

    /// Returns a hash of the table's format, and of the variants, fields and directions of the keys. It is 0 for ascending built-in keys
    /// in format 1. Returns `None` if there are no entries, because their order does not matter then.
    fn order_hash(&self, index: Option<usize>) -> Option<u32> {
        let (run, at) = self.view().entries(index, KeyRange::all(), false).next()?;
        let (object, mut description) = (self.row(run.slots()[at]), KeyBuf::new());
        if O::FORMAT != 1 {
            O::FORMAT.encode(&mut description);
        }
        object.key().describe_order(&mut description);
        let primary = Order::of(description.as_slice());
        let index = index.map(|index| self.def().indexes()[index].describe_order(object));
        let index = index.unwrap_or_default();
        let mut hasher = crc32fast::Hasher::new();
        hasher.update(&primary.names);
        hasher.update(&index.names);
        for (owner, directions) in [(b"k", primary.directions), (b"i", index.directions)] {
            if !directions.is_empty() {
                hasher.update(owner);
                hasher.update(&directions);
            }
        }
        Some(hasher.finalize())
    }
}
