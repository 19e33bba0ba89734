//! The errors of openraft, for users.

use std::error::Error;
use std::{io, iter};

use openraft::errors::ErrorSource;

/// An error of the storage or the network, as openraft keeps it. Its own type would add the name of the error's type to the text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub(crate) struct ErrorText(Box<str>);

impl ErrorSource for ErrorText {
    fn from_error<E: Error + 'static>(error: &E) -> Self {
        Self::from_string(error)
    }

    fn from_string(text: impl ToString) -> Self {
        Self(text.to_string().into())
    }
}

/// Returns the first cause of an error of openraft. Its own text buries an error of the storage in the debug output of its types.
pub(crate) fn cause(error: impl Error) -> io::Error {
    let first = iter::successors(error.source(), |&cause| cause.source()).last();
    io::Error::other(first.map_or_else(|| error.to_string(), ToString::to_string))
}
