//! Lists the parts of an encoded object, without the fields that are nil. It uses no recursion, because the object may be deep.

use store_core::messagepack::readable::MARK;
use store_core::offline::messagepack_head;

use super::{Part, Step};

const NIL: u8 = 0xc0;

/// An open map or list.
struct Open {
    /// The part whose value it is.
    part: Option<usize>,
    is_map: bool,
    /// The number of its entries or items that are still to come.
    left: usize,
    /// The number of those that have begun.
    begun: usize,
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
        at += size;
        if let Some(values) = values {
            let is_map = matches!(marker, 0x80..=0x8f | 0xde | 0xdf);
            open.push(Open {
                part,
                is_map,
                left: if is_map { values / 2 } else { values },
                begun: 0,
            });
        }
        while let Some(closed) = open.pop_if(|it| it.left == 0) {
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
