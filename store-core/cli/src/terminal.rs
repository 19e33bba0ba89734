//! How a command ends, and how stored text reaches a terminal.

use std::io::{self, Write as _};
use std::process;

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
    text.replace(|it: char| it.is_control() && it != '\n', "\u{fffd}")
}
