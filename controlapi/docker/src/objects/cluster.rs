//! The cluster, which Docker calls the swarm.

use controlapi_authority::Certificate;
use store_objects::wire::{
    CaConfig, Cluster, ClusterSpec, DispatcherConfig, EncryptionConfig, ExternalCa, JoinTokens,
    NodeTlsInfo, OrchestrationConfig, RaftConfig, RootCa, TaskDefaults,
};

use super::words::CA_PROTOCOL;
use crate::error::{Error, Result};
use crate::json::{
    FromJson, Members, Object, Prefix, Present, Text, Texts as _, Value, json_both_ways, to_json,
};

to_json! {
    ClusterSpec + annotations {
        "Orchestration" => orchestration as Present,
        "Raft" => raft as Present,
        "Dispatcher" => dispatcher as Present,
        "CAConfig" => ca_config as Present,
        "TaskDefaults" => task_defaults as Present,
        "EncryptionConfig" => encryption_config as Present,
    }
    OrchestrationConfig { "TaskHistoryRetentionLimit" => task_history_retention_limit as Always }
    RaftConfig {
        "SnapshotInterval" => snapshot_interval,
        "KeepOldSnapshots" => keep_old_snapshots as Always,
        "LogEntriesForSlowFollowers" => log_entries_for_slow_followers,
        "ElectionTick" => election_tick as Always,
        "HeartbeatTick" => heartbeat_tick as Always,
    }
    DispatcherConfig { "HeartbeatPeriod" => heartbeat_period as NonZero }
    CaConfig { "NodeCertExpiry" => node_cert_expiry as NonZero, "ExternalCAs" => external_cas, "ForceRotate" => force_rotate }
    EncryptionConfig { "AutoLockManagers" => auto_lock_managers as Always }
    JoinTokens { "Worker" => worker as Always, "Manager" => manager as Always }
}

json_both_ways! {
    TaskDefaults { "LogDriver" => log_driver }
    ExternalCa { "Protocol" => protocol in CA_PROTOCOL, "URL" => url as Always, "Options" => options, "CACert" => ca_cert as Text }
}

/// Without the join tokens, as in `/info`.
impl Members for Cluster {
    fn members(&self, out: &mut Object<'_>) {
        let root = self.root_ca.as_ref();
        out.put("ID", &self.id);
        out.inline(self.meta.as_ref());
        Present::write(out, "Spec", &self.spec);
        Present::write(out, "TLSInfo", &root.map(tls_info));
        out.always(
            "RootRotationInProgress",
            &root.is_some_and(|root| root.root_rotation.is_some()),
        );
        out.always(
            "DefaultAddrPool",
            &Some(self.default_address_pool.filter_map(Prefix::standard))
                .filter(|pools| !pools.is_empty()),
        );
        out.always("SubnetSize", &self.subnet_size);
        out.always("DataPathPort", &self.vxlanudp_port);
    }
}

/// The cluster with its join tokens.
pub(crate) struct Swarm(pub(crate) Cluster);

impl Members for Swarm {
    fn members(&self, out: &mut Object<'_>) {
        self.0.members(out);
        let root = self.0.root_ca.as_ref();
        Present::write(
            out,
            "JoinTokens",
            &root.and_then(|root| root.join_tokens.clone()),
        );
    }
}

/// Changes the settings that a request names. docker-py sends only those that its caller has given.
pub(crate) fn update(spec: &mut ClusterSpec, json: &Value) -> Result<()> {
    let annotations = spec.annotations.get_or_insert_default();
    let name: String = json.get("Name")?;
    if !name.is_empty() && name != annotations.name {
        return Err(Error::invalid(format!(
            "swarm spec must be named {:?}",
            annotations.name
        )));
    }
    set(&mut annotations.labels, json, "Labels")?;
    set(&mut spec.task_defaults, json, "TaskDefaults")?;
    json.get_with("Orchestration", |json| {
        let config = spec.orchestration.get_or_insert_default();
        set(
            &mut config.task_history_retention_limit,
            json,
            "TaskHistoryRetentionLimit",
        )
    })?;
    json.get_with("Dispatcher", |json| {
        set_unless_zero(
            &mut spec.dispatcher.get_or_insert_default().heartbeat_period,
            json,
            "HeartbeatPeriod",
        )
    })?;
    json.get_with("Raft", |json| {
        update_raft(spec.raft.get_or_insert_default(), json)
    })?;
    json.get_with("CAConfig", |json| {
        update_ca(spec.ca_config.get_or_insert_default(), json)
    })?;
    json.get_with("EncryptionConfig", |json| {
        let locks = &mut spec
            .encryption_config
            .get_or_insert_default()
            .auto_lock_managers;
        set(locks, json, "AutoLockManagers")
    })
}

fn update_raft(raft: &mut RaftConfig, json: &Value) -> Result<()> {
    set(&mut raft.keep_old_snapshots, json, "KeepOldSnapshots")?;
    set_unless_zero(&mut raft.snapshot_interval, json, "SnapshotInterval")?;
    set_unless_zero(
        &mut raft.log_entries_for_slow_followers,
        json,
        "LogEntriesForSlowFollowers",
    )?;
    set_unless_zero(&mut raft.election_tick, json, "ElectionTick")?;
    set_unless_zero(&mut raft.heartbeat_tick, json, "HeartbeatTick")
}

fn update_ca(ca: &mut CaConfig, json: &Value) -> Result<()> {
    let external: Vec<ExternalCa> = json.get("ExternalCAs")?;
    if external
        .iter()
        .any(|new| ca.external_cas.iter().all(|stored| stored.url != new.url))
    {
        return Err(Error::unsupported(
            "external CAs are not supported; leave out ExternalCAs, and give the root's key to the cluster",
        ));
    }
    set(&mut ca.external_cas, json, "ExternalCAs")?;
    ca.signing_ca_cert = Text::read(json, "SigningCACert")?;
    ca.signing_ca_key = Text::read(json, "SigningCAKey")?;
    set_unless_zero(&mut ca.node_cert_expiry, json, "NodeCertExpiry")?;
    set_unless_zero(&mut ca.force_rotate, json, "ForceRotate")
}

fn set<T: FromJson>(field: &mut T, json: &Value, name: &str) -> Result<()> {
    if let Some(value) = json.get(name)? {
        *field = value;
    }
    Ok(())
}

/// For numbers that Go clients send as zero when they are not set.
fn set_unless_zero<T: FromJson>(field: &mut T, json: &Value, name: &str) -> Result<()> {
    match json.get::<u64>(name)? {
        0 => Ok(()),
        _ => set(field, json, name),
    }
}

/// During a rotation, the issuer is the new root.
fn tls_info(root: &RootCa) -> NodeTlsInfo {
    let issuer = root
        .root_rotation
        .as_ref()
        .map_or(&root.ca_cert, |rotation| &rotation.ca_cert);
    let issuer = Certificate::read_all(issuer).and_then(|all| all.first()?.name_and_key());
    let (cert_issuer_subject, cert_issuer_public_key) = issuer.unwrap_or_default();
    NodeTlsInfo {
        trust_root: root.ca_cert.clone(),
        cert_issuer_subject,
        cert_issuer_public_key,
    }
}
