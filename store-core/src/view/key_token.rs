//! The tokens of pages by key. They depend on the query, the last key and its order alone, so every replica reads them, also later.
//!
//! A token is `k` or `o`, which names the format, and then these fields in lower-case hexadecimal digits. Numbers are big-endian.
//!
//! | bytes | |
//! |---|---|
//! | 4 | only after `o`: the [hash of the order](crate::view::page_start). After `k`, it is 0 |
//! | 4 | the fingerprint of the query |
//! | 4 | the number of the range scan |
//! | n | the key of the last entry |
//! | 4 | the CRC-32 of the fields before; inverted after `o` |
//!
//! The checksum and the fingerprint only detect mistakes: a client can compute both. A forged token is harmless, because a place never
//! leads out of the query.

use std::fmt::Write as _;

use crc32fast::Hasher;

use crate::object::Object;
use crate::object::key::KEY_BYTES_MAX;
use crate::object::key::key_range::KeyRange;
use crate::object::query::Query;
use crate::object::query::plan::Plan;
use crate::view::cursor::Place;
use crate::view::page_start::PageStart;
use crate::view::pagination::PageError;

const PLAIN: char = 'k';
const WITH_ORDER: char = 'o';

/// An entry has the key of an index and a primary key.
const KEYS_BYTES_MAX: usize = 2 * KEY_BYTES_MAX;
const DIGITS_MAX: usize = 2 * (16 + KEYS_BYTES_MAX);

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
    pub(super) fn of<O: Object>(query: &Query<O>, order: Order) -> Self {
        let mut hasher = Hasher::new();
        hasher.update(&[order as u8, query.reverse.into()]);
        add_bytes(&mut hasher, O::TABLE.as_bytes());
        add_plan(&mut hasher, &query.plan);
        let fingerprint = hasher.finalize().to_be_bytes();
        Self { fingerprint }
    }

    pub(super) fn write(&self, PageStart { place, order }: &PageStart) -> String {
        let scan = u32::try_from(place.scan).expect("2^32 scans would not fit into memory");
        let key = place.key.as_deref().unwrap_or_default();
        let (format, mut bytes) = match order {
            0 => (PLAIN, Vec::new()),
            _ => (WITH_ORDER, order.to_be_bytes().to_vec()),
        };
        bytes.extend([&self.fingerprint, &scan.to_be_bytes(), key].concat());
        bytes.extend(checksum(format, &bytes));
        bytes.iter().fold(format.into(), |mut text: String, byte| {
            write!(text, "{byte:02x}").expect("writing to a string cannot fail");
            text
        })
    }

    /// Returns the start of a page. Without a token, that is the first page.
    pub(super) fn read(&self, token: Option<&str>) -> Result<PageStart, PageError> {
        let Some(token) = token else {
            return Ok(PageStart::default());
        };
        match parse(token) {
            Some((fingerprint, start)) if fingerprint == self.fingerprint => Ok(start),
            Some(_) => Err(PageError::OtherQuery),
            None => Err(PageError::malformed(token)),
        }
    }
}

fn parse(token: &str) -> Option<([u8; 4], PageStart)> {
    let digits = token.strip_prefix([PLAIN, WITH_ORDER])?.as_bytes();
    let format = token.chars().next()?;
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
    let (fields, sum) = bytes.split_last_chunk()?;
    let (order, rest) = if format == WITH_ORDER {
        fields.split_first_chunk()?
    } else {
        (&[0; 4], fields)
    };
    let (fingerprint, rest) = rest.split_first_chunk()?;
    let (scan, key) = rest.split_first_chunk()?;
    let place = Place {
        scan: usize::try_from(u32::from_be_bytes(*scan)).ok()?,
        key: Some(key.to_vec()),
    };
    let order = u32::from_be_bytes(*order);
    let is_intact = *sum == checksum(format, fields) && key.len() <= KEYS_BYTES_MAX;
    is_intact.then_some((*fingerprint, PageStart { place, order }))
}

/// Differs between the formats, so that a token with a damaged letter is not read as the other format.
fn checksum(format: char, fields: &[u8]) -> [u8; 4] {
    let sum = crc32fast::hash(fields);
    if format == PLAIN { sum } else { !sum }.to_be_bytes()
}

/// Adds everything that a plan consists of, except the closures of its filters.
fn add_plan(hasher: &mut Hasher, plan: &Plan) {
    match plan {
        Plan::All => hasher.update(b"*"),
        Plan::Filter => hasher.update(b"?"),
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
