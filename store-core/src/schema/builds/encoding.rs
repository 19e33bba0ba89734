//! The bytes of the list of builds: a record of the table [`TABLE`](super::TABLE), with LEB128 numbers, and with a length before each list
//! and each text.
//!
//! | field | |
//! |---|---|
//! | [`Builds::order`] | a list of builds |
//! | [`Builds::writer`], [`Builds::has_read_stowed`] | two numbers |
//! | [`Builds::keys`] | a list of a table's name, a format and a field's name |
//! | [`Legacy::before`] | a number |
//! | [`Legacy::leftovers`] | a list of paths |
//! | [`Legacy::in_use`] | 0, or 1 and a list of numbers |
//!
//! An *appendix* follows, unless it has only zeros. Release 0.3 ignores it, and leaves it out of its own lists and checkpoints.
//!
//! | field | |
//! |---|---|
//! | [`Builds::is_complete`] | a number |
//! | [`Listed::since`], [`Listed::until`] | two numbers for each build |
//! | [`Legacy::treatments`] | a list of a path and a number |
//! | [`Precedents::closed`] | a list of a table's name, a format, and a list like the previous one |
//! | [`Precedents::defaults`] | a list of a hash and a list of hashes |

use std::collections::BTreeSet;

use proposer::{DecodeError, Version};

use super::{Build, Builds, FORMAT, Legacy, Listed, Precedents, TableFormat, Treatment};
use crate::schema::numbers::{read_number, write_number};

type Read<T> = Result<T, DecodeError>;

impl Builds {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let (mut out, legacy) = (Vec::new(), &self.legacy);
        write_list(&self.order, &mut out, |it, out| {
            write_number(it.build.0, out);
        });
        write_number(self.writer.0, &mut out);
        write_number(self.has_read_stowed.into(), &mut out);
        write_list(&self.keys, &mut out, |(format, key), out| {
            write_format(format, out);
            write_text(key, out);
        });
        write_number(legacy.before.get(), &mut out);
        write_list(&legacy.leftovers, &mut out, |path, out| {
            write_text(path, out);
        });
        write_list(&legacy.in_use, &mut out, |hashes, out| {
            write_list(hashes, out, |hash, out| write_number((*hash).into(), out));
        });
        let len = out.len();
        self.write_appendix(&mut out);
        if out[len..].iter().all(|byte| *byte == 0) {
            out.truncate(len);
        }
        out
    }

    fn write_appendix(&self, out: &mut Vec<u8>) {
        write_number(self.is_complete.into(), out);
        for version in self.order.iter().flat_map(|it| [it.since, it.until]) {
            write_number(version.get(), out);
        }
        write_treatments(&self.legacy.treatments, out);
        write_list(&self.precedents.closed, out, |(format, changes), out| {
            write_format(format, out);
            write_treatments(changes, out);
        });
        write_list(&self.precedents.defaults, out, |(key, defaults), out| {
            write_number(*key, out);
            write_list(defaults, out, |hash, out| write_number(*hash, out));
        });
    }

    pub(crate) fn decode(format: u32, mut body: &[u8]) -> Read<Self> {
        if format != FORMAT {
            return Err(format!(
                "the list of builds has format {format}, which a later release wrote"
            )
            .into());
        }
        let from = &mut body;
        let listed = |build| Listed {
            build: Build(build),
            ..Listed::default()
        };
        let mut builds = Self {
            order: read_list(from, |from| read_number(from).map(listed))?,
            writer: Build(read_number(from)?),
            has_read_stowed: read_number(from)? != 0,
            keys: read_list(from, |from| Ok((read_format(from)?, read_text(from)?)))?,
            legacy: Legacy {
                before: read_version(from)?,
                leftovers: read_list(from, read_text)?,
                in_use: read_list::<_, Vec<_>>(from, |from| read_list(from, read_small))?.pop(),
                treatments: BTreeSet::new(),
            },
            ..Self::default()
        };
        if !from.is_empty() {
            builds.read_appendix(from)?;
        }
        Ok(builds)
    }

    fn read_appendix(&mut self, from: &mut &[u8]) -> Read<()> {
        self.is_complete = read_number(from)? != 0;
        for listed in &mut self.order {
            listed.since = read_version(from)?;
            listed.until = read_version(from)?;
        }
        self.legacy.treatments = read_treatments(from)?;
        self.precedents = Precedents {
            closed: read_list(from, |from| {
                Ok((read_format(from)?, read_treatments(from)?))
            })?,
            defaults: read_list(from, |from| {
                Ok((read_number(from)?, read_list(from, read_number)?))
            })?,
        };
        Ok(())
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
    read: impl Fn(&mut &[u8]) -> Read<T>,
) -> Read<L> {
    (0..read_number(from)?).map(|_| read(from)).collect()
}

fn write_treatments(treatments: &BTreeSet<Treatment>, out: &mut Vec<u8>) {
    write_list(treatments, out, |it, out| {
        write_text(&it.path, out);
        write_number(it.is_read.into(), out);
    });
}

fn read_treatments(from: &mut &[u8]) -> Read<BTreeSet<Treatment>> {
    read_list(from, |from| {
        let path = read_text(from)?;
        let is_read = read_number(from)? != 0;
        Ok(Treatment { path, is_read })
    })
}

fn write_format((table, format): &TableFormat, out: &mut Vec<u8>) {
    write_text(table, out);
    write_number((*format).into(), out);
}

fn read_format(from: &mut &[u8]) -> Read<TableFormat> {
    Ok((read_text(from)?, read_small(from)?))
}

fn write_text(text: &str, out: &mut Vec<u8>) {
    write_number(text.len() as u64, out);
    out.extend_from_slice(text.as_bytes());
}

fn read_text(from: &mut &[u8]) -> Read<String> {
    let len = usize::try_from(read_number(from)?)?;
    let text = from
        .split_off(..len)
        .ok_or("the list of builds is cut off")?;
    Ok(str::from_utf8(text)?.to_owned())
}

fn read_small(from: &mut &[u8]) -> Read<u32> {
    Ok(u32::try_from(read_number(from)?)?)
}

fn read_version(from: &mut &[u8]) -> Read<Version> {
    read_number(from).map(Version::new)
}

#[cfg(test)]
mod tests {
    use super::*;

    const RECORDED: &[u8] = include_bytes!("../../../tests/fixtures/builds-1");
    const WITH_APPENDIX: &[u8] = include_bytes!("../../../tests/fixtures/builds-1-appendix");

    fn example() -> Builds {
        let listed = |build| Listed {
            build: Build(build),
            ..Listed::default()
        };
        Builds {
            order: vec![listed(7), listed(u64::MAX)],
            writer: Build(7),
            has_read_stowed: true,
            keys: [(("job".to_owned(), 2), "id".to_owned())].into(),
            legacy: Legacy {
                before: Version::new(300),
                leftovers: ["job.spec.email".to_owned()].into(),
                in_use: Some([crate::schema::legacy::hash_name("job", 1, "id")].into()),
                treatments: BTreeSet::new(),
            },
            ..Builds::default()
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
    fn the_appendix_keeps_its_format_and_follows_the_list_of_release_0_3() {
        let treatments = |path: &str, is_read| {
            BTreeSet::from([Treatment {
                path: path.to_owned(),
                is_read,
            }])
        };
        let mut builds = example();
        builds.is_complete = true;
        builds.order[0].since = Version::new(3);
        builds.order[1].until = Version::new(4);
        builds.legacy.treatments = treatments("job.spec.email", true);
        builds.precedents.closed = [(("job".to_owned(), 2), treatments("fax", false))].into();
        builds.precedents.defaults = [(5, [8, 9].into())].into();
        assert_eq!(builds.encode(), WITH_APPENDIX);
        assert_eq!(Builds::decode(FORMAT, WITH_APPENDIX).unwrap(), builds);
        assert!(WITH_APPENDIX.starts_with(RECORDED));
    }
}
