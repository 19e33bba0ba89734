//! What the methods of all clients share: one function for each kind of call.

use std::pin::Pin;

use prost::bytes::Bytes;
use tonic::client::{Grpc, GrpcService};
use tonic::codegen::http::uri::PathAndQuery;
use tonic::codegen::tokio_stream::{Stream, StreamExt as _};
use tonic::codegen::{Body, GrpcMethod, StdError};
use tonic::{Request, Response, Status, Streaming};

use super::message::{Decode, Message, Outgoing, Receiving};

type Requests = Pin<Box<dyn Stream<Item = Outgoing> + Send>>;

/// The names of a method.
pub(crate) struct Method {
    pub(crate) service: &'static str,
    pub(crate) name: &'static str,
    pub(crate) path: &'static str,
}

/// A call that is about to be sent.
pub(crate) struct Call<'a, T> {
    pub(crate) grpc: &'a mut Grpc<T>,
    pub(crate) method: &'static Method,
}

impl<T> Call<'_, T>
where
    T: GrpcService<tonic::body::Body>,
    T::Error: Into<StdError>,
    T::ResponseBody: Body<Data = Bytes> + Send + 'static,
    <T::ResponseBody as Body>::Error: Into<StdError> + Send,
{
    pub(crate) async fn unary(
        mut self,
        mut request: Request<Outgoing>,
    ) -> Result<Response<Bytes>, Status> {
        let path = self.prepare(request.extensions_mut()).await?;
        self.grpc.unary(request, path, Receiving::new()).await
    }

    pub(crate) async fn server_streaming<R: Decode + Sync>(
        mut self,
        mut request: Request<Outgoing>,
    ) -> Result<Response<Streaming<R>>, Status> {
        let path = self.prepare(request.extensions_mut()).await?;
        self.grpc
            .server_streaming(request, path, Receiving::new())
            .await
    }

    pub(crate) async fn client_streaming(
        mut self,
        mut request: Request<Requests>,
    ) -> Result<Response<Bytes>, Status> {
        let path = self.prepare(request.extensions_mut()).await?;
        self.grpc
            .client_streaming(request, path, Receiving::new())
            .await
    }

    pub(crate) async fn streaming<R: Decode + Sync>(
        mut self,
        mut request: Request<Requests>,
    ) -> Result<Response<Streaming<R>>, Status> {
        let path = self.prepare(request.extensions_mut()).await?;
        self.grpc.streaming(request, path, Receiving::new()).await
    }

    /// Waits until the transport takes a request, and names the method for interceptors.
    async fn prepare(
        &mut self,
        extensions: &mut tonic::Extensions,
    ) -> Result<PathAndQuery, Status> {
        let not_ready =
            |error: T::Error| Status::unknown(format!("Service was not ready: {}", error.into()));
        self.grpc.ready().await.map_err(not_ready)?;
        extensions.insert(GrpcMethod::new(self.method.service, self.method.name));
        Ok(PathAndQuery::from_static(self.method.path))
    }
}

pub(crate) fn outgoing<M: Message>(request: impl tonic::IntoRequest<M>) -> Request<Outgoing> {
    request.into_request().map(M::outgoing)
}

pub(crate) fn outgoing_stream<M: Message>(
    request: impl tonic::IntoStreamingRequest<Message = M>,
) -> Request<Requests> {
    let request = request.into_streaming_request();
    request.map(|messages| Box::pin(messages.map(M::outgoing)) as Requests)
}

pub(crate) fn decoded<M: Message>(
    response: Result<Response<Bytes>, Status>,
) -> Result<Response<M>, Status> {
    let (metadata, bytes, extensions) = response?.into_parts();
    Ok(Response::from_parts(
        metadata,
        M::decode(bytes)?,
        extensions,
    ))
}
