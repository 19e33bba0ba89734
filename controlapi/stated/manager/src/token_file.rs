//! A configuration file with the managers' token. Whoever reads that token can join as a manager, and gets all secrets.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// The permission for users who are neither the owner nor in the group.
const READ_BY_OTHERS: u32 = 0o004;

/// Returns what to tell the operator if all users can read the file.
#[must_use]
pub fn problem(path: &Path) -> Option<String> {
    (path.metadata().ok()?.mode() & READ_BY_OTHERS != 0).then(|| {
        format!(
            "every user of this machine can read the join token in {}; run `chmod o-r` on that file, and replace the token with \
             `statectl cluster rotate-token manager`",
            path.display()
        )
    })
}
