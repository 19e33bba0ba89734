//! Converts durations of the wire format to nanoseconds.

use prost_types::Duration;

use crate::Invalid;
use crate::go;

/// Ten thousand years, the limit of `google.protobuf.Duration`.
const SECONDS_MAX: u64 = 315_576_000_000;

const NANOS_PER_SECOND: i64 = 1_000_000_000;

/// One millisecond.
pub(crate) const MILLISECOND: i64 = 1_000_000;

/// One hour.
pub(crate) const HOUR: i64 = 3600 * NANOS_PER_SECOND;

/// Returns a duration in nanoseconds.
///
/// The error text contains line feeds, like SwarmKit's.
pub(crate) fn nanos(duration: &Duration, field: &str) -> Result<i64, Invalid> {
    let refuse = |error: &str| {
        Err(
            Invalid::argument(format!("duration: {}{error}", go::duration(duration)))
                .at(field)
                .advise("at most 292 years either way, seconds and nanos of one sign, nanos below 1000000000"),
        )
    };
    if duration.seconds.unsigned_abs() > SECONDS_MAX {
        return refuse(": seconds out of range");
    }
    let nanos = i64::from(duration.nanos);
    if nanos.abs() >= NANOS_PER_SECOND {
        return refuse(": nanos out of range");
    }
    if duration.seconds.signum() * nanos.signum() < 0 {
        return refuse(": seconds and nanos have different signs");
    }
    match duration
        .seconds
        .checked_mul(NANOS_PER_SECOND)
        .and_then(|whole| whole.checked_add(nanos))
    {
        Some(nanos) => Ok(nanos),
        None => refuse(" is out of range for time.Duration"),
    }
}

/// Returns an error with this text if the duration is negative.
pub(crate) fn not_negative(
    duration: Option<&Duration>,
    field: &str,
    text: &str,
) -> Result<(), Invalid> {
    match duration {
        Some(duration) if nanos(duration, field)? < 0 => {
            Err(Invalid::argument(text).at(field).advise("0s or longer"))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn duration(seconds: i64, nanos: i32) -> Duration {
        Duration { seconds, nanos }
    }

    #[test]
    fn valid_durations_are_converted() {
        assert_eq!(nanos(&duration(1, 5), "f"), Ok(1_000_000_005));
        assert_eq!(nanos(&duration(-1, -5), "f"), Ok(-1_000_000_005));
        assert_eq!(nanos(&duration(0, -1), "f"), Ok(-1));
        assert_eq!(
            nanos(&duration(9_223_372_036, 854_775_807), "f"),
            Ok(i64::MAX)
        );
    }

    #[test]
    fn invalid_durations_are_printed_like_in_go() {
        for (seconds, nanos_given, error) in [
            (315_576_000_001, 0, ": seconds out of range"),
            (i64::MIN, 0, ": seconds out of range"),
            (0, 1_000_000_000, ": nanos out of range"),
            (0, i32::MIN, ": nanos out of range"),
            (1, -1, ": seconds and nanos have different signs"),
            (
                9_223_372_036,
                854_775_808,
                " is out of range for time.Duration",
            ),
            (-315_576_000_000, 0, " is out of range for time.Duration"),
        ] {
            let refusal = nanos(&duration(seconds, nanos_given), "spec.field").unwrap_err();
            assert_eq!(
                refusal.text(),
                format!(
                    "duration: &types.Duration{{Seconds: {seconds},\nNanos: {nanos_given},\n}}{error}"
                )
            );
        }
    }
}
