//! `docker swarm init`: writes the state of a new cluster, or with `--force-new-cluster` continues the current one alone.

use std::sync::Arc;

use controlapi::Refusal;
use controlapi::internal::{cluster_object, configure};
use controlapi_authority::{Certificate, rotated};
use controlapi_docker::{ChangeError, Init, Reply};
use proposer_journal::internal::Vault;
use stated_manager::bootstrap::default_spec;
use store_core::{Store, StoreOptions, WriteTx};
use store_objects::wire::Cluster;
use store_objects::{Orchestration, defaults};
use tonic::Status;

use super::enrollment::{Enrollment, Step};
use super::{errors, options, prepare};
use crate::program::phase::{Entry, Phase, Start};
use crate::program::settings::{LISTEN_REMOTE, Settings};
use crate::program::{open, recovery};

/// Writes the state directory of a cluster's first manager.
pub(super) async fn found(settings: &Settings, init: &Init) -> Result<(Start, Entry), ChangeError> {
    if prepare::check(settings).await?.is_some() {
        return Err(errors::already_a_worker());
    }
    check_spec(init)?;
    let for_networks = options::for_networks(settings, init)?;
    let (mut enrollment, remote) = options::for_manager(settings, &init.node, None)?;
    enrollment.step = Step::Entering { join: None };
    let start = prepare::directory(settings, &enrollment, remote, |vault| {
        let store = open::journal(vault, StoreOptions::default())
            .map_err(errors::of_run)?
            .store;
        let founded = apply_spec(&store, init).and_then(|()| {
            // No node has a certificate of the generated root, so a root from the request replaces it at once.
            store
                .update(complete_rotation)
                .map_err(ChangeError::failed)?;
            for_networks
                .store_for_networks(&store)
                .map_err(errors::of_run)?;
            open::found_cluster(vault, &store, None)
                .map(drop)
                .map_err(errors::of_run)
        });
        store.close();
        founded
    })?;
    Ok((start, Entry::Init))
}

/// Fails for options that `--force-new-cluster` cannot apply.
pub(super) fn check_recovery(init: &Init) -> Result<(), ChangeError> {
    let is_fixed = !init.address_pools.is_empty()
        || init
            .subnet_bits
            .is_some_and(|bits| bits != defaults::SUBNET_BITS)
        || init.data_path_port.is_some()
        || init.node.data_path.is_some()
        || init.node.availability.is_some();
    if is_fixed {
        return Err(ChangeError::invalid(
            "--force-new-cluster keeps the address pools, the data path and the availability; leave out their options",
        ));
    }
    check_spec(init)
}

/// Makes this manager the only one of its cluster. Serves the state again in any case.
pub(in crate::program) fn recover(
    settings: &Settings,
    vault: Arc<Vault>,
    init: &Init,
    reply: Reply,
) -> Phase {
    let entry = match continue_alone(settings, &vault, init) {
        Ok(()) => Some((Entry::Recovery, reply)),
        Err(error) => {
            reply.send(Err(error));
            None
        }
    };
    Phase::Serve(Start {
        entry,
        ..vault.into()
    })
}

fn continue_alone(settings: &Settings, vault: &Arc<Vault>, init: &Init) -> Result<(), ChangeError> {
    let node = &init.node;
    let has_listen = node
        .listen
        .as_ref()
        .is_some_and(|listen| listen != LISTEN_REMOTE);
    let old = Enrollment::read(vault.dir()).map_err(errors::of_run)?;
    let mut moved = None;
    if has_listen || node.advertise.is_some() {
        let mut settings = settings.clone();
        if let Some(old) = old.as_ref().filter(|_| !has_listen) {
            let listen = &mut settings.listen_remote;
            listen.take_if(|own| own == LISTEN_REMOTE);
            listen.get_or_insert_with(|| old.listen.clone());
        }
        let (mut enrollment, _) = options::for_manager(&settings, node, None)?;
        enrollment.engine = old.map_or_default(|old| old.engine);
        moved = Some(enrollment);
    }
    let recovery::Alone { store, others, .. } =
        recovery::continue_alone(settings, vault).map_err(errors::of_run)?;
    for other in others {
        tracing::warn!(
            node = other.id,
            "removed a manager or an operator; never start that manager with its state directory again"
        );
    }
    let applied = apply_spec(&store, init);
    store.close();
    applied?;
    moved
        .map_or(Ok(()), |moved| moved.write(vault.dir()))
        .map_err(errors::of_run)
}

/// Finds most mistakes in the cluster's settings before anything is written.
fn check_spec(init: &Init) -> Result<(), ChangeError> {
    let mut spec = default_spec();
    init.apply(&mut spec)?;
    // An update takes a text without PEM for no certificate. The cluster would then keep its generated root.
    let root = spec
        .ca_config
        .as_ref()
        .map(|config| &config.signing_ca_cert);
    if root.is_some_and(|root| {
        !root.is_empty() && Certificate::read_all(root).is_none_or(|all| all.is_empty())
    }) {
        return Err(ChangeError::invalid(
            "invalid root certificates; SigningCACert must be an X.509 certificate in PEM",
        ));
    }
    controlapi_rules::cluster_spec(Some(&spec))
        .map(drop)
        .map_err(|invalid| refused(invalid.into()))
}

fn apply_spec(store: &Store<Orchestration>, init: &Init) -> Result<(), ChangeError> {
    let view = store.view();
    let mut spec = cluster_object(&view)
        .map_err(refused)?
        .spec
        .clone()
        .unwrap_or_default();
    init.apply(&mut spec)?;
    configure(store, &spec).map_err(refused)
}

fn complete_rotation(tx: &mut WriteTx<'_, Orchestration>) -> Result<(), Refusal> {
    let mut cluster = Cluster::clone(cluster_object(tx)?);
    if let Some(root) = cluster
        .root_ca
        .as_ref()
        .and_then(|root| rotated(root, cluster.fips))
    {
        cluster.root_ca = Some(root);
        tx.update(cluster)?;
    }
    Ok(())
}

fn refused(refusal: Refusal) -> ChangeError {
    Status::from(refusal).into()
}
