//! The client of the control API: the only way in which this crate reads or changes the cluster.
//!
//! Messages pass the gRPC library as bytes. So it is compiled once instead of once for each method, and lists of tasks can stay encoded.

use axum::http::uri::PathAndQuery;
use controlapi_rpc::control_client::ControlClient;
use controlapi_rpc::statehouse::{CheckLockRequest, UnlockRequest};
use controlapi_rpc::{Freshness, aside};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use prost::Message;
use prost::bytes::{Buf as _, BufMut as _, Bytes};
use store_objects::wire;
use tonic::client::Grpc;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::transport::Channel;
use tonic::{Status, Streaming};

use crate::error::{Error, Result};

/// The request of a method.
pub(crate) trait Method: Message + Sized {
    const PATH: &'static str;
    type Response: Message + Default;
}

macro_rules! methods {
    ($($service:ident / $method:ident($request:ident) $response:ty;)+) => {$(
        impl Method for wire::$request {
            const PATH: &'static str = concat!("/docker.swarmkit.v1.", stringify!($service), "/", stringify!($method));
            type Response = $response;
        }
    )+};
}

// `()` skips a response that Docker's API does not pass on.
methods! {
    Control/CreateConfig(CreateConfigRequest) wire::CreateConfigResponse;
    Control/CreateNetwork(CreateNetworkRequest) wire::CreateNetworkResponse;
    Control/CreateSecret(CreateSecretRequest) wire::CreateSecretResponse;
    Control/CreateService(CreateServiceRequest) wire::CreateServiceResponse;
    Control/GetService(GetServiceRequest) wire::GetServiceResponse;
    Control/ListClusters(ListClustersRequest) wire::ListClustersResponse;
    Control/ListConfigs(ListConfigsRequest) wire::ListConfigsResponse;
    Control/ListNetworks(ListNetworksRequest) wire::ListNetworksResponse;
    Control/ListNodes(ListNodesRequest) wire::ListNodesResponse;
    Control/ListSecrets(ListSecretsRequest) wire::ListSecretsResponse;
    Control/ListServiceStatuses(ListServiceStatusesRequest) wire::ListServiceStatusesResponse;
    Control/ListServices(ListServicesRequest) wire::ListServicesResponse;
    Control/ListTasks(ListTasksRequest) wire::ListTasksResponse;
    Control/RemoveConfig(RemoveConfigRequest) ();
    Control/RemoveNetwork(RemoveNetworkRequest) ();
    Control/RemoveNode(RemoveNodeRequest) ();
    Control/RemoveSecret(RemoveSecretRequest) ();
    Control/RemoveService(RemoveServiceRequest) ();
    Control/UpdateCluster(UpdateClusterRequest) ();
    Control/UpdateConfig(UpdateConfigRequest) ();
    Control/UpdateNode(UpdateNodeRequest) ();
    Control/UpdateSecret(UpdateSecretRequest) ();
    Control/UpdateService(UpdateServiceRequest) wire::UpdateServiceResponse;
    Logs/SubscribeLogs(SubscribeLogsRequest) wire::SubscribeLogsMessage;
    Watch/Watch(WatchRequest) wire::WatchMessage;
}

impl Method for UnlockRequest {
    const PATH: &'static str = "/statehouse.v1.Lock/Unlock";
    type Response = ();
}

impl Method for CheckLockRequest {
    const PATH: &'static str = "/statehouse.v1.Lock/Check";
    type Response = ();
}

/// A connection to the control API.
#[derive(Clone)]
pub(crate) struct Control {
    pub(crate) channel: Channel,
    freshness: Freshness,
}

impl Control {
    /// Returns a client whose reads are as new as the leader's. Like those of Docker, they fail without a leader.
    pub(crate) const fn new(channel: Channel) -> Self {
        Self {
            channel,
            freshness: Freshness::Latest,
        }
    }

    /// Returns a client that reads whatever this manager has, also without a leader. No change may be refused because of such a read.
    pub(crate) fn local(&self) -> Self {
        Self {
            channel: self.channel.clone(),
            freshness: Freshness::Local,
        }
    }

    /// Returns the client that [`controlapi_rpc::machine`] needs.
    pub(crate) fn client(&self) -> ControlClient<Channel> {
        ControlClient::new(self.channel.clone()).max_decoding_message_size(usize::MAX)
    }

    /// Returns a request for that client, with this one's freshness.
    pub(crate) fn request<T>(&self, message: T) -> tonic::Request<T> {
        self.freshness.request(message)
    }

    pub(crate) async fn call<M: Method>(&self, request: M) -> Result<M::Response> {
        let response = self.call_encoded(&request).await?;
        Ok(aside(response.len(), || M::Response::decode(&*response))?)
    }

    /// Returns the response as it has arrived.
    pub(crate) fn call_encoded<M: Method>(&self, request: &M) -> BoxFuture<'static, Result<Bytes>> {
        only_message(self.stream(request))
    }

    /// Returns the encoded messages of the response.
    pub(crate) fn stream<M: Method>(&self, request: &M) -> Opening {
        self.open(M::PATH, request.encode_to_vec())
    }

    fn open(&self, path: &'static str, request: Vec<u8>) -> Opening {
        let request = self.freshness.request(request);
        let mut client = Grpc::new(self.channel.clone()).max_decoding_message_size(usize::MAX);
        async move {
            let ready = client.ready().await;
            ready.map_err(|error| {
                Error::unavailable(format!("cannot reach the manager: {error}"))
            })?;
            let response =
                client.server_streaming(request, PathAndQuery::from_static(path), Encoded);
            Ok(response.await?.into_inner())
        }
        .boxed()
    }
}

type Opening = BoxFuture<'static, Result<Streaming<Bytes>>>;

fn only_message(opening: Opening) -> BoxFuture<'static, Result<Bytes>> {
    async move {
        let mut messages = opening.await?;
        let message = messages.message().await?;
        messages.trailers().await?;
        message.ok_or_else(|| Status::internal("the response has no message").into())
    }
    .boxed()
}

/// The codec of messages that are encoded already.
struct Encoded;

impl Codec for Encoded {
    type Encode = Vec<u8>;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Encoded {
    type Item = Vec<u8>;
    type Error = Status;

    fn encode(
        &mut self,
        message: Vec<u8>,
        out: &mut EncodeBuf<'_>,
    ) -> std::result::Result<(), Status> {
        out.put_slice(&message);
        Ok(())
    }
}

impl Decoder for Encoded {
    type Item = Bytes;
    type Error = Status;

    fn decode(
        &mut self,
        message: &mut DecodeBuf<'_>,
    ) -> std::result::Result<Option<Bytes>, Status> {
        Ok(Some(message.copy_to_bytes(message.remaining())))
    }
}
