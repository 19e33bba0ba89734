//! How a command ends, and how stored text reaches a terminal.

use std::borrow::Cow;
use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::process;

use store_core::internal::offline::is_unprintable;

use crate::Result;

/// Ends the process: with status 0, or with a message and status 1.
pub(crate) fn exit_with(result: Result) -> ! {
    process::exit(report(result))
}

/// Prints the message of a failure. Returns the exit status.
pub(crate) fn report(result: Result) -> i32 {
    let Err(error) = result else { return 0 };
    // A reader such as `head` has seen enough.
    if error.downcast_ref().map(io::Error::kind) != Some(io::ErrorKind::BrokenPipe) {
        _ = writeln!(io::stderr(), "error: {}", printable(&error.to_string()));
    }
    1
}

/// Replaces the characters that would control a terminal.
pub(crate) fn printable(text: &str) -> String {
    text.replace(|it| is_unprintable(it) && it != '\n', "\u{fffd}")
}

/// Returns the same JSON, with an escape for each such character. `serde_json` escapes only those below a space.
pub(crate) fn printable_json(json: &str) -> Cow<'_, str> {
    const DELETE: u8 = 0x7f;
    let is_raw = |it| is_unprintable(it) && it > ' ';
    if json.bytes().max() < Some(DELETE) || !json.contains(is_raw) {
        return json.into();
    }
    let mut text = String::with_capacity(json.len());
    for it in json.chars() {
        if is_raw(it) {
            _ = write!(text, "\\u{:04x}", u32::from(it));
        } else {
            text.push(it);
        }
    }
    text.into()
}
