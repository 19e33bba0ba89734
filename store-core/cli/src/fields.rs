//! Finds the fields of an encoded object that its type drops, in JSON and in `MessagePack`.
//!
//! serde ignores unknown fields, and no hook sees those of a flattened struct or a tagged enum. So a field is a suspect if the object lacks
//! it when it is written again. A known field can be missing, too: it may have an alias, or be left out while it is empty. An experiment
//! decides: **a field is dropped if the object is the same with another value in it.**

mod json;
mod messagepack;

use std::collections::{BTreeSet, HashMap, HashSet};
use std::ops::Range;

use store_core::internal::offline::{self, Inspection, Recode};

use crate::Result;

/// A path shows at most this many characters of each name.
const NAME_CHARS_MAX: usize = 60;
/// The first check of an object's JSON covers this many more parts than the object keeps.
const SURPLUS_PARTS: usize = 1_000;
/// After this many parts, an error names only an outer field. They take about 6 MB.
const LOCATED_PARTS_MAX: usize = 100_000;

/// Finds the fields that are lost when a program loads an object. An export and a restore keep the bytes of a stowed value.
pub(crate) const ON_LOAD: Inspection = Inspection {
    find: dropped_from_record,
    includes_stowed: false,
};

/// Also finds the fields that are lost when the program modifies a stowed value.
pub(crate) const ON_MODIFY: Inspection = Inspection {
    includes_stowed: true,
    ..ON_LOAD
};

/// A field, or an item of a list that has further parts. It follows its parent in the list of an object's parts.
///
/// A stowed value is like a list whose only item is the content.
struct Part<'a> {
    parent: Option<usize>,
    step: Step<'a>,
    value: Range<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Step<'a> {
    Name(&'a [u8]),
    /// The encoded key of a map, if it is no text.
    Key(&'a [u8]),
    Item(usize),
}

/// Returns the paths of the fields that `stored` has, and loses on its way to `kept`. A field without a value loses nothing.
fn dropped_from_record(stored: &[u8], kept: &[u8], recode: Recode<'_>) -> BTreeSet<String> {
    let experiment = Experiment {
        given: stored,
        parts: &messagepack::parts(stored),
        replace: messagepack::with_other_values,
        is_same: &|bytes| recode(bytes).is_some_and(|it| offline::is_permutation(&it, kept)),
    };
    experiment.dropped(&messagepack::parts(kept))
}

/// Fails if the JSON `given` loses a field on its way to `kept`. `is_same` says whether a text is read as the same object.
pub(crate) fn check_json(given: &[u8], kept: &[u8], is_same: &dyn Fn(&[u8]) -> bool) -> Result {
    if given == kept {
        return Ok(());
    }
    let kept = json::parts(kept, usize::MAX)?;
    // A part takes far more memory than its text. Most parts beyond the kept ones are mistakes, and the first mistake ends the check.
    let mut max = kept.len() + SURPLUS_PARTS;
    loop {
        let parts = json::parts(given, max)?;
        check_parts(given, &parts, &kept, is_same)?;
        if parts.len() < max {
            return Ok(());
        }
        max *= 4;
    }
}

/// Returns the path of the field in whose value a JSON text is cut off.
pub(crate) fn field_at(begin: &[u8]) -> Option<String> {
    let parts = json::parts(begin, LOCATED_PARTS_MAX).ok()?;
    let open = parts.iter().rposition(|part| part.value.is_empty())?;
    Some(path(&parts, open))
}

/// Like [`check_json`], for some of the parts of `given`.
fn check_parts(
    given: &[u8],
    parts: &[Part<'_>],
    kept: &[Part<'_>],
    is_same: &dyn Fn(&[u8]) -> bool,
) -> Result {
    let mut seen = HashSet::new();
    if let Some(second) = parts
        .iter()
        .position(|it| !seen.insert((it.parent, it.step)))
    {
        return Err(format!("the key `{}` occurs twice; remove one", path(parts, second)).into());
    }
    let experiment = Experiment {
        given,
        parts,
        replace: json::with_other_values,
        is_same,
    };
    match experiment.dropped(kept).first() {
        Some(path) => Err(format!(
            "the table does not store the field `{path}`; correct its name, or remove it"
        )
        .into()),
        None => Ok(()),
    }
}

/// Puts a text into some of the parts, which must ascend and not overlap. A known field either refuses it, or changes.
type Replace = fn(&[u8], &[Part<'_>], &[usize]) -> Vec<u8>;

struct Experiment<'a> {
    given: &'a [u8],
    parts: &'a [Part<'a>],
    replace: Replace,
    is_same: &'a dyn Fn(&[u8]) -> bool,
}

impl Experiment<'_> {
    fn dropped(&self, kept: &[Part<'_>]) -> BTreeSet<String> {
        let (mut suspects, mut dropped) = (self.suspects(kept), BTreeSet::new());
        while !suspects.is_empty() {
            // One experiment cannot replace both a field and a part of it.
            let mut end = 0;
            let (outer, inner): (Vec<_>, Vec<_>) = suspects.iter().partition(|at| {
                let value = &self.parts[**at].value;
                let is_outer = value.start >= end;
                end = end.max(value.end);
                is_outer
            });
            self.find_dropped(&outer, &mut dropped);
            suspects = inner;
            suspects.retain(|at| !ancestors(self.parts, *at).any(|it| dropped.contains(&it)));
        }
        dropped.iter().map(|at| path(self.parts, *at)).collect()
    }

    /// Returns the fields that have no counterpart. Within a field that has another name now, any field of the same name is one.
    fn suspects(&self, kept: &[Part<'_>]) -> Vec<usize> {
        let places = kept.iter().enumerate();
        let places: HashMap<_, _> = places.map(|(at, it)| ((it.parent, it.step), at)).collect();
        let steps: HashSet<_> = kept.iter().map(|it| it.step).collect();
        let (mut counterparts, mut suspects) = (Vec::<Option<usize>>::new(), Vec::new());
        for (at, part) in self.parts.iter().enumerate() {
            let parent = part
                .parent
                .map_or(Some(None), |it| counterparts[it].map(Some));
            let counterpart = parent.and_then(|parent| places.get(&(parent, part.step)).copied());
            let has_moved = parent.is_none() && steps.contains(&part.step);
            if counterpart.is_none() && !has_moved && matches!(part.step, Step::Name(_)) {
                suspects.push(at);
            }
            counterparts.push(counterpart);
        }
        suspects
    }

    /// Usually all suspects are dropped, which one experiment shows. Otherwise it tries each half.
    fn find_dropped(&self, suspects: &[usize], dropped: &mut BTreeSet<usize>) {
        if (self.is_same)(&(self.replace)(self.given, self.parts, suspects)) {
            dropped.extend(suspects);
        } else if suspects.len() > 1 {
            let (first, second) = suspects.split_at(suspects.len() / 2);
            self.find_dropped(first, dropped);
            self.find_dropped(second, dropped);
        }
    }
}

/// Returns a part, its parent, and so on.
fn ancestors(parts: &[Part<'_>], at: usize) -> impl Iterator<Item = usize> {
    std::iter::successors(Some(at), |at| parts[*at].parent)
}

/// Returns the names that lead to a part. The items of a list share its path.
fn path(parts: &[Part<'_>], at: usize) -> String {
    let names = ancestors(parts, at).filter_map(|at| match parts[at].step {
        Step::Name(name) => {
            let name = String::from_utf8_lossy(&name[..name.len().min(4 * NAME_CHARS_MAX)]);
            let name = name.replace(char::is_control, "\u{fffd}");
            Some(name.chars().take(NAME_CHARS_MAX).collect())
        }
        Step::Key(_) => Some("*".to_owned()),
        Step::Item(_) => None,
    });
    let mut names: Vec<String> = names.collect();
    names.reverse();
    names.join(".")
}
