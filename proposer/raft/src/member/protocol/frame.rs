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

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::interval;

use crate::base::codec::malformed;
use crate::member::protocol::{decode_error, kind};
use crate::shared::intake::STATE_BYTES_MAX;
use crate::transport::Connection;

/// A frame contains at most one entry of maximum size, and others of together one megabyte.
const FRAME_BYTES_MAX: usize = STATE_BYTES_MAX + (16 << 20);
const LENGTH_BYTES: usize = 4;
/// Space for the next read, so that a length alone makes no peer allocate memory.
const READ_BYTES: usize = 1 << 16;

/// Maximum capacity of the buffer that is kept for the next message.
const KEPT_BYTES_MAX: usize = 4 << 20;
/// Interval of the messages that say that an answer will take longer: a fraction of the timeout for answers.
pub(super) const BUSY_INTERVAL: Duration = Duration::from_secs(1);

/// A message to be sent.
pub(crate) struct Frame(Vec<u8>);

/// Sends and receives frames.
pub(crate) struct Channel {
    connection: Connection,
    /// Received bytes that are not a whole frame yet.
    received: Vec<u8>,
}

impl Frame {
    pub(crate) fn new(kind: u8, write: impl FnOnce(&mut Vec<u8>)) -> Self {
        let mut bytes = vec![0; LENGTH_BYTES];
        bytes.push(kind);
        write(&mut bytes);
        Self(bytes)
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
            kind::ERROR => Err(decode_error(&content)),
            other => Err(malformed(format!("unknown kind of answer: {other}"))),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }
}

impl Channel {
    pub(crate) const fn new(connection: Connection) -> Self {
        let received = Vec::new();
        Self {
            connection,
            received,
        }
    }

    /// Returns a half that only receives, and one that only sends.
    pub(crate) fn split(self) -> (Self, Self) {
        let (connection, sends) = self.connection.split();
        (
            Self {
                connection,
                received: self.received,
            },
            Self::new(sends),
        )
    }

    /// Sends a frame.
    ///
    /// # Cancel safety
    /// None: do not use the channel again after cancelling this.
    pub(crate) async fn send(&mut self, frame: Frame) -> io::Result<()> {
        let Frame(mut bytes) = frame;
        let len = bytes.len() - LENGTH_BYTES;
        if len > FRAME_BYTES_MAX {
            return Err(malformed(format!("a message of {len} bytes is too large")));
        }
        let len = u32::try_from(len).map_err(malformed)?;
        bytes[..LENGTH_BYTES].copy_from_slice(&len.to_le_bytes());
        let stream = self.connection.stream();
        stream.write_all(&bytes).await?;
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
        let Some((len, rest)) = self.received.split_first_chunk::<LENGTH_BYTES>() else {
            return Ok(None);
        };
        let len = u32::from_le_bytes(*len) as usize;
        if !(1..=FRAME_BYTES_MAX).contains(&len) {
            return Err(malformed(format!("a message cannot have {len} bytes")));
        }
        if rest.len() < len {
            return Ok(None);
        }
        let (kind, content) = (rest[0], rest[1..len].to_vec());
        self.received.drain(..LENGTH_BYTES + len);
        self.received.shrink_to(KEPT_BYTES_MAX);
        Ok(Some((kind, content)))
    }
}
