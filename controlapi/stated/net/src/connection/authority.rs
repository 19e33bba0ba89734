//! Removes `:authority` from requests before `h2` reads them.
//!
//! Many gRPC clients send the path of a unix socket as `:authority`, raw (`/run/a.sock`) or percent-encoded
//! (`run%2Fa.sock`); others send an empty one. None of these is a valid authority (RFC 3986, section 3.2), so `h2` resets
//! the stream with `PROTOCOL_ERROR`. It accepts requests without an authority, and nothing here needs one.
//!
//! # Invariants
//! - `h2` sees complete header blocks that do not use HPACK's dynamic table. The table of the client exists only here.
//! - All other frames pass unchanged, malformed ones too; `h2` rejects them.

mod header_block;
mod huffman;
#[cfg(test)]
mod tests;

use prost::bytes::BytesMut;

use self::header_block::HeaderBlocks;

/// Length of the client's connection preface (RFC 9113, section 3.4).
const PREFACE_BYTES: usize = 24;
/// Length of a frame's header (RFC 9113, section 4.1).
const FRAME_HEADER_BYTES: usize = 9;
/// Maximum length of a frame's payload, unless the server announces another one (RFC 9113, section 4.2).
const PAYLOAD_BYTES_MAX: usize = 16 << 10;
/// Maximum length of a header block. gRPC clients and servers limit headers to 8 or 16 KiB.
const BLOCK_BYTES_MAX: usize = 64 << 10;

/// Frame types and flags (RFC 9113, sections 6.2 and 6.10).
const HEADERS: u8 = 1;
const CONTINUATION: u8 = 9;
const END_STREAM: u8 = 0x1;
const END_HEADERS: u8 = 0x4;
const PADDED: u8 = 0x8;
const PRIORITY: u8 = 0x20;
/// Length of the priority fields of a HEADERS frame.
const PRIORITY_BYTES: usize = 5;

/// The filter of one connection. Must see all bytes that the client sends, in order.
#[derive(Debug)]
pub(super) struct AuthorityFilter {
    part: Part,
    /// Remaining bytes of the current part.
    left: usize,
    has_preface: bool,
    frame_header: [u8; FRAME_HEADER_BYTES],
    /// The payload so far, if the frame contains headers.
    payload: Vec<u8>,
    /// The request whose header block is incomplete.
    open: Option<Request>,
    blocks: HeaderBlocks,
}

/// A section of the stream.
#[derive(Clone, Copy, Debug)]
enum Part {
    /// The preface, or the payload of a frame without headers.
    Opaque,
    FrameHeader,
    Headers,
}

#[derive(Debug)]
struct Request {
    stream: [u8; 4],
    /// The flags of the HEADERS frame.
    flags: u8,
    block: Vec<u8>,
}

/// The client has sent malformed headers, so its connection must end.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("the client sent malformed HTTP/2 headers")]
pub(super) struct Malformed;

impl AuthorityFilter {
    pub(super) fn new() -> Self {
        Self {
            part: Part::Opaque,
            left: PREFACE_BYTES,
            has_preface: false,
            frame_header: [0; FRAME_HEADER_BYTES],
            payload: Vec::new(),
            open: None,
            blocks: HeaderBlocks::new(),
        }
    }

    /// Returns whether the client has sent the preface and the header of a first frame. HTTP/2 clients send both at once.
    pub(super) const fn has_preface(&self) -> bool {
        self.has_preface
    }

    /// Reads the next bytes of the client, and appends what `h2` should see.
    ///
    /// # Errors
    /// If the client breaks HTTP/2 in a way that `h2` can no longer notice.
    pub(super) fn filter(&mut self, mut bytes: &[u8], out: &mut BytesMut) -> Result<(), Malformed> {
        while !bytes.is_empty() {
            let (now, later) = bytes.split_at(self.left.min(bytes.len()));
            match self.part {
                Part::Opaque => out.extend_from_slice(now),
                Part::FrameHeader => {
                    let at = FRAME_HEADER_BYTES - self.left;
                    self.frame_header[at..at + now.len()].copy_from_slice(now);
                }
                Part::Headers => self.payload.extend_from_slice(now),
            }
            self.left -= now.len();
            while self.left == 0 {
                self.next_part(out)?;
            }
            bytes = later;
        }
        Ok(())
    }

    /// Moves to the next part, which may be empty.
    fn next_part(&mut self, out: &mut BytesMut) -> Result<(), Malformed> {
        match self.part {
            Part::Opaque => {}
            Part::Headers => self.end_of_headers(out)?,
            Part::FrameHeader => {
                self.has_preface = true;
                let [high, middle, low, kind, ..] = self.frame_header;
                let bytes = usize::from(high) << 16 | usize::from(middle) << 8 | usize::from(low);
                let continues = kind == CONTINUATION && self.open.is_some();
                // Nothing may come between the frames of a header block.
                if self.open.is_some() && !continues {
                    return Err(Malformed);
                }
                self.left = bytes;
                self.part = if bytes <= PAYLOAD_BYTES_MAX && (kind == HEADERS || continues) {
                    self.payload.clear();
                    Part::Headers
                } else {
                    out.extend_from_slice(&self.frame_header);
                    Part::Opaque
                };
                return Ok(());
            }
        }
        (self.part, self.left) = (Part::FrameHeader, FRAME_HEADER_BYTES);
        Ok(())
    }

    /// Adds the payload of a frame to its header block. If the block is complete, appends the request's new frames.
    fn end_of_headers(&mut self, out: &mut BytesMut) -> Result<(), Malformed> {
        let [.., flags, a, b, c, d] = self.frame_header;
        let stream = [a, b, c, d];
        let mut request = match self.open.take() {
            Some(request) if request.stream != stream => return Err(Malformed),
            Some(mut request) => {
                request.block.extend_from_slice(&self.payload);
                request
            }
            None => Request {
                stream,
                flags,
                block: fragment(flags, &self.payload).ok_or(Malformed)?.to_vec(),
            },
        };
        if request.block.len() > BLOCK_BYTES_MAX {
            return Err(Malformed);
        }
        if flags & END_HEADERS == 0 {
            self.open = Some(request);
            return Ok(());
        }
        request.block = self.blocks.rewrite(&request.block).ok_or(Malformed)?;
        request.write(out);
        Ok(())
    }
}

/// Returns the part of a header block in the payload of a HEADERS frame.
fn fragment(flags: u8, mut payload: &[u8]) -> Option<&[u8]> {
    let mut padding = 0;
    if flags & PADDED != 0 {
        let (length, rest) = payload.split_first()?;
        (padding, payload) = (usize::from(*length), rest);
    }
    if flags & PRIORITY != 0 {
        payload = payload.get(PRIORITY_BYTES..)?;
    }
    payload.get(..payload.len().checked_sub(padding)?)
}

impl Request {
    /// Appends the frames of the header block.
    fn write(&self, out: &mut BytesMut) {
        let (mut kind, mut flags) = (HEADERS, self.flags & END_STREAM);
        let mut rest = &self.block[..];
        loop {
            let (payload, later) = rest.split_at(rest.len().min(PAYLOAD_BYTES_MAX));
            if later.is_empty() {
                flags |= END_HEADERS;
            }
            let bytes = u32::try_from(payload.len()).expect("a small number because it is limited");
            out.extend_from_slice(&bytes.to_be_bytes()[1..]);
            out.extend_from_slice(&[kind, flags]);
            out.extend_from_slice(&self.stream);
            out.extend_from_slice(payload);
            if later.is_empty() {
                return;
            }
            (kind, flags, rest) = (CONTINUATION, 0, later);
        }
    }
}
