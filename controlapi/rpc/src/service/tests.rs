//! A client that calls its server directly, for what the tests of `stated` do not use.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use prost::DecodeError;
use prost::bytes::{Buf, BufMut};
use prost::encoding::{DecodeContext, WireType};
use store_objects::wire::{HealthCheckRequest, HealthCheckResponse};
use tonic::client::Grpc;
use tonic::{Code, GrpcMethod, Request, Response, Status};

use super::client::{Call, Method};
use super::message::Outgoing;
use crate::Codec;
use crate::ca_client::CaClient;
use crate::health_client::HealthClient;
use crate::health_server::{Health, HealthServer};

/// Answers with the length of the name, and returns the header `echo`.
struct Echo;

#[tonic::async_trait]
impl Health for Echo {
    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        let status = request.get_ref().service.len().try_into().unwrap();
        let mut response = Response::new(HealthCheckResponse { status });
        if let Some(echo) = request.metadata().get("echo") {
            response.metadata_mut().insert("echo", echo.clone());
        }
        Ok(response)
    }
}

fn named(len: usize) -> HealthCheckRequest {
    HealthCheckRequest {
        service: "x".repeat(len),
    }
}

#[tokio::test]
async fn an_interceptor_sees_the_method_and_its_headers_arrive() {
    let seen = Arc::new(Mutex::new(None));
    let intercept = |mut request: Request<()>| {
        let method = request.extensions().get::<GrpcMethod<'_>>().unwrap();
        *seen.lock().unwrap() = Some(format!("{}/{}", method.service(), method.method()));
        request
            .metadata_mut()
            .insert("echo", "hello".parse().unwrap());
        Ok(request)
    };
    let mut client = HealthClient::with_interceptor(HealthServer::new(Echo), intercept);
    let response = client.check(named(3)).await.unwrap();
    assert_eq!(response.get_ref().status, 3);
    assert_eq!(response.metadata().get("echo").unwrap(), "hello");
    assert_eq!(
        seen.lock().unwrap().as_deref(),
        Some("docker.swarmkit.v1.Health/Check")
    );
}

#[tokio::test]
async fn each_limit_applies_to_its_direction() {
    // The request has 102 bytes, and the response has 2.
    let code = async |mut client: HealthClient<HealthServer<Echo>>| {
        let response = client.check(named(100)).await;
        response.map_or_else(|status| status.code(), |_| Code::Ok)
    };
    let server = HealthServer::new(Echo);
    let client = HealthClient::new(server.clone());
    for (less, expected) in [(0, Code::Ok), (1, Code::OutOfRange)] {
        let (request, response) = (102 - less, 2 - less);
        for limited in [
            HealthClient::new(server.clone().max_decoding_message_size(request)),
            HealthClient::new(server.clone().max_encoding_message_size(response)),
            client.clone().max_encoding_message_size(request),
            client.clone().max_decoding_message_size(response),
        ] {
            assert_eq!(code(limited).await, expected);
        }
    }
}

#[tokio::test]
async fn an_unknown_method_is_unimplemented() {
    let mut client = CaClient::new(HealthServer::new(Echo));
    let request = store_objects::wire::GetUnlockKeyRequest {};
    let status = client.get_unlock_key(request).await.unwrap_err();
    assert_eq!(status.code(), Code::Unimplemented);
}

const CHECK: Method = Method {
    service: "docker.swarmkit.v1.Health",
    name: "Check",
    path: "/docker.swarmkit.v1.Health/Check",
};

#[tokio::test]
async fn the_public_codec_reads_and_writes_the_same_messages() {
    let mut grpc = Grpc::new(HealthServer::new(Echo));
    let codec = Codec::<HealthCheckRequest, HealthCheckResponse>::default();
    let response = grpc.unary(Request::new(named(5)), CHECK.path.parse().unwrap(), codec);
    assert_eq!(response.await.unwrap().get_ref().status, 5);
}

/// An empty message that notes when its size is computed.
struct Measured(Arc<AtomicBool>);

impl prost::Message for Measured {
    fn encoded_len(&self) -> usize {
        self.0.store(true, Ordering::Relaxed);
        0
    }

    fn encode_raw(&self, _: &mut impl BufMut) {}

    fn merge_field(
        &mut self,
        _: u32,
        _: WireType,
        _: &mut impl Buf,
        _: DecodeContext,
    ) -> Result<(), DecodeError> {
        unreachable!("it is only sent")
    }

    fn clear(&mut self) {}
}

/// Regression: handlers computed the size of their responses, and a long list held up a thread of the runtime.
#[tokio::test]
async fn a_message_is_measured_only_when_it_is_sent() {
    let is_measured = Arc::new(AtomicBool::new(false));
    let message = Outgoing::new(Measured(Arc::clone(&is_measured)));
    assert!(!is_measured.load(Ordering::Relaxed));
    let (grpc, method) = (&mut Grpc::new(HealthServer::new(Echo)), &CHECK);
    Call { grpc, method }
        .unary(Request::new(message))
        .await
        .unwrap();
    assert!(is_measured.load(Ordering::Relaxed));
}
