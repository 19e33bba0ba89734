//! The forms of addresses and prefixes.
//!
//! Docker's client parses these since version 29, and fails on a whole list for one that it cannot parse. Earlier releases stored any
//! text, and workers can send any. So a value is written in its standard notation, or left out.

use std::collections::BTreeMap;
use std::net::IpAddr;

use controlapi_rules::is_address;

use super::read::FromJson;
use super::value::Value;
use super::write::{Object, ToJson};
use crate::error::Result;

/// Addresses, such as `10.0.0.1`.
pub(crate) struct Address;

impl Address {
    pub(crate) fn write(out: &mut Object<'_>, name: &'static str, value: &impl Texts) {
        let valid = |text: &str| is_address(text).then(|| text.to_owned());
        out.put(name, &value.filter_map(valid));
    }

    pub(crate) fn read<T: FromJson>(json: &Value, name: &str) -> Result<T> {
        json.get(name)
    }
}

/// Addresses with the length of a prefix, such as `10.0.0.1/24`.
pub(crate) struct Prefix;

impl Prefix {
    pub(crate) fn write(out: &mut Object<'_>, name: &'static str, value: &impl Texts) {
        out.put(name, &value.filter_map(Self::standard));
    }

    pub(crate) fn standard(text: &str) -> Option<String> {
        let (address, bits) = text.split_once('/')?;
        let bits_max = if address.parse::<IpAddr>().ok()?.is_ipv4() {
            32
        } else {
            128
        };
        let bits = bits.parse::<u8>().ok().filter(|bits| *bits <= bits_max)?;
        Some(format!("{address}/{bits}"))
    }
}

/// A field with one text, or with several.
pub(crate) trait Texts: ToJson {
    fn filter_map(&self, convert: fn(&str) -> Option<String>) -> Self;
}

impl Texts for String {
    fn filter_map(&self, convert: fn(&str) -> Option<String>) -> Self {
        convert(self).unwrap_or_default()
    }
}

impl Texts for Vec<String> {
    fn filter_map(&self, convert: fn(&str) -> Option<String>) -> Self {
        self.iter().filter_map(|text| convert(text)).collect()
    }
}

impl Texts for BTreeMap<String, String> {
    fn filter_map(&self, convert: fn(&str) -> Option<String>) -> Self {
        let entry = |(key, text): (&String, &String)| Some((key.clone(), convert(text)?));
        self.iter().filter_map(entry).collect()
    }
}
