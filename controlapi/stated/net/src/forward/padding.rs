//! Forwards a stream of requests in parts that are never small, whatever its client sends.
//!
//! h2 closes a connection after too many DATA frames with less than 256 bytes. A short message cannot wait for the next one, because a line
//! of a log must arrive at once. So it gets an unknown field as padding, which every decoder of protobuf skips.

use futures_util::{TryStreamExt as _, stream};
use http_body::Frame;
use http_body_util::{BodyExt as _, StreamBody};
use prost::bytes::{BufMut as _, BytesMut};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Bytes;

use crate::requests::HEADER_BYTES;

/// h2 counts shorter frames against the budget of their connection.
const PART_BYTES_MIN: usize = 256;
/// The key of a field of bytes with the number 2047, which no message uses.
const PADDING_KEY: [u8; 2] = [0xfa, 0x7f];

/// Returns a body with the same messages, and without trailers.
pub(super) fn padded(body: Body) -> Body {
    let start = (body.into_data_stream(), Padder::default());
    let parts = stream::try_unfold(Some(start), |state| async {
        let Some((mut body, mut padder)) = state else {
            return Ok::<_, Status>(None);
        };
        while let Some(part) = body.try_next().await? {
            if let Some(part) = padder.add(&part) {
                return Ok(Some((part, Some((body, padder)))));
            }
        }
        Ok(padder.rest().map(|rest| (rest, None)))
    });
    Body::new(StreamBody::new(parts.map_ok(Frame::data)))
}

#[derive(Default)]
struct Padder {
    /// The bytes that are padded, but not sent yet.
    held: BytesMut,
    /// The header of the next message, while it is incomplete.
    header: Vec<u8>,
    /// The bytes of the current message that have not arrived yet.
    missing: usize,
}

impl Padder {
    /// Takes a part, and returns the bytes to send. Holds back the bytes that would make this part or the next one too small.
    fn add(&mut self, mut part: &[u8]) -> Option<Bytes> {
        let mut complete = 0;
        while !part.is_empty() {
            let taken;
            if self.missing > 0 {
                (taken, part) = part.split_at(self.missing.min(part.len()));
                self.held.extend_from_slice(taken);
                self.missing -= taken.len();
            } else {
                (taken, part) = part.split_at((HEADER_BYTES - self.header.len()).min(part.len()));
                self.header.extend_from_slice(taken);
                self.begin_message();
            }
            if self.missing == 0 {
                complete = self.held.len();
            }
        }
        if self.missing.min(self.held.len()) >= PART_BYTES_MIN {
            complete = self.held.len();
        }
        (complete > 0).then(|| self.held.split_to(complete).freeze())
    }

    /// Writes the header and the padding of a message, if the header is complete. Padding at the end could complete a damaged field.
    fn begin_message(&mut self) {
        let Some(&[flag, length @ ..]) = self.header.first_chunk::<HEADER_BYTES>() else {
            return;
        };
        self.header.clear();
        let length = u32::from_be_bytes(length);
        self.missing = length as usize;
        let mut padding = Vec::new();
        if let Some(zeros @ 1..) = PART_BYTES_MIN.checked_sub(self.missing) {
            padding.extend(PADDING_KEY);
            prost::encode_length_delimiter(zeros, &mut padding).expect("room because it grows");
            padding.put_bytes(0, zeros);
        }
        let added = u32::try_from(padding.len()).expect("a small number because padding is short");
        self.held.put_u8(flag);
        self.held.put_u32(length + added);
        self.held.extend_from_slice(&padding);
    }

    /// Returns the beginning of a message that the client has broken off, so that the leader refuses the stream.
    fn rest(mut self) -> Option<Bytes> {
        self.held.extend_from_slice(&self.header);
        (!self.held.is_empty()).then(|| self.held.freeze())
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::{prop_assert, prop_assert_eq, proptest};
    use prost::Message as _;

    use super::*;

    proptest! {
        #[test]
        fn no_part_is_small_and_no_complete_message_waits(
            lengths in vec(0..700_usize, 0..8),
            cuts in vec(0..400_usize, 1..20),
        ) {
            let messages: Vec<_> = lengths.iter().map(|&length| vec![7_u8; length.saturating_sub(100)]).collect();
            let (mut bytes, mut ends) = (Vec::new(), Vec::new());
            for message in &messages {
                bytes.put_u8(0);
                bytes.put_u32(message.encoded_len().try_into().unwrap());
                message.encode(&mut bytes).unwrap();
                ends.push(bytes.len());
            }
            let (mut padder, mut sent, mut decoded, mut at) = (Padder::default(), BytesMut::new(), Vec::new(), 0);
            for cut in cuts.into_iter().chain([1]).cycle() {
                let end = bytes.len().min(at + cut);
                if let Some(part) = padder.add(&bytes[at..end]) {
                    prop_assert!(part.len() >= PART_BYTES_MIN);
                    sent.extend_from_slice(&part);
                }
                while let Some(&[_, length @ ..]) = sent.first_chunk::<HEADER_BYTES>()
                    && let whole = HEADER_BYTES + u32::from_be_bytes(length) as usize
                    && sent.len() >= whole
                {
                    decoded.push(Vec::<u8>::decode(&sent.split_to(whole)[HEADER_BYTES..]).unwrap());
                }
                prop_assert_eq!(&decoded, &messages[..ends.partition_point(|&it| it <= end)]);
                at = end;
                if at == bytes.len() {
                    break;
                }
            }
            prop_assert_eq!(padder.rest(), None);
        }
    }
}
