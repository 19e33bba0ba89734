//! How the log names a manager: by an ID and an address, which both follow from its node.

use proposer_raft::MemberId;
use ring::digest::{SHA256, digest};

/// Returns the ID in the log of a manager. A manager that was removed and comes back is a new node, so the ID is never reused.
pub fn member_id(node: &str) -> MemberId {
    let digest = digest(&SHA256, node.as_bytes());
    let (first, _) = digest
        .as_ref()
        .split_first_chunk()
        .expect("eight bytes because the digest has 32");
    MemberId::new((u64::from_be_bytes(*first) >> 1).max(1))
}

/// Returns how the log names the address of a manager: `HOST:PORT (node ID)`. So a member knows whose certificate to expect, even before
/// it has read the store, and errors name the node.
pub fn full_address(node: &str, address: &str) -> String {
    format!("{address} (node {node})")
}

/// Returns the node and the `HOST:PORT` of a full address. Also reads `NODE@HOST:PORT`, which older clusters have stored.
pub fn parts(full: &str) -> (&str, &str) {
    let parts = full
        .strip_suffix(')')
        .and_then(|full| full.split_once(" (node "));
    let parts = parts.map(|(address, node)| (node, address));
    parts.or_else(|| full.split_once('@')).unwrap_or(("", full))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_have_ids_that_follow_from_their_nodes() {
        // The first 63 bits of the SHA-256 of "abc", which is in RFC 6234.
        assert_eq!(member_id("abc").get(), 0xba78_16bf_8f01_cfea >> 1);
        assert_eq!(parts(&full_address("n1", "[::1]:9")), ("n1", "[::1]:9"));
    }
}
