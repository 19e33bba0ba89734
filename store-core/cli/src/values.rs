//! Splits a file into JSON values, each on one line or several. It only counts brackets; `serde_json` finds the errors.

use std::io::{BufRead, Chain, Cursor, Read as _};

use proposer::internal::backup;

use crate::Result;
use crate::format::VALUE_BYTES_MAX;

/// This many bytes show the kind of a file.
const MAGIC_BYTES: u64 = 8;

pub(crate) struct Values<R> {
    from: Chain<Cursor<Vec<u8>>, R>,
    lines: usize,
    bytes_max: usize,
}

pub(crate) struct Value {
    /// The number of its first line.
    pub(crate) line: usize,
    pub(crate) text: Vec<u8>,
}

impl<R: BufRead> Values<R> {
    /// A value may have twice the size of a payload, which is enough for its base64.
    pub(crate) fn new(mut from: R, payload_bytes_max: usize) -> Result<Self> {
        let mut begin = Vec::new();
        // A pipe may deliver them one by one.
        (&mut from).take(MAGIC_BYTES).read_to_end(&mut begin)?;
        match &*begin {
            [0xef, 0xbb, 0xbf, ..] => drop(begin.drain(..3)),
            [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => {
                return Err("it is in UTF-16; save it as UTF-8".into());
            }
            b"STATEHSE" | b"STATEBAK" => {
                return Err(
                    "it is a backup, which needs no import; restore it, or `export` it to edit it"
                        .into(),
                );
            }
            [b'{', ..] => {}
            other => backup::other_file(other).map_or(Ok(()), Err)?,
        }
        Ok(Self {
            from: Cursor::new(begin).chain(from),
            lines: 0,
            bytes_max: VALUE_BYTES_MAX.max(payload_bytes_max.saturating_mul(2)),
        })
    }

    pub(crate) fn next(&mut self) -> Result<Option<Value>> {
        let (mut text, mut line, mut depth) = (Vec::new(), self.lines + 1, 0);
        loop {
            let start = text.len();
            if start == 0 && !may_begin_object(self.from.fill_buf()?) {
                return Err(format!(
                    "line {line}: this is no JSON object; give the output of `export`, and do not join its lines into an array"
                )
                .into());
            }
            let room = self.bytes_max.saturating_add(1) - start;
            if (&mut self.from)
                .take(room as u64)
                .read_until(b'\n', &mut text)?
                == 0
            {
                return Ok((start > 0).then_some(Value { line, text }));
            }
            self.lines += 1;
            if text.len() > self.bytes_max {
                return Err(format!(
                    "line {line}: the value lacks a closing bracket, or exceeds {} MiB; if your log takes such objects, give \
                     `--payload-bytes-max` its limit",
                    self.bytes_max >> 20
                )
                .into());
            }
            depth += opened(&text[start..]);
            if text.trim_ascii_start().is_empty() {
                text.clear();
                line += 1;
            } else if depth <= 0 {
                return Ok(Some(Value { line, text }));
            }
        }
    }
}

/// Whether the first line of these bytes is blank so far, or begins with `{`. So a wrong file is refused before its line is read.
fn may_begin_object(bytes: &[u8]) -> bool {
    let first = bytes.iter().find(|byte| !b" \t\r".contains(byte));
    matches!(first, None | Some(b'{' | b'\n'))
}

/// Returns how many more brackets a line opens than it closes. A string never continues on the next line.
fn opened(line: &[u8]) -> isize {
    let (mut bytes, mut depth, mut is_string) = (line.iter(), 0, false);
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' => _ = bytes.next(),
            b'"' => is_string = !is_string,
            b'{' | b'[' if !is_string => depth += 1,
            b'}' | b']' if !is_string => depth -= 1,
            _ => {}
        }
    }
    depth
}
