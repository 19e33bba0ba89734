//! Writes values as Go does, directly into the bytes of a response.

use std::collections::BTreeMap;

use prost_types::{Duration, Timestamp};
use serde::Serialize;
use store_objects::wire::Shared;
use time::UtcDateTime;

/// A type that responses contain.
pub(crate) trait ToJson {
    fn write(&self, out: &mut Vec<u8>);

    /// Whether Go's `omitempty` leaves the value out.
    fn is_omitted(&self) -> bool {
        false
    }

    fn to_json(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.write(&mut out);
        out
    }
}

/// A type that is written as an object, or as some members of one.
pub(crate) trait Members {
    fn members(&self, out: &mut Object<'_>);
}

/// An object that is being written. Names of members must need no escaping.
pub(crate) struct Object<'a>(&'a mut Vec<u8>);

impl Object<'_> {
    /// Writes a member unless it is empty.
    pub(crate) fn put(&mut self, name: &'static str, value: &(impl ToJson + ?Sized)) {
        if !value.is_omitted() {
            self.always(name, value);
        }
    }

    /// Writes a member even if it is empty.
    pub(crate) fn always(&mut self, name: &'static str, value: &(impl ToJson + ?Sized)) {
        value.write(self.name(name));
    }

    /// Writes a member that is an object.
    pub(crate) fn nested(&mut self, name: &'static str, members: impl FnOnce(&mut Object<'_>)) {
        object(self.name(name), members);
    }

    /// Writes the members of another value into this object.
    pub(crate) fn inline(&mut self, value: Option<&impl Members>) {
        if let Some(value) = value {
            value.members(self);
        }
    }

    /// Begins a member. The caller writes its value.
    #[inline(never)]
    pub(crate) fn name(&mut self, name: &'static str) -> &mut Vec<u8> {
        separate(self.0);
        self.0.push(b'"');
        self.0.extend_from_slice(name.as_bytes());
        self.0.extend_from_slice(b"\":");
        self.0
    }
}

/// A value that is JSON already.
pub(crate) struct Raw<'a>(pub(crate) &'a [u8]);

impl ToJson for Raw<'_> {
    fn write(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self.0);
    }
}

impl<T: Members> ToJson for T {
    fn write(&self, out: &mut Vec<u8>) {
        object(out, |out| self.members(out));
    }
}

impl Members for () {
    fn members(&self, _: &mut Object<'_>) {}
}

impl<T: Members> Members for Shared<T> {
    fn members(&self, out: &mut Object<'_>) {
        T::members(self, out);
    }
}

macro_rules! by_serde {
    ($($type:ty: $is_empty:expr;)+) => {$(
        impl ToJson for $type {
            fn write(&self, out: &mut Vec<u8>) {
                serialize(self, out);
            }

            fn is_omitted(&self) -> bool {
                let is_empty: fn(&Self) -> bool = $is_empty;
                is_empty(self)
            }
        }
    )+};
}

by_serde! {
    str: str::is_empty;
    String: String::is_empty;
    BTreeMap<String, String>: BTreeMap::is_empty;
    serde_json::Value: serde_json::Value::is_null;
    bool: |value| !value;
    i32: |number| *number == 0;
    i64: |number| *number == 0;
    u32: |number| *number == 0;
    u64: |number| *number == 0;
    usize: |number| *number == 0;
}

/// Whole numbers have no fraction. JSON cannot express those that are not finite.
impl ToJson for f32 {
    fn write(&self, out: &mut Vec<u8>) {
        let number = if self.is_finite() { *self } else { 0.0 };
        out.extend_from_slice(number.to_string().as_bytes());
    }
}

/// In nanoseconds.
impl ToJson for Duration {
    fn write(&self, out: &mut Vec<u8>) {
        let nanos = self.seconds.saturating_mul(1_000_000_000);
        nanos.saturating_add(self.nanos.into()).write(out);
    }
}

/// In RFC 3339, without trailing zeros.
impl ToJson for Timestamp {
    fn write(&self, out: &mut Vec<u8>) {
        out.push(b'"');
        out.extend_from_slice(&fixed_time(*self));
        while out.pop_if(|last| matches!(last, b'Z' | b'0')).is_some() {}
        out.pop_if(|last| *last == b'.');
        out.extend_from_slice(b"Z\"");
    }
}

impl<T: ToJson> ToJson for Option<T> {
    fn write(&self, out: &mut Vec<u8>) {
        match self {
            Some(value) => value.write(out),
            None => out.extend_from_slice(b"null"),
        }
    }

    fn is_omitted(&self) -> bool {
        self.is_none()
    }
}

impl<T: ToJson> ToJson for Vec<T> {
    fn write(&self, out: &mut Vec<u8>) {
        array(out, self, T::write);
    }

    fn is_omitted(&self) -> bool {
        self.is_empty()
    }
}

pub(crate) fn object(out: &mut Vec<u8>, members: impl FnOnce(&mut Object<'_>)) {
    out.push(b'{');
    members(&mut Object(out));
    out.push(b'}');
}

pub(crate) fn array<T>(
    out: &mut Vec<u8>,
    items: impl IntoIterator<Item = T>,
    mut write: impl FnMut(T, &mut Vec<u8>),
) {
    out.push(b'[');
    for item in items {
        separate(out);
        write(item, out);
    }
    out.push(b']');
}

/// Returns a time in RFC 3339 with nine decimal places.
///
/// Workers can report any time. One that Go cannot parse would break the whole list for the client, so it becomes 1970.
pub(crate) fn fixed_time(time: Timestamp) -> [u8; 30] {
    let date = UtcDateTime::from_unix_timestamp(time.seconds).ok();
    let date = date
        .filter(|date| (1..=9999).contains(&date.year()))
        .unwrap_or(UtcDateTime::UNIX_EPOCH);
    let mut text = *b"0000-00-00T00:00:00.000000000Z";
    for (digits, mut number) in [
        (0..4, date.year().unsigned_abs()),
        (5..7, u8::from(date.month()).into()),
        (8..10, date.day().into()),
        (11..13, date.hour().into()),
        (14..16, date.minute().into()),
        (17..19, date.second().into()),
        (20..29, time.nanos.unsigned_abs()),
    ] {
        for digit in text[digits].iter_mut().rev() {
            *digit += (number % 10) as u8;
            number /= 10;
        }
    }
    text
}

/// Writes a comma, except before the first item or member.
fn separate(out: &mut Vec<u8>) {
    if !matches!(out.last(), Some(b'{' | b'[')) {
        out.push(b',');
    }
}

#[inline(never)]
fn serialize(value: &(impl Serialize + ?Sized), out: &mut Vec<u8>) {
    serde_json::to_writer(out, value)
        .expect("JSON because keys are strings and the output is memory");
}
