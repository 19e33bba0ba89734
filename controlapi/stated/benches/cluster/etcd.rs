//! Three members of etcd, as a peer for writes and reads.

use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use prost::Message;
use stated_testing::usage::Usage;
use tempfile::TempDir;
use tonic::codegen::http::Uri;

use crate::delays::addresses;
use crate::members::{Members, VALUE_BYTES};
use crate::socket::{Failure, Socket};

/// Linearizable by default.
pub(crate) const READ: &str = "http://localhost/etcdserverpb.KV/Range";
const STATUS: &str = "http://localhost/etcdserverpb.Maintenance/Status";

/// Three members of etcd, with their data.
pub(crate) struct Etcd {
    members: Vec<(Command, Child)>,
    data: TempDir,
}

#[derive(Clone, PartialEq, Message)]
struct PutRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
struct WatchRequest {
    #[prost(message, optional, tag = "1")]
    create_request: Option<WatchCreateRequest>,
}

#[derive(Clone, PartialEq, Message)]
struct WatchCreateRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    range_end: Vec<u8>,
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

/// Returns the name of a member's socket. etcd creates it in its working directory, and wants it to look like a host with a port.
fn socket_name(server: usize) -> String {
    format!("m{server}:0")
}

impl Etcd {
    /// Starts three members that use TLS with each other, as managers do. Returns `None` if etcd is not installed.
    pub(crate) fn start(round_trip: Duration) -> Option<Self> {
        let data = tempfile::tempdir().unwrap();
        let peers =
            addresses(round_trip).map(|both| both.map(|address| format!("https://{address}")));
        let all = [0, 1, 2].map(|number| format!("m{number}={}", peers[number][1]));
        let mut members = Vec::new();
        for (number, [own, peer]) in peers.iter().enumerate() {
            let client = format!("unix://{}", socket_name(number));
            let mut command = Command::new("etcd");
            command
                .current_dir(data.path())
                .args(["--name", &format!("m{number}")])
                .args(["--listen-client-urls", &client])
                .args(["--advertise-client-urls", &client])
                .args(["--listen-peer-urls", own, "--peer-auto-tls"])
                .args(["--initial-advertise-peer-urls", peer])
                .args(["--initial-cluster", &all.join(",")])
                .args(["--quota-backend-bytes", "8000000000"])
                .stdout(Stdio::null())
                .stderr(Stdio::null());
            let child = command.spawn().ok()?;
            members.push((command, child));
        }
        Some(Self { members, data })
    }

    async fn leads(&self, server: usize) -> Result<bool, Failure> {
        let mut socket = Socket::connect(&self.socket(server)).await?;
        let status = StatusResponse::decode(socket.call(Uri::from_static(STATUS), ()).await?)?;
        Ok(status
            .header
            .is_some_and(|header| header.member_id == status.leader))
    }
}

impl Members for Etcd {
    const WRITE: &str = "http://localhost/etcdserverpb.KV/Put";
    const WATCH: &str = "http://localhost/etcdserverpb.Watch/Watch";

    fn value(number: u64) -> impl Message + 'static {
        PutRequest {
            key: number.to_string().into_bytes(),
            value: vec![b'x'; VALUE_BYTES],
        }
    }

    fn watch(prefix: String) -> impl Message + 'static {
        let key = prefix.into_bytes();
        let range_end = [&key[..], &[u8::MAX]].concat();
        let create_request = Some(WatchCreateRequest { key, range_end });
        WatchRequest { create_request }
    }

    fn socket(&self, server: usize) -> PathBuf {
        self.data.path().join(socket_name(server))
    }

    fn usage(&self, server: usize) -> Usage {
        let (_, child) = &self.members[server];
        Usage(child.id())
    }

    async fn leader(&self) -> Option<usize> {
        for server in 0..self.members.len() {
            if self.leads(server).await.is_ok_and(|leads| leads) {
                return Some(server);
            }
        }
        None
    }

    fn kill(&mut self, server: usize) {
        let (_, child) = &mut self.members[server];
        child.kill().unwrap();
        child.wait().unwrap();
    }

    fn start_again(&mut self, server: usize) {
        let (command, child) = &mut self.members[server];
        *child = command.spawn().unwrap();
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        for (_, child) in &mut self.members {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}
