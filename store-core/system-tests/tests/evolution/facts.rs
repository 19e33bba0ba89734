//! Values with random edits. The oracle sees them as facts, which do not depend on serde.

use std::collections::{BTreeMap, HashSet};
use std::sync::atomic::{AtomicU32, Ordering};

use proposer::testing::Random;
use serde::Serialize;
use serde::de::DeserializeOwned;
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
    /// Which of the [`Shapes`](crate::families::Shapes) a new object has.
    pub(crate) shape: usize,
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

impl<T: Part> Part for Option<T> {
    fn new(dice: &mut Dice) -> Self {
        Some(T::new(dice))
    }

    fn edit(&mut self, dice: &mut Dice) {
        match self {
            Some(inner) if dice.below(2) == 0 => inner.edit(dice),
            Some(_) => *self = None,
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
            0 => std::mem::swap(&mut self.0, &mut self.1),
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
            (1, Some((_, moved))) => drop(self.insert(fresh().to_string(), moved)),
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
    ($($name:ident $(<$T:ident>)? $id:ident { $($(#[$serde:meta])? $field:ident: $type:ty),+ })+) => {$(
        #[derive(Clone, Debug, Serialize, Deserialize)]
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
