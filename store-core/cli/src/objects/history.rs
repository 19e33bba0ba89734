//! The versions of one object that the history in memory and the log still have.

use std::io::Write;
use std::time::{Duration, SystemTime};

use store_core::internal::offline;
use store_core::{
    Event, HistoryError, Meta, NoBatch, Schema, Snapshot, Store, Subscription, Version, Watch,
    WatchEnd,
};

use super::cause::{Cause, Receipts};
use super::difference::{Difference, Shown};
use super::form::Form;
use crate::Result;

/// The seconds from 1970 to the year 10000, which RFC 3339 cannot show.
const SECONDS_MAX: u64 = 253_402_300_800;

/// Writes the changes of an object up to a state, the oldest first.
pub(super) fn write<S: Schema>(
    store: &Store<S>,
    state: &Snapshot<S>,
    form: &Form<S>,
    key: &str,
    out: &mut dyn Write,
) -> Result {
    let (key, receipts) = (form.key(key), Receipts::new());
    let stored = form.get(state, &key);
    let stored_key = stored.as_ref().map(offline::key);
    let is_wanted = |event: &&Event| {
        let object = event.object();
        object.ordinal() == form.ordinal
            && stored_key
                .as_ref()
                .map_or_else(|| key.is_of(object), |it| *it == offline::key(object))
    };
    let (mut reached, mut changes) = watch_from(store, Version::ZERO)?;
    writeln!(out, "the history begins after version {reached}")?;
    let (mut last, mut has_changes) = (None, false);
    while reached < state.version() {
        match changes.try_recv() {
            Ok(batch) => {
                reached = batch.version();
                for event in batch.iter().filter(is_wanted) {
                    let cause = receipts.among(batch.iter(), reached);
                    (last, has_changes) =
                        (write_change(form, reached, event, cause, last, out)?, true);
                }
            }
            Err(NoBatch::Empty) => break,
            Err(NoBatch::Ended(WatchEnd::Lagged { resume_from })) => {
                (reached, changes) = watch_from(store, resume_from)?;
                if reached > resume_from {
                    last = None;
                    writeln!(
                        out,
                        "\nthe history lacks the versions after {resume_from}, up to {reached}"
                    )?;
                }
            }
            Err(NoBatch::Ended(end)) => return Err(end.into()),
        }
    }
    match stored {
        _ if has_changes => {}
        Some(object) => {
            let Meta {
                version, updated, ..
            } = object.meta();
            let cause = receipts
                .within(state, version)
                .map_or_default(|it| it.to_string());
            writeln!(
                out,
                "the object is unchanged since version {version}{cause}; its last update was at {}",
                text_of(updated)
            )?;
        }
        None => {
            key.check()?;
            writeln!(out, "no object has had this key since then")?;
        }
    }
    Ok(())
}

/// Watches from a version, or from the first later one that the history has. Returns that version, too.
fn watch_from<S: Schema>(
    store: &Store<S>,
    mut version: Version,
) -> Result<(Version, Subscription<S>)> {
    loop {
        match store.watch_from(version, Watch::everything()) {
            Err(HistoryError::Compacted { oldest, .. }) if oldest > version => version = oldest,
            changes => return Ok((version, changes?)),
        }
    }
}

/// Writes a change, and returns the fields after it. `last` has those after the previous change.
fn write_change<S: Schema>(
    form: &Form<S>,
    version: Version,
    event: &Event,
    cause: Option<Cause>,
    last: Option<Shown>,
    out: &mut dyn Write,
) -> Result<Option<Shown>> {
    let known = event.old().map(form.shown).or(last);
    let (meta, fields) = (event.object().meta(), Some((form.shown)(event.object())));
    let time = text_of(meta.updated);
    let (what, old, new) = match (event, &known) {
        // Only a receipt has the time of a deletion.
        (Event::Deleted(_), _) => match &cause {
            Some(cause) => (format!("deleted at {}", text_of(cause.time)), fields, None),
            None => ("deleted".to_owned(), fields, None),
        },
        _ if meta.version != version => {
            (format!("restored to its version of {time}"), known, fields)
        }
        (Event::Created(_), _) => (format!("created at {time}"), None, fields),
        // A rewrite keeps the time of the previous update, and this may be one.
        (Event::Updated { .. }, None) => (
            format!("written from a state before the history, with its last update at {time}"),
            None,
            fields,
        ),
        (Event::Updated { .. }, Some(old)) if old.meta.updated == meta.updated => {
            ("rewritten".to_owned(), known, fields)
        }
        (Event::Updated { .. }, Some(_)) => (format!("updated at {time}"), known, fields),
    };
    let cause = cause.map_or_default(|it| it.to_string());
    let mut lines = Difference::between(old.as_ref(), new.as_ref());
    // Most new orders are those of a `HashMap`.
    if lines.has_values() {
        lines.orders.clear();
    }
    write!(out, "\nversion {version}: {what}{cause}\n{lines}")?;
    Ok(new)
}

/// Returns a time in UTC.
fn text_of(time: Option<SystemTime>) -> String {
    let shown = SystemTime::UNIX_EPOCH..SystemTime::UNIX_EPOCH + Duration::from_secs(SECONDS_MAX);
    time.filter(|time| shown.contains(time)).map_or_else(
        || "an unknown time".to_owned(),
        |time| humantime::format_rfc3339_millis(time).to_string(),
    )
}
