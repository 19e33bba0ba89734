//! Decides whether a request repeats the command of a receipt, also if another release of the program has encoded one of them.
//!
//! A receipt has only a digest of its command. So each side tries the encodings that it knows to mean the same command:
//!
//! | the first request | the retry | recognized by |
//! |---|---|---|
//! | lacks a field | has its default | the caller, which leaves out fields until the digest matches ([`is_repeated_by`]) |
//! | has an empty field that the leader does not know | lacks it | the leader, which has left it out of the digest ([`Fingerprints`]) |
//! | has the default of a field that the leader knows | lacks it | the leader, which encodes the retry again ([`Fingerprints`]) |
//! | has its fields in one order | has them in another | the leader, which has noted a second digest, of the sorted fields |
//! | has a `HashMap` or `HashSet` in one order | has it in another | the caller, whose encoder sorts them |
//!
//! Between members with the same command type, the digest is that of the bytes as they were sent, as in release 0.2.2.

use std::collections::VecDeque;

use ring::digest::{SHA256, digest};
use rmpv::Value;
use store_core::__private::messagepack::with_stack_for;

use crate::context::ContextCommand;
use crate::message::{decode_value, encode_value, split_mark, write};

/// Maximum number of fields that a search looks at. Outer fields come first.
const FIELDS_MAX: usize = 256;
/// Maximum number of encodings that each step of a search tries: enough for three new fields among thirty that have their defaults.
const TRIES_MAX: usize = 5_000;
/// Maximum total size of these encodings, in bytes.
const TRIED_BYTES_MAX: usize = 16 << 20;

/// The first half of the SHA-256 digest of an encoded command.
pub(crate) type Fingerprint = [u8; 16];

fn fingerprint(command: &[u8]) -> Fingerprint {
    *digest(&SHA256, split_mark(command).1)
        .as_ref()
        .first_chunk()
        .expect("a digest has 32 bytes")
}

/// The fingerprints that the leader takes for those of a request.
pub(crate) struct Fingerprints {
    /// The fingerprint for a new receipt.
    pub(crate) stored: Fingerprint,
    others: Vec<Fingerprint>,
    /// The fingerprint of the request with sorted fields.
    pub(crate) sorted: Fingerprint,
}

impl Fingerprints {
    /// `command` is what the leader has decoded from `sent`, if it could.
    pub(crate) fn of(sent: &[u8], command: Option<&impl ContextCommand>) -> Self {
        let as_sent = fingerprint(sent);
        let sorted = with_stack_for(sent, || {
            let mut value = parse(sent)?;
            sort(&mut value).then(|| fingerprint(&write(&value)))
        });
        let sorted = sorted.unwrap_or(as_sent);
        let own = command.and_then(|command| encode_value(command).ok());
        let of_other_release = own.filter(|own| own != sent).and_then(|own| {
            with_stack_for(sent, || {
                let mut trimmed = parse(sent)?;
                let is_understood = trim(&mut trimmed, &parse(&own)?);
                let mut others = vec![as_sent];
                others.extend(is_understood.then(|| fingerprint(&own)));
                let stored = fingerprint(&write(&trimmed));
                Some(Self {
                    stored,
                    others,
                    sorted,
                })
            })
        });
        of_other_release.unwrap_or(Self {
            stored: as_sent,
            others: Vec::new(),
            sorted,
        })
    }

    pub(crate) fn contains(&self, fingerprint: &Fingerprint) -> bool {
        self.stored == *fingerprint || self.others.contains(fingerprint)
    }
}

/// Sorts all fields by their names. Returns whether that has changed the value.
fn sort(value: &mut Value) -> bool {
    let mut is_changed = false;
    match value {
        Value::Array(values) => {
            for value in values {
                is_changed |= sort(value);
            }
        }
        Value::Map(entries) => {
            is_changed = !entries.is_sorted_by_key(|(name, _)| name.as_str());
            entries.sort_by(|(one, _), (other, _)| one.as_str().cmp(&other.as_str()));
            for (_, value) in entries {
                is_changed |= sort(value);
            }
        }
        _ => {}
    }
    is_changed
}

/// Removes the empty fields that the leader's own encoding lacks. Returns whether that encoding has everything else.
fn trim(sent: &mut Value, own: &Value) -> bool {
    let mut is_understood = true;
    match (sent, own) {
        (Value::Map(sent), Value::Map(own)) => {
            // The search begins after the last match, so that it takes linear time if the order is the same.
            let mut next = 0;
            sent.retain_mut(|(name, value)| {
                let mut places = (next..own.len()).chain(0..next).take(FIELDS_MAX);
                let Some(place) = places.find(|place| own[*place].0 == *name) else {
                    let is_dropped = is_empty(value) && own.len() <= FIELDS_MAX;
                    is_understood &= is_dropped;
                    return !is_dropped;
                };
                next = place + 1;
                is_understood &= trim(value, &own[place].1);
                true
            });
        }
        (Value::Array(sent), Value::Array(own)) if sent.len() == own.len() => {
            for (sent, own) in sent.iter_mut().zip(own) {
                is_understood &= trim(sent, own);
            }
        }
        (sent, own) => is_understood = write(sent) == write(own),
    }
    is_understood
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Nil | Value::Boolean(false) => true,
        Value::String(text) => text.as_bytes().is_empty(),
        Value::Binary(bytes) => bytes.is_empty(),
        Value::Array(values) => values.is_empty(),
        Value::Map(entries) => entries.is_empty(),
        other => other.as_f64() == Some(0.0),
    }
}

/// A field with one value, in all structs of a command that have the same fields.
struct Field<'a> {
    entry: &'a (Value, Value),
    of: &'a [(Value, Value)],
}

impl Field<'_> {
    fn is(&self, entry: &(Value, Value), of: &[(Value, Value)]) -> bool {
        let names = self.of.iter().map(|(name, _)| name);
        self.entry == entry && names.eq(of.iter().map(|(name, _)| name))
    }
}

/// Whether a command has this fingerprint once some fields are left out, without which this release decodes the same command.
pub(crate) fn is_repeated_by<C: ContextCommand>(first: &Fingerprint, command: &[u8]) -> bool {
    let tries = (TRIED_BYTES_MAX / command.len().max(1)).min(TRIES_MAX);
    let (mark, value) = split_mark(command);
    let meaning =
        |value: &[u8]| encode_value(&decode_value::<C>(&[mark, value].concat()).ok()?).ok();
    with_stack_for(command, || search(first, value, tries, &meaning)).is_some()
}

/// `meaning` decodes a command and encodes it again.
fn search(
    first: &Fingerprint,
    command: &[u8],
    tries: usize,
    meaning: &dyn Fn(&[u8]) -> Option<Vec<u8>>,
) -> Option<()> {
    let (value, meant) = (parse(command)?, meaning(command)?);
    let is_same = |bytes: &[u8]| meaning(bytes).is_some_and(|other| other == meant);
    let mut optional = fields(&value);
    optional.truncate(tries);
    optional.retain(|field| is_same(&write(&without(&value, &[field]))));
    // Small sets come first. Each set is extended only with fields before its own, because new fields are usually the last.
    let mut sets = VecDeque::from([(Vec::new(), optional.len())]);
    for _ in 0..tries {
        let (set, before) = sets.pop_front()?;
        let bytes = write(&without(&value, &set));
        if fingerprint(&bytes) == *first {
            return is_same(&bytes).then_some(());
        }
        let room = tries.saturating_sub(sets.len());
        for (place, field) in optional[..before].iter().enumerate().rev().take(room) {
            sets.push_back(([&set[..], &[field]].concat(), place));
        }
    }
    None
}

fn fields(command: &Value) -> Vec<Field<'_>> {
    let (mut fields, mut values) = (Vec::<Field<'_>>::new(), VecDeque::from([command]));
    while let Some(value) = values.pop_front() {
        values.extend(value.as_array().into_iter().flatten());
        let of = value.as_map().map_or(&[][..], Vec::as_slice);
        for entry in of {
            if fields.len() == FIELDS_MAX {
                return fields;
            }
            if !fields.iter().any(|field| field.is(entry, of)) {
                fields.push(Field { entry, of });
            }
            values.push_back(&entry.1);
        }
    }
    fields
}

fn without(value: &Value, fields: &[&Field<'_>]) -> Value {
    match value {
        Value::Array(values) => values.iter().map(|value| without(value, fields)).collect(),
        Value::Map(of) => {
            let kept = of
                .iter()
                .filter(|entry| !fields.iter().any(|field| field.is(entry, of)));
            Value::Map(
                kept.map(|(name, value)| (name.clone(), without(value, fields)))
                    .collect(),
            )
        }
        other => other.clone(),
    }
}

fn parse(bytes: &[u8]) -> Option<Value> {
    rmpv::decode::read_value(&mut split_mark(bytes).1).ok()
}
