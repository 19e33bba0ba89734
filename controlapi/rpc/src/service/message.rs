//! Messages on their way to and from tonic, which sees only their bytes.

use std::marker::PhantomData;

use prost::bytes::{Buf as _, BufMut as _, Bytes};
use tonic::Status;
use tonic::codec::{BufferSettings, Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};

use crate::aside::aside;
use crate::codec::buffer_settings;

/// A request or a response.
///
/// Unlike those of [`prost::Message`], the methods are not generic, so only this crate compiles them.
pub(crate) trait Message: Sized + Send + 'static {
    fn encode(self) -> Vec<u8>;

    fn decode(bytes: Bytes) -> Result<Self, Status>;
}

/// A message that is decoded later.
impl Message for Bytes {
    fn encode(self) -> Vec<u8> {
        self.into()
    }

    fn decode(bytes: Bytes) -> Result<Self, Status> {
        Ok(bytes)
    }
}

/// Implements [`Message`].
macro_rules! messages {
    ($($message:ty,)*) => {$(
        impl $crate::service::message::Message for $message {
            #[inline(never)]
            fn encode(self) -> Vec<u8> {
                $crate::service::message::encode(self)
            }

            #[inline(never)]
            fn decode(bytes: prost::bytes::Bytes) -> Result<Self, tonic::Status> {
                $crate::service::message::decode(&bytes)
            }
        }
    )*};
}

pub(crate) use messages;

pub(crate) fn encode(message: impl prost::Message) -> Vec<u8> {
    let len = message.encoded_len();
    // Freeing a large message takes long, too.
    aside(len, move || {
        let mut bytes = Vec::with_capacity(len);
        message.encode_raw(&mut bytes);
        bytes
    })
}

pub(crate) fn decode<M: prost::Message + Default>(bytes: &[u8]) -> Result<M, Status> {
    aside(bytes.len(), || M::decode(bytes)).map_err(not_a_message)
}

/// Returns the status that gRPC specifies for this error.
#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
fn not_a_message(error: prost::DecodeError) -> Status {
    Status::internal(error.to_string())
}

/// The codec that sends bytes, and receives `M`.
pub(super) struct Receiving<M>(PhantomData<fn() -> M>);

impl<M> Receiving<M> {
    pub(super) const fn new() -> Self {
        Self(PhantomData)
    }
}

impl<M: Message> Codec for Receiving<M> {
    type Encode = Vec<u8>;
    type Decode = M;
    type Encoder = Sending;
    type Decoder = Self;

    fn encoder(&mut self) -> Sending {
        Sending
    }

    fn decoder(&mut self) -> Self {
        Self::new()
    }
}

impl<M: Message> Decoder for Receiving<M> {
    type Item = M;
    type Error = Status;

    fn decode(&mut self, buf: &mut DecodeBuf<'_>) -> Result<Option<M>, Status> {
        M::decode(buf.copy_to_bytes(buf.remaining())).map(Some)
    }

    fn buffer_settings(&self) -> BufferSettings {
        buffer_settings()
    }
}

pub(super) struct Sending;

impl Encoder for Sending {
    type Item = Vec<u8>;
    type Error = Status;

    fn encode(&mut self, bytes: Vec<u8>, buf: &mut EncodeBuf<'_>) -> Result<(), Status> {
        aside(bytes.len(), move || buf.put_slice(&bytes));
        Ok(())
    }

    fn buffer_settings(&self) -> BufferSettings {
        buffer_settings()
    }
}
