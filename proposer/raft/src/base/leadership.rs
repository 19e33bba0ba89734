//! Who leads the cluster, according to one member.

use proposer::Peer;

/// Who leads the cluster, according to one member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Leadership {
    /// The member has not started yet, or does not know.
    #[default]
    Unknown,
    /// The member leads, and accepts proposals.
    Leads,
    /// Another member leads, or none is known to. A leader that no majority answers reports `None`.
    Follows(Option<Peer>),
    /// The member has stopped or failed, or was removed.
    Ended,
}
