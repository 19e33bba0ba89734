//! A change of the members that any member may ask for. It names the goal instead of the steps, so it can be repeated.

use proposer::{MemberId, RequestError};

/// Maximum length of an address in bytes. A name in the DNS has at most 253.
const ADDRESS_BYTES_MAX: usize = 1_024;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MemberChange {
    /// The member that is to have a vote, with its address.
    pub(crate) add: Option<(MemberId, String)>,
    /// The member that is to leave.
    pub(crate) remove: Option<MemberId>,
}

impl MemberChange {
    /// Refuses a change that is wrong in any cluster.
    pub(crate) fn check(&self) -> Result<(), RequestError> {
        let what = match &self.add {
            Some((new, _)) if self.remove == Some(*new) => {
                format!(
                    "member {new} cannot replace itself; give the new member an ID that was never used"
                )
            }
            Some((new, address)) if !(1..=ADDRESS_BYTES_MAX).contains(&address.len()) => {
                format!("the address of member {new} must have 1 to {ADDRESS_BYTES_MAX} bytes")
            }
            _ => return Ok(()),
        };
        Err(RequestError::Invalid(what))
    }
}
