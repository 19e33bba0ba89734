//! Declares the client and the server of a gRPC service, with the items and signatures that `tonic-build` would give them.
//!
//! The code of `tonic-build` makes every program compile tonic's handling of a call once for each method. Here,
//! tonic does not see the types of the messages, so that all methods of a kind share that code.

pub(crate) mod client;
pub(crate) mod message;
pub(crate) mod server;
#[cfg(test)]
mod tests;

/// Declares the two modules of a service. `generated/` shows the syntax.
macro_rules! service {
    (
        $(#[$doc:meta])*
        $name:literal: $service:ident, $client_module:ident::$client:ident, $server_module:ident::$server:ident;
        $(
            $(#[$method_doc:meta])*
            $method:literal: $kind:ident $function:ident($request:ty) -> $response:ty $(, $stream:ident)?;
        )*
    ) => {
        #[doc = concat!("The client of `", $name, "`.")]
        pub mod $client_module {
            use tonic::client::GrpcService;
            use tonic::codec::CompressionEncoding;
            use tonic::codegen::{Body, Bytes, InterceptedService, Service, StdError, http};
            use tonic::transport::{Channel, Endpoint};

            #[allow(unused_imports, reason = "the messages, if they are of the same package")]
            use super::*;
            use $crate::service::client;

            $(#[$doc])*
            #[derive(Clone, Debug)]
            pub struct $client<T> {
                inner: tonic::client::Grpc<T>,
            }

            impl $client<Channel> {
                /// Connects to an endpoint.
                pub async fn connect<D>(dst: D) -> Result<Self, tonic::transport::Error>
                where
                    D: TryInto<Endpoint>,
                    D::Error: Into<StdError>,
                {
                    Ok(Self::new(Endpoint::new(dst)?.connect().await?))
                }
            }

            impl<T> $client<T>
            where
                T: GrpcService<tonic::body::Body>,
                T::Error: Into<StdError>,
                T::ResponseBody: Body<Data = Bytes> + Send + 'static,
                <T::ResponseBody as Body>::Error: Into<StdError> + Send,
            {
                /// Returns a client that sends its requests through `inner`.
                pub fn new(inner: T) -> Self {
                    Self { inner: tonic::client::Grpc::new(inner) }
                }

                /// Like [`Self::new`], with the scheme and the authority of the requests.
                pub fn with_origin(inner: T, origin: http::Uri) -> Self {
                    Self { inner: tonic::client::Grpc::with_origin(inner, origin) }
                }

                /// Like [`Self::new`], with a function that may change or refuse each request.
                pub fn with_interceptor<F>(inner: T, interceptor: F) -> $client<InterceptedService<T, F>>
                where
                    F: tonic::service::Interceptor,
                    T::ResponseBody: Default,
                    T: Service<
                        http::Request<tonic::body::Body>,
                        Response = http::Response<<T as GrpcService<tonic::body::Body>>::ResponseBody>,
                    >,
                    <T as Service<http::Request<tonic::body::Body>>>::Error: Into<StdError> + Send + Sync,
                {
                    $client::new(InterceptedService::new(inner, interceptor))
                }

                /// Compresses requests. A server that does not support the encoding answers with an error.
                #[must_use]
                pub fn send_compressed(self, encoding: CompressionEncoding) -> Self {
                    Self { inner: self.inner.send_compressed(encoding) }
                }

                /// Accepts compressed responses.
                #[must_use]
                pub fn accept_compressed(self, encoding: CompressionEncoding) -> Self {
                    Self { inner: self.inner.accept_compressed(encoding) }
                }

                /// Limits the size of a received message, in bytes. The default is 4 MiB.
                #[must_use]
                pub fn max_decoding_message_size(self, limit: usize) -> Self {
                    Self { inner: self.inner.max_decoding_message_size(limit) }
                }

                /// Limits the size of a sent message, in bytes. By default, there is no limit.
                #[must_use]
                pub fn max_encoding_message_size(self, limit: usize) -> Self {
                    Self { inner: self.inner.max_encoding_message_size(limit) }
                }

                $(
                    $(#[$method_doc])*
                    pub async fn $function(
                        &mut self,
                        request: $crate::service::shape!(sent $kind $request),
                    ) -> Result<tonic::Response<$crate::service::shape!(received $kind $response)>, tonic::Status> {
                        let method = &client::Method {
                            service: $name,
                            name: $method,
                            path: concat!("/", $name, "/", $method),
                        };
                        let call = client::Call { grpc: &mut self.inner, method };
                        $crate::service::shape!(send $kind call, request)
                    }
                )*
            }
        }

        #[doc = concat!("The server of `", $name, "`.")]
        pub mod $server_module {
            use std::sync::Arc;
            use std::task::{Context, Poll};

            use tonic::codec::CompressionEncoding;
            use tonic::codegen::{Body, BoxFuture, InterceptedService, Service, StdError, http};

            #[allow(unused_imports, reason = "the messages, if they are of the same package")]
            use super::*;
            use $crate::service::server;

            /// The full name of the service.
            pub const SERVICE_NAME: &str = $name;

            #[doc = concat!("The methods that a [`", stringify!($server), "`] calls.")]
            #[tonic::async_trait]
            pub trait $service: Send + Sync + 'static {
                $(
                    $(
                        /// The responses to the method of this name.
                        type $stream: tonic::codegen::tokio_stream::Stream<Item = Result<$response, tonic::Status>>
                            + Send
                            + 'static;
                    )?

                    $(#[$method_doc])*
                    async fn $function(
                        &self,
                        request: tonic::Request<$crate::service::shape!(given $kind $request)>,
                    ) -> Result<tonic::Response<$crate::service::shape!(returned $response $(, Self::$stream)?)>, tonic::Status>;
                )*
            }

            $(#[$doc])*
            #[derive(Debug)]
            pub struct $server<T> {
                inner: Arc<T>,
                settings: server::Settings,
            }

            impl<T> $server<T> {
                /// Returns a server that lets `inner` handle the requests.
                pub fn new(inner: T) -> Self {
                    Self::from_arc(Arc::new(inner))
                }

                /// Like [`Self::new`], for a handler that has other owners.
                pub fn from_arc(inner: Arc<T>) -> Self {
                    Self { inner, settings: server::Settings::default() }
                }

                /// Like [`Self::new`], with a function that may change or refuse each request.
                pub fn with_interceptor<F>(inner: T, interceptor: F) -> InterceptedService<Self, F>
                where
                    F: tonic::service::Interceptor,
                {
                    InterceptedService::new(Self::new(inner), interceptor)
                }

                /// Accepts compressed requests.
                #[must_use]
                pub fn accept_compressed(mut self, encoding: CompressionEncoding) -> Self {
                    self.settings.accepted.enable(encoding);
                    self
                }

                /// Compresses responses to clients that support the encoding.
                #[must_use]
                pub fn send_compressed(mut self, encoding: CompressionEncoding) -> Self {
                    self.settings.sent.enable(encoding);
                    self
                }

                /// Limits the size of a received message, in bytes. The default is 4 MiB.
                #[must_use]
                pub fn max_decoding_message_size(mut self, limit: usize) -> Self {
                    self.settings.received_bytes_max = Some(limit);
                    self
                }

                /// Limits the size of a sent message, in bytes. By default, there is no limit.
                #[must_use]
                pub fn max_encoding_message_size(mut self, limit: usize) -> Self {
                    self.settings.sent_bytes_max = Some(limit);
                    self
                }
            }

            impl<T> Clone for $server<T> {
                fn clone(&self) -> Self {
                    Self { inner: Arc::clone(&self.inner), settings: self.settings }
                }
            }

            impl<T> tonic::server::NamedService for $server<T> {
                const NAME: &'static str = SERVICE_NAME;
            }

            impl<T, B> Service<http::Request<B>> for $server<T>
            where
                T: $service,
                B: Body + Send + 'static,
                B::Error: Into<StdError> + Send + 'static,
            {
                type Response = http::Response<tonic::body::Body>;
                type Error = !;
                type Future = BoxFuture<Self::Response, !>;

                fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), !>> {
                    Poll::Ready(Ok(()))
                }

                fn call(&mut self, request: http::Request<B>) -> Self::Future {
                    let inner = Arc::clone(&self.inner);
                    let call = server::Call { request, settings: self.settings };
                    match call.request.uri().path() {
                        $(concat!("/", $name, "/", $method) => {
                            let handler = server::Handler::new(inner, |inner, request| Box::pin(async move {
                                let request = $crate::service::shape!(decode $kind request);
                                let response = T::$function(&inner, request).await;
                                $crate::service::shape!(respond response $($stream)?)
                            }));
                            call.$kind(handler)
                        })*
                        _ => server::unimplemented(),
                    }
                }
            }
        }
    };
}

/// The parts of [`service`] that depend on the kind of a method.
macro_rules! shape {
    (sent unary $request:ty) => { impl tonic::IntoRequest<$request> };
    (sent server_streaming $request:ty) => { impl tonic::IntoRequest<$request> };
    (sent $streams:ident $request:ty) => { impl tonic::IntoStreamingRequest<Message = $request> };

    (received unary $response:ty) => { $response };
    (received client_streaming $response:ty) => { $response };
    (received $streams:ident $response:ty) => { tonic::Streaming<$response> };

    (send unary $call:ident, $request:ident) => { client::decoded($call.unary(client::outgoing($request)).await) };
    (send server_streaming $call:ident, $request:ident) => { $call.server_streaming(client::outgoing($request)).await };
    (send client_streaming $call:ident, $request:ident) => {
        client::decoded($call.client_streaming(client::outgoing_stream($request)).await)
    };
    (send streaming $call:ident, $request:ident) => { $call.streaming(client::outgoing_stream($request)).await };

    (given unary $request:ty) => { $request };
    (given server_streaming $request:ty) => { $request };
    (given $streams:ident $request:ty) => { tonic::Streaming<$request> };

    (returned $response:ty) => { $response };
    (returned $response:ty, $stream:ty) => { $stream };

    (decode unary $request:ident) => { server::decoded($request)? };
    (decode server_streaming $request:ident) => { server::decoded($request)? };
    (decode $streams:ident $request:ident) => { $request };

    (respond $response:ident) => { server::outgoing($response) };
    (respond $response:ident $stream:ident) => { server::outgoing_stream($response) };
}

pub(crate) use {service, shape};
