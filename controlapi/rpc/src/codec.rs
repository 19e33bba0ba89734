//! A codec for gRPC messages: `tonic-prost`, but large messages do not delay other requests (see [`aside`]).
//!
//! Encoding a list of 100 000 objects takes a tenth of a second. Other requests on the same runtime thread would have to
//! wait.

use std::marker::PhantomData;

use prost::Message;
use prost::bytes::Buf as _;
use tonic::Status;
use tonic::codec::{BufferSettings, Codec as TonicCodec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic_prost::{ProstDecoder, ProstEncoder};

use crate::aside::aside;

/// Initial buffer size in bytes; tonic's default is 8 KiB. Every open stream keeps a buffer, so a small one saves memory. Large messages
/// cost a few more allocations.
const BUFFER_BYTES: usize = 512;
/// Encoded messages of a stream that are sent together, in bytes: the default of tonic.
const SENT_TOGETHER_BYTES: usize = 32 << 10;

pub(crate) fn buffer_settings() -> BufferSettings {
    BufferSettings::new(BUFFER_BYTES, SENT_TOGETHER_BYTES)
}

/// A codec for your own services, which treats large messages as the clients and servers of this crate do.
#[derive(Debug)]
pub struct Codec<T, U>(PhantomData<(T, U)>);

impl<T, U> Default for Codec<T, U> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

/// An encoder or decoder that keeps large messages from delaying other requests.
#[derive(Debug)]
pub struct OffloadLarge<C>(C);

impl<T, U> TonicCodec for Codec<T, U>
where
    T: Message + Send + 'static,
    U: Message + Default + Send + 'static,
{
    type Encode = T;
    type Decode = U;
    type Encoder = OffloadLarge<ProstEncoder<T>>;
    type Decoder = OffloadLarge<ProstDecoder<U>>;

    fn encoder(&mut self) -> Self::Encoder {
        OffloadLarge(ProstEncoder::default())
    }

    fn decoder(&mut self) -> Self::Decoder {
        OffloadLarge(ProstDecoder::default())
    }
}

impl<T: Message> Encoder for OffloadLarge<ProstEncoder<T>> {
    type Item = T;
    type Error = Status;

    fn encode(&mut self, message: T, buf: &mut EncodeBuf<'_>) -> Result<(), Status> {
        let bytes = message.encoded_len();
        aside(bytes, || {
            // Reserve everything first: a growing buffer would be copied repeatedly.
            buf.reserve(bytes);
            self.0.encode(message, buf)
        })
    }

    fn buffer_settings(&self) -> BufferSettings {
        buffer_settings()
    }
}

impl<U: Message + Default> Decoder for OffloadLarge<ProstDecoder<U>> {
    type Item = U;
    type Error = Status;

    fn decode(&mut self, buf: &mut DecodeBuf<'_>) -> Result<Option<U>, Status> {
        aside(buf.remaining(), || self.0.decode(buf))
    }

    fn buffer_settings(&self) -> BufferSettings {
        buffer_settings()
    }
}
