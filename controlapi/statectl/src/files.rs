//! Input from files and stdin: specs in JSON or YAML, and plain data.

mod written;

use std::io::{self, Read};
use std::path::PathBuf;
use std::str::FromStr;
use std::{fmt, fs};

use controlapi_rpc::text;
use serde::de::{DeserializeOwned, IgnoredAny};

pub(super) use self::written::Written;
use crate::error::Error;

/// A file, or stdin if the user writes `-`.
#[derive(Clone, Debug)]
pub(super) enum Source {
    /// Standard input.
    Input,
    /// A file.
    File(PathBuf),
}

impl FromStr for Source {
    type Err = !;

    fn from_str(text: &str) -> Result<Self, !> {
        Ok(if text == "-" {
            Self::Input
        } else {
            Self::File(text.into())
        })
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Input => f.write_str("standard input"),
            Self::File(path) => path.display().fmt(f),
        }
    }
}

impl Source {
    /// Reads everything.
    pub(super) fn bytes(&self) -> Result<Vec<u8>, Error> {
        let bytes = match self {
            Self::Input => {
                let mut bytes = Vec::new();
                io::stdin().lock().read_to_end(&mut bytes).map(|_| bytes)
            }
            Self::File(path) => fs::read(path),
        };
        bytes.map_err(|source| self.unreadable(source))
    }

    /// Reads everything as a text: see [`text::decode`].
    pub(super) fn text(&self) -> Result<String, Error> {
        text::decode(&self.bytes()?).map_err(|source| self.unreadable(source))
    }

    pub(super) fn unreadable(&self, source: io::Error) -> Error {
        Error::Unreadable {
            path: self.to_string(),
            source,
        }
    }

    pub(super) fn has_no_object(&self) -> Error {
        Error::Usage(format!(
            "{self} contains no object; check the step that wrote it"
        ))
    }

    /// Reads a spec. The name of the file does not matter.
    pub(super) fn spec<T: DeserializeOwned>(&self) -> Result<T, Error> {
        let bytes = self.text()?.into_bytes();
        if matches!(yaml::<Option<IgnoredAny>>(&bytes), Ok(None)) {
            return Err(self.has_no_object());
        }
        let spec = if is_json(&bytes) {
            json(&bytes)
        } else {
            yaml(&bytes)
        };
        spec.map(|Written(spec)| spec)
            .map_err(|source| Error::NotASpec {
                path: self.to_string(),
                source,
            })
    }
}

/// Whether a text is meant as JSON: it starts like that, and is not YAML in braces.
pub(super) fn is_json(text: &[u8]) -> bool {
    let Some(rest) = text.trim_ascii_start().strip_prefix(b"{") else {
        return false;
    };
    let is_valid = serde_json::Deserializer::from_slice(text)
        .into_iter::<IgnoredAny>()
        .all(|value| value.is_ok());
    let has_marker = text
        .split(|byte| *byte == b'\n')
        .any(|line| line.starts_with(b"---"));
    is_valid
        || (rest.trim_ascii_start().starts_with(b"\"")
            && !has_marker
            && yaml::<IgnoredAny>(text).is_err())
}

/// A mistake in a text.
pub(super) type Wrong = Box<dyn std::error::Error + Send + Sync>;

/// Reads JSON.
pub(super) fn json<T: DeserializeOwned>(text: &[u8]) -> Result<T, Wrong> {
    Ok(serde_json::from_slice(text)?)
}

/// Reads YAML. Errors have one line, like those of JSON.
pub(super) fn yaml<T: DeserializeOwned>(text: &[u8]) -> Result<T, Wrong> {
    let options = serde_saphyr::options! {
        with_snippet: false,
        // The zero in `0440` says that the number is octal.
        leading_zero_numbers_as_strings: true,
    };
    serde_saphyr::from_slice_with_options(text, options).map_err(|error| {
        error
            .render_with_formatter(&serde_saphyr::UserMessageFormatter)
            .into()
    })
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use store_objects::wire::ServiceSpec;

    use super::*;

    fn spec(text: &str) -> Result<ServiceSpec, String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(file.path(), text).unwrap();
        let path = file.path().to_str().unwrap();
        let source: Source = path.parse().unwrap();
        source
            .spec()
            .map_err(|error| error.to_string().replace(path, "FILE"))
    }

    #[test]
    fn an_unknown_field_is_reported_with_its_position() {
        assert_eq!(
            spec("{\n  \"tusk\": {}\n}").unwrap_err(),
            "FILE is not a valid spec: docker.swarmkit.v1.ServiceSpec has no field `tusk` at line 2 column 8"
        );
    }

    #[test]
    fn an_empty_file_is_not_an_empty_spec() {
        for text in ["", "# nothing\n---\n"] {
            assert!(
                spec(text)
                    .unwrap_err()
                    .starts_with("FILE contains no object")
            );
        }
        assert_eq!(spec("{}"), Ok(ServiceSpec::default()));
    }

    #[test]
    fn yaml_in_braces_is_read() {
        assert_eq!(
            spec("{annotations: {name: web}}").unwrap(),
            spec("annotations:\n  name: web").unwrap()
        );
    }

    #[test]
    fn an_unknown_field_in_yaml_is_reported_by_name() {
        assert_eq!(
            spec("annotations:\n  name: web\ntusk: {}\n").unwrap_err(),
            "FILE is not a valid spec: docker.swarmkit.v1.ServiceSpec has no field `tusk`"
        );
        let cut = spec("annotations:\n  name: [\n").unwrap_err();
        assert!(cut.starts_with("FILE is not a valid spec: "), "{cut}");
        assert!(cut.contains("line ") && cut.lines().count() == 1, "{cut}");
    }

    #[test]
    fn yaml_and_json_are_equivalent() {
        let json = r#"{"annotations": {"name": "web", "labels": {"on": "no", "n": "1"}},
            "task": {"container": {"image": "nginx", "stopGracePeriod": "10s"}, "forceUpdate": "3"},
            "replicated": {"replicas": 2}}"#;
        let yaml = "
annotations:
  name: web
  labels: { 'on': 'no', n: '1' }
task:
  container:
    image: nginx
    stop_grace_period: 10s
  forceUpdate: 3
replicated:
  replicas: 2
";
        assert_eq!(spec(yaml), spec(json));
        spec(yaml).unwrap();
    }

    /// Text that looks like a number, a boolean or `null` in YAML remains text.
    #[test]
    fn yaml_round_trips() {
        let texts = [
            "",
            " ",
            "no",
            "on",
            "y",
            "true",
            "null",
            "~",
            "1",
            "0x10",
            "1e3",
            "1_000",
            "10s",
            ".inf",
            "2026-01-01",
            "12:30:45",
            "- a",
            "a: b",
            "#",
            "a #b",
            "'",
            "\"",
            "[",
            "{",
            "*a",
            "&a",
            "!a",
            "|",
            ">",
            "%",
            "@",
            "`",
            "\u{1b}[2J",
            "a\nb",
            "\n",
            "a\n\n",
            "\t",
            "\r\n",
            "\u{feff}",
            "\u{85}",
            "über",
            "\u{1f600}",
            "---",
            "...",
            "<<",
            "=",
        ];
        let mut spec = ServiceSpec::default();
        let labels = &mut spec.annotations.get_or_insert_default().labels;
        for text in texts {
            labels.insert(text.to_owned(), text.to_owned());
            labels.insert(format!("key of {text:?}"), text.to_owned());
        }
        let printed = super::super::output::yaml(&spec).unwrap();
        assert_eq!(
            super::yaml::<ServiceSpec>(printed.as_bytes()).unwrap(),
            spec,
            "{printed}"
        );
        let full = crate::sample::full_service("s1");
        let printed = super::super::output::yaml(&full).unwrap();
        let Written(read) =
            super::yaml::<Written<store_objects::wire::Service>>(printed.as_bytes()).unwrap();
        assert_eq!(read, full);
    }

    #[test]
    fn a_missing_file_is_reported_by_name() {
        let source: Source = "/nowhere/web.json".parse().unwrap();
        let error = source.bytes().unwrap_err().to_string();
        assert!(
            error.starts_with("cannot read /nowhere/web.json: "),
            "{error}"
        );
    }

    #[test]
    fn a_hyphen_is_standard_input() {
        assert_matches!("-".parse(), Ok(Source::Input));
    }
}
