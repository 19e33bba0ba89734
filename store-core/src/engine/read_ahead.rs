//! Prefetches objects before they are copied or dropped. Without that, an update takes a quarter longer, because it waits for one cache
//! miss after the other. All addresses come from references.

use std::collections::VecDeque;
use std::ptr;

use store_btree::{prefetch_address, prefetch_whole};

use crate::object::Object;

/// A part of the memory of an object. The addresses of its strings are in the struct, so load that first.
#[derive(Clone, Copy)]
pub(crate) enum Part {
    Struct,
    Strings,
}

/// A step in loading what a change reads. Each step reads what the previous one has prefetched.
#[derive(Clone, Copy)]
pub(crate) enum Stage {
    New(Part),
    Hint,
    Slot,
    Old(Part),
}

impl Stage {
    pub(crate) const ALL: [Self; 6] = [
        Self::New(Part::Struct),
        Self::New(Part::Strings),
        Self::Hint,
        Self::Slot,
        Self::Old(Part::Struct),
        Self::Old(Part::Strings),
    ];
}

/// Prefetches the content of an `Arc`, and the counts before it.
#[inline]
pub(crate) fn of_shared<T: ?Sized>(content: &T) {
    let counts = ptr::from_ref(content)
        .addr()
        .wrapping_sub(2 * size_of::<usize>());
    prefetch_address(counts as u64, 1);
    prefetch_whole(content);
}

/// Prefetches a part of an object.
#[inline]
pub(crate) fn of_object<O: Object>(object: &O, part: Part) {
    match part {
        Part::Struct => of_shared(object),
        Part::Strings => object.for_each_field(|field| {
            let text = field.downcast_ref::<String>();
            if let Some(first) = text.and_then(|text| text.as_bytes().first()) {
                prefetch_whole(first);
            }
        }),
    }
}

/// Prepares to drop the oldest entries of a queue, which is larger than the processor's cache. Call it once for each entry that leaves.
///
/// An entry leads to a list of items, and an item to its objects. Each call follows one of these pointers, for each of several entries.
#[inline]
pub(crate) fn of_queue<E, I>(
    queue: &VecDeque<E>,
    items: impl Fn(&E) -> &[I],
    of_item: impl Fn(&I, Part),
) {
    let Some(next) = queue.get(4) else { return };
    prefetch_whole(next);
    of_shared(items(&queue[3]));
    for (place, part) in [(2, Part::Struct), (1, Part::Strings)] {
        // In a longer list, the processor overlaps the misses of several items itself.
        if let Some(item) = items(&queue[place]).first() {
            of_item(item, part);
        }
    }
}
