//! Three members of hiqlite. They flush before they answer, which is not their default.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, bail};
use hiqlite::tls::ServerTlsConfig;
use hiqlite::{Client, LogSync, Node, NodeConfig};
use tokio::task::JoinSet;

use crate::{Writer, free_address};

impl Writer for Client {
    async fn put(&self, key: u32, value: String) -> Result<()> {
        self.execute(
            "REPLACE INTO rows VALUES ($1, $2)",
            vec![i64::from(key).into(), value.into()],
        )
        .await?;
        Ok(())
    }
}

pub async fn start(dir: &Path) -> Result<Vec<Client>> {
    #[expect(deprecated, reason = "our members use the same provider")]
    let _ = rustls::crypto::ring::default_provider().install_default();
    let node = |id| {
        Ok(Node {
            id,
            addr_raft: free_address()?,
            addr_api: free_address()?,
        })
    };
    let nodes = (1..=3).map(node).collect::<Result<Vec<_>>>()?;
    let (secret, mut starting) = (
        store_service::RequestId::random().to_string(),
        JoinSet::new(),
    );
    for node in &nodes {
        starting.spawn(hiqlite::start_node(NodeConfig {
            node_id: node.id,
            nodes: nodes.clone(),
            listen_addr_api: "127.0.0.1".into(),
            listen_addr_raft: "127.0.0.1".into(),
            data_dir: format!("{}/peer-{}", dir.display(), node.id).into(),
            wal_sync: LogSync::Immediate,
            tls_raft: Some(ServerTlsConfig::TlsAutoCertificates),
            tls_api: Some(ServerTlsConfig::TlsAutoCertificates),
            secret_raft: secret.clone(),
            secret_api: secret.clone(),
            ..NodeConfig::default()
        }));
        // The members of a process share a TLS key, and panic if two create it at once.
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    let members = starting
        .join_all()
        .await
        .into_iter()
        .collect::<Result<Vec<_>, _>>()?;
    for member in &members {
        member.wait_until_healthy_db().await;
    }
    members[0]
        .execute(
            "CREATE TABLE rows (key INTEGER PRIMARY KEY, value TEXT)",
            Vec::new(),
        )
        .await?;
    Ok(members)
}

pub async fn member(members: &[Client], leads: bool) -> Result<&Client> {
    for member in members {
        if member.is_leader_db().await == leads {
            return Ok(member);
        }
    }
    bail!("no member of hiqlite leads")
}
