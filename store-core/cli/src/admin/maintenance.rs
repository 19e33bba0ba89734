//! The service's half of `compact` and `rewrite`, after which a release can do without the code for old records.

use store_core::internal::offline;
use store_core::{Schema, Store};

use crate::Result;
use crate::admin::status::check_leader;
use crate::tables::ordinal_of;

/// Calls `compact_now` of a log.
pub(super) type Compaction = Box<dyn Fn() -> Result + Send + Sync>;

pub(super) fn compact<S: Schema>(
    store: &Store<S>,
    compaction: Option<&Compaction>,
) -> Result<String> {
    let compact = compaction.ok_or(
        "the program has not given its log to the socket; it must call `journal`, `postgres` or `member` of `AdminSocket`",
    )?;
    if store
        .cluster()
        .is_some_and(|it| it.as_instances().is_some())
    {
        check_leader(store, "compacts")?;
    }
    let version = store.view().version();
    compact()?;
    Ok(format!("compacted the log up to version {version}"))
}

pub(super) fn rewrite<S: Schema>(store: &Store<S>, table: &str) -> Result<String> {
    let ordinal = ordinal_of::<S>(table)?;
    check_leader(store, "rewrites")?;
    let objects = offline::rewrite(store, ordinal)?;
    let plural = if objects == 1 { "" } else { "s" };
    Ok(format!(
        "rewrote {objects} object{plural} of table `{table}`; run `compact` before you delete the code for its old records, which \
         older backups still need"
    ))
}
