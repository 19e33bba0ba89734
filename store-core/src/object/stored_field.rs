//! Shows one field of a `MessagePack` object that its own type cannot decode. It uses no recursion, because the object may be too deep.

use std::fmt::Write as _;

use rmp_serde::from_slice;

use crate::object::nesting::{READABLE, head};

/// A message shows at most this many characters of a value.
const CHARS_MAX: usize = 200;

/// Returns the value of a top-level field as text. The parts of a compound value are separated by commas.
pub(super) fn show(object: &[u8], name: &str) -> Option<String> {
    let object = object.strip_prefix(&[READABLE]).unwrap_or(object);
    let mut rest = object.get(head(object)?.0..)?;
    loop {
        let (field, value) = (take_value(&mut rest)?, take_value(&mut rest)?);
        if from_slice::<&str>(field.first()?).ok()? == name {
            let parts: Vec<_> = value.into_iter().map(show_scalar).collect();
            return Some(parts.join(", ").chars().take(CHARS_MAX).collect());
        }
    }
}

/// Removes the first value from the bytes, and returns the scalars in it.
fn take_value<'a>(bytes: &mut &'a [u8]) -> Option<Vec<&'a [u8]>> {
    let (mut scalars, mut left) = (Vec::new(), 1_usize);
    while left > 0 {
        let (size, within) = head(bytes)?;
        let taken = bytes.split_off(..size)?;
        scalars.extend(within.is_none().then_some(taken));
        left = (left - 1).saturating_add(within.unwrap_or(0));
    }
    Some(scalars)
}

fn show_scalar(bytes: &[u8]) -> String {
    let text = from_slice::<&str>(bytes).map(|text| text.escape_debug().to_string());
    text.or_else(|_| from_slice::<u64>(bytes).map(|number| number.to_string()))
        .or_else(|_| from_slice::<i64>(bytes).map(|number| number.to_string()))
        .unwrap_or_else(|_| {
            let content: &[u8] = from_slice(bytes).unwrap_or(bytes);
            content.iter().fold("0x".to_owned(), |mut text, byte| {
                _ = write!(text, "{byte:02x}");
                text
            })
        })
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;

    #[test]
    fn a_field_is_found_behind_nested_values_unless_it_is_cut_off() {
        #[derive(serde::Serialize)]
        struct Row {
            lists: [Vec<&'static str>; 2],
            id: (&'static str, u64, i8, u128),
        }
        let row = Row {
            lists: [vec![], vec!["id", "other"]],
            id: ("a\n", u64::MAX, -1, 255),
        };
        let bytes = rmp_serde::to_vec_named(&row).unwrap();
        assert_eq!(
            show(&bytes, "id").unwrap(),
            format!("a\\n, {}, -1, 0x{:032x}", u64::MAX, 255)
        );
        assert_eq!(show(&bytes, "name"), None);
        assert!((0..bytes.len()).all(|len| show(&bytes[..len], "id").is_none()));
    }
}
