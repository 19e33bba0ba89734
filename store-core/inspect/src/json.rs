//! The JSON of the program's values. `serde_json` writes an infinite number or a NaN as `null`; these functions fail instead.

use serde::Serialize;
use serde_json::{Result, Value};
use store_service::internal::check_finite;

pub(crate) fn to_string(value: &(impl Serialize + ?Sized)) -> Result<String> {
    let json = serde_json::to_string(value)?;
    // A text without `null` has lost no number, so most values need no second pass.
    if json.contains("null") {
        check_finite::<serde_json::Error>(value)?;
    }
    Ok(json)
}

pub(crate) fn to_value(value: &(impl Serialize + ?Sized)) -> Result<Value> {
    check_finite::<serde_json::Error>(value)?;
    serde_json::to_value(value)
}

/// Converts a value. An error takes its place, so that one object cannot hide a table.
pub(crate) fn to_value_or_error(value: &(impl Serialize + ?Sized)) -> Value {
    to_value(value).unwrap_or_else(|error| format!("cannot be shown as JSON: {error}").into())
}
