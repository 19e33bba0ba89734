//! Lists and replaces the parts of an encoded object, without the fields that are nil. It uses no recursion, because the object may be deep.

use store_core::__private::messagepack::readable::MARK;
use store_core::internal::offline::{messagepack_head, stowed_header};

use super::{Part, Step};

const NIL: u8 = 0xc0;
/// Begins an extension whose length has four bytes. The type follows the length.
const EXTENSION_32: u8 = 0xc9;

/// An open map, list or stowed value.
struct Open {
    /// The part whose value it is.
    part: Option<usize>,
    is_map: bool,
    /// The number of its entries or items that are still to come.
    left: usize,
    /// The number of those that have begun.
    begun: usize,
    /// The end of a stowed value.
    end: Option<usize>,
}

/// Returns nothing for bytes that are cut off.
pub(super) fn parts(bytes: &[u8]) -> Vec<Part<'_>> {
    read(bytes).unwrap_or_default()
}

fn read(bytes: &[u8]) -> Option<Vec<Part<'_>>> {
    let (mut parts, mut open) = (Vec::<Part<'_>>::new(), Vec::<Open>::new());
    let mut at = usize::from(bytes.starts_with(&[MARK]));
    loop {
        let place = open.last_mut().map(|within| {
            (within.left, within.begun) = (within.left - 1, within.begun + 1);
            (within.part, within.is_map, within.begun - 1)
        });
        let step = match place {
            Some((_, true, _)) => Some(take_key(bytes, &mut at)?),
            _ => None,
        };
        let (marker, (size, values)) = (*bytes.get(at)?, messagepack_head(&bytes[at..])?);
        let mut part = None;
        if let Some((parent, _, item)) = place
            && let Some(step) = step.or(values.map(|_| Step::Item(item)))
            && marker != NIL
        {
            part = Some(parts.len());
            let value = at..at + size;
            parts.push(Part {
                parent,
                step,
                value,
            });
        }
        let (header, end) = (stowed_header(&bytes[at..]), at + size);
        at = header.map_or(end, |header| at + header);
        if let Some(values) = header.map_or(values, |_| Some(1)) {
            at += usize::from(header.is_some() && bytes.get(at) == Some(&MARK));
            let is_map = matches!(marker, 0x80..=0x8f | 0xde | 0xdf);
            open.push(Open {
                part,
                is_map,
                left: if is_map { values / 2 } else { values },
                begun: 0,
                end: header.map(|_| end),
            });
        }
        while let Some(closed) = open.pop_if(|it| it.left == 0) {
            // The content of a stowed value was never checked, so it may not fill its extension, or overrun it.
            at = Some(closed.end.unwrap_or(at)).filter(|end| *end >= at)?;
            if let Some(part) = closed.part {
                parts[part].value.end = at;
            }
        }
        if open.is_empty() {
            return (at <= bytes.len()).then_some(parts);
        }
    }
}

/// Reads the key of a map, which may be any value.
fn take_key<'a>(bytes: &'a [u8], at: &mut usize) -> Option<Step<'a>> {
    let (start, mut left) = (*at, 1_usize);
    while left > 0 {
        let (size, values) = messagepack_head(bytes.get(*at..)?)?;
        (*at, left) = (*at + size, left - 1 + values.unwrap_or(0));
    }
    Some(match bytes.get(start..*at)? {
        [0xa0..=0xbf, text @ ..]
        | [0xd9, _, text @ ..]
        | [0xda, _, _, text @ ..]
        | [0xdb, _, _, _, _, text @ ..] => Step::Name(text),
        other => Step::Key(other),
    })
}

/// Returns the bytes with another value in each of the chosen parts. That changes the length of the stowed values around them.
pub(super) fn with_other_values(bytes: &[u8], parts: &[Part<'_>], chosen: &[usize]) -> Vec<u8> {
    let mut copy = Rewriter {
        from: bytes,
        at: 0,
        out: Vec::with_capacity(bytes.len()),
        open: Vec::new(),
    };
    for (at, Part { value, .. }) in parts.iter().enumerate() {
        if chosen.binary_search(&at).is_ok() {
            copy.advance_to(value.start);
            copy.out.extend(b"\xa2\0?");
            copy.at = value.end;
        } else if value.start >= copy.at
            && let Some(header) = stowed_header(&bytes[value.clone()])
        {
            copy.advance_to(value.start);
            copy.at += header;
            copy.out
                .extend([EXTENSION_32, 0, 0, 0, 0, bytes[copy.at - 1]]);
            copy.open.push((copy.out.len(), value.end));
        }
    }
    copy.advance_to(bytes.len());
    copy.out
}

struct Rewriter<'a> {
    from: &'a [u8],
    /// The offset of the next byte to copy.
    at: usize,
    out: Vec<u8>,
    /// For each open stowed value: where its content begins in `out`, and where it ends in `from`.
    open: Vec<(usize, usize)>,
}

impl Rewriter<'_> {
    /// Copies the bytes before an offset, and writes the length of each stowed value that ends there or earlier.
    fn advance_to(&mut self, offset: usize) {
        while let Some((start, end)) = self.open.pop_if(|(_, end)| *end <= offset) {
            self.out.extend(&self.from[self.at..end]);
            self.at = end;
            let len = u32::try_from(self.out.len() - start).unwrap_or(u32::MAX);
            self.out[start - 5..start - 1].copy_from_slice(&len.to_be_bytes());
        }
        self.out.extend(&self.from[self.at..offset]);
        self.at = offset;
    }
}
