//! How deeply encoded values are nested, and a stack that is large enough to decode them.
//!
//! Decoders are recursive, and a stack overflow ends the process. So it must not depend on the thread whether an object can be read.
//!
//! A value with up to 64 levels is decoded on the caller's thread. A deeper one gets a thread with 64 MiB of stack, because writes
//! may have [`DEPTH_MAX`] levels. Only data of release 0.2.2 can need more, up to 1 GiB. [`READ_DEPTH_MAX`] can go when that data no
//! longer has to open, and the thread can go in a breaking release that refuses to write more than 64 levels.

use std::cell::Cell;
use std::panic::resume_unwind;
use std::thread;

/// Maximum number of levels in a value that is written. Release 0.2.2 reads no more.
pub(crate) const DEPTH_MAX: usize = 1_023;
/// Maximum number of levels that are read. Release 0.2.2 wrote values of any depth.
const READ_DEPTH_MAX: usize = 16 * DEPTH_MAX;
/// Any thread can decode this many levels.
const SHALLOW: usize = 64;
/// Stack for each level, in bytes: enough for a struct with a hundred fields in a debug build. Unused stack takes no memory.
const STACK_PER_LEVEL: usize = 64 << 10;
const _: () = assert!(DEPTH_MAX * STACK_PER_LEVEL <= proposer::internal::threads::STACK_BYTES_MIN);

/// The byte before a value in the readable encoding.
pub(super) const READABLE: u8 = 0xc1;

thread_local! {
    /// The number of levels that this thread may decode.
    pub(super) static DEPTH_ALLOWED: Cell<usize> = const { Cell::new(DEPTH_MAX) };
}

/// Measures the depth of a `MessagePack` value, without recursion. For other bytes, the result has no meaning.
#[derive(Default)]
pub(super) struct Nesting {
    /// The number of values that are still to come in each open list or map.
    open: Vec<usize>,
    /// The offset of the next value.
    next: usize,
    depth: usize,
}

impl Nesting {
    /// Returns the greatest depth so far. Call it again after appending to `bytes`; it continues where it stopped.
    pub(super) fn depth(&mut self, bytes: &[u8]) -> usize {
        while (self.next == 0 || !self.open.is_empty())
            && self.depth <= READ_DEPTH_MAX
            && let Some((size, values)) = bytes.get(self.next..).and_then(head)
        {
            self.next = self.next.saturating_add(size);
            if let Some(left) = self.open.last_mut() {
                *left -= 1;
            }
            if let Some(values) = values {
                self.open.push(values);
                self.depth = self.depth.max(self.open.len());
            }
            while self.open.pop_if(|left| *left == 0).is_some() {}
        }
        self.depth
    }
}

/// Returns the size of the first value without the values in it, and their number if it counts as a level. `None` if it is cut off.
#[inline]
pub(crate) fn head(bytes: &[u8]) -> Option<(usize, Option<usize>)> {
    let (&marker, rest) = bytes.split_first()?;
    let number = |size: usize| {
        let digits = rest.get(..size)?.iter();
        Some(digits.fold(0, |number, digit| number << 8 | usize::from(*digit)))
    };
    let counted = |size: usize| Some(number(size)?.saturating_add(1 + size));
    Some(match marker {
        // Maps, then lists.
        0x80..=0x8f => (1, Some(2 * usize::from(marker & 0xf))),
        0xde => (3, Some(2 * number(2)?)),
        0xdf => (5, Some(number(4)?.saturating_mul(2))),
        0x90..=0x9f => (1, Some(usize::from(marker & 0xf))),
        0xdc => (3, Some(number(2)?)),
        0xdd => (5, Some(number(4)?)),
        // Text and bytes.
        0xa0..=0xbf => (1 + usize::from(marker & 0x1f), None),
        0xc4 | 0xd9 => (counted(1)?, None),
        0xc5 | 0xda => (counted(2)?, None),
        0xc6 | 0xdb => (counted(4)?, None),
        // Extensions.
        0xc7..=0xc9 => (counted(1 << (marker - 0xc7))?.saturating_add(1), Some(0)),
        0xd4..=0xd8 => (2 + (1 << (marker - 0xd4)), Some(0)),
        // Numbers, then everything that takes one byte.
        0xca..=0xd3 => (1 + (1 << (marker & 3)), None),
        _ => (1, None),
    })
}

/// Calls a function that decodes `bytes`. If they are deeply nested, it runs on a thread with a stack that is large enough.
///
/// # Panics
/// If the function does, or the thread cannot be started.
#[cfg_attr(
    not(feature = "derive"),
    expect(unreachable_pub, reason = "only `messagepack` exports it")
)]
pub fn with_stack_for<T: Send>(bytes: &[u8], decode: impl FnOnce() -> T + Send) -> T {
    let Some(depth) = depth_if_deep(bytes) else {
        return decode();
    };
    let (mut decode, mut decoded) = (Some(decode), None);
    on_large_stack(depth, &mut || {
        decoded = decode.take().map(|decode| decode());
    });
    decoded.expect("the thread has called the function")
}

/// Returns the depth of a value that needs a large stack.
fn depth_if_deep(bytes: &[u8]) -> Option<usize> {
    // Counting the bytes that could begin a list or a map is much faster than measuring, and nearly always enough.
    if openings(bytes) < SHALLOW {
        return None;
    }
    Some(depth_of(bytes)).filter(|depth| *depth > SHALLOW)
}

/// Returns the depth of a value in either encoding.
pub(super) fn depth_of(bytes: &[u8]) -> usize {
    Nesting::default().depth(bytes.strip_prefix(&[READABLE]).unwrap_or(bytes))
}

/// Counts the bytes that could begin a list or a map.
fn openings(bytes: &[u8]) -> usize {
    let opens = |byte: &u8| u8::from(matches!(byte, 0x80..=0x9f | 0xdc..=0xdf));
    // With a sum that fits in a byte, the processor adds 16 bytes in one step.
    let sums = bytes
        .chunks(224)
        .map(|chunk| chunk.iter().map(opens).sum::<u8>());
    sums.map(usize::from).sum()
}

fn on_large_stack(depth: usize, decode: &mut (dyn FnMut() + Send)) {
    thread::scope(|scope| {
        let builder = proposer::internal::threads::builder("deep-decode");
        let builder = builder.stack_size(depth.max(DEPTH_MAX) * STACK_PER_LEVEL);
        let thread = builder.spawn_scoped(scope, || {
            DEPTH_ALLOWED.set(depth.min(READ_DEPTH_MAX));
            decode();
        });
        let thread = thread.expect("a deeply nested value needs a thread to decode it");
        thread.join().unwrap_or_else(|panic| resume_unwind(panic));
    });
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// If a size were wrong, the measurement would take the content of a value for lists, or miss the lists at the end.
    #[test]
    fn every_kind_of_value_is_skipped_whole_even_if_it_arrives_in_pieces() {
        const LIST: u8 = 0x91;
        let unsigned = (LIST, 0x9191_u16, 0x9191_9191_u32, u64::MAX / 255 * 0x91);
        let signed = (-1, -111, -28_271, i32::MIN + 0x91, i64::MIN + 0x91);
        let others = (1.1_f32, 1.1_f64, u128::MAX / 255 * 0x91, (), true);
        let texts = [1, 20, 200, 40_000].map(|len| "\u{91}".repeat(len));
        let lists = [0, 20, 70_000].map(|len| vec![LIST; len]);
        let maps = [1, 20, 70_000].map(|len| (0..len).zip(0..).collect::<BTreeMap<u32, u32>>());
        let value = (unsigned, signed, others, texts, lists, maps, [[[[0]]]]);
        let bytes = rmp_serde::to_vec_named(&value).unwrap();
        assert_eq!(Nesting::default().depth(&bytes), 5);
        let mut nesting = Nesting::default();
        let depths = (0..=bytes.len()).map(|len| nesting.depth(&bytes[..len]));
        assert_eq!(depths.max(), Some(5));
    }
}
