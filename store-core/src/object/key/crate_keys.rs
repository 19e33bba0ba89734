//! Keys for the types of other crates, apart from their [points in time](super::point_in_time). Each sorts like the `Ord` of its type.

use bytes::Bytes;

use crate::object::key::std_keys::encoded_as;
use crate::object::key::{Key, KeyBuf, PrefixKey};

impl Key for Bytes {
    fn encode(&self, out: &mut KeyBuf) {
        out.push_bytes(self);
    }
}

impl PrefixKey for Bytes {
    type Prefix = [u8];

    fn encode_prefix(prefix: &[u8], out: &mut KeyBuf) {
        out.push_prefix(prefix);
    }
}

encoded_as! {
    #[cfg(feature = "uuid")]
    uuid::Uuid: |id| id.as_bytes();
    #[cfg(feature = "chrono")]
    chrono::NaiveDate: |date| chrono::Datelike::num_days_from_ce(&date);
    #[cfg(feature = "chrono")]
    chrono::NaiveDateTime: |time| time.and_utc();
    #[cfg(feature = "time")]
    time::Date: |date| date.to_julian_day();
    #[cfg(feature = "time")]
    time::PrimitiveDateTime: |time| time.assume_utc();
    #[cfg(feature = "jiff")]
    jiff::civil::Date: |date| (date.year(), date.month(), date.day());
    #[cfg(feature = "jiff")]
    jiff::civil::DateTime: |time| (time.date(), time.hour(), time.minute(), time.second(), time.subsec_nanosecond());
    #[cfg(feature = "ipnet")]
    ipnet::IpNet: |network| (network.addr(), network.prefix_len());
    #[cfg(feature = "ipnet")]
    ipnet::Ipv4Net: |network| (network.addr(), network.prefix_len());
    #[cfg(feature = "ipnet")]
    ipnet::Ipv6Net: |network| (network.addr(), network.prefix_len());
}
