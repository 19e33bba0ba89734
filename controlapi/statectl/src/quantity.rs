//! Formats of counts, and of CPU and memory amounts.

use store_objects::wire::Resources;

/// The units of memory. Each is 1024 times the previous one.
const UNITS: [&str; 6] = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

/// Parses a number of tasks or attempts.
pub(super) fn parse_count(text: &str) -> Result<u64, &'static str> {
    text.parse()
        .map_err(|_| "write a whole number that is 0 or more")
}

/// Parses a number of CPUs such as `0.5`. Returns it in units of 10^-9 CPUs.
pub(super) fn parse_cpus(text: &str) -> Result<i64, String> {
    let error = || format!("{text:?} is not a number of CPUs such as 0.5");
    let is_exact = text
        .split_once('.')
        .is_none_or(|(_, fraction)| fraction.len() <= 9);
    scaled(text, 1_000_000_000)
        .filter(|_| is_exact)
        .and_then(|nanos| nanos.try_into().ok())
        .ok_or_else(error)
}

/// Whether a character can be part of a number for [`scaled`].
const fn is_numeral(char: char) -> bool {
    char.is_ascii_digit() || char == '.'
}

/// Multiplies a decimal number such as `1.5` by a unit, and rounds down.
fn scaled(number: &str, unit: u128) -> Option<u128> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits: u128 = format!("{whole}{fraction}")
        .parse()
        .ok()
        .filter(|_| number.chars().all(is_numeral))?;
    Some(digits.checked_mul(unit)? / 10_u128.checked_pow(fraction.len().try_into().ok()?)?)
}

/// Parses an amount of memory such as `64MiB`, `1.5g` or `1073741824`. Returns bytes. A kilobyte has 1024 bytes.
pub(super) fn parse_bytes(text: &str) -> Result<i64, String> {
    let error = || format!("{text:?} is not an amount of memory such as 64MiB");
    let digits = text.find(|char| !is_numeral(char)).unwrap_or(text.len());
    let (number, unit) = text.split_at(digits);
    let unit = unit.strip_prefix(' ').unwrap_or(unit).to_lowercase();
    let known = |name: &str| {
        let full = name.to_lowercase();
        unit == full || unit == full.replace('i', "") || unit == full[..1]
    };
    let power = if unit.is_empty() {
        0
    } else {
        UNITS
            .iter()
            .position(|name| known(name))
            .ok_or_else(error)?
    };
    scaled(number, 1 << (10 * power))
        .and_then(|bytes| bytes.try_into().ok())
        .ok_or_else(error)
}

/// Formats the CPUs and the memory of some resources, as far as they are set.
pub(super) fn amounts(resources: Option<&Resources>) -> String {
    let Some(resources) = resources else {
        return String::new();
    };
    let cpus = (resources.nano_cpus != 0).then(|| format!("{} CPUs", cpus(resources.nano_cpus)));
    let memory = (resources.memory_bytes != 0).then(|| bytes(resources.memory_bytes));
    cpus.into_iter()
        .chain(memory)
        .collect::<Vec<_>>()
        .join(", ")
}

/// Formats an amount of CPU. Zero is empty.
pub(super) fn cpus(nano_cpus: i64) -> String {
    if nano_cpus == 0 {
        return String::new();
    }
    let sign = if nano_cpus < 0 { "-" } else { "" };
    let nanos = nano_cpus.unsigned_abs();
    let text = format!(
        "{sign}{}.{:09}",
        nanos / 1_000_000_000,
        nanos % 1_000_000_000
    );
    text.trim_end_matches('0').trim_end_matches('.').into()
}

/// Formats an amount of memory, in the largest unit that gives a whole number. Zero is empty.
pub(super) fn bytes(bytes: i64) -> String {
    if bytes == 0 {
        return String::new();
    }
    let (mut rest, mut unit) = (bytes, 0);
    while rest % 1024 == 0 && unit + 1 < UNITS.len() {
        rest /= 1024;
        unit += 1;
    }
    format!("{rest}{}", UNITS[unit])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpus_round_trip() {
        for (text, nano_cpus) in [
            ("0.5", 500_000_000),
            ("2", 2_000_000_000),
            ("0.000000001", 1),
        ] {
            assert_eq!(parse_cpus(text), Ok(nano_cpus));
            assert_eq!(cpus(nano_cpus), text);
        }
        assert_eq!(parse_cpus("0"), Ok(0));
        assert_eq!(cpus(0), "");
        assert_eq!(cpus(-1_500_000_000), "-1.5");
    }

    #[test]
    fn memory_round_trips() {
        for (text, amount) in [
            ("64MiB", 64 << 20),
            ("1GiB", 1 << 30),
            ("1023B", 1023),
            ("3KiB", 3072),
        ] {
            assert_eq!(parse_bytes(text), Ok(amount));
            assert_eq!(bytes(amount), text);
        }
        for text in ["64m", "64M", "64MB", "64mb", "64mib", "67108864"] {
            assert_eq!(parse_bytes(text), Ok(64 << 20), "{text}");
        }
        assert_eq!(bytes(0), "");
    }

    #[test]
    fn invalid_amounts_are_errors() {
        for text in ["", ".", "1.2.3", "-1", "1e3", "0.0000000001", "99999999999"] {
            assert!(parse_cpus(text).is_err(), "{text}");
        }
        for text in ["", "MiB", "-1", "1,5GiB", "1XiB", "9999999PiB"] {
            assert!(parse_bytes(text).is_err(), "{text}");
        }
    }
}
