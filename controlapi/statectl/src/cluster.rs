//! `statectl cluster`: settings of the cluster, and the tokens for new nodes.

mod certificate;
mod rotation;
mod update;

use std::net::SocketAddrV6;

use controlapi_rpc::statehouse::StatusRequest;
use store_objects::wire::{Cluster, KeyRotation, NodeRole, UpdateClusterRequest, Version};

use crate::autolock;
use crate::connect::Client;
use crate::detach::Detach;
use crate::enum_value::enum_value;
use crate::error::Error;
use crate::kind::{Kind, View, present, version};
use crate::output::{Format, Table, pairs};
use crate::resolve::resolve;
use crate::session::Session;
use crate::status::Status;
use crate::time;
use crate::verbs::{Inspect, List};

/// Name of the only cluster in a store.
pub(crate) const DEFAULT: &str = "default";

/// The commands for the cluster.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Verb {
    /// List clusters; a server has one, named default
    #[command(visible_alias = "list")]
    Ls(List),
    /// Show the settings and the join tokens
    Inspect(Inspect),
    Status(Status),
    /// Change settings
    Update(Box<update::Update>),
    /// Print the command with which a machine joins the cluster
    JoinToken {
        /// Role of the machine
        #[arg(value_parser = enum_value(&["worker", "manager"], NodeRole::from_str_name))]
        role: NodeRole,

        /// Print only the token
        #[arg(short, long)]
        quiet: bool,
    },
    /// Print a key with a manager's certificate, for a person or program that uses the remote port
    ///
    /// Write it to a file that only its owner can read, and name that with --certificate. `statectl node rm NAME` revokes it.
    Certificate {
        /// Name of the owner, as `statectl node ls` lists it
        name: String,
    },
    /// Create a new join token, which replaces the old one
    RotateToken {
        /// Role of the nodes that join with the token
        #[arg(value_parser = enum_value(&["worker", "manager"], NodeRole::from_str_name))]
        role: NodeRole,
    },
    /// Unlock a manager after a restart; reads the key from a prompt or standard input
    Unlock {
        /// Refused here, because the usual error would repeat the key
        #[arg(hide = true)]
        arguments: Vec<String>,
    },
    /// Print the key that unlocks managers
    UnlockKey {
        /// Print only the key
        #[arg(short, long)]
        quiet: bool,
    },
    /// Create a new key to unlock managers, and print it
    RotateUnlockKey,
    /// Replace the root certificate, and with it the certificates of all nodes and the join tokens
    ///
    /// During a rotation, starts no other one, and shows which nodes it waits for. So does `cluster inspect default`.
    RotateRoot(Detach),
}

impl Verb {
    pub(crate) async fn run(self, session: &mut Session<'_>) -> Result<(), Error> {
        match self {
            Self::Ls(list) => list.run::<Cluster>(session, |_| true).await,
            Self::Inspect(inspect) => inspect.run::<Cluster>(session).await,
            Self::Status(status) => status.run(session).await,
            Self::Update(update) => update.run(session).await,
            Self::JoinToken { role, quiet } => join_token(session, role, quiet).await,
            Self::Certificate { name } => certificate::certificate(session, &name).await,
            Self::RotateToken { role } => rotate_token(session, role).await,
            Self::RotateRoot(detach) => rotation::rotate_root(session, detach).await,
            Self::Unlock { arguments } => autolock::unlock(session, &arguments).await,
            Self::UnlockKey { quiet } => autolock::print_key(session, quiet).await,
            Self::RotateUnlockKey => rotate_unlock_key(session).await,
        }
    }
}

/// Creates a new token or key, and changes no settings.
async fn rotate(session: &mut Session<'_>, rotation: KeyRotation) -> Result<Cluster, Error> {
    let cluster = resolve::<Cluster>(&mut session.client, DEFAULT).await?;
    let request = UpdateClusterRequest {
        cluster_id: cluster.id.clone(),
        cluster_version: Some(Version {
            index: version(&cluster),
        }),
        spec: cluster.spec,
        rotation: Some(rotation),
    };
    let answer = session.client.control.update_cluster(request).await?;
    Ok(present(answer.into_inner().cluster)?)
}

async fn rotate_token(session: &mut Session<'_>, role: NodeRole) -> Result<(), Error> {
    let token = KeyRotation {
        worker_join_token: matches!(role, NodeRole::Worker),
        manager_join_token: matches!(role, NodeRole::Manager),
        ..Default::default()
    };
    let cluster = rotate(session, token).await?;
    if matches!(session.format, Format::Json | Format::Yaml) {
        return session.print_one(&cluster);
    }
    session.print_result(&(token_of(cluster, role) + "\n"))
}

/// Prints the new key in Docker's format.
async fn rotate_unlock_key(session: &mut Session<'_>) -> Result<(), Error> {
    let key = KeyRotation {
        manager_unlock_key: true,
        ..Default::default()
    };
    let key = async {
        rotate(session, key).await?;
        autolock::key(&mut session.client, None).await
    };
    let key = key
        .await
        .inspect_err(|_| drop(session.note(autolock::UNSEEN_KEY)))?;
    let Some(key) = key else {
        return session.note(
            "managers have no unlock key; `statectl cluster update --autolock true` creates one",
        );
    };
    autolock::show(session, &key, false).await
}

/// Prints the token for a role: alone, or in the command that uses it.
async fn join_token(session: &mut Session<'_>, role: NodeRole, quiet: bool) -> Result<(), Error> {
    session.accept_old_state().await?;
    let cluster = resolve::<Cluster>(&mut session.client, DEFAULT).await?;
    let token = token_of(cluster, role);
    if quiet {
        return session.print(&(token + "\n"));
    }
    let address = join_address(&mut session.client).await?;
    session.note(match address {
        Some(_) => "run this on the new machine:",
        None => "this server has no remote port; restart it with --listen-remote HOST:PORT, then run this on the new machine:",
    })?;
    let is_ipv6 = address
        .as_ref()
        .is_some_and(|address| address.parse::<SocketAddrV6>().is_ok());
    let listen = if is_ipv6 {
        "'[::]:2377'"
    } else {
        "0.0.0.0:2377"
    };
    let address = shlex::try_quote(address.as_deref().unwrap_or("HOST:PORT")).unwrap_or_default();
    session.print(&match role {
        NodeRole::Worker => format!("docker swarm join --token {token} {address}\n"),
        NodeRole::Manager => {
            format!("STATED_TOKEN={token} stated --join {address} --listen-remote {listen}\n")
        }
    })?;
    if role == NodeRole::Manager {
        session.note("if a server waits there (--await-cluster), use `docker swarm join` with this token and address instead")?;
    }
    Ok(())
}

/// Returns the address of a manager that answers, preferably the leader's.
async fn join_address(client: &mut Client) -> Result<Option<String>, Error> {
    let status = client.store.status(StatusRequest {}).await?.into_inner();
    let best = status
        .members
        .into_iter()
        .max_by_key(|member| (member.reachable, member.id == status.leader));
    Ok(best
        .map(|member| member.address)
        .filter(|address| !address.is_empty()))
}

fn token_of(cluster: Cluster, role: NodeRole) -> String {
    let tokens = cluster.root_ca.and_then(|root| root.join_tokens);
    let tokens = tokens.unwrap_or_default();
    match role {
        NodeRole::Worker => tokens.worker,
        NodeRole::Manager => tokens.manager,
    }
}

impl Kind for Cluster {
    async fn table(_: &mut Client, clusters: &[Self], view: View) -> Result<Table, Error> {
        let mut table = Table::new(&["ID", "NAME"]);
        for cluster in clusters {
            table.row([cluster.id.clone(), cluster.display_name()]);
        }
        view.widen(&mut table, clusters);
        Ok(table)
    }

    async fn details(&self, client: &mut Client, view: View) -> Result<String, Error> {
        let rotation = rotation::Progress::of(client, self).await?;
        Ok(details(
            self,
            rotation.map(|progress| progress.to_string()),
            view,
        ))
    }
}

fn details(cluster: &Cluster, rotation: Option<String>, view: View) -> String {
    let spec = cluster.spec.clone().unwrap_or_default();
    let ca = spec.ca_config.unwrap_or_default();
    let span = |span: Option<prost_types::Duration>| span.as_ref().map_or_default(time::span);
    let mut fields = view.fields(cluster);
    fields.put(
        "Labels",
        pairs(&spec.annotations.unwrap_or_default().labels),
    );
    fields.put(
        "Task history",
        spec.orchestration
            .unwrap_or_default()
            .task_history_retention_limit
            .to_string(),
    );
    fields.put(
        "Heartbeat period",
        span(spec.dispatcher.unwrap_or_default().heartbeat_period),
    );
    fields.put_all("Root rotation", rotation);
    fields.put("Cert expiry", span(ca.node_cert_expiry));
    fields.put_all(
        "External CAs",
        ca.external_cas
            .iter()
            .map(|authority| authority.url.clone()),
    );
    if let Some(driver) = spec.task_defaults.unwrap_or_default().log_driver {
        fields.put("Log driver", driver.name);
        fields.put("Log options", pairs(&driver.options));
    }
    if spec
        .encryption_config
        .unwrap_or_default()
        .auto_lock_managers
    {
        fields.put("Autolock", "yes");
    }
    fields.put_all(
        "Address pools",
        cluster.default_address_pool.iter().cloned(),
    );
    let tokens = cluster
        .root_ca
        .clone()
        .and_then(|root| root.join_tokens)
        .unwrap_or_default();
    fields.put("Worker token", tokens.worker);
    fields.put("Manager token", tokens.manager);
    fields.render()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::{self, assert_golden};

    #[test]
    fn details_show_settings_and_tokens() {
        assert_golden(
            "cluster_inspect.txt",
            &details(&sample::cluster(), None, sample::VIEW),
        );
    }
}
