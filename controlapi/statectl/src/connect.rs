//! Connects to the server.

use std::error::Error as _;
use std::path::PathBuf;
use std::time::Duration;
use std::{fs, io};

use controlapi_rpc::ca_client::CaClient;
use controlapi_rpc::control_client::ControlClient;
use controlapi_rpc::logs_client::LogsClient;
use controlapi_rpc::node_ca_client::NodeCaClient;
use controlapi_rpc::statehouse::backup_client::BackupClient;
use controlapi_rpc::statehouse::lock_client::LockClient;
use controlapi_rpc::statehouse::store_client::StoreClient;
use controlapi_rpc::text;
use controlapi_rpc::watch_client::WatchClient;
use controlapi_rpc::{Freshness, defaults};
use tonic::transport::{Channel, Endpoint};

use crate::error::Error;
use crate::host::{Host, tls};

/// Maximum size of a response in bytes. Lists are not paged, so the default of 4 MiB would only fit ten thousand tasks.
const ANSWER_BYTES_MAX: usize = 1 << 30;
/// Maximum size of the headers with the warnings of a restore, in bytes.
const WARNINGS_BYTES_MAX: u32 = 2 << 20;

/// Options for the connection.
#[derive(Debug, clap::Args)]
pub(super) struct Server {
    /// Address of the server: its socket, or its remote port as `tcp://HOST:PORT`. Default: the default address of `stated`
    #[arg(
        long,
        global = true,
        help_heading = "Global options",
        env = "STATE_HOST",
        value_name = "unix:///PATH"
    )]
    host: Option<Host>,

    /// Certificate for the remote port: a file written by `statectl cluster certificate`
    #[arg(
        long,
        global = true,
        help_heading = "Global options",
        env = "STATE_CERTIFICATE",
        value_name = "FILE"
    )]
    certificate: Option<PathBuf>,

    /// Time limit for a response. Watches and `restore` have no limit
    #[arg(long, global = true, help_heading = "Global options", value_name = "TIME", default_value = "30s", value_parser = super::time::parse)]
    timeout: Duration,
}

/// Clients for the services of one server.
#[derive(Clone, Debug)]
pub(super) struct Client {
    pub(super) ca: CaClient<Channel>,
    pub(super) nodes: NodeCaClient<Channel>,
    pub(super) control: ControlClient<Channel>,
    pub(super) lock: LockClient<Channel>,
    pub(super) logs: LogsClient<Channel>,
    pub(super) watch: WatchClient<Channel>,
    pub(super) store: StoreClient<Channel>,
    /// Without a time limit, because the response comes after the last part of the state.
    pub(super) restore: StoreClient<Channel>,
    /// Without a time limit, too.
    pub(super) backup: BackupClient<Channel>,
    /// What reads ask for. It begins as `Latest`, so that no change is refused or skipped because of an old state.
    pub(super) freshness: Freshness,
}

impl Server {
    /// Connects to the server.
    pub(super) async fn connect(&self) -> Result<Client, Error> {
        let host = match &self.host {
            Some(host) => host.clone(),
            None => defaults::socket()?.into(),
        };
        let unreachable = |error: tonic::transport::Error| Error::Unreachable {
            host: host.to_string(),
            source: io_error(&error).unwrap_or_else(|| io::Error::other(describe(&error))),
        };
        let mut endpoint = Endpoint::from_shared(host.uri())
            .map_err(unreachable)?
            .connect_timeout(self.timeout);
        if let Host::Remote(_) = host {
            let path = self.certificate.clone().ok_or(Error::NoCertificate)?;
            let text = fs::read(&path).and_then(|bytes| tls(&text::decode(&bytes)?));
            let tls = text.map_err(|source| Error::Certificate { path, source })?;
            // `connect_timeout` ends before the handshake, which a frozen server never completes.
            let tls = tls.timeout(self.timeout);
            endpoint = endpoint.tls_config(tls).map_err(unreachable)?;
        }
        let unlimited = endpoint
            .clone()
            .http2_max_header_list_size(WARNINGS_BYTES_MAX)
            .connect_lazy();
        let endpoint = endpoint.timeout(self.timeout);
        let channel = endpoint.connect().await.map_err(unreachable)?;
        Ok(Client {
            ca: CaClient::new(channel.clone()),
            nodes: NodeCaClient::new(channel.clone()),
            control: ControlClient::new(channel.clone())
                .max_decoding_message_size(ANSWER_BYTES_MAX),
            lock: LockClient::new(channel.clone()),
            logs: LogsClient::new(channel.clone()),
            watch: WatchClient::new(channel.clone()).max_decoding_message_size(ANSWER_BYTES_MAX),
            store: StoreClient::new(channel),
            restore: StoreClient::new(unlimited.clone()),
            backup: BackupClient::new(unlimited),
            freshness: Freshness::Latest,
        })
    }
}

/// Returns the innermost cause of an error. The error itself only says that the transport has failed.
fn describe(error: &tonic::transport::Error) -> String {
    let causes = std::iter::successors(error.source(), |&error| error.source());
    causes
        .last()
        .map_or_else(|| error.to_string(), ToString::to_string)
}

/// Returns the error of the operating system that caused an error of the transport.
fn io_error(error: &tonic::transport::Error) -> Option<io::Error> {
    let mut cause = error.source();
    while let Some(error) = cause {
        if let Some(error) = error.downcast_ref::<io::Error>() {
            // `io::Error` cannot be cloned.
            return Some(match error.raw_os_error() {
                Some(code) => io::Error::from_raw_os_error(code),
                None => io::Error::new(error.kind(), error.to_string()),
            });
        }
        cause = error.source();
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_missing_socket_is_reported_with_its_path() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("none.sock");
        let server = Server {
            host: Some(path.clone().into()),
            certificate: None,
            timeout: Duration::from_secs(5),
        };
        match server.connect().await.unwrap_err() {
            Error::Unreachable { host, source } => {
                assert_eq!(host, path.display().to_string());
                assert_eq!(source.kind(), io::ErrorKind::NotFound);
            }
            error => panic!("{error}"),
        }
    }
}
