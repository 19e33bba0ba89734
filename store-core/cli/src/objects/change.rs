//! `put` and `delete`. The leader first tries the change, so that its refusal and its cascade show before anything is confirmed.

use std::io::Write;

use proposer::ForwardError;
use store_core::internal::correction::{self, Corrected};
use store_core::internal::offline;
use store_core::{DynObject, Schema, Snapshot, Store, Version};

use super::difference;
use super::form::Form;
use crate::Result;

const NOT_SHOWN: &str = "JSON cannot show all values of the stored object, such as a float that is not finite; they become what the file has";

pub(super) fn put<S: Schema>(
    store: &Store<S>,
    state: &Snapshot<S>,
    form: &Form<S>,
    new: &DynObject,
    is_confirmed: bool,
    out: &mut dyn Write,
) -> Result {
    let old = correction::get(state, form.ordinal, &offline::key(new));
    let (old, given) = (old.as_ref(), new.meta().version);
    match old.map(|old| old.meta().version) {
        None if given != Version::ZERO => {
            return Err(unchanged(
                "the object was deleted meanwhile, or has another key; to create it, set the version in its `meta` to 0",
            ));
        }
        Some(_) if given == Version::ZERO => {
            return Err(unchanged(
                "an object with this key exists; `get` it, and edit that",
            ));
        }
        Some(stored) if stored != given => return Err(outdated(stored, given.get())),
        _ => {}
    }
    let lines = difference::between(
        old.map(|old| form.fields(old)).transpose()?.as_ref(),
        Some(&form.fields(new)?),
    );
    if old.is_some_and(|old| !(form.survives)(old)) {
        writeln!(out, "{NOT_SHOWN}")?;
    } else if lines.is_empty() {
        return Ok(writeln!(out, "the object has these values already")?);
    }
    write!(out, "{lines}")?;
    let flags = (!is_confirmed).then(|| "--yes".to_owned());
    carry_out(store, [old, Some(new)], flags, out)
}

pub(super) fn delete<S: Schema>(
    store: &Store<S>,
    form: &Form<S>,
    old: &DynObject,
    if_version: Option<u64>,
    is_confirmed: bool,
    out: &mut dyn Write,
) -> Result {
    let stored = old.meta().version;
    if let Some(given) = if_version.filter(|given| *given != stored.get()) {
        return Err(outdated(stored, given));
    }
    // An object without a JSON form may be the very one to delete.
    let lines = form
        .fields(old)
        .map(|fields| difference::between(Some(&fields), None));
    write!(out, "{}", lines.unwrap_or_default())?;
    let flags = (!is_confirmed).then(|| format!("--yes --if-version {stored}"));
    carry_out(store, [Some(old), None], flags, out)
}

/// `missing_flags` are those that would confirm the change.
fn carry_out<S: Schema>(
    store: &Store<S>,
    [old, new]: [Option<&DynObject>; 2],
    missing_flags: Option<String>,
    out: &mut dyn Write,
) -> Result {
    let ask = |is_confirmed| {
        ask_leader(
            store,
            correction::request(store, old, new, is_confirmed).expect("a change has an object"),
        )
    };
    let tried = ask(false).map_err(|error| error.text(false))?;
    for (table, objects) in tried.cascade {
        writeln!(
            out,
            "  - and with it, objects of table `{table}`: {objects}"
        )?;
    }
    if let Some(flags) = missing_flags {
        return Err(unchanged(&format!("to make this change, add `{flags}`")));
    }
    // This fails if the command was interrupted meanwhile.
    out.flush()?;
    let version = ask(true).map_err(|error| error.text(true))?.version;
    Ok(writeln!(out, "committed as version {version}")?)
}

/// Why the leader has not said that it has made a change.
enum Failure {
    Answered(String),
    Unanswered(ForwardError),
}

impl Failure {
    fn text(self, was_confirmed: bool) -> String {
        match self {
            Self::Answered(text) => text,
            Self::Unanswered(ForwardError::Undelivered(why)) => {
                format!(
                    "nothing was changed: {why}. Try again, or run the command on the leader, which `status` names"
                )
            }
            Self::Unanswered(error) if was_confirmed => correction::unknown(&error),
            Self::Unanswered(error) => format!("nothing was changed: {error}; try again"),
        }
    }
}

fn ask_leader<S: Schema>(
    store: &Store<S>,
    request: Vec<u8>,
) -> std::result::Result<Corrected, Failure> {
    let answer = match store.cluster().filter(|_| store.leading_term().is_none()) {
        Some(cluster) => {
            pollster::block_on(cluster.forward(request)).map_err(Failure::Unanswered)?
        }
        None => pollster::block_on(correction::answer(store, &request)),
    };
    correction::read_answer(&answer).map_err(Failure::Answered)
}

fn outdated(stored: Version, given: u64) -> Box<dyn std::error::Error + Send + Sync> {
    unchanged(&format!(
        "the object has changed meanwhile: it has version {stored}, not {given}; `get` it again"
    ))
}

fn unchanged(why: &str) -> Box<dyn std::error::Error + Send + Sync> {
    format!("nothing was changed: {why}").into()
}
