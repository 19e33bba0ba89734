//! Builds the errors of an import.

use std::fmt::Display;
use std::io;
use std::path::Path;

use crate::program::error::RunError;

pub(super) fn refused(why: impl Display) -> RunError {
    RunError::Import(why.to_string())
}

pub(super) fn cannot<'a>(what: &'a str, path: &'a Path) -> impl Fn(io::Error) -> RunError + 'a {
    move |error| refused(format!("cannot {what} {}: {error}", path.display()))
}
