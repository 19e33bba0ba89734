//! Frames: how messages are delimited on a connection.
//!
//! | bytes | |
//! |---|---|
//! | 4 | length of the rest, little-endian |
//! | 1 | kind of the message |
//! | .. | its content |

use std::io;
use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use openraft::raft::AppendEntriesRequest;
use proposer::kit::STATE_BYTES_MAX;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::yield_now;
use tokio::time::interval;

use crate::base::codec::{Encode as _, malformed};
use crate::base::large::{freed_aside, is_large};
use crate::base::types::Types;
use crate::member::protocol::kind;
use crate::transport::Connection;

/// A frame contains at most one entry of maximum size, and others of together one megabyte.
const FRAME_BYTES_MAX: usize = STATE_BYTES_MAX + (16 << 20);
const LENGTH_BYTES: usize = 4;
/// Space for the next read, so that a length alone makes no peer allocate memory.
const READ_BYTES: usize = 1 << 16;

/// Other tasks run after each part of this size of a large message.
const PIECE_BYTES: usize = 1 << 20;
/// Interval of the messages that say that an answer will take longer: a fraction of the timeout for answers.
pub(super) const BUSY_INTERVAL: Duration = Duration::from_secs(1);

/// A message to be sent.
pub(crate) struct Frame {
    bytes: Vec<u8>,
    /// Large entries, each with the offset in `bytes` at which it belongs.
    large: Vec<(usize, Bytes)>,
}

/// Sends and receives frames.
pub(crate) struct Channel {
    connection: Connection,
    /// Received bytes that are not a whole frame yet.
    received: Vec<u8>,
    /// The frame that these bytes continue, if it is large.
    large: Option<Arriving>,
}

/// A large frame. Its content gets its whole size at once, so it is never copied.
struct Arriving {
    kind: u8,
    content: Vec<u8>,
    missing_bytes: usize,
}

impl Drop for Arriving {
    fn drop(&mut self) {
        drop(freed_aside(std::mem::take(&mut self.content)));
    }
}

impl Frame {
    pub(crate) fn new(kind: u8, write: impl FnOnce(&mut Vec<u8>)) -> Self {
        let mut bytes = vec![0; LENGTH_BYTES];
        bytes.push(kind);
        write(&mut bytes);
        Self {
            bytes,
            large: Vec::new(),
        }
    }

    pub(crate) fn append(request: &AppendEntriesRequest<Types>) -> Self {
        let mut frame = Self::new(kind::APPEND, |_| {});
        frame.large = frame.bytes.append_request(request);
        frame
    }

    /// Returns the answer to a request that has failed.
    pub(crate) fn failed(error: &dyn std::error::Error) -> Self {
        let text = error.to_string();
        Self::new(kind::ERROR, |out| out.extend_from_slice(text.as_bytes()))
    }

    /// Returns the message that says that an answer will take longer.
    pub(crate) fn busy() -> Self {
        Self::new(kind::BUSY, |_| {})
    }

    /// Returns the content of an answer that was received, or why its request has failed.
    pub(crate) fn answer(kind: u8, content: Vec<u8>) -> io::Result<Vec<u8>> {
        match kind {
            kind::ANSWER => Ok(content),
            kind::ERROR => Err(io::Error::other(String::from_utf8_lossy(&content))),
            other => Err(malformed(format!("unknown kind of answer: {other}"))),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.bytes.len()
            + self
                .large
                .iter()
                .map(|(_, entry)| entry.len())
                .sum::<usize>()
    }
}

impl Channel {
    pub(crate) const fn new(connection: Connection) -> Self {
        let received = Vec::new();
        Self {
            connection,
            received,
            large: None,
        }
    }

    /// Returns a half that only receives, and one that only sends.
    pub(crate) fn split(self) -> (Self, Self) {
        let (connection, sends) = self.connection.split();
        (
            Self {
                connection,
                received: self.received,
                large: self.large,
            },
            Self::new(sends),
        )
    }

    /// Sends a frame.
    ///
    /// # Cancel safety
    /// None: do not use the channel again after cancelling this.
    pub(crate) async fn send(&mut self, frame: Frame) -> io::Result<()> {
        let len = frame.len() - LENGTH_BYTES;
        let Frame { mut bytes, large } = frame;
        if len > FRAME_BYTES_MAX {
            return Err(malformed(format!("a message of {len} bytes is too large")));
        }
        let len = u32::try_from(len).map_err(malformed)?;
        bytes[..LENGTH_BYTES].copy_from_slice(&len.to_le_bytes());
        let stream = self.connection.stream();
        let mut sent = 0;
        for (at, entry) in large {
            stream.write_all(&bytes[sent..at]).await?;
            sent = at;
            for piece in entry.chunks(PIECE_BYTES) {
                stream.write_all(piece).await?;
                yield_now().await;
            }
        }
        stream.write_all(&bytes[sent..]).await?;
        stream.flush().await
    }

    /// Sends the answer that `work` returns. Until then, tells the other end regularly that it takes longer.
    pub(crate) async fn answer_slowly(
        &mut self,
        work: impl Future<Output = io::Result<Frame>>,
    ) -> io::Result<()> {
        let (mut work, mut busy) = (pin!(work), interval(BUSY_INTERVAL));
        let answer = loop {
            tokio::select! {
                biased;
                answer = &mut work => break answer.unwrap_or_else(|error| Frame::failed(&error)),
                _ = busy.tick() => self.send(Frame::busy()).await?,
            }
        };
        self.send(answer).await
    }

    /// Returns the kind and the content of the next message.
    ///
    /// # Cancel safety
    /// Cancelling this loses nothing.
    pub(crate) async fn receive(&mut self) -> io::Result<(u8, Vec<u8>)> {
        loop {
            if let Some(frame) = self.next_frame()? {
                return Ok(frame);
            }
            if self.large.is_some() {
                yield_now().await;
            }
            self.received.reserve(READ_BYTES);
            if self
                .connection
                .stream()
                .read_buf(&mut self.received)
                .await?
                == 0
            {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }

    fn next_frame(&mut self) -> io::Result<Option<(u8, Vec<u8>)>> {
        if let Some(large) = &mut self.large {
            let arrived = large.missing_bytes.min(self.received.len());
            large
                .content
                .extend_from_slice(self.received.drain(..arrived).as_slice());
            large.missing_bytes -= arrived;
            let whole = self.large.take_if(|large| large.missing_bytes == 0);
            return Ok(whole.map(|mut whole| (whole.kind, std::mem::take(&mut whole.content))));
        }
        let Some((len, rest)) = self.received.split_first_chunk::<LENGTH_BYTES>() else {
            return Ok(None);
        };
        let len = u32::from_le_bytes(*len) as usize;
        if !(1..=FRAME_BYTES_MAX).contains(&len) {
            return Err(malformed(format!("a message cannot have {len} bytes")));
        }
        if rest.len() < len {
            if is_large(rest.len()) {
                let mut content = Vec::new();
                content.try_reserve_exact(len - 1)?;
                content.extend_from_slice(&rest[1..]);
                self.large = Some(Arriving {
                    kind: rest[0],
                    content,
                    missing_bytes: len - rest.len(),
                });
                self.received.clear();
            }
            return Ok(None);
        }
        let (kind, content) = (rest[0], rest[1..len].to_vec());
        self.received.drain(..LENGTH_BYTES + len);
        Ok(Some((kind, content)))
    }
}
