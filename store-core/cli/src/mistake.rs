//! Says where in the file a mistake is: its line, and for an error of `serde_json` also its field and its column.

use std::error::Error;

use serde_json::value::RawValue;
use store_core::internal::json_fields::field_at;
use store_core::internal::offline::excerpt;

use crate::format::Line;
use crate::values::Value;

/// Describes an error in the object of a line, which borrows from `value`.
pub(crate) fn located_in(value: &Value, line: &Line<'_>, error: &(dyn Error + 'static)) -> String {
    let offset = |json: &RawValue| json.get().as_ptr().addr() - value.text.as_ptr().addr();
    located(value, line.object.or(line.base64).map_or(0, offset), error)
}

/// Describes an error in the JSON that begins at the byte `start` of a value.
pub(crate) fn located(value: &Value, start: usize, error: &(dyn Error + 'static)) -> String {
    let text = error.to_string();
    let line_of = |before: &[u8]| value.line + before.split(|byte| *byte == b'\n').count() - 1;
    let json = error.downcast_ref::<serde_json::Error>();
    let Some(json) = json.filter(|it| it.line() > 0) else {
        return format!("line {}: {}", line_of(&value.text[..start]), excerpt(&text));
    };
    // serde_json has no text without its own position, which would mislead here.
    let position = format!(" at line {} column {}", json.line(), json.column());
    let text = excerpt(text.trim_end_matches(&position));

    let lines = value.text[start..].split_inclusive(|byte| *byte == b'\n');
    let skipped: usize = lines.take(json.line() - 1).map(<[u8]>::len).sum();
    let before = &value.text[..value.text.len().min(start + skipped + json.column())];
    // An editor counts characters, and UTF-8 continues a character with the bytes `10xxxxxx`.
    let of_line = before.iter().rev().take_while(|byte| **byte != b'\n');
    let column = of_line.filter(|byte| **byte >> 6 != 0b10).count().max(1);
    let field = field_at(before).map(|path| format!("field `{}`, ", excerpt(&path)));
    let field = field.unwrap_or_default();
    format!("line {}: {text} ({field}column {column})", line_of(before))
}
