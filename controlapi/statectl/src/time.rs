//! Formats of times and durations. The caller passes the current time.

use std::fmt::Write as _;
use std::time::Duration;

use prost_types::Timestamp;

/// The longest duration, about 584 years. Adding it to the current time cannot overflow.
const SPAN_MAX: Duration = Duration::from_nanos(u64::MAX);

/// The units of durations, in nanoseconds, longest first.
const UNITS: [(&str, u128); 6] = [
    ("h", 3_600_000_000_000),
    ("m", 60_000_000_000),
    ("s", 1_000_000_000),
    ("ms", 1_000_000),
    ("us", 1_000),
    ("ns", 1),
];

/// Formats an age, in the largest unit that gives 2 or more.
pub(super) fn ago(now: &Timestamp, then: Option<&Timestamp>) -> String {
    let Some(then) = then else {
        return String::new();
    };
    let seconds = now.seconds.saturating_sub(then.seconds);
    let (count, unit) = match seconds {
        // The server's clock may be a little ahead.
        ..1 => return "just now".into(),
        1..120 => (seconds, "second"),
        120..7_200 => (seconds / 60, "minute"),
        7_200..172_800 => (seconds / 3_600, "hour"),
        _ => (seconds / 86_400, "day"),
    };
    format!("{count} {unit}{} ago", if count == 1 { "" } else { "s" })
}

/// Parses a duration such as `500ms`, `1.5s`, `0` or `1h30m`.
pub(super) fn parse(text: &str) -> Result<Duration, String> {
    humantime::parse_duration(text)
        .ok()
        // `5M` would be five months, but is more likely meant as minutes.
        .filter(|span| *span <= SPAN_MAX && !text.contains('M'))
        .ok_or_else(|| format!("{text:?} is not a time such as 500ms, 10s or 1h30m"))
}

/// Parses a duration for a spec.
pub(super) fn parse_span(text: &str) -> Result<prost_types::Duration, String> {
    let span = parse(text)?;
    prost_types::Duration::try_from(span).map_err(|error| error.to_string())
}

/// Formats a duration so that [`parse`] can read it. A negative or malformed one is shown as its two numbers.
pub(super) fn span(span: &prost_types::Duration) -> String {
    let Ok(whole) = Duration::try_from(*span) else {
        return format!("{} seconds and {} nanoseconds", span.seconds, span.nanos);
    };
    let mut nanos = whole.as_nanos();
    let mut out = String::new();
    for (name, size) in UNITS {
        if nanos >= size {
            _ = write!(out, "{}{name}", nanos / size);
            nanos %= size;
        }
    }
    if out.is_empty() { "0s".into() } else { out }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_have_one_unit() {
        let ages = [
            (-5, "just now"),
            (0, "just now"),
            (1, "1 second ago"),
            (119, "119 seconds ago"),
            (120, "2 minutes ago"),
            (7_199, "119 minutes ago"),
            (7_200, "2 hours ago"),
            (172_799, "47 hours ago"),
            (172_800, "2 days ago"),
            (31_536_000, "365 days ago"),
        ];
        let now = Timestamp {
            seconds: 1_700_000_000,
            nanos: 0,
        };
        for (seconds, expected) in ages {
            let then = Timestamp {
                seconds: now.seconds - seconds,
                nanos: 0,
            };
            assert_eq!(ago(&now, Some(&then)), expected);
        }
        assert_eq!(ago(&now, None), "");
    }

    #[test]
    fn durations_round_trip() {
        for text in [
            "0s", "1ns", "500ms", "10s", "1m", "1h30m", "2h1s", "1s500ms",
        ] {
            assert_eq!(span(&parse_span(text).unwrap()), text);
        }
        assert_eq!(parse("90m"), parse("1h30m"));
        for (text, micros) in [("0", 0), ("5us", 5), ("5µs", 5), ("1.5s", 1_500_000)] {
            assert_eq!(parse(text), Ok(Duration::from_micros(micros)), "{text}");
        }
    }

    #[test]
    fn invalid_durations_are_errors() {
        for text in [
            "",
            "5",
            "s",
            "-1s",
            "1.5",
            "5M",
            "600y",
            "99999999999999999999999999h",
        ] {
            assert!(parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_malformed_duration_is_shown_as_numbers() {
        let malformed = prost_types::Duration {
            seconds: -1,
            nanos: 0,
        };
        assert_eq!(span(&malformed), "-1 seconds and 0 nanoseconds");
    }
}
