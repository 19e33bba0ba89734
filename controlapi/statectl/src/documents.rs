//! Splits a text into documents: YAML documents are separated by `---`, JSON documents follow each other.
//!
//! Errors contain the number of the document, and lines of the whole text.

use serde::de::{DeserializeOwned, IgnoredAny};

use crate::error::Error;
use crate::files::{self, Source, Wrong};

/// A document that has not been parsed yet.
#[derive(Debug)]
pub(super) struct Document {
    /// File, number of the document, and its first line, for errors.
    pub(super) place: String,
    /// Number of lines before the text.
    lines_before: usize,
    text: Vec<u8>,
    is_json: bool,
}

impl Document {
    /// Parses the document.
    ///
    /// # Errors
    /// If it is not a valid `T`.
    pub(super) fn read<T: DeserializeOwned>(&self) -> Result<T, Error> {
        self.parse(&self.text).or_else(|_| {
            // With as many lines before the text as in the source, the error contains the right line.
            let text = [&vec![b'\n'; self.lines_before], self.text.as_slice()].concat();
            self.parse(&text).map_err(|mistake| self.invalid(mistake))
        })
    }

    fn parse<T: DeserializeOwned>(&self, text: &[u8]) -> Result<T, Wrong> {
        if self.is_json {
            files::json(text)
        } else {
            files::yaml(text)
        }
    }

    /// Returns the error for a mistake in the document.
    pub(super) fn invalid(&self, mistake: impl Into<Wrong>) -> Error {
        Error::NotASpec {
            path: self.place.clone(),
            source: mistake.into(),
        }
    }
}

/// Returns the documents of a source, without those that are empty or contain only comments.
///
/// # Errors
/// If the source cannot be read, or starts like JSON but is not.
pub(super) fn documents(source: &Source) -> Result<Vec<Document>, Error> {
    let text = source.text()?;
    let bytes = text.as_bytes();
    let is_json = files::is_json(bytes);
    let texts = if is_json {
        json(bytes).map_err(|error| Error::NotASpec {
            path: source.to_string(),
            source: error.into(),
        })?
    } else {
        yaml(bytes)
    };
    let document = |(at, (before, text)): (usize, (usize, &[u8]))| {
        let blank = text.len() - text.trim_ascii_start().len();
        let line = before + lines(&text[..blank]) + 1;
        Document {
            place: format!("{source}, document {} (line {line})", at + 1),
            lines_before: before,
            text: text.to_owned(),
            is_json,
        }
    };
    Ok(texts.into_iter().enumerate().map(document).collect())
}

/// Splits JSON. Returns the number of lines before each document, and its text.
fn json(bytes: &[u8]) -> Result<Vec<(usize, &[u8])>, serde_json::Error> {
    let mut values = serde_json::Deserializer::from_slice(bytes).into_iter::<IgnoredAny>();
    let mut texts = Vec::new();
    let mut begin = 0;
    while let Some(value) = values.next() {
        value?;
        let end = values.byte_offset();
        texts.push((lines(&bytes[..begin]), &bytes[begin..end]));
        begin = end;
    }
    Ok(texts)
}

/// Splits YAML in the same way. A line that starts with `---` always starts a document, even within quotes.
fn yaml(bytes: &[u8]) -> Vec<(usize, &[u8])> {
    let mut texts = Vec::new();
    let (mut line, mut first_line, mut begin, mut at) = (0, 0, 0, 0);
    for text in bytes.split_inclusive(|byte| *byte == b'\n') {
        let is_marker = text
            .strip_prefix(b"---")
            .is_some_and(|rest| rest.first().is_none_or(u8::is_ascii_whitespace));
        if is_marker {
            texts.push((first_line, &bytes[begin..at]));
            // The rest of the marker's line belongs to the document.
            (first_line, begin) = (line, at + 3);
        } else if text.starts_with(b"%YAML") || text.trim_ascii_end() == b"..." {
            texts.push((first_line, &bytes[begin..at]));
            (first_line, begin) = (line + 1, at + text.len());
        }
        at += text.len();
        line += 1;
    }
    texts.push((first_line, &bytes[begin..]));
    texts.retain(|(_, text)| {
        text.split(|byte| *byte == b'\n').any(|line| {
            let line = line.trim_ascii();
            !line.is_empty() && !line.starts_with(b"#")
        })
    });
    texts
}

#[expect(clippy::naive_bytecount, reason = "a spec is short")]
fn lines(text: &[u8]) -> usize {
    text.iter().filter(|byte| **byte == b'\n').count()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use serde_json::Value;

    use super::*;

    /// Returns places and values, or the error.
    fn read(text: &str) -> Result<Vec<(String, Value)>, String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(file.path(), text).unwrap();
        let path = file.path().to_str().unwrap();
        let source: Source = path.parse().unwrap();
        let read = |document: Document| Ok((document.place.clone(), document.read()?));
        documents(&source)
            .and_then(|documents| documents.into_iter().map(read).collect())
            .map(|read: Vec<_>| {
                let short = |(place, value): (String, Value)| (place.replace(path, "F"), value);
                read.into_iter().map(short).collect()
            })
            .map_err(|error: Error| error.to_string().replace(path, "F"))
    }

    fn expected(all: &[(&str, i32)]) -> Vec<(String, Value)> {
        let one = |(place, a): &(&str, i32)| ((*place).to_owned(), serde_json::json!({"a": a}));
        all.iter().map(one).collect()
    }

    #[test]
    fn yaml_documents_have_line_numbers() {
        let text = "# about\n---\na: 1\n---\n\n# nothing\n---\n\na: 2\n--- {a: 3}\n---  \na: 4";
        let all = [
            ("F, document 1 (line 3)", 1),
            ("F, document 2 (line 9)", 2),
            ("F, document 3 (line 10)", 3),
            ("F, document 4 (line 12)", 4),
        ];
        assert_eq!(read(text).unwrap(), expected(&all));
        assert_eq!(read(&text.replace('\n', "\r")).unwrap(), expected(&all));
        assert_eq!(read("").unwrap(), []);
        assert_eq!(read("---\n").unwrap(), []);
        assert_eq!(
            read("a: 1\n").unwrap(),
            expected(&[("F, document 1 (line 1)", 1)])
        );
    }

    #[test]
    fn json_documents_have_line_numbers() {
        let all = [("F, document 1 (line 1)", 1), ("F, document 2 (line 3)", 2)];
        assert_eq!(
            read("{\"a\": 1}\n\n{\"a\":\n 2}\n").unwrap(),
            expected(&all)
        );
        let cut = read("{\"a\": 1}\n{\"a\":").unwrap_err();
        assert_eq!(
            cut,
            "F is not a valid spec: EOF while parsing a value at line 2 column 5"
        );
    }

    #[test]
    fn errors_contain_lines_of_the_whole_text() {
        let error = read("a: 1\n---\na: 2\nb: [\n").unwrap_err();
        assert!(
            error.starts_with("F, document 2 (line 3) is not a valid spec: ")
                && (error.contains("line 4") || error.contains("line 5")),
            "{error}"
        );
    }
}
