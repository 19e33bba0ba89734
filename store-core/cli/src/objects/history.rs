//! The versions of one object that the history in memory and the log still have.

use std::io::Write;
use std::time::{Duration, SystemTime};

use serde_json::Value;
use store_core::internal::{correction, offline};
use store_core::{
    DynObject, Event, HistoryError, NoBatch, Schema, Snapshot, Store, Subscription, Version, Watch,
    WatchEnd,
};

use super::difference;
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
    let key = form.key(key)?;
    let is_wanted = |event: &&Event| {
        event.object().ordinal() == form.ordinal && offline::key(event.object()) == key
    };
    let (mut reached, mut changes) = watch_from(store, Version::ZERO)?;
    writeln!(out, "the history begins after version {reached}")?;
    let (mut last, mut has_changes) = (None, false);
    while reached < state.version() {
        match changes.try_recv() {
            Ok(batch) => {
                reached = batch.version();
                for event in batch.iter().filter(is_wanted) {
                    (last, has_changes) = (write_change(form, reached, event, last, out)?, true);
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
    match correction::get(state, form.ordinal, &key) {
        _ if has_changes => {}
        Some(object) => writeln!(
            out,
            "the object is unchanged since version {}, of {}",
            object.meta().version,
            time(&object)
        )?,
        None => writeln!(out, "no object has had this key since then")?,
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
    last: Option<Value>,
    out: &mut dyn Write,
) -> Result<Option<Value>> {
    let (object, known) = (
        event.object(),
        event
            .old()
            .map(|old| form.fields(old))
            .transpose()?
            .or(last),
    );
    let (fields, time) = (Some(form.fields(object)?), time(object));
    let (what, old, new) = match event {
        // The log has no time for a deletion.
        Event::Deleted(_) => ("deleted".to_owned(), fields, None),
        _ if object.meta().version != version => {
            (format!("restored to its version of {time}"), known, fields)
        }
        Event::Created(_) => (format!("created at {time}"), None, fields),
        Event::Updated { .. } if known.is_none() => (
            format!("updated at {time}, from a state before the history"),
            None,
            fields,
        ),
        Event::Updated { .. } => (format!("updated at {time}"), known, fields),
    };
    write!(
        out,
        "\nversion {version}: {what}\n{}",
        difference::between(old.as_ref(), new.as_ref())
    )?;
    Ok(new)
}

/// Returns when an object was last written, in UTC.
fn time(object: &DynObject) -> String {
    let shown = SystemTime::UNIX_EPOCH..SystemTime::UNIX_EPOCH + Duration::from_secs(SECONDS_MAX);
    let time = object.meta().updated.filter(|time| shown.contains(time));
    time.map_or_else(
        || "an unknown time".to_owned(),
        |time| humantime::format_rfc3339_millis(time).to_string(),
    )
}
