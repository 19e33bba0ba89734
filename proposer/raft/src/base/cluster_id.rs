//! The ID of a cluster.

use std::fmt;
use std::str::FromStr;

/// The number of digits in the text of an ID.
const DIGITS: usize = 16;

/// The random ID that a cluster gets when it is bootstrapped or forced. Members of different clusters ignore each other.
///
/// As text, it has 16 hexadecimal digits. [`Raft::cluster_id`](crate::Raft::cluster_id) returns it, and needs no quorum.
///
/// ```
/// let id: proposer_raft::ClusterId = "03f9c2d87be1a465".parse()?;
/// assert_eq!(id.to_string(), "03f9c2d87be1a465");
/// assert!("03f9c2d8".parse::<proposer_raft::ClusterId>().is_err());
/// # Ok::<(), proposer_raft::ParseClusterIdError>(())
/// ```
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct ClusterId(pub(crate) u64);

/// A text is not a [`ClusterId`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the ID of a cluster has {DIGITS} hexadecimal digits; a member logs it at its start")]
#[non_exhaustive]
pub struct ParseClusterIdError;

impl ClusterId {
    #[doc(hidden)]
    #[must_use]
    pub const fn new(number: u64) -> Self {
        Self(number)
    }

    /// Returns the ID that a member has while it forces a new cluster from this one. The ID of a cluster is odd, so the two differ.
    pub(crate) const fn while_ending(self) -> Self {
        Self(self.0 & !1)
    }

    /// Undoes [`while_ending`](Self::while_ending).
    pub(crate) const fn before_ending(self) -> Self {
        Self(self.0 | 1)
    }

    pub(crate) const fn is_ending(self) -> bool {
        self.0 & 1 == 0
    }
}

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:0DIGITS$x}", self.0)
    }
}

impl fmt::Debug for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ClusterId({self})")
    }
}

impl FromStr for ClusterId {
    type Err = ParseClusterIdError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let is_complete = text.len() == DIGITS && !text.starts_with('+');
        let number = u64::from_str_radix(text, 16).ok().filter(|_| is_complete);
        number.map(Self).ok_or(ParseClusterIdError)
    }
}
