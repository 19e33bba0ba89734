//! What three managers have in common with three members of etcd: they store values.

use control_rpc::control_client::ControlClient;
use control_testing::create_config;
use control_testing::managers::Manager;
use tonic::Status;
use tonic::transport::Channel;

/// Size of a value in bytes.
pub(crate) const VALUE_BYTES: usize = 256;

/// Three servers that elect a leader.
pub(crate) trait Members {
    /// Opens a connection to a server, if it listens.
    async fn connect(&self, server: usize) -> Option<Channel>;

    /// Returns the server that leads.
    async fn leader(&self) -> Option<usize>;

    /// Stores a value.
    fn write(channel: &Channel, number: u64) -> impl Future<Output = Result<(), Status>> + Send;

    fn kill(&mut self, server: usize);

    fn start_again(&mut self, server: usize);
}

impl Members for [Manager; 3] {
    async fn connect(&self, server: usize) -> Option<Channel> {
        self[server].server.try_channel().await.ok()
    }

    async fn leader(&self) -> Option<usize> {
        let leader = self[0].leader().await?;
        let mut managers = self.iter();
        managers.position(|manager| manager.server.remote() == leader)
    }

    async fn write(channel: &Channel, number: u64) -> Result<(), Status> {
        let request = create_config(&number.to_string(), VALUE_BYTES);
        let mut client = ControlClient::new(channel.clone());
        client.create_config(request).await.map(drop)
    }

    fn kill(&mut self, server: usize) {
        self[server].kill();
    }

    fn start_again(&mut self, server: usize) {
        self[server].start_again();
    }
}
