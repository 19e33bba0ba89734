//! What the methods of all servers share: one function for each kind of call.

use std::sync::Arc;
use std::task::{Context, Poll};

use prost::bytes::Bytes;
use tonic::codec::EnabledCompressionEncodings;
use tonic::codegen::tokio_stream::{Stream, StreamExt as _};
use tonic::codegen::{Body, BoxFuture, BoxStream, Service, StdError, http};
use tonic::server::Grpc;
use tonic::{Request, Response, Status, Streaming};

use super::message::{Decode, Message, Outgoing, Receiving};

type Answer = BoxFuture<http::Response<tonic::body::Body>, !>;
type Handling<R> = BoxFuture<Response<R>, Status>;
type Responses = BoxStream<Outgoing>;

/// What a server accepts and sends.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Settings {
    pub(crate) accepted: EnabledCompressionEncodings,
    pub(crate) sent: EnabledCompressionEncodings,
    pub(crate) received_bytes_max: Option<usize>,
    pub(crate) sent_bytes_max: Option<usize>,
}

impl Settings {
    fn grpc<Q: Decode>(self) -> Grpc<Receiving<Q>> {
        Grpc::new(Receiving::new())
            .apply_compression_config(self.accepted, self.sent)
            .apply_max_message_size_config(self.received_bytes_max, self.sent_bytes_max)
    }
}

/// A method of a service, without the type of the service.
pub(crate) struct Handler<Q, R>(Box<dyn Fn(Request<Q>) -> Handling<R> + Send>);

impl<Q: 'static, R: 'static> Handler<Q, R> {
    pub(crate) fn new<T: Send + Sync + 'static>(
        service: Arc<T>,
        method: fn(Arc<T>, Request<Q>) -> Handling<R>,
    ) -> Self {
        Self(Box::new(move |request| {
            method(Arc::clone(&service), request)
        }))
    }
}

impl<Q, R> Service<Request<Q>> for Handler<Q, R> {
    type Response = Response<R>;
    type Error = Status;
    type Future = Handling<R>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Status>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Q>) -> Handling<R> {
        (self.0)(request)
    }
}

/// A call that has arrived.
pub(crate) struct Call<B> {
    pub(crate) request: http::Request<B>,
    pub(crate) settings: Settings,
}

impl<B> Call<B>
where
    B: Body + Send + 'static,
    B::Error: Into<StdError> + Send + 'static,
{
    pub(crate) fn unary(self, handler: Handler<Bytes, Outgoing>) -> Answer {
        Box::pin(async move { Ok(self.settings.grpc().unary(handler, self.request).await) })
    }

    pub(crate) fn server_streaming(self, handler: Handler<Bytes, Responses>) -> Answer {
        Box::pin(async move {
            Ok(self
                .settings
                .grpc()
                .server_streaming(handler, self.request)
                .await)
        })
    }

    pub(crate) fn client_streaming<Q: Decode>(
        self,
        handler: Handler<Streaming<Q>, Outgoing>,
    ) -> Answer {
        Box::pin(async move {
            Ok(self
                .settings
                .grpc()
                .client_streaming(handler, self.request)
                .await)
        })
    }

    pub(crate) fn streaming<Q: Decode>(self, handler: Handler<Streaming<Q>, Responses>) -> Answer {
        Box::pin(async move { Ok(self.settings.grpc().streaming(handler, self.request).await) })
    }
}

/// Answers a call of a method that the service does not have.
pub(crate) fn unimplemented() -> Answer {
    Box::pin(std::future::ready(
        Ok(Status::unimplemented("").into_http()),
    ))
}

pub(crate) fn decoded<M: Message>(request: Request<Bytes>) -> Result<Request<M>, Status> {
    let (metadata, extensions, bytes) = request.into_parts();
    Ok(Request::from_parts(metadata, extensions, M::decode(bytes)?))
}

pub(crate) fn outgoing<M: Message>(
    response: Result<Response<M>, Status>,
) -> Result<Response<Outgoing>, Status> {
    Ok(response?.map(M::outgoing))
}

pub(crate) fn outgoing_stream<M: Message>(
    response: Result<Response<impl Stream<Item = Result<M, Status>> + Send + 'static>, Status>,
) -> Result<Response<Responses>, Status> {
    Ok(response?
        .map(|messages| Box::pin(messages.map(|message| message.map(M::outgoing))) as Responses))
}
