//! Metadata that the store keeps for each object.

use std::time::{Duration, SystemTime};

use proposer::{DecodeError, Version};

#[cfg(feature = "derive")]
mod serialized;

/// Version and timestamps of an object. The store sets them, with the same values on every replica.
///
/// With the feature `derive`, it can be serialized. A time then has two numbers: seconds since 1970, and nanoseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "derive", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(
    feature = "derive",
    serde(into = "serialized::Fields", try_from = "serialized::Fields")
)]
pub struct Meta {
    /// The version of the transaction that wrote the object.
    pub version: Version,
    /// When the object was created. `create` sets it, and updates keep it.
    pub created: Option<SystemTime>,
    /// When the object was last written, unless it [is expiring](Meta::is_expiring).
    pub updated: Option<SystemTime>,
}

/// Encodes a missing time.
const NEVER: i128 = i128::MIN;
/// Nanoseconds in a second.
pub(super) const SECOND: u32 = 1_000_000_000;

const TOO_FAR: &str = "the time of an object is beyond what the clock can show";

/// A time: seconds since 1970, rounded down, and nanoseconds.
pub(super) type Seconds = (i64, u32);

/// Stands in [`Meta::updated`] while an object is expiring: one second before 1970, which no clock of a store shows.
const EXPIRING: Seconds = (-1, 0);

impl Meta {
    /// Whether the object has expired, and its cascade is being deleted in portions. It can no longer be updated, and is deleted last.
    #[must_use]
    pub fn is_expiring(&self) -> bool {
        self.updated
            .is_some_and(|time| time < SystemTime::UNIX_EPOCH && seconds(time) == EXPIRING)
    }

    pub(crate) fn expiring(version: Version, created: Option<SystemTime>) -> Self {
        Self {
            version,
            created,
            updated: time(EXPIRING).ok(),
        }
    }

    /// Appends a 40-byte encoding, for implementations of [`Encoding::encode`](crate::Encoding::encode) that have no format
    /// of their own.
    pub fn encode(&self, out: &mut Vec<u8>) {
        out.extend(self.version.get().to_le_bytes());
        for time in [self.created, self.updated] {
            out.extend(time.map_or(NEVER, nanos).to_le_bytes());
        }
    }

    /// Decodes what [`Meta::encode`] appended. Also returns the remaining bytes.
    ///
    /// # Errors
    /// If the bytes are too short, or a time is out of range.
    pub fn decode(bytes: &[u8]) -> Result<(Self, &[u8]), DecodeError> {
        let cut = "the version and times of an object are cut off";
        let (version, bytes) = bytes.split_first_chunk().ok_or(cut)?;
        let (created, bytes) = bytes.split_first_chunk().ok_or(cut)?;
        let (updated, bytes) = bytes.split_first_chunk().ok_or(cut)?;
        let meta = Self {
            version: Version::new(u64::from_le_bytes(*version)),
            created: time_of_nanos(i128::from_le_bytes(*created))?,
            updated: time_of_nanos(i128::from_le_bytes(*updated))?,
        };
        Ok((meta, bytes))
    }
}

#[inline]
pub(super) fn seconds(time: SystemTime) -> Seconds {
    match time.duration_since(SystemTime::UNIX_EPOCH) {
        Ok(after) => (after.as_secs().cast_signed(), after.subsec_nanos()),
        Err(error) => {
            let before = error.duration();
            let whole = 0_i64.wrapping_sub_unsigned(before.as_secs());
            match before.subsec_nanos() {
                0 => (whole, 0),
                nanos => (whole - 1, SECOND - nanos),
            }
        }
    }
}

pub(super) fn time((seconds, nanos): Seconds) -> Result<SystemTime, DecodeError> {
    let whole = Duration::from_secs(seconds.unsigned_abs());
    let time = if seconds < 0 {
        SystemTime::UNIX_EPOCH.checked_sub(whole)
    } else {
        SystemTime::UNIX_EPOCH.checked_add(whole)
    };
    let time = time.and_then(|time| time.checked_add(Duration::from_nanos(nanos.into())));
    time.ok_or_else(|| TOO_FAR.into())
}

fn nanos(time: SystemTime) -> i128 {
    let (seconds, nanos) = seconds(time);
    i128::from(seconds) * i128::from(SECOND) + i128::from(nanos)
}

fn time_of_nanos(nanos: i128) -> Result<Option<SystemTime>, DecodeError> {
    if nanos == NEVER {
        return Ok(None);
    }
    let second = i128::from(SECOND);
    let seconds = i64::try_from(nanos.div_euclid(second)).map_err(|_| TOO_FAR)?;
    let below = u32::try_from(nanos.rem_euclid(second)).expect("less than a second");
    time((seconds, below)).map(Some)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metadata_survives_encoding_and_decoding() {
        let epoch = SystemTime::UNIX_EPOCH;
        for span in [0, 1, 999_999_999, 1_700_000_000_123_456_789, u64::MAX] {
            let span = Duration::from_nanos(span);
            let meta = Meta {
                version: Version::new(u64::MAX - 7),
                created: Some(epoch - span),
                updated: Some(epoch + span),
            };
            let mut bytes = Vec::new();
            meta.encode(&mut bytes);
            assert_eq!(bytes.len(), 40);
            bytes.extend(b"the rest");
            assert_eq!(Meta::decode(&bytes).unwrap(), (meta, &b"the rest"[..]));
        }
        let mut bytes = Vec::new();
        Meta::default().encode(&mut bytes);
        assert_eq!(Meta::decode(&bytes).unwrap(), (Meta::default(), &[][..]));
    }

    #[test]
    fn truncated_or_out_of_range_metadata_is_rejected() {
        let mut bytes = Vec::new();
        Meta::default().encode(&mut bytes);
        for len in 0..bytes.len() {
            assert!(Meta::decode(&bytes[..len]).is_err(), "{len} bytes");
        }
        for nanos in [i128::MAX, i128::MIN + 1, 1 << 100, -(1 << 100)] {
            bytes[8..24].copy_from_slice(&nanos.to_le_bytes());
            assert!(Meta::decode(&bytes).is_err(), "{nanos}");
        }
    }
}
