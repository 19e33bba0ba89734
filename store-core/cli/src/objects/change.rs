//! `put` and `delete`. The leader first tries the change, so that its refusal and its cascade show before anything is confirmed.

use std::fmt::Write as _;
use std::io::Write;

use proposer::ForwardError;
use store_core::internal::correction::{self, Corrected};
use store_core::internal::offline;
use store_core::{DynObject, Schema, Snapshot, Store, Version};

use super::difference::{Difference, Shown};
use super::form::Form;
use crate::Result;

const NOT_SHOWN: &str = "JSON cannot show all values of the stored object, such as a float that is not finite; they become what the file has";

pub(super) fn put<S: Schema>(
    store: &Store<S>,
    state: &Snapshot<S>,
    form: &Form<S>,
    file: &str,
    is_confirmed: bool,
    out: &mut dyn Write,
) -> Result {
    let max = offline::payload_bytes_max(store).unwrap_or(usize::MAX);
    let (new, json) = (form.read)(file, max)
        .map_err(|error| unchanged(&format!("the file is refused: {error}")))?;
    let (new, in_file) = (
        &new,
        json.map(|json| Shown {
            json,
            meta: new.meta(),
        }),
    );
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
    let before = old.map(form.shown);
    let mut lines = Difference::between(before.as_ref(), Some(&(form.shown)(new)));
    let edits = Difference::between(before.as_ref(), in_file.as_ref());
    // A hash collection has another order in each copy. So only what the file has, too, is a change.
    lines.orders.retain(|it| edits.orders.contains(it));
    let (is_equal, is_alike) = old.map_or_default(|old| offline::compare_encodings(old, new));
    let is_same = match old {
        // Nobody edits the order within `base64`.
        _ if is_equal || is_alike && in_file.is_none() => true,
        Some(old) if !(form.is_exact)(old) => {
            writeln!(out, "{NOT_SHOWN}")?;
            false
        }
        Some(_) => lines.is_empty() || edits.is_empty(),
        None => false,
    };
    if is_same {
        return Ok(writeln!(out, "the object has these values already")?);
    }
    write!(out, "{lines}")?;
    let change = Change {
        store,
        old,
        new: Some(new),
    };
    change.try_out(out)?;
    if !is_confirmed {
        return Err(unchanged("to make this change, add `--yes`"));
    }
    change.make(0, out)
}

/// The flags of a deletion.
#[derive(Clone, Copy)]
pub(super) struct Confirmation {
    pub(super) if_version: Option<u64>,
    /// The number of objects in the cascade.
    pub(super) if_cascade: usize,
    pub(super) is_confirmed: bool,
}

pub(super) fn delete<S: Schema>(
    store: &Store<S>,
    form: &Form<S>,
    old: &DynObject,
    flags: Confirmation,
    out: &mut dyn Write,
) -> Result {
    let stored = old.meta().version;
    if let Some(given) = flags.if_version.filter(|given| *given != stored.get()) {
        return Err(outdated(stored, given));
    }
    write!(
        out,
        "{}",
        Difference::between(Some(&(form.shown)(old)), None)
    )?;
    let change = Change {
        store,
        old: Some(old),
        new: None,
    };
    let cascade = change.try_out(out)?;
    if flags.is_confirmed && flags.if_cascade == cascade {
        return change.make(cascade, out);
    }
    let mut needed = format!("--yes --if-version {stored}");
    if cascade > 0 {
        write!(needed, " --if-cascade {cascade}")?;
    }
    Err(unchanged(&if flags.is_confirmed {
        format!(
            "the flags confirm a cascade of {} objects, but it has {cascade}; to make this change, give `{needed}`",
            flags.if_cascade
        )
    } else {
        format!("to make this change, add `{needed}`")
    }))
}

struct Change<'a, S: Schema> {
    store: &'a Store<S>,
    old: Option<&'a DynObject>,
    new: Option<&'a DynObject>,
}

impl<S: Schema> Change<'_, S> {
    /// Has the leader try the change, and shows its cascade. Returns the number of objects in that.
    fn try_out(&self, out: &mut dyn Write) -> Result<usize> {
        let tried = self.ask(None).map_err(|error| error.text(false))?;
        for (table, objects) in &tried.cascade {
            writeln!(
                out,
                "  - and with it, objects of table `{table}`: {objects}"
            )?;
        }
        Ok(tried.cascade.values().sum())
    }

    fn make(&self, cascade: usize, out: &mut dyn Write) -> Result {
        // This fails if the command was interrupted meanwhile.
        out.flush()?;
        let version = self
            .ask(Some(cascade))
            .map_err(|error| error.text(true))?
            .version;
        Ok(writeln!(out, "committed as version {version}")?)
    }

    fn ask(&self, confirmed: Option<usize>) -> std::result::Result<Corrected, Failure> {
        let Self { store, old, new } = *self;
        let request =
            correction::request(store, old, new, confirmed).expect("a change has an object");
        let answer = match store.cluster().filter(|_| store.leading_term().is_none()) {
            Some(cluster) => {
                pollster::block_on(cluster.forward(request)).map_err(Failure::Unanswered)?
            }
            None => pollster::block_on(correction::answer(store, &request)),
        };
        correction::read_answer(&answer).map_err(Failure::Answered)
    }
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

fn outdated(stored: Version, given: u64) -> Box<dyn std::error::Error + Send + Sync> {
    unchanged(&format!(
        "the object has changed meanwhile: it has version {stored}, not {given}; `get` it again"
    ))
}

fn unchanged(why: &str) -> Box<dyn std::error::Error + Send + Sync> {
    format!("nothing was changed: {why}").into()
}
