//! The deadline that a client gives its request.

use std::time::Duration;

use tonic::Status;
use tonic::codegen::http::HeaderMap;

/// Returns the status of a request whose deadline has passed. A write may be committed all the same, and only this code says so.
pub(super) fn exceeded() -> Status {
    Status::deadline_exceeded(
        "Timeout expired; a change may have been made, or may still be made; read the state before you repeat it",
    )
}

/// Returns how long the client waits for the response. A header that is not valid sets no limit.
pub(super) fn time_allowed(headers: &HeaderMap) -> Option<Duration> {
    let text = headers.get("grpc-timeout")?.to_str().ok()?;
    let (number, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    let number = number.parse().ok().filter(|_| number.len() <= 8)?;
    Some(match unit {
        "H" => Duration::from_hours(number),
        "M" => Duration::from_mins(number),
        "S" => Duration::from_secs(number),
        "m" => Duration::from_millis(number),
        "u" => Duration::from_micros(number),
        "n" => Duration::from_nanos(number),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_has_up_to_eight_digits_and_a_unit() {
        let time = |text: &str| {
            let mut headers = HeaderMap::new();
            headers.insert("grpc-timeout", text.as_bytes().try_into().unwrap());
            time_allowed(&headers).map(|time| time.as_secs_f64())
        };
        let valid = ["99999999H", "2M", "3S", "4m", "5u", "6n"];
        let seconds = [99_999_999.0 * 3_600.0, 120.0, 3.0, 4e-3, 5e-6, 6e-9];
        assert_eq!(valid.map(time), seconds.map(Some));
        for invalid in ["", "S", "7", "7s", "-7S", "100000000S", "7\u{e9}"] {
            assert_eq!(time(invalid), None, "{invalid}");
        }
    }
}
