//! Values with random edits. The oracle sees them as facts, which do not depend on serde.

use std::cmp::Ordering as Order;
use std::collections::{BTreeMap, HashSet};
use std::hash::{Hash, Hasher};
use std::sync::atomic::{AtomicU32, Ordering};

use proposer::testing::Random;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use store_core::Stowed;

/// A path has the Rust names of fields, and the IDs of structs. Zero stands for `None` or a default.
pub(crate) type Facts = BTreeMap<String, u32>;

/// Each fresh value is at least this, so its encoding has five bytes.
pub(crate) const FRESH_MIN: u32 = 0x7100_0000;

/// Returns a value that was never used before. It also serves as a default that is not constant.
pub(crate) fn fresh() -> u32 {
    static NEXT: AtomicU32 = AtomicU32::new(FRESH_MIN);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

pub(crate) struct Dice {
    pub(crate) random: Random,
    /// Which of the [`Shapes`](crate::types::Shapes) a new object has.
    pub(crate) shape: usize,
    /// Set by an edit that moves or replaces a struct, so that its unknown fields may have no certain place.
    pub(crate) has_moved: bool,
    /// Set by an edit that leaves out an optional field.
    pub(crate) has_unset: bool,
}

impl Dice {
    pub(crate) fn below(&mut self, end: usize) -> usize {
        self.random.below(end)
    }
}

pub(crate) trait Part: Clone + Serialize + DeserializeOwned + Send {
    fn new(dice: &mut Dice) -> Self;
    fn edit(&mut self, dice: &mut Dice);
    fn facts(&self, at: &str, out: &mut Facts);
}

impl Part for u32 {
    fn new(_: &mut Dice) -> Self {
        fresh()
    }

    fn edit(&mut self, _: &mut Dice) {
        *self = fresh();
    }

    fn facts(&self, at: &str, out: &mut Facts) {
        out.insert(at.into(), *self);
    }
}

impl Part for HashSet<u32> {
    fn new(_: &mut Dice) -> Self {
        [fresh(), fresh(), fresh()].into()
    }

    fn edit(&mut self, _: &mut Dice) {
        self.insert(fresh());
    }

    fn facts(&self, at: &str, out: &mut Facts) {
        out.extend(self.iter().map(|it| (format!("{at}/{it}"), *it)));
    }
}

/// A set that an adapter joins into one text, in a random order.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub(crate) struct Joined(HashSet<String>);

impl From<String> for Joined {
    fn from(text: String) -> Self {
        Self(text.split(',').map(str::to_owned).collect())
    }
}

impl From<Joined> for String {
    fn from(joined: Joined) -> Self {
        Vec::from_iter(joined.0).join(",")
    }
}

impl Part for Joined {
    fn new(_: &mut Dice) -> Self {
        format!("{},{},{}", fresh(), fresh(), fresh()).into()
    }

    fn edit(&mut self, _: &mut Dice) {
        self.0.insert(fresh().to_string());
    }

    fn facts(&self, at: &str, out: &mut Facts) {
        out.extend(self.0.iter().map(|it| (format!("{at}/{it}"), 1)));
    }
}

/// Makes any part the item of a set, or the key of a map.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Item<T>(pub(crate) T);

impl<T: Part> Item<T> {
    fn shown(&self) -> Facts {
        let mut facts = Facts::new();
        self.0.facts("", &mut facts);
        facts
    }
}

impl<T: Part> Ord for Item<T> {
    fn cmp(&self, other: &Self) -> Order {
        self.shown().cmp(&other.shown())
    }
}

impl<T: Part> PartialOrd for Item<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Order> {
        Some(self.cmp(other))
    }
}

impl<T: Part> PartialEq for Item<T> {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl<T: Part> Eq for Item<T> {}

impl<T: Part> Hash for Item<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.shown().hash(state);
    }
}

/// A set has no places, so an edit only adds or removes an item.
impl<T: Part> Part for HashSet<Item<T>> {
    fn new(dice: &mut Dice) -> Self {
        let mut items = [T::new(dice), T::new(dice), T::new(dice)];
        // This gives enums other variants.
        items[1..].iter_mut().for_each(|it| it.edit(dice));
        items.map(Item).into()
    }

    fn edit(&mut self, dice: &mut Dice) {
        match self.iter().min().cloned() {
            Some(first) if dice.below(3) == 0 => self.remove(&first),
            _ => self.insert(Item(T::new(dice))),
        };
    }

    fn facts(&self, at: &str, out: &mut Facts) {
        for it in self {
            it.0.facts(at, out);
        }
    }
}

impl<T: Part> Part for BTreeMap<Item<T>, u32> {
    fn new(dice: &mut Dice) -> Self {
        [(); 2].map(|()| (Item(T::new(dice)), fresh())).into()
    }

    fn edit(&mut self, dice: &mut Dice) {
        match (dice.below(3), self.first_entry()) {
            (0, Some(first)) => drop(first.remove()),
            (1, Some(first)) => *first.into_mut() = fresh(),
            _ => drop(self.insert(Item(T::new(dice)), fresh())),
        }
    }

    fn facts(&self, at: &str, out: &mut Facts) {
        for (key, value) in self {
            let of_struct = key.shown().pop_first().expect("a struct has an ID").0;
            key.0.facts(at, out);
            out.insert(format!("{at}{of_struct}value"), *value);
        }
    }
}

impl<T: Part> Part for Option<T> {
    fn new(dice: &mut Dice) -> Self {
        Some(T::new(dice))
    }

    fn edit(&mut self, dice: &mut Dice) {
        match self {
            Some(inner) if dice.below(2) == 0 => inner.edit(dice),
            Some(_) => {
                dice.has_unset = true;
                *self = None;
            }
            None => *self = Self::new(dice),
        }
    }

    fn facts(&self, at: &str, out: &mut Facts) {
        out.insert(format!("{at}?"), self.is_some().into());
        if let Some(inner) = self {
            inner.facts(at, out);
        }
    }
}

impl<T: Part> Part for (T, T) {
    fn new(dice: &mut Dice) -> Self {
        (T::new(dice), T::new(dice))
    }

    fn edit(&mut self, dice: &mut Dice) {
        match dice.below(4) {
            0 => {
                dice.has_moved = true;
                std::mem::swap(&mut self.0, &mut self.1);
            }
            _ => self.0.edit(dice),
        }
    }

    fn facts(&self, at: &str, out: &mut Facts) {
        self.0.facts(at, out);
        self.1.facts(at, out);
    }
}

impl<T: Part> Part for Vec<T> {
    fn new(dice: &mut Dice) -> Self {
        vec![T::new(dice), T::new(dice)]
    }

    fn edit(&mut self, dice: &mut Dice) {
        let (edit, at) = (dice.below(8), dice.below(self.len()));
        dice.has_moved |= matches!(edit, 3 | 4);
        match edit {
            _ if edit == 0 || self.len() < 2 => self.push(T::new(dice)),
            1 => drop(self.remove(at)),
            2 => self.reverse(),
            3 => {
                self.remove(0);
                self.push(T::new(dice));
            }
            4 => {
                self.reverse();
                for item in self {
                    item.edit(dice);
                }
            }
            _ => self[at].edit(dice),
        }
    }

    fn facts(&self, at: &str, out: &mut Facts) {
        for item in self {
            item.facts(at, out);
        }
    }
}

impl<T: Part> Part for BTreeMap<String, T> {
    fn new(dice: &mut Dice) -> Self {
        [(fresh().to_string(), T::new(dice))].into()
    }

    fn edit(&mut self, dice: &mut Dice) {
        match (dice.below(5), self.pop_first()) {
            (0, _) => {}
            (1, Some((_, moved))) => {
                dice.has_moved = true;
                self.insert(fresh().to_string(), moved);
            }
            (2 | 3, Some((key, mut value))) => {
                value.edit(dice);
                self.insert(key, value);
            }
            (_, first) => self.extend(first.into_iter().chain(<Self as Part>::new(dice))),
        }
    }

    fn facts(&self, at: &str, out: &mut Facts) {
        for value in self.values() {
            value.facts(at, out);
        }
    }
}

impl<T: Part> Part for Stowed<T> {
    fn new(dice: &mut Dice) -> Self {
        Self::new(&T::new(dice)).unwrap()
    }

    fn edit(&mut self, dice: &mut Dice) {
        self.modify(|value| value.edit(dice)).unwrap();
    }

    fn facts(&self, at: &str, out: &mut Facts) {
        self.get().unwrap().facts(at, out);
    }
}

/// Declares structs with an ID, so that the facts follow a struct when it moves.
macro_rules! structs {
    ($($(#[$on_struct:meta])? $name:ident $(<$T:ident>)? $id:ident { $($(#[$serde:meta])? $field:ident: $type:ty),+ })+) => {$(
        #[derive(Clone, Debug, Serialize, Deserialize)]
        $(#[$on_struct])?
        pub(crate) struct $name$(<$T>)? { $id: u32, $($(#[$serde])? $field: $type),+ }

        impl$(<$T: Part>)? Part for $name$(<$T>)? {
            fn new(dice: &mut Dice) -> Self {
                Self { $id: fresh(), $($field: Part::new(dice)),+ }
            }

            fn edit(&mut self, dice: &mut Dice) {
                let names = [$(stringify!($field)),+];
                let chosen = names[dice.below(names.len())];
                $(if chosen == stringify!($field) { self.$field.edit(dice) })+
            }

            fn facts(&self, at: &str, out: &mut Facts) {
                out.insert(format!("{at}/{}/", self.$id), self.$id);
                $(self.$field.facts(&format!("{at}/{}/{}", self.$id, stringify!($field)), out);)+
            }
        }
    )+};
}
pub(crate) use structs;
