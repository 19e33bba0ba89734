//! Splits a file into JSON values, each on one line or several. It only counts brackets; `serde_json` finds the errors.

use std::io::{BufRead, Read as _};

use crate::Result;
use crate::format::VALUE_BYTES_MAX;

pub(crate) struct Values<R> {
    from: R,
    lines: usize,
}

pub(crate) struct Value {
    /// The number of its first line.
    pub(crate) line: usize,
    pub(crate) text: Vec<u8>,
}

impl<R: BufRead> Values<R> {
    pub(crate) fn new(mut from: R) -> Result<Self> {
        match from.fill_buf()? {
            [0xef, 0xbb, 0xbf, ..] => from.consume(3),
            [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => {
                return Err("it is in UTF-16; save it as UTF-8".into());
            }
            _ => {}
        }
        Ok(Self { from, lines: 0 })
    }

    pub(crate) fn next(&mut self) -> Result<Option<Value>> {
        let (mut text, mut line, mut depth) = (Vec::new(), self.lines + 1, 0);
        loop {
            let start = text.len();
            let room = VALUE_BYTES_MAX + 1 - start;
            if (&mut self.from)
                .take(room as u64)
                .read_until(b'\n', &mut text)?
                == 0
            {
                return Ok((start > 0).then_some(Value { line, text }));
            }
            self.lines += 1;
            if text.len() > VALUE_BYTES_MAX {
                return Err(format!(
                    "line {line}: the value lacks a closing bracket, or exceeds {} MiB",
                    VALUE_BYTES_MAX >> 20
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
