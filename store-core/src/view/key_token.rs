//! The tokens of pages by key. They depend on the query and the last key alone, so every replica reads them, also after a restart.
//!
//! A token is `k`, which names the format, and then these fields in lower-case hexadecimal digits. Numbers are big-endian.
//!
//! | bytes | |
//! |---|---|
//! | 4 | the fingerprint of the query |
//! | 4 | the number of the range scan |
//! | n | the key of the last entry |
//! | 4 | the CRC-32 of the fields before |
//!
//! The checksum and the fingerprint only detect mistakes: a client can compute both. A forged token is harmless, because a place never
//! leads out of the query.

use std::fmt::Write as _;

use crc32fast::Hasher;

use crate::object::Object;
use crate::object::key::KEY_BYTES_MAX;
use crate::object::query::{KeyRange, Plan, Query};
use crate::view::cursor::Place;
use crate::view::pagination::PageError;

const FORMAT: char = 'k';

/// An entry has the key of an index and a primary key.
const DIGITS_MAX: usize = 2 * (12 + 2 * KEY_BYTES_MAX);

/// The order of the pages. A token of one order means nothing in the other.
#[derive(Clone, Copy)]
pub(super) enum Order {
    PrimaryKey = 0,
    Index = 1,
}

/// Reads and writes the tokens of one query.
pub(super) struct Tokens {
    fingerprint: [u8; 4],
}

impl Tokens {
    /// # Errors
    /// If the query has a limit. Other objects are within the limit after each write, and a client could forge a count.
    pub(super) fn of<O: Object>(query: &Query<O>, order: Order) -> Result<Self, PageError> {
        if query.limit != usize::MAX {
            return Err(PageError::Limited);
        }
        let mut hasher = Hasher::new();
        hasher.update(&[order as u8, query.reverse.into()]);
        add_bytes(&mut hasher, O::TABLE.as_bytes());
        add_plan(&mut hasher, &query.plan);
        let fingerprint = hasher.finalize().to_be_bytes();
        Ok(Self { fingerprint })
    }

    pub(super) fn write(&self, place: &Place) -> String {
        let scan = u32::try_from(place.scan).expect("2^32 scans would not fit into memory");
        let key = place.key.as_deref().unwrap_or_default();
        let mut bytes = [&self.fingerprint, &scan.to_be_bytes(), key].concat();
        bytes.extend(crc32fast::hash(&bytes).to_be_bytes());
        bytes.iter().fold(FORMAT.into(), |mut text: String, byte| {
            write!(text, "{byte:02x}").expect("writing to a string cannot fail");
            text
        })
    }

    /// Returns the place after which a page begins. Without a token, that is the start.
    pub(super) fn read(&self, token: Option<&str>) -> Result<Place, PageError> {
        let Some(token) = token else {
            return Ok(Place::default());
        };
        match parse(token) {
            Some((fingerprint, place)) if fingerprint == self.fingerprint => Ok(place),
            Some(_) => Err(PageError::OtherQuery),
            None => Err(PageError::malformed(token)),
        }
    }
}

fn parse(token: &str) -> Option<([u8; 4], Place)> {
    let digits = token.strip_prefix(FORMAT)?.as_bytes();
    let (pairs, odd) = digits.as_chunks();
    if !odd.is_empty() || digits.len() > DIGITS_MAX {
        return None;
    }
    let value = |digit: u8| match digit {
        b'0'..=b'9' => Some(digit - b'0'),
        b'a'..=b'f' => Some(digit - b'a' + 10),
        _ => None,
    };
    let byte = |&[high, low]: &[u8; 2]| Some(value(high)? << 4 | value(low)?);
    let bytes: Vec<u8> = pairs.iter().map(byte).collect::<Option<_>>()?;
    let (fields, checksum) = bytes.split_last_chunk()?;
    let (fingerprint, rest) = fields.split_first_chunk()?;
    let (scan, key) = rest.split_first_chunk()?;
    let place = Place {
        scan: usize::try_from(u32::from_be_bytes(*scan)).ok()?,
        key: Some(key.to_vec()),
    };
    (*checksum == crc32fast::hash(fields).to_be_bytes()).then_some((*fingerprint, place))
}

/// Adds everything that a plan consists of, except the closures of its filters.
fn add_plan<O>(hasher: &mut Hasher, plan: &Plan<O>) {
    match plan {
        Plan::All => hasher.update(b"*"),
        Plan::Filter(_) => hasher.update(b"?"),
        Plan::Primary(range) => add_range(hasher, "", range),
        Plan::Range { index, range } => add_range(hasher, index, range),
        Plan::Not(plan) => {
            hasher.update(b"!");
            add_plan(hasher, plan);
        }
        Plan::And(plans) | Plan::Or(plans) => {
            hasher.update(if matches!(plan, Plan::And(_)) {
                b"&"
            } else {
                b"|"
            });
            for plan in plans {
                add_plan(hasher, plan);
            }
            hasher.update(b")");
        }
    }
}

fn add_range(hasher: &mut Hasher, index: &str, range: &KeyRange) {
    let (start, end) = range.bounds();
    hasher.update(b"=");
    for bytes in [index.as_bytes(), start, end.unwrap_or_default()] {
        add_bytes(hasher, bytes);
    }
}

fn add_bytes(hasher: &mut Hasher, bytes: &[u8]) {
    hasher.update(&(bytes.len() as u64).to_be_bytes());
    hasher.update(bytes);
}
