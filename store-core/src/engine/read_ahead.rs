//! Prefetches objects before they are copied or dropped. Without that, an update takes a quarter longer, because it waits for one cache
//! miss after the other. All addresses come from references.

use std::collections::VecDeque;

use super::memory::prefetch_whole;
use crate::object::Object;

/// A part of the memory of an object. The addresses of its strings are in the struct, so load that first.
#[derive(Clone, Copy)]
pub(crate) enum Part {
    Struct,
    Strings,
}

/// Prefetches a part of an object.
#[inline]
pub(crate) fn of_object<O: Object>(object: &O, part: Part) {
    match part {
        Part::Struct => prefetch_whole(object),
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
    prefetch_whole(items(&queue[3]));
    for (place, part) in [(2, Part::Struct), (1, Part::Strings)] {
        // In a longer list, the processor overlaps the misses of several items itself.
        if let Some(item) = items(&queue[place]).first() {
            of_item(item, part);
        }
    }
}
