//! The messages, clients and servers of `statehouse.v1`: what Statehouse adds to SwarmKit's API.

use std::fmt;

#[rustfmt::skip]
#[expect(missing_docs, reason = "generated; documented in the .proto files")]
#[allow(clippy::all, clippy::pedantic, reason = "generated")]
#[path = "generated/statehouse.rs"]
mod generated;

pub use generated::*;

/// Header of a response with a version: the one after which a watch begins, or between managers, the one that the leader has committed.
pub const VERSION_HEADER: &str = "statehouse-version";

/// Header of the response to `Status`, once for each member whose disk hangs. Its value is the member's `id`.
pub const FLUSH_OVERDUE_HEADER: &str = "statehouse-flush-overdue";

/// Header of the response to `Status`, once for each member that has no vote. Its value is the member's `id`.
pub const NON_VOTER_HEADER: &str = "statehouse-non-voter";

/// Header of the response to `Status` while the state of that manager exceeds its quota. Its value is a warning for the operator.
#[doc(hidden)]
pub const QUOTA_HEADER: &str = "statehouse-over-quota";

/// Header of the response to `Status`, once for each problem that no field and no other header shows. Its value is a line of UTF-8 for the
/// operator, which names the member. In the response to `Digest`, a member tells its own problems, without its name.
pub const PROBLEM_HEADER: &str = "statehouse-problem-bin";

/// Returns the lines in the [`PROBLEM_HEADER`] of a response.
#[must_use]
pub fn problems(headers: &tonic::metadata::MetadataMap) -> Vec<String> {
    let values = headers.get_all_bin(PROBLEM_HEADER).into_iter();
    let lines = values.filter_map(|value| value.to_bytes().ok());
    lines
        .map(|line| String::from_utf8_lossy(&line).into_owned())
        .collect()
}

/// Header of `Store.Restore` and `Backup.Check`. In a request, with any value, it asks what the restore stops. The response then has it
/// with one line of UTF-8 for each warning, and up to 1 MiB. It is empty if there are no warnings.
pub const WARNINGS_HEADER: &str = "statehouse-warnings-bin";

/// Header of `Control.GetNetwork`. In a request, with any value, it asks how many addresses tasks, nodes and services have. The response
/// then has it with `IN_SUBNET/IN_RANGE` for each of the network's `ipam.configs`, separated by commas.
pub const ADDRESSES_HEADER: &str = "statehouse-addresses";

/// Shows the number of bytes, because a backup contains secrets.
impl fmt::Debug for SaveResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SaveResponse")
            .field("data", &format_args!("<{} bytes>", self.data.len()))
            .field("objects", &self.objects)
            .field("objects_total", &self.objects_total)
            .field("version", &self.version)
            .finish()
    }
}

/// Shows the number of bytes, because a backup contains secrets.
impl fmt::Debug for RestoreRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RestoreRequest")
            .field("data", &format_args!("<{} bytes>", self.data.len()))
            .finish()
    }
}

/// Hides the key.
impl fmt::Debug for UnlockRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("UnlockRequest").finish_non_exhaustive()
    }
}
