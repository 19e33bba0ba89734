//! Points in time. All have the encoding of `SystemTime`, so one query finds the expired objects of any table.

use std::time::SystemTime;

use crate::object::key::{Key, KeyBuf};
use crate::object::meta::{self, Seconds};

/// A type that `#[expires]` accepts. Only the derive names this trait. It has no methods, because they could collide with a program's own.
#[doc(hidden)]
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be a time of expiry",
    label = "this type is no point in time",
    note = "use a `SystemTime`, or a time with a zone of `chrono`, `time` or `jiff` with the feature of that name",
    note = "an `Option` of these works too, but not through an alias"
)]
pub trait PointInTime: Key {
    /// Returns the seconds since 1970, rounded down, and the nanoseconds after them. A leap second has a billion or more of those.
    fn seconds_of(time: &Self) -> Seconds;

    /// Returns the earliest `SystemTime` whose key is not smaller than this one.
    fn system_time_of(time: &Self) -> SystemTime {
        let (seconds, nanos) = Self::seconds_of(time);
        meta::time((seconds, nanos.min(meta::SECOND)))
            .expect("a time because no calendar reaches beyond `SystemTime`")
    }
}

macro_rules! points_in_time {
    ($($(#[$feature:meta])* $([$($generics:tt)+])? for $type:ty: |$time:ident| $seconds:expr;)+) => {$(
        $(#[$feature])*
        impl$(<$($generics)+>)? PointInTime for $type {
            #[inline]
            fn seconds_of($time: &Self) -> Seconds {
                $seconds
            }
        }

        $(#[$feature])*
        impl$(<$($generics)+>)? Key for $type {
            fn encode(&self, out: &mut KeyBuf) {
                Self::seconds_of(self).encode(out);
            }
        }
    )+};
}

points_in_time! {
    for SystemTime: |time| meta::seconds(*time);
    #[cfg(feature = "chrono")]
    [Zone: chrono::TimeZone] for chrono::DateTime<Zone>: |time| (time.timestamp(), time.timestamp_subsec_nanos());
    #[cfg(feature = "time")]
    for time::OffsetDateTime: |time| (time.unix_timestamp(), time.nanosecond());
    #[cfg(feature = "time")]
    for time::UtcDateTime: |time| (time.unix_timestamp(), time.nanosecond());
    #[cfg(feature = "jiff")]
    for jiff::Timestamp: |time| match time.subsec_nanosecond() {
        // Before 1970, both parts count backwards.
        nanos @ ..0 => (time.as_second() - 1, meta::SECOND - nanos.unsigned_abs()),
        nanos => (time.as_second(), nanos.unsigned_abs()),
    };
    #[cfg(feature = "jiff")]
    for jiff::ZonedDateTime: |time| PointInTime::seconds_of(&time.timestamp());
}
