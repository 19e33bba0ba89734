//! One `tracing` event for each commit of this replica. The span in which its transaction has run names the cause.

use proposer::Version;
use tracing::{Dispatch, Level, Span, dispatcher};

use crate::schema::changes::Changes;
use crate::schema::event::Event;
use crate::wait::ticket::{Observer, Verdict};

/// The target of these events, and of the spans that name their causes.
pub const COMMITS: &str = "statehouse::commits";

/// Returns what emits the event, unless nobody listens. A restore may change every object, so its event has no keys.
#[inline]
pub(super) fn observer(version: Version, changes: &Changes, is_restore: bool) -> Option<Observer> {
    tracing::enabled!(target: COMMITS, Level::DEBUG)
        .then(|| traced(version, (!is_restore).then(|| changes.clone())))
}

#[cold]
fn traced(version: Version, changes: Option<Changes>) -> Observer {
    // Another thread may end the transaction.
    let (cause, subscriber) = (Span::current(), dispatcher::get_default(Dispatch::clone));
    Observer(Box::new(move |verdict| {
        let outcome = match verdict {
            Verdict::Committed => "committed",
            Verdict::Unknown(_) => "may be committed",
            Verdict::Aborted(_) => return,
        };
        let keys = |is_wanted| keys(changes.as_ref()?, is_wanted);
        dispatcher::with_default(&subscriber, || {
            tracing::debug!(
                target: COMMITS,
                parent: &cause,
                version = version.get(),
                created = keys(|it| matches!(it, Event::Created(_))),
                updated = keys(|it| matches!(it, Event::Updated { .. })),
                deleted = keys(|it| matches!(it, Event::Deleted(_))),
                "{outcome}"
            );
        });
    }))
}

/// Lists the tables and the keys of some changes.
fn keys(changes: &Changes, is_wanted: fn(&Event) -> bool) -> Option<String> {
    let objects = changes.iter().filter(|it| is_wanted(it)).map(Event::object);
    let names =
        Vec::from_iter(objects.map(|it| format!("{} {}", it.table(), it.erased().key_text())));
    (!names.is_empty()).then(|| names.join(", "))
}
