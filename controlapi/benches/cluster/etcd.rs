//! Three members of etcd, as a peer for writes.

use std::net::TcpListener;
use std::process::{Child, Command, Stdio};

use prost::Message;
use tempfile::TempDir;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Status};
use tonic_prost::ProstCodec;

use crate::members::{Members, VALUE_BYTES};

/// Three members of etcd, with their data.
pub(crate) struct Etcd {
    members: Vec<(Command, Child, String)>,
    _data: TempDir,
}

#[derive(Clone, PartialEq, Message)]
struct PutRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
struct ResponseHeader {
    #[prost(uint64, tag = "2")]
    member_id: u64,
}

#[derive(Clone, PartialEq, Message)]
struct StatusResponse {
    #[prost(message, optional, tag = "1")]
    header: Option<ResponseHeader>,
    #[prost(uint64, tag = "4")]
    leader: u64,
}

/// Calls a method of etcd.
async fn call<Q, R>(channel: &Channel, method: &'static str, request: Q) -> Result<R, Status>
where
    Q: Message + 'static,
    R: Message + Default + 'static,
{
    let mut client = Grpc::new(channel.clone());
    client
        .ready()
        .await
        .map_err(|error| Status::unavailable(error.to_string()))?;
    let path = PathAndQuery::from_static(method);
    let codec = ProstCodec::<Q, R>::default();
    let response = client.unary(Request::new(request), path, codec).await?;
    Ok(response.into_inner())
}

impl Etcd {
    /// Starts three members. Returns `None` if etcd is not installed.
    pub(crate) fn start() -> Option<Self> {
        let data = tempfile::tempdir().unwrap();
        let free = || {
            let free = TcpListener::bind("127.0.0.1:0").unwrap();
            format!("http://{}", free.local_addr().unwrap())
        };
        let [clients, peers] = [(); 2].map(|()| [free(), free(), free()]);
        let all = peers.iter().enumerate();
        let all: Vec<_> = all
            .map(|(number, peer)| format!("m{number}={peer}"))
            .collect();
        let mut members = Vec::new();
        for (number, (client, peer)) in clients.into_iter().zip(&peers).enumerate() {
            let mut command = Command::new("etcd");
            command
                .args(["--name", &format!("m{number}"), "--data-dir"])
                .arg(data.path().join(number.to_string()))
                .args([
                    "--listen-client-urls",
                    &client,
                    "--advertise-client-urls",
                    &client,
                ])
                .args([
                    "--listen-peer-urls",
                    peer,
                    "--initial-advertise-peer-urls",
                    peer,
                ])
                .args([
                    "--initial-cluster",
                    &all.join(","),
                    "--quota-backend-bytes",
                    "8000000000",
                ])
                .stdout(Stdio::null())
                .stderr(Stdio::null());
            let child = command.spawn().ok()?;
            members.push((command, child, client));
        }
        Some(Self {
            members,
            _data: data,
        })
    }
}

impl Members for Etcd {
    async fn connect(&self, server: usize) -> Option<Channel> {
        let (_, _, address) = &self.members[server];
        let endpoint = Endpoint::from_shared(address.clone()).unwrap();
        endpoint.connect().await.ok()
    }

    async fn leader(&self) -> Option<usize> {
        for server in 0..self.members.len() {
            let Some(channel) = self.connect(server).await else {
                continue;
            };
            let status = call(&channel, "/etcdserverpb.Maintenance/Status", ()).await;
            if let Ok(StatusResponse {
                header: Some(header),
                leader,
            }) = status
                && header.member_id == leader
            {
                return Some(server);
            }
        }
        None
    }

    async fn write(channel: &Channel, number: u64) -> Result<(), Status> {
        let put = PutRequest {
            key: number.to_string().into_bytes(),
            value: vec![b'x'; VALUE_BYTES],
        };
        call::<_, ()>(channel, "/etcdserverpb.KV/Put", put).await
    }

    fn kill(&mut self, server: usize) {
        let (_, child, _) = &mut self.members[server];
        child.kill().unwrap();
        child.wait().unwrap();
    }

    fn start_again(&mut self, server: usize) {
        let (command, child, _) = &mut self.members[server];
        *child = command.spawn().unwrap();
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        for (_, child, _) in &mut self.members {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}
