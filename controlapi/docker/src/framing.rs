//! Rewrites the requests that Docker accepts and hyper refuses, before hyper reads them.
//!
//! - `curl` sends the quotes in a filter as they are typed. They are escaped.
//! - dockerode repeats a whole spec in the query, and hyper's limit for a target is fixed. A longer target moves into a header.
//!
//! Only request lines change. To find them, the filter follows the lengths of the bodies. It validates nothing: once it does not understand
//! a connection, it passes the rest on, and hyper answers.

use std::mem;

use axum::extract::Request;
use axum::http::{StatusCode, Uri};
use prost::bytes::BytesMut;

use crate::error::{Error, Result};
use crate::path;

/// Maximum length of a target in hyper, in bytes.
const SHORT_TARGET_BYTES_MAX: usize = 65_534;
/// Maximum length of a target, in bytes. Docker has this limit for the whole head.
const TARGET_BYTES_MAX: usize = 1 << 20;
/// Room for the method before a target, and for the version after it.
const MARGIN_BYTES: usize = 64;
/// The header with a long target.
const LONG_TARGET: &str = "statehouse-long-target";

/// The filter for the input of one HTTP/1 connection.
#[derive(Debug, Default)]
pub struct RequestFilter {
    next: Part,
    /// The incomplete line.
    line: Vec<u8>,
}

/// A part of a request.
#[derive(Clone, Copy, Debug, Default)]
enum Part {
    #[default]
    RequestLine,
    /// A header or a trailer, with what follows the last one.
    Header(Body),
    ChunkSize,
    Data {
        left: usize,
        is_chunk: bool,
    },
    /// The rest of the connection, which may not be HTTP.
    Rest,
}

#[derive(Clone, Copy, Debug)]
enum Body {
    Length(usize),
    Chunked,
}

impl RequestFilter {
    /// The size of the buffer that hyper needs for the head of a filtered request, in bytes.
    pub const HEAD_BYTES_MAX: usize = TARGET_BYTES_MAX + (256 << 10);

    /// Appends the filtered input to `out`. Holds back an incomplete line.
    pub fn filter(&mut self, mut input: &[u8], out: &mut BytesMut) {
        while !input.is_empty() {
            let taken = match self.next {
                Part::Rest => {
                    out.extend_from_slice(input);
                    input.len()
                }
                Part::Data { left, is_chunk } => {
                    let taken = left.min(input.len());
                    out.extend_from_slice(&input[..taken]);
                    self.next = Part::data(left - taken, is_chunk);
                    taken
                }
                Part::RequestLine | Part::Header(_) | Part::ChunkSize => {
                    let end = input.iter().position(|byte| *byte == b'\n');
                    let taken = end.map_or(input.len(), |end| end + 1);
                    self.add_to_line(&input[..taken], out);
                    taken
                }
            };
            input = &input[taken..];
        }
    }

    fn add_to_line(&mut self, bytes: &[u8], out: &mut BytesMut) {
        if matches!(self.next, Part::RequestLine) {
            let parts: Vec<_> = bytes.split(|byte| *byte == b'"').collect();
            self.line.extend(parts.join(&b"%22"[..]));
            // The middle of a target that is too long is dropped. It stays too long, so the client gets our error.
            let (keep, end) = (
                TARGET_BYTES_MAX + MARGIN_BYTES,
                self.line.len().saturating_sub(MARGIN_BYTES),
            );
            self.line.drain(keep.min(end)..end);
            if self.line.ends_with(b"\n") {
                self.next = request_line(&mem::take(&mut self.line), out);
            }
            return;
        }
        self.line.extend_from_slice(bytes);
        if self.line.ends_with(b"\n") || self.line.len() > Self::HEAD_BYTES_MAX {
            let line = mem::take(&mut self.line);
            out.extend_from_slice(&line);
            self.next = self.next.after(&line).unwrap_or(Part::Rest);
        }
    }
}

impl Part {
    const fn data(left: usize, is_chunk: bool) -> Self {
        match (left, is_chunk) {
            (0, false) => Self::RequestLine,
            (0, true) => Self::ChunkSize,
            _ => Self::Data { left, is_chunk },
        }
    }

    /// Returns the part after a header or the size of a chunk, if the line is understood.
    fn after(self, line: &[u8]) -> Option<Self> {
        let line = String::from_utf8_lossy(line.strip_suffix(b"\n")?.trim_ascii());
        let Self::Header(body) = self else {
            return Some(
                match usize::from_str_radix(line.split(';').next()?.trim(), 16).ok()? {
                    0 => Self::Header(Body::Length(0)),
                    // With the line break after the data.
                    size => Self::data(size.checked_add(2)?, true),
                },
            );
        };
        if line.is_empty() {
            return Some(match body {
                Body::Length(length) => Self::data(length, false),
                Body::Chunked => Self::ChunkSize,
            });
        }
        let (name, value) = line.split_once(':')?;
        Some(Self::Header(match (&*name.to_ascii_lowercase(), body) {
            ("upgrade", _) => return None,
            ("transfer-encoding", _) => Body::Chunked,
            ("content-length", Body::Length(_)) => Body::Length(value.trim().parse().ok()?),
            _ => body,
        }))
    }
}

/// Returns the query of a request, wherever the filter has put it.
pub(crate) fn query(request: &Request) -> Result<&str> {
    let Some(target) = request.headers().get(LONG_TARGET) else {
        return Ok(request.uri().query().unwrap_or_default());
    };
    let target =
        str::from_utf8(target.as_bytes()).map_err(|_| Error::invalid("the URL is not UTF-8"))?;
    match target.split_once('?') {
        _ if target.len() > TARGET_BYTES_MAX => Err(too_long("the URL", TARGET_BYTES_MAX)),
        Some((path, query)) if path.len() <= SHORT_TARGET_BYTES_MAX => Ok(query),
        _ => Err(too_long("the path", SHORT_TARGET_BYTES_MAX)),
    }
}

/// Fails for a request with a long target, because hyper cannot send it to the engine either.
pub(crate) fn require_short_target(request: &Request) -> Result<()> {
    if request.headers().contains_key(LONG_TARGET) {
        return Err(too_long(
            "the URL of a request that needs the engine",
            SHORT_TARGET_BYTES_MAX,
        ));
    }
    Ok(())
}

fn too_long(what: &str, bytes_max: usize) -> Error {
    Error::new(
        StatusCode::URI_TOO_LONG,
        format!(
            "{what} is too long; the limit is {bytes_max} bytes, so use fewer filters, and send a spec only in the body"
        ),
    )
}

/// Writes a request line with a target that hyper accepts, and returns the next part.
fn request_line(line: &[u8], out: &mut BytesMut) -> Part {
    let words: Vec<_> = line.splitn(3, |byte| *byte == b' ').collect();
    let [method, target, version] = words[..] else {
        out.extend_from_slice(line);
        return if line.trim_ascii().is_empty() {
            Part::RequestLine
        } else {
            Part::Rest
        };
    };
    let path = target.split(|byte| *byte == b'?').next();
    let path = path
        .filter(|path| path.len() <= SHORT_TARGET_BYTES_MAX)
        .unwrap_or(b"/");
    if target.len() > SHORT_TARGET_BYTES_MAX {
        let header = LONG_TARGET.as_bytes();
        out.extend_from_slice(
            &[
                method, b" ", path, b" ", version, header, b": ", target, b"\r\n",
            ]
            .concat(),
        );
    } else {
        out.extend_from_slice(line);
    }
    if method == b"POST" && Uri::try_from(path).is_ok_and(|uri| path::is_raw_stream(uri.path())) {
        Part::Rest
    } else {
        Part::Header(Body::Length(0))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// A body that looks like a request.
    const BODY: &str = "GET /\"a\" HTTP/1.1\r\n\r\n";

    fn filtered(input: &str, piece_bytes: usize) -> String {
        let (mut filter, mut out) = (RequestFilter::default(), BytesMut::new());
        for piece in input.as_bytes().chunks(piece_bytes) {
            filter.filter(piece, &mut out);
            assert!(filter.line.len() <= RequestFilter::HEAD_BYTES_MAX);
        }
        String::from_utf8(out.to_vec()).unwrap()
    }

    proptest! {
        #[test]
        fn only_request_lines_change_however_the_input_is_cut(
            kinds in prop::collection::vec(0..5_usize, 1..6),
            last in 0..3_usize,
            piece_bytes in 1..200_usize,
        ) {
            let size = BODY.len();
            let chunked = format!("{size:x};a=b\r\n{BODY}\r\n{size:X}\r\n{BODY}\r\n0\r\n");
            let rests = [
                "If-Match: \"a\"\r\n\r\n".to_owned(),
                "Content-Length: 0\n\n\r\n".to_owned(),
                format!("content-length:  {size}\r\nHost: a\r\n\r\n{BODY}"),
                format!("Transfer-Encoding: chunked\r\n\r\n{chunked}\r\n"),
                format!("Transfer-Encoding: chunked\r\nContent-Length: 1\r\n\r\n{chunked}Sum: \"1\"\r\n\r\n"),
            ];
            let raw = ["/session HTTP/1.1\r\nUpgrade: h2c", "/v1.41/exec/1/start HTTP/1.1", "/containers/1/attach?stdin=1 HTTP/1.1"];
            let text = |query: &str| {
                let requests = kinds.iter().map(|kind| format!("POST /?{query} HTTP/1.1\r\n{}", rests[*kind]));
                format!("{}POST {}\r\n\r\n{BODY}\"no line break", requests.collect::<Vec<_>>().concat(), raw[last])
            };
            prop_assert_eq!(filtered(&text("\"b\""), piece_bytes), text("%22b%22"));
        }
    }

    #[test]
    fn an_endless_line_takes_bounded_memory() {
        let long = "x".repeat(2 * RequestFilter::HEAD_BYTES_MAX);
        let cut = filtered(&format!("GET /a?{long} HTTP/1.0\r\n\r\n"), 8_192);
        assert!(cut.starts_with("GET /a HTTP/1.0\r\n"));
        assert!((TARGET_BYTES_MAX..RequestFilter::HEAD_BYTES_MAX).contains(&cut.len()));
        let header = format!("GET / HTTP/1.1\r\nA: {long}");
        assert_eq!(filtered(&header, 8_192).len(), header.len());
    }
}
