//! One member of etcd, and its clients over gRPC.

use std::process::{Command, Stdio};
use std::time::Instant;

use futures_util::{StreamExt as _, stream};
use prost::Message;
use statehouse::prelude::Failure;
use tonic::Request;
use tonic::client::Grpc;
use tonic::transport::Channel;
use tonic_prost::ProstCodec;

use crate::{Order, Reports, System};

/// With an empty value, it also encodes a `WatchCreateRequest` for its key.
#[derive(Message)]
struct PutRequest {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

#[derive(Message)]
struct WatchRequest {
    #[prost(message, required, tag = "1")]
    create_request: PutRequest,
}

#[derive(Message)]
struct WatchResponse {
    #[prost(message, repeated, tag = "11")]
    events: Vec<Event>,
}

#[derive(Message)]
struct Event {
    #[prost(message, required, tag = "2")]
    kv: KeyValue,
}

#[derive(Message)]
struct KeyValue {
    #[prost(bytes = "vec", tag = "5")]
    value: Vec<u8>,
}

pub(crate) struct Etcd(Grpc<Channel>);

impl System for Etcd {
    fn server(port: u16) -> Command {
        let (mut command, url) = (Command::new("etcd"), format!("http://127.0.0.1:{port}"));
        command.args([
            "--listen-client-urls",
            &url,
            "--advertise-client-urls",
            &url,
        ]);
        command
            .args(["--listen-peer-urls", "http://127.0.0.1:0"])
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        command
    }

    async fn connect(url: &str) -> Result<Self, Failure> {
        Ok(Self(Grpc::new(
            Channel::builder(url.parse()?).connect().await?,
        )))
    }

    async fn write(&mut self, order: &Order) -> Result<(), Failure> {
        let request = Request::new(PutRequest {
            key: order.agent.to_string(),
            value: serde_json::to_vec(order)?,
        });
        self.0.ready().await?;
        self.0
            .unary(
                request,
                "/etcdserverpb.KV/Put".parse()?,
                ProstCodec::<_, ()>::default(),
            )
            .await?;
        Ok(())
    }

    async fn watch(url: &str, agent: u64, reports: Reports) -> Result<(), Failure> {
        let Self(mut grpc) = Self::connect(url).await?;
        let create_request = PutRequest {
            key: agent.to_string(),
            value: Vec::new(),
        };
        let requests =
            Request::new(stream::iter([WatchRequest { create_request }]).chain(stream::pending()));
        grpc.ready().await?;
        let call = grpc.streaming(
            requests,
            "/etcdserverpb.Watch/Watch".parse()?,
            ProstCodec::<_, WatchResponse>::default(),
        );
        let mut responses = call.await?.into_inner();
        responses.message().await?;
        tokio::spawn(async move {
            while let Ok(Some(response)) = responses.message().await {
                for event in response.events {
                    let order: Order = serde_json::from_slice(&event.kv.value)
                        .expect("the writer has stored an order");
                    _ = reports.send((order.number, Instant::now()));
                }
            }
        });
        Ok(())
    }
}
