//! The errors of pagination.

use crate::object::error::NO_STATE;

/// Why a page cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum PageError {
    /// The text is not a page token.
    #[error("{0:?} is not a page token")]
    Malformed(String),
    /// The token comes from another query, table, direction or method.
    #[error(
        "the page token belongs to another query; repeat the query of the first page, or start again without a token"
    )]
    OtherQuery,
    /// The token comes from a release of the program that may order the objects differently: the table has another format, a key has
    /// other variants, fields or directions, or the index has other fields.
    #[error(
        "the page token comes from another release of the server, which orders the objects differently; start again without a token"
    )]
    OtherRelease,
    /// This member [has no state](crate::Snapshot::has_state). The client can retry, here or on another member.
    #[error("{NO_STATE}")]
    NoState,
    /// The query scans several keys of an index, so a write can move an object to another page. This is a mistake of the program, not of
    /// its client.
    #[error(
        "`page_after` cannot return each object once, because the query scans several keys of the index `{index}`; begin the query with \
         `eq`, or use `page_by_index`"
    )]
    IndexOrder {
        /// The index.
        index: &'static str,
    },
}

impl PageError {
    /// Quotes only the beginning of the text, which comes from a client.
    pub(super) fn malformed(text: &str) -> Self {
        Self::Malformed(text.chars().take(80).collect())
    }
}
