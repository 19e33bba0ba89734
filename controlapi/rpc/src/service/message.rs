//! Messages on their way to and from tonic, which does not see their types.

use std::marker::PhantomData;

use prost::bytes::{Buf as _, Bytes};
use tonic::Status;
use tonic::codec::{BufferSettings, Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};

use crate::aside::aside;
use crate::codec::buffer_settings;

/// A request or a response.
///
/// Unlike those of [`prost::Message`], the methods are not generic, so only this crate compiles them.
pub(crate) trait Message: Decode {
    fn outgoing(self) -> Outgoing;
}

pub(crate) trait Decode: Sized + Send + 'static {
    fn decode(bytes: Bytes) -> Result<Self, Status>;
}

/// A message that is decoded later.
impl Decode for Bytes {
    fn decode(bytes: Bytes) -> Result<Self, Status> {
        Ok(bytes)
    }
}

/// A message that is encoded when its body is polled. Only there does a server know whether even computing its size takes long.
pub(crate) struct Outgoing(Box<Encode>);

type Encode = dyn FnOnce(&mut EncodeBuf<'_>) + Send + Sync;

impl Outgoing {
    pub(crate) fn new(message: impl prost::Message + 'static) -> Self {
        Self(Box::new(move |buf| {
            let len = message.encoded_len();
            // Freeing a large message takes long, too.
            aside(len, move || {
                buf.reserve(len);
                message.encode_raw(buf);
            });
        }))
    }
}

/// Implements [`Message`].
macro_rules! messages {
    ($($message:ty,)*) => {$(
        impl $crate::service::message::Message for $message {
            #[inline(never)]
            fn outgoing(self) -> $crate::service::message::Outgoing {
                $crate::service::message::Outgoing::new(self)
            }
        }

        impl $crate::service::message::Decode for $message {
            #[inline(never)]
            fn decode(bytes: prost::bytes::Bytes) -> Result<Self, tonic::Status> {
                $crate::service::message::decode(&bytes)
            }
        }
    )*};
}

pub(crate) use messages;

pub(crate) fn decode<M: prost::Message + Default>(bytes: &[u8]) -> Result<M, Status> {
    aside(bytes.len(), || M::decode(bytes)).map_err(|error| Status::internal(error.to_string()))
}

/// The codec that sends any message, and receives `M`.
pub(super) struct Receiving<M>(PhantomData<fn() -> M>);

impl<M> Receiving<M> {
    pub(super) const fn new() -> Self {
        Self(PhantomData)
    }
}

impl<M: Decode> Codec for Receiving<M> {
    type Encode = Outgoing;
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

impl<M: Decode> Decoder for Receiving<M> {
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
    type Item = Outgoing;
    type Error = Status;

    fn encode(&mut self, message: Outgoing, buf: &mut EncodeBuf<'_>) -> Result<(), Status> {
        (message.0)(buf);
        Ok(())
    }

    fn buffer_settings(&self) -> BufferSettings {
        buffer_settings()
    }
}
