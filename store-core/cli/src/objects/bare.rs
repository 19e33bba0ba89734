//! An object as `get` and `list` print it, and as `put` reads it: the `object` of an export's line, which carries that line's other members
//! itself. Their names begin with `$`, and most objects need none.

use std::fmt::Write as _;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use store_core::Object;
use store_core::internal::offline;

use crate::Result;
use crate::format::{GUARD, Line};
use crate::json::{Derived, Encoded, Form as _, Numbers};
use crate::lines::{read_object, write_exact};
use crate::mistake::{located, located_in};
use crate::terminal::printable_json;
use crate::values::Value;

const EDITED_DEBUG: &str = "`$debug` only shows an object that JSON cannot represent; to replace that object, write all its fields as JSON, \
    with the version that it has";

#[derive(Default, Deserialize)]
struct Members<'a> {
    #[serde(rename = "$guard", borrow)]
    guard: Option<&'a RawValue>,
    #[serde(rename = "$float_guard")]
    float_guard: Option<&'a RawValue>,
    /// The encoding of an object that JSON cannot represent.
    #[serde(rename = "$base64")]
    base64: Option<&'a RawValue>,
    /// That object for people.
    #[serde(rename = "$debug")]
    debug: Option<&'a RawValue>,
}

impl<'a> Members<'a> {
    /// Finds none in a text that is no JSON object.
    fn of(text: &'a str) -> serde_json::Result<Self> {
        if text.trim_start().starts_with('{') {
            serde_json::from_str(text)
        } else {
            Ok(Self::default())
        }
    }

    fn all(&self) -> impl Iterator<Item = &'a RawValue> {
        [self.guard, self.float_guard, self.base64, self.debug]
            .into_iter()
            .flatten()
    }
}

/// Returns an object, on one line unless it `is_pretty`.
pub(super) fn write<O: Object + Serialize + DeserializeOwned>(
    object: &O,
    is_pretty: bool,
) -> Result<String> {
    let (mut text, members) = match exact(object) {
        Some((_, guards)) if is_pretty => (serde_json::to_string_pretty(object)?, guards),
        Some(exact) => exact,
        None => {
            let (mut base64, debug) = (Vec::new(), serde_json::to_string(&format!("{object:?}"))?);
            Encoded::write(object, &mut base64, &mut Numbers::default())?;
            (
                "{}".to_owned(),
                vec![("debug", debug), ("base64", String::from_utf8(base64)?)],
            )
        }
    };
    let (indent, space, end) = if is_pretty {
        ("\n  ", " ", "\n")
    } else {
        ("", "", "")
    };
    for (name, value) in members {
        text.truncate(text[..text.len() - 1].trim_end().len());
        let comma = if text == "{" { "" } else { "," };
        write!(text, r#"{comma}{indent}"${name}":{space}{value}{end}}}"#)?;
    }
    Ok(printable_json(&text).into_owned())
}

/// Returns the JSON of an object and its guards, if that form is read as the same object.
pub(super) fn exact<O: Object + Serialize + DeserializeOwned>(
    object: &O,
) -> Option<(String, Vec<(&'static str, String)>)> {
    let (mut encoding, mut json) = (Vec::new(), Vec::new());
    offline::renew(object, &mut encoding).ok()?;
    let guards = write_exact::<O, Derived>(object, &encoding, &mut json).ok()?;
    let json = String::from_utf8(json).ok()?;
    // A flattened map may have a key with the name of a guard.
    let has_own = json.contains("\"$") && Members::of(&json).ok()?.all().next().is_some();
    (!has_own && json.starts_with('{')).then_some((json, guards))
}

/// Reads such an object, or a whole line of an export. Also returns its JSON without the guards, if it has any.
pub(super) fn read<O: Object + Serialize + DeserializeOwned>(
    text: &str,
    payload_bytes_max: usize,
) -> Result<(O, Option<String>)> {
    let file = |text: String| Value {
        line: 1,
        text: text.into_bytes(),
    };
    let whole = file(text.to_owned());
    if let Ok(line) = serde_json::from_slice::<Line<'_>>(&whole.text)
        && (line.object.is_some() || line.base64.is_some())
    {
        if line.table != O::TABLE {
            return Err(format!(
                "this is a line of table `{}`",
                offline::excerpt(&line.table)
            )
            .into());
        }
        let read = read_object::<O, Derived>(&line, payload_bytes_max);
        let (object, _) = read.map_err(|error| located_in(&whole, &line, &*error))?;
        return Ok((object, line.object.map(|it| it.get().to_owned())));
    }
    let members = Members::of(text).map_err(|error| located(&whole, 0, &error))?;
    let rest = file(without(text, &members));
    let object: &RawValue =
        serde_json::from_slice(&rest.text).map_err(|error| located(&rest, 0, &error))?;
    let has_fields = members.base64.is_none() || object.get().contains('"');
    let line = Line {
        table: O::TABLE.into(),
        object: has_fields.then_some(object),
        base64: members.base64,
        object_hash: None,
        hash: None,
        guard: members.guard.map(|it| it.get().parse().unwrap_or_default()),
        float_guard: members
            .float_guard
            .map(|it| it.get().parse().unwrap_or_else(|_| 0.into())),
    };
    let (read, _) =
        read_object::<O, Derived>(&line, payload_bytes_max).map_err(|error| match line.object {
            Some(_) => located_in(&rest, &line, &*error),
            None => offline::excerpt(&error.to_string()),
        })?;
    if let Some(debug) = members.debug
        && serde_json::from_str::<String>(debug.get()).ok() != Some(format!("{read:?}"))
    {
        return Err(EDITED_DEBUG.into());
    }
    if line.object.is_some() && line.guard.is_none() {
        refuse_rounded(&read)?;
    }
    Ok((read, line.object.map(|it| it.get().to_owned())))
}

/// Replaces each such member and one comma by spaces, so that an error still has its line and its column.
fn without(text: &str, members: &Members<'_>) -> String {
    let mut rest = text.as_bytes().to_vec();
    for value in members.all() {
        let start = value.get().as_ptr().addr() - text.as_ptr().addr();
        let name = text[..start]
            .rmatch_indices('"')
            .nth(1)
            .map_or(start, |it| it.0);
        let mut member = name..start + value.get().len();
        let is_mark = |byte: &u8| !byte.is_ascii_whitespace();
        let before = rest[..member.start].iter().rposition(is_mark);
        let after = rest[member.end..]
            .iter()
            .position(is_mark)
            .map(|at| member.end + at);
        if let Some(comma) = [before, after]
            .into_iter()
            .flatten()
            .find(|at| rest[*at] == b',')
        {
            member = member.start.min(comma)..member.end.max(comma + 1);
        }
        rest[member]
            .iter_mut()
            .filter(|byte| **byte != b'\n')
            .for_each(|byte| *byte = b' ');
    }
    String::from_utf8_lossy_owned(rest)
}

/// A filter such as `.object` leaves the guard of a line behind. A rounded integer then still shows by its digits.
fn refuse_rounded<O: Serialize + DeserializeOwned>(object: &O) -> Result {
    let mut numbers = Numbers {
        finds_rounded: true,
        ..Numbers::default()
    };
    Derived::write(object, &mut Vec::new(), &mut numbers)?;
    numbers.like_rounded.map_or(Ok(()), |number| {
        let advice = format!(r#"if it is right, add the member `"$guard": {GUARD}` to the object"#);
        Err(format!("a tool such as jq 1.6 may have rounded the number {number}; {advice}").into())
    })
}
