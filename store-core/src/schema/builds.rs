//! The builds that have led a store, and what they have found. It is a part of the replicated state, but of no table.
//!
//! No property of the types tells a removed field from one that a later release has added, because a reverted struct *is* a removal.
//! Only this history does. A leader whose build was not the last to write puts the list into its next transaction.
//!
//! It is stored as a record of the table [`TABLE`], with LEB128 numbers, and with a length before each list and each text:
//!
//! | field | |
//! |---|---|
//! | [`Builds::order`] | a list of numbers |
//! | [`Builds::writer`], [`Builds::has_read_stowed`] | two numbers |
//! | [`Builds::keys`] | a list of a table's name, a format and a field's name |
//! | [`Legacy::before`] | a number |
//! | [`Legacy::leftovers`] | a list of paths |
//! | [`Legacy::in_use`] | 0, or 1 and a list of numbers |

mod identity;

use std::collections::{BTreeMap, BTreeSet};

use proposer::{DecodeError, Version};

pub(crate) use self::identity::Build;
use crate::schema::numbers::{read_number, write_number};

/// The name in the frame of the list. Release 0.2.14 refuses it as an unknown table.
pub(crate) const TABLE: &str = "statehouse_builds";
pub(crate) const FORMAT: u32 = 1;

/// The list forgets its oldest builds beyond this number. They count as new again.
pub(crate) const BUILDS_MAX: usize = 100;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Builds {
    /// Oldest first. All but the last are *superseded*: they may meet fields that they do not know.
    pub(crate) order: Vec<Build>,
    /// The build that has made all transactions since this list.
    pub(crate) writer: Build,
    /// Whether `writer` has found no misfit in any stowed value. It then need not open them again.
    pub(crate) has_read_stowed: bool,
    /// The stored name of the primary key, for each table and format that a build has had. A canary adds none.
    pub(crate) keys: BTreeMap<(String, u32), String>,
    pub(crate) legacy: Legacy,
}

/// What the first listed build has [found](super::legacy) in records from before the list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Legacy {
    /// Objects with a smaller version were written without a list.
    pub(crate) before: Version,
    /// The paths of their misfits, each after the name of its table.
    pub(crate) leftovers: BTreeSet<String>,
    /// In a cluster, hashes of the names in those records.
    ///
    /// Each member of release 0.2 has dropped fields when it compacted, so another member may have leftovers that the first leader lacked.
    /// A field with one of these names is no such leftover.
    pub(crate) in_use: Option<BTreeSet<u32>>,
}

impl Builds {
    /// Adds a build after another one, or first, unless it is listed.
    pub(crate) fn insert(&mut self, build: Build, after: Option<Build>) {
        if self.order.contains(&build) {
            return;
        }
        let at = self.order.iter().position(|it| Some(*it) == after);
        let excess = (self.order.len() + 1).saturating_sub(BUILDS_MAX);
        self.order.drain(..excess);
        self.order
            .insert(at.map_or(0, |at| at + 1).saturating_sub(excess), build);
    }

    pub(crate) fn newest(&self) -> Option<Build> {
        self.order.last().copied()
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let (mut out, legacy) = (Vec::new(), &self.legacy);
        write_list(&self.order, &mut out, |build, out| {
            write_number(build.0, out);
        });
        write_number(self.writer.0, &mut out);
        write_number(self.has_read_stowed.into(), &mut out);
        write_list(&self.keys, &mut out, |((table, format), key), out| {
            write_text(table, out);
            write_number((*format).into(), out);
            write_text(key, out);
        });
        write_number(legacy.before.get(), &mut out);
        write_list(&legacy.leftovers, &mut out, |path, out| {
            write_text(path, out);
        });
        write_list(&legacy.in_use, &mut out, |hashes, out| {
            write_list(hashes, out, |hash, out| write_number((*hash).into(), out));
        });
        out
    }

    pub(crate) fn decode(format: u32, mut body: &[u8]) -> Result<Self, DecodeError> {
        if format != FORMAT {
            return Err(format!(
                "the list of builds has format {format}, which a later release wrote"
            )
            .into());
        }
        let from = &mut body;
        let small = |from: &mut &[u8]| Ok(u32::try_from(read_number(from)?)?);
        Ok(Self {
            order: read_list(from, |from| read_number(from).map(Build))?,
            writer: Build(read_number(from)?),
            has_read_stowed: read_number(from)? != 0,
            keys: read_list(from, |from| {
                Ok(((read_text(from)?, small(from)?), read_text(from)?))
            })?,
            legacy: Legacy {
                before: Version::new(read_number(from)?),
                leftovers: read_list(from, read_text)?,
                in_use: read_list::<_, Vec<_>>(from, |from| read_list(from, small))?.pop(),
            },
        })
    }
}

fn write_list<L: IntoIterator<IntoIter: ExactSizeIterator>>(
    list: L,
    out: &mut Vec<u8>,
    write: impl Fn(L::Item, &mut Vec<u8>),
) {
    let items = list.into_iter();
    write_number(items.len() as u64, out);
    items.for_each(|item| write(item, out));
}

fn read_list<T, L: FromIterator<T>>(
    from: &mut &[u8],
    read: impl Fn(&mut &[u8]) -> Result<T, DecodeError>,
) -> Result<L, DecodeError> {
    (0..read_number(from)?).map(|_| read(from)).collect()
}

fn write_text(text: &str, out: &mut Vec<u8>) {
    write_number(text.len() as u64, out);
    out.extend_from_slice(text.as_bytes());
}

fn read_text(from: &mut &[u8]) -> Result<String, DecodeError> {
    let len = usize::try_from(read_number(from)?)?;
    let text = from
        .split_off(..len)
        .ok_or("the list of builds is cut off")?;
    Ok(str::from_utf8(text)?.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    const RECORDED: &[u8] = include_bytes!("../../tests/fixtures/builds-1");

    fn example() -> Builds {
        Builds {
            order: vec![Build(7), Build(u64::MAX)],
            writer: Build(7),
            has_read_stowed: true,
            keys: [(("job".to_owned(), 2), "id".to_owned())].into(),
            legacy: Legacy {
                before: Version::new(300),
                leftovers: ["job.spec.email".to_owned()].into(),
                in_use: Some([crate::schema::legacy::hash_name("job", 1, "id")].into()),
            },
        }
    }

    #[test]
    fn the_list_keeps_its_format() {
        assert_eq!(example().encode(), RECORDED);
        assert_eq!(Builds::decode(FORMAT, RECORDED).unwrap(), example());
        for len in 0..RECORDED.len() {
            Builds::decode(FORMAT, &RECORDED[..len]).unwrap_err();
        }
    }

    #[test]
    fn a_thousand_builds_leave_the_newest_in_their_order() {
        let mut builds = example();
        for number in 1_000..2_000 {
            builds.insert(Build(number), builds.newest());
        }
        builds.insert(Build(5), Some(Build(1_998)));
        let expected = (1_901..1_999).chain([5, 1_999]).map(Build);
        assert_eq!(builds.order, Vec::from_iter(expected));
    }
}
