//! The settings of a pod, from flags or the environment, and the member that they describe.

use std::path::PathBuf;

use clap::{Parser, Subcommand};
use statehouse::cli::{AdminCommand, DataCommand};
use statehouse::prelude::*;
use statehouse::raft::{ClusterId, IdentityFiles};
use statehouse::store::Changes;

use crate::service::Tables;

/// Runs jobs, on several members
#[derive(Clone, Parser)]
#[command(name = "jobs", subcommand_negates_reqs = true)]
pub(crate) struct Settings {
    /// The members, separated by commas. Each is ID=HOST:PORT
    #[arg(long, env = "MEMBERS", required = true, value_delimiter = ',', value_parser = member)]
    members: Vec<(MemberId, String)>,
    /// The HOST:PORT of this member in that list
    #[arg(long, env = "ADDRESS", required = true)]
    address: Option<String>,
    /// Where to listen for the other members
    #[arg(long, env = "LISTEN_MEMBERS", default_value = "0.0.0.0:7100")]
    listen_members: String,
    /// Where to serve the API, the probes and the metrics
    #[arg(long, env = "LISTEN_HTTP", default_value = "0.0.0.0:8100")]
    pub(crate) listen_http: String,
    /// The directory for the log, and for the socket of the subcommands
    #[arg(long, env = "DATA_DIR", default_value = "/data", global = true)]
    data_dir: PathBuf,
    /// The directory with `tls.crt`, `tls.key` and `ca.crt`
    #[arg(long, env = "TLS_DIR", default_value = "/tls")]
    tls_dir: PathBuf,
    /// A DNS name that only the certificates of the members contain
    #[arg(long, env = "TLS_NAME", default_value = "member")]
    tls_name: String,
    /// The quota for the encoded state
    #[arg(long, env = "QUOTA_MIB", default_value_t = 48)]
    pub(crate) quota_mib: u32,
    /// Allow an empty cluster to be bootstrapped. Set this only for the first start
    #[arg(long, env = "CREATE")]
    create: bool,
    /// After a majority is lost for good, end the cluster CLUSTER, and continue with the member ID alone
    #[arg(long, env = "FORCE", value_name = "ID@CLUSTER")]
    force: Option<String>,
    /// Bootstrap the cluster from this backup. Only the member with the smallest ID reads it, and only if it has no log
    #[arg(long, env = "FROM_BACKUP", value_name = "FILE")]
    from_backup: Option<String>,
    #[command(subcommand)]
    pub(crate) command: Option<Command>,
}

#[derive(Clone, Subcommand)]
pub(crate) enum Command {
    #[command(flatten)]
    Admin(AdminCommand),
    #[command(flatten)]
    Data(DataCommand),
}

impl Settings {
    pub(crate) fn socket(&self) -> PathBuf {
        self.data_dir.join("admin.sock")
    }

    pub(crate) fn open(&self) -> Result<Raft<Changes<Tables>>, Failure> {
        let address = self.address.as_deref().unwrap_or_default();
        let own = self.members.iter().find(|(_, listed)| listed == address);
        let (id, _) = own.ok_or_else(|| {
            format!("MEMBERS has no member at {address}; add one, with an ID that was never used")
        })?;
        let mut member = Raft::builder(*id)
            .members(&self.members)
            .dir(&self.data_dir)
            .listen(&self.listen_members)
            .identity_files(IdentityFiles {
                certificate: self.tls_dir.join("tls.crt"),
                key: self.tls_dir.join("tls.key"),
                authority: self.tls_dir.join("ca.crt"),
                name: self.tls_name.clone(),
            });
        if !self.create {
            member = member.forbid_empty_bootstrap();
        }
        // A variable that is empty counts as not set.
        let given = |text: &&String| !text.is_empty();
        if let Some(text) = self.force.as_ref().filter(given) {
            let (survivor, ended) = force(text).map_err(|error| format!("FORCE: {error}"))?;
            member = member.force_new_cluster_from(survivor, ended);
        }
        let is_first = self.members.iter().all(|(other, _)| other >= id);
        if let Some(file) = self.from_backup.as_ref().filter(given).filter(|_| is_first) {
            member = member.backup(file);
        }
        Ok(member.open()?)
    }
}

fn member(text: &str) -> Result<(MemberId, String), Failure> {
    let (id, address) = text.trim().split_once('=').ok_or("write ID=HOST:PORT")?;
    Ok((MemberId::new(id.parse()?), address.to_owned()))
}

fn force(text: &str) -> Result<(MemberId, ClusterId), Failure> {
    let (id, cluster) = text
        .trim()
        .split_once('@')
        .ok_or("write ID@CLUSTER, as `status` shows them")?;
    Ok((MemberId::new(id.parse()?), cluster.parse()?))
}
