//! What the operator reads before and after an `init`, in the same words for each log.

use std::fmt::Write as _;

use store_core::{Schema, Store};

/// Follows the advice to look for the data.
pub(crate) const IF_MISSING: &str = "If the data is lost, run `init --from BACKUP`, which gives up all later writes. Only if the \
    service has never existed, run `init`";

pub(crate) fn describe_creation<S: Schema>(store: &Store<S>) -> String {
    let (view, stats) = (store.view(), store.stats());
    let objects: usize = view.table_sizes().map(|(_, len)| len).sum();
    let (version, epoch, plural) = (
        view.version(),
        view.epoch(),
        if objects == 1 { "" } else { "s" },
    );
    let mut report = format!(
        "created the service with {objects} object{plural}, as version {version} of epoch {epoch}"
    );
    if let Some((bytes, quota)) = stats.state_bytes.zip(stats.quota)
        && bytes > quota
    {
        _ = write!(
            report,
            "\nthe state has {bytes} bytes, and cannot grow with a quota of {quota}; raise `--quota-mib` or QUOTA_MIB"
        );
    }
    report
}
