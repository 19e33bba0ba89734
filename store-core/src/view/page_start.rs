//! Where a page begins, as a token says that another release of the program may have written.
//!
//! A token has an encoded key. If a release encodes or orders the keys differently, the same bytes divide the objects differently, and a
//! page would skip or repeat some. So a token also has a hash of what determines the order, and is refused if that differs.

use crate::engine::Table;
use crate::object::Object;
use crate::object::key::{Key as _, KeyBuf};
use crate::object::query::KeyRange;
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
        let order = self.order_hash(index).unwrap_or_default();
        PageStart { place, order }
    }

    /// Checks that the start of a page lies in the order that this release has for an index, or for the primary key.
    pub(super) fn check_order(
        &self,
        index: Option<usize>,
        start: &PageStart,
    ) -> Result<(), PageError> {
        match start
            .place
            .key
            .as_ref()
            .and_then(|_| self.order_hash(index))
        {
            Some(order) if order != start.order => Err(PageError::OtherRelease),
            _ => Ok(()),
        }
    }

    /// Returns a hash of the table's format, and of the variants and fields of the keys. It is 0 for built-in keys in format 1.
    ///
    /// Returns `None` if there are no entries. Their order does not matter then.
    fn order_hash(&self, index: Option<usize>) -> Option<u32> {
        let (run, at) = self.entries(index, &KeyRange::all(), None, false).next()?;
        let (object, mut order) = (self.row(run.slots()[at]), KeyBuf::new());
        if O::FORMAT != 1 {
            O::FORMAT.encode(&mut order);
        }
        object.key().describe_order(&mut order);
        if let Some(index) = index {
            self.def().indexes()[index].describe_order(object, &mut order);
        }
        Some(crc32fast::hash(order.as_slice()))
    }
}
