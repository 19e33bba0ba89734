//! The errors of pagination, and pages that are all read at the same version.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use proposer::{Epoch, Version};

use crate::object::error::NO_STATE;

/// One page of a query's result.
#[derive(Debug)]
pub struct Page<O> {
    /// The objects, in the query's order.
    pub objects: Vec<Arc<O>>,
    /// Token for the next page; `None` on the last one.
    pub next: Option<PageToken>,
}

/// Identifies the start of a page: a position in the result of one query at one version.
///
/// Treat it as opaque. Clients can store its text form: [`FromStr`] parses what [`ToString`] returns. A token is only
/// valid for the query that it came from; with another query, the page starts at an arbitrary position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PageToken {
    pub(crate) epoch: Epoch,
    pub(crate) version: Version,
    /// Number of objects on the previous pages. They count towards the query's limit.
    pub(crate) objects_before: usize,
    pub(crate) scan: usize,
    pub(crate) key: Vec<u8>,
    /// The [hash of the order](crate::view::page_start). The text leaves it out if it is 0.
    pub(crate) order: u32,
}

/// Why a page cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum PageError {
    /// The token belongs to another version or history than the snapshot.
    #[error(
        "the page token is of version {token}, this snapshot has version {snapshot}; read from the first page again"
    )]
    OtherVersion {
        /// The version of the first page.
        token: Version,
        /// The version of the snapshot.
        snapshot: Version,
    },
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

impl PageToken {
    /// Returns the version at which all pages of the result are read.
    #[must_use]
    pub const fn version(&self) -> Version {
        self.version
    }
}

impl fmt::Display for PageToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:x}-{:x}-{:x}-{:x}-",
            self.epoch.get(),
            self.version.get(),
            self.objects_before,
            self.scan
        )?;
        self.key
            .iter()
            .try_for_each(|byte| write!(f, "{byte:02x}"))?;
        match self.order {
            0 => Ok(()),
            order => write!(f, ".{order:x}"),
        }
    }
}

impl FromStr for PageToken {
    type Err = PageError;

    fn from_str(text: &str) -> Result<Self, PageError> {
        let number = |part: &str| u64::from_str_radix(part, 16).ok();
        let parse = || {
            let [epoch, version, objects_before, scan, key] =
                text.split('-').collect::<Vec<_>>().try_into().ok()?;
            let (key, order) = key.split_once('.').unwrap_or((key, "0"));
            let byte = |pair: &[u8]| u8::from_str_radix(std::str::from_utf8(pair).ok()?, 16).ok();
            if key.len() % 2 == 1 {
                return None;
            }
            Some(Self {
                epoch: Epoch::new(number(epoch)?),
                version: Version::new(number(version)?),
                objects_before: usize::try_from(number(objects_before)?).ok()?,
                scan: usize::try_from(number(scan)?).ok()?,
                key: key.as_bytes().chunks(2).map(byte).collect::<Option<_>>()?,
                order: u32::try_from(number(order)?).ok()?,
            })
        };
        // Reject other spellings of the same numbers: no token was ever issued that way.
        let own = parse().filter(|token| token.to_string() == text);
        own.ok_or_else(|| PageError::malformed(text))
    }
}
