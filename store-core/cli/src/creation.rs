//! What the operator reads before and after an `init`, in the same words for each log.

use std::fmt::Write as _;

use store_core::internal::offline::unknown_fields;
use store_core::{Schema, Store};

use crate::format::describe_unknown;
use crate::place::Place;
use crate::prefix::Prefix;

/// Follows the advice to look for the data.
pub(crate) const IF_MISSING: &str = "If the data is lost, run `init --from BACKUP`, which gives up all later writes. Only if the \
    service has never existed, run `init`";

/// Follows the library's advice for a damaged journal, which names a function.
pub(crate) const SALVAGE: &str =
    "To salvage it with this program, move the directory aside, and run `init --from DIRECTORY`";

const EMPTY: &str = "the service is empty, because `--from` names no backup; to load one, run `restore` while the service runs";

/// A service that an `init` has created.
pub(crate) struct Creation<'a> {
    pub(crate) place: Option<&'a Place>,
    /// Whether it begins with the data of a backup or a directory.
    pub(crate) has_source: bool,
    pub(crate) prefix: &'a Prefix,
}

impl Creation<'_> {
    /// `salvage` is empty, or a further line.
    pub(crate) fn describe<S: Schema>(&self, store: &Store<S>, salvage: &str) -> String {
        let (view, stats) = (store.view(), store.stats());
        let objects: usize = view.table_sizes().map(|(_, len)| len).sum();
        let plural = if objects == 1 { "" } else { "s" };
        let mut report = format!(
            "created the service with {objects} object{plural}, as version {} of epoch {}",
            view.version(),
            view.epoch()
        );
        if let Some((bytes, quota)) = stats.state_bytes.zip(stats.quota)
            && bytes > quota
        {
            let setting = self.prefix.either("quota-mib");
            _ = write!(
                report,
                "\nthe state has {bytes} bytes, and cannot grow with a quota of {quota}; raise {setting}"
            );
        }
        report += salvage;
        if let Some(place) = self.place {
            _ = write!(report, "\n{}", place.line());
        }
        let rest = if self.has_source {
            describe_unknown(&unknown_fields(&view))
        } else {
            EMPTY.to_owned()
        };
        format!("{report}\n{rest}").trim_end().to_owned()
    }
}
