//! Values of flags that consist of several options: `KEY=VALUE,KEY=VALUE`.
//!
//! Like Docker, parses them as a line of CSV: a value in double quotes can contain commas.

/// The options in one flag, in order.
pub(super) type Options = Vec<(String, Option<String>)>;

/// Splits a flag into its options. Converts keys to lower case. An option without `=` has no value.
///
/// # Errors
/// If a quote is not closed, or a key is missing.
pub(super) fn read(text: &str) -> Result<Options, String> {
    let (mut parts, mut part, mut is_quoted) = (Vec::new(), String::new(), false);
    for char in text.chars() {
        match char {
            '"' => is_quoted = !is_quoted,
            ',' if !is_quoted => parts.push(std::mem::take(&mut part)),
            _ => part.push(char),
        }
    }
    parts.push(part);
    if is_quoted {
        return Err(format!("{text:?} has a quote that is not closed"));
    }
    let option = |part: String| match part.split_once('=') {
        Some(("", _)) => Err(format!("{part:?} has no key; write KEY=VALUE")),
        None if part.is_empty() => Err(format!("{text:?} has an empty part between commas")),
        Some((key, value)) => Ok((key.to_lowercase(), Some(value.to_owned()))),
        None => Ok((part.to_lowercase(), None)),
    };
    parts.into_iter().map(option).collect()
}

/// Returns the value of an option that needs one.
pub(super) fn value(key: &str, value: Option<String>) -> Result<String, String> {
    value
        .filter(|value| !value.is_empty())
        .ok_or_else(|| format!("{key} needs a value: {key}=VALUE"))
}

/// Returns the value of a boolean option. A key without a value means true.
pub(super) fn truth(key: &str, value: Option<&str>) -> Result<bool, String> {
    match value {
        None | Some("true" | "1") => Ok(true),
        Some("false" | "0") => Ok(false),
        Some(other) => Err(format!("{key}={other} is neither true nor false")),
    }
}

/// Parses the permissions of a file, such as `0440`. They are octal, with or without a leading `0` or `0o`.
pub(super) fn permissions(text: &str) -> Result<u32, String> {
    u32::from_str_radix(text.strip_prefix("0o").unwrap_or(text), 8)
        .ok()
        .filter(|mode| *mode <= 0o7777)
        .ok_or_else(|| format!("mode={text} is not a file mode such as 0440, in octal"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_values_can_contain_commas() {
        let part = |key: &str, value: Option<&str>| (key.to_owned(), value.map(Into::into));
        assert_eq!(
            read(r#"Type=volume,ro,"volume-opt=o=addr=10.0.0.1,rw""#).unwrap(),
            [
                part("type", Some("volume")),
                part("ro", None),
                part("volume-opt", Some("o=addr=10.0.0.1,rw"))
            ]
        );
        for text in ["", "a=1,", "=1", "\"a=1"] {
            assert!(read(text).is_err(), "{text}");
        }
    }

    #[test]
    fn permissions_are_octal() {
        assert_eq!(permissions("0440"), Ok(0o440));
        assert_eq!(permissions("440"), Ok(0o440));
        assert_eq!(permissions("0o440"), Ok(0o440));
        assert!(permissions("9").is_err());
        assert!(permissions("77777").is_err());
    }
}
