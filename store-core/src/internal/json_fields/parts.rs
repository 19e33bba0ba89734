//! Lists and replaces the parts of a valid JSON text. It only follows the punctuation.

use super::{Mistake, Part, Step};

/// As many levels as `serde_json` reads. It skips an unknown field of any depth.
const DEPTH_MAX: usize = 128;

/// An open object or list.
struct Open {
    /// The part whose value it is.
    part: Option<usize>,
    /// The number of commas so far, if it is a list.
    items: Option<usize>,
    /// Its current part.
    current: Option<usize>,
}

/// Returns the first `max` parts. If the text is cut off within a part, that part has an empty value.
pub(super) fn of(text: &[u8], max: usize) -> Result<Vec<Part<'_>>, Mistake> {
    let (mut parts, mut open) = (Vec::<Part<'_>>::new(), Vec::<Open>::new());
    let (mut string, mut bytes) = (&text[..0], text.iter().enumerate());
    while let Some((at, byte)) = bytes.next() {
        let mut begin = |within: &mut Open, step, start| {
            if parts.len() < max {
                within.current = Some(parts.len());
                parts.push(Part {
                    parent: within.part,
                    step,
                    value: start..start,
                });
            }
        };
        match (byte, open.last_mut()) {
            (b'"', _) => {
                while let Some((end, byte)) = bytes.next() {
                    string = &text[at + 1..end];
                    match byte {
                        b'\\' => _ = bytes.next(),
                        b'"' => break,
                        _ => {}
                    }
                }
            }
            (b':', Some(within)) => begin(within, Step::Name(string), at + 1),
            (b'{' | b'[', within) => {
                let part = within.and_then(|within| {
                    if let Some(item) = within.items {
                        begin(within, Step::Item(item), at);
                    }
                    within.current
                });
                open.push(Open {
                    part,
                    items: (*byte == b'[').then_some(0),
                    current: None,
                });
                if open.len() > DEPTH_MAX {
                    return Err(Mistake::TooDeep);
                }
            }
            (b',' | b'}' | b']', Some(within)) => {
                if let Some(current) = within.current.take() {
                    parts[current].value.end = at;
                }
                within.items = within.items.map(|items| items + 1);
                open.pop_if(|_| *byte != b',');
            }
            _ => {}
        }
    }
    Ok(parts)
}

/// Returns the text with another value in each of the chosen parts, which must ascend and not overlap.
pub(super) fn with_value(
    text: &[u8],
    parts: &[Part<'_>],
    chosen: &[usize],
    other: &[u8],
) -> Vec<u8> {
    let mut changed = Vec::with_capacity(text.len() + chosen.len() * other.len());
    let mut end = 0;
    for value in chosen.iter().map(|at| &parts[*at].value) {
        changed.extend(&text[end..value.start]);
        changed.extend(other);
        end = value.end;
    }
    changed.extend(&text[end..]);
    changed
}
