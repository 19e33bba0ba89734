//! Finds the fields of a JSON text that its type ignores. For the input of `store-cli` and `store-inspect`.
//!
//! serde ignores unknown fields, and no hook sees those of a flattened struct or a tagged enum. So a field is a suspect if the value lacks
//! it when it is written again. A known field can be missing, too: it may have an alias, or be left out while it is empty. An experiment
//! decides: **a field is unknown if the value is the same with another content in it.**

mod parts;

use std::cell::Cell;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::ops::Range;

use crate::object::excerpt::is_unprintable;

/// A path shows at most this many characters of each name.
const NAME_CHARS_MAX: usize = 60;
/// The first check of a text covers this many more parts than the value keeps.
const SURPLUS_PARTS: usize = 1_000;
/// After this many parts, an error names only an outer field. They take about 6 MB.
const LOCATED_PARTS_MAX: usize = 100_000;

/// The experiments on one text decode this many bytes at most, so that a client cannot occupy a server.
const EXPERIMENT_BYTES_MAX: usize = 128 << 20;
/// A large text still gets this many experiments.
const EXPERIMENTS_MIN: usize = 32;

/// A known field either refuses these values, or changes. No field takes both, so one of them also shows a swallowed error.
const OTHER_TEXT: &[u8] = br#""\u0000?""#;
const OTHER_LIST: &[u8] = br#"[["\u0000?"]]"#;

/// Why a text is not read whole.
#[derive(Debug, thiserror::Error)]
pub enum Mistake {
    /// The path of a field that the type ignores.
    #[error("the field `{0}` is unknown; correct its name, or remove it")]
    Unknown(String),
    /// The path of a field that the type reads, but whose value it drops, as a flattened `Option` does after any error.
    #[error("the value of `{0}` would be lost; check its type, and those of the fields beside it")]
    Dropped(String),
    /// The path of a key whose first value would be lost.
    #[error("the key `{0}` occurs twice; remove one")]
    Twice(String),
    /// The experiments have reached their limit.
    #[error(
        "too many names differ from those that this program writes; spell the fields and keys as it does"
    )]
    OtherNames,
    /// It has more levels than `serde_json` reads.
    #[error("recursion limit exceeded")]
    TooDeep,
}

/// Which unknown fields are a mistake.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refused {
    /// All of them.
    All,
    /// Those that are not null, false, zero or empty.
    WithValue,
}

/// A field, or an item of a list that has further parts. It follows its parent in the list of a value's parts.
struct Part<'a> {
    parent: Option<usize>,
    step: Step<'a>,
    value: Range<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Step<'a> {
    Name(&'a [u8]),
    Item(usize),
}

/// Checks that the JSON `given` loses no field on its way to `kept`. `is_same` says whether a text is read as the same value.
///
/// # Errors
/// The first mistake.
pub fn check(
    given: &[u8],
    kept: &[u8],
    refused: Refused,
    is_same: &dyn Fn(&[u8]) -> bool,
) -> Result<(), Mistake> {
    if given == kept {
        return Ok(());
    }
    let kept = parts::of(kept, usize::MAX)?;
    let left = Cell::new(EXPERIMENTS_MIN.max(EXPERIMENT_BYTES_MAX / given.len().max(1)));
    // A part takes far more memory than its text. Most parts beyond the kept ones are mistakes, and the first mistake ends the check.
    let mut max = kept.len() + SURPLUS_PARTS;
    loop {
        let parts = &parts::of(given, max)?;
        let experiment = Experiment {
            given,
            parts,
            is_same,
            left: &left,
        };
        experiment.check(&kept, refused)?;
        if parts.len() < max {
            return Ok(());
        }
        max *= 4;
    }
}

/// Returns the path of the field in whose value a JSON text is cut off.
#[must_use]
pub fn field_at(begin: &[u8]) -> Option<String> {
    let parts = parts::of(begin, LOCATED_PARTS_MAX).ok()?;
    let open = parts.iter().rposition(|part| part.value.is_empty())?;
    Some(path(&parts, open))
}

/// Counts the values and the names within the outermost value. It only follows the punctuation; `serde_json` finds the errors.
#[must_use]
pub fn count_values(json: &[u8]) -> usize {
    let mut bytes = json.iter().filter(|byte| !byte.is_ascii_whitespace());
    let (mut count, mut is_string, mut is_due) = (0, false, false);
    while let Some(byte) = bytes.next() {
        count += usize::from(is_due && !b"]}".contains(byte));
        is_due = !is_string && b"[{:,".contains(byte);
        match byte {
            b'\\' => _ = bytes.next(),
            b'"' => is_string = !is_string,
            _ => {}
        }
    }
    count
}

/// Whether two texts have each byte equally often, so that the order of a `HashMap` does not count.
#[must_use]
pub fn is_permutation(one: &[u8], other: &[u8]) -> bool {
    crate::object::distance(one, other) == 0
}

struct Experiment<'a> {
    given: &'a [u8],
    parts: &'a [Part<'a>],
    is_same: &'a dyn Fn(&[u8]) -> bool,
    /// The number of experiments that may follow.
    left: &'a Cell<usize>,
}

impl Experiment<'_> {
    fn check(&self, kept: &[Part<'_>], refused: Refused) -> Result<(), Mistake> {
        let mut seen = HashSet::new();
        let mut parts = self.parts.iter();
        if let Some(second) = parts.position(|it| !seen.insert((it.parent, it.step))) {
            return Err(Mistake::Twice(path(self.parts, second)));
        }
        // The items of a list usually have the same alias, so one experiment covers all fields with one depth and name. Outer ones first.
        let mut groups = BTreeMap::<_, Vec<usize>>::new();
        for (at, name) in self.suspects(kept) {
            if refused == Refused::All || !is_empty(&self.given[self.parts[at].value.clone()]) {
                let depth = ancestors(self.parts, at).count();
                groups.entry((depth, name)).or_default().push(at);
            }
        }
        for group in groups.values() {
            self.left
                .set(self.left.get().checked_sub(1).ok_or(Mistake::OtherNames)?);
            let is_same_with =
                |other| (self.is_same)(&parts::with_value(self.given, self.parts, group, other));
            if is_same_with(OTHER_TEXT) {
                return Err(Mistake::Unknown(path(self.parts, group[0])));
            }
            let has_value = |at: &usize| !is_empty(&self.given[self.parts[*at].value.clone()]);
            if group.iter().any(has_value) && is_same_with(OTHER_LIST) {
                return Err(Mistake::Dropped(path(self.parts, group[0])));
            }
        }
        Ok(())
    }

    /// Returns the fields that have no counterpart. Within a field that has another name now, any field of the same name is one.
    fn suspects(&self, kept: &[Part<'_>]) -> Vec<(usize, &[u8])> {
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
            if let (None, false, Step::Name(name)) = (counterpart, has_moved, part.step) {
                suspects.push((at, name));
            }
            counterparts.push(counterpart);
        }
        suspects
    }
}

/// Whether a JSON value is null, false, zero, or an empty string, list or object.
fn is_empty(value: &[u8]) -> bool {
    match value.trim_ascii() {
        b"null" | b"false" | b"\"\"" => true,
        [b'[' | b'{', content @ .., _] => content.trim_ascii().is_empty(),
        number => str::from_utf8(number).is_ok_and(|it| it.parse() == Ok(0.0_f64)),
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
            let name = name.replace(is_unprintable, "\u{fffd}");
            Some(name.chars().take(NAME_CHARS_MAX).collect())
        }
        Step::Item(_) => None,
    });
    let mut names: Vec<String> = names.collect();
    names.reverse();
    names.join(".")
}
