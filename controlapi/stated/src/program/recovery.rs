//! `stated --force-new-cluster`: continues a cluster with the state of one manager, after most of them were lost for good.
//!
//! It works on the state directory while the server is stopped, and can be repeated. Afterwards the server starts as always. An option of
//! the running server would be left in its command line, and throw out new managers at each restart.

use std::io::{self, Write as _};
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use controlapi::Refusal;
use controlapi::internal::{is_to_be_worker, remove_node};
use controlapi_rpc::split_host_port;
use proposer_journal::internal::Vault;
use proposer_raft::{MemberId, Raft, Storage};
use stated_grpc::dispatcher::let_engines_search;
use stated_manager::demotion;
use stated_manager::member_name::{member_id, parts};
use stated_manager::tls::Tls;
use stated_manager::transport::{MemberTransport, WAITING_MAX};
use stated_net::remote::accept_members;
use store_core::{Query, Read as _, Store, WriteTx};
use store_objects::pairing::is_manager_process;
use store_objects::wire::{Node, NodeRole};
use store_objects::{Id, Orchestration};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::mpsc;

use super::error::RunError;
use super::process::runtime;
use super::settings::{LISTEN_REMOTE, Settings};
use super::{identity, unlock};

/// Makes the manager with this state directory the only one of its cluster, and prints what it has done.
///
/// # Errors
/// If the directory is in use or does not belong to a manager, or an answer of another manager refuses the force.
///
/// # Blocking
/// Until the state is read, and the change is on disk.
pub(super) fn force_new_cluster(settings: &Settings) -> Result<(), RunError> {
    let vault = unlock::unattended(settings)?;
    let Alone { store, own, others } = continue_alone(settings, &vault)?;
    let version = store.view().version();
    store.close();

    let mut out = io::stdout().lock();
    let mut print = || {
        writeln!(
            out,
            "manager {own} is the only one of its cluster now; its state has version {version}"
        )?;
        for node in &others {
            let id = &node.id;
            if node.manager_status.is_none() && !is_manager_process(node) {
                writeln!(
                    out,
                    "removed: operator {id}; `statectl cluster certificate` creates a new certificate"
                )?;
                continue;
            }
            let address = node
                .manager_status
                .as_ref()
                .map_or("unknown address", |status| &status.addr);
            writeln!(
                out,
                "removed: manager {id} ({address}); never start it with its state directory again"
            )?;
        }
        writeln!(out, "start this server as before, and join new managers")
    };
    print().map_err(RunError::Serve)
}

/// A manager that is now the only one of its cluster.
pub(super) struct Alone {
    pub(super) store: Store<Orchestration>,
    /// The ID of its node.
    pub(super) own: String,
    /// The nodes that were removed.
    pub(super) others: Vec<Node>,
}

/// Makes the manager with this directory the only one of its cluster. The caller closes the store.
pub(super) fn continue_alone(settings: &Settings, vault: &Arc<Vault>) -> Result<Alone, RunError> {
    let path = vault.dir().to_owned();
    let Some(credentials) = identity::read(vault)? else {
        return Err(RunError::NoManager { path });
    };
    let own = credentials.identity.node.clone();
    let storage = Storage::in_vault(vault).map_err(|source| RunError::State {
        path: path.clone(),
        source,
    })?;
    if storage.is_empty() {
        return Err(RunError::NotJoined { path });
    }
    let (id, ended) = (member_id(&own), storage.cluster_id());
    let (sender, accepted) = mpsc::channel(WAITING_MAX);
    let tls = Tls::new(credentials, Some(sender), None);
    let tls = tls.map_err(|error| identity::damage(vault, error))?;
    let _port = listen(settings, &storage, id, &tls)?;
    let transport = MemberTransport::for_force(tls, accepted);
    let raft = Raft::builder(id).transport(transport).storage(storage);
    // Without an ID, the directory is still a journal, which becomes a cluster of one.
    let raft = match ended {
        Some(ended) => raft.force_new_cluster_from(id, ended),
        None => raft,
    };
    let raft = raft.bootstrap().map_err(RunError::Recovery)?;
    let store = Store::new(Arc::new(raft))
        .map_err(|error| identity::start_error(vault, error, RunError::Recovery))?;
    let others = remove_other_managers(&store, &own)?;
    demotion::forget(vault).map_err(RunError::Serve)?;
    Ok(Alone { store, own, others })
}

/// Opens the remote port for the roll calls of other forces, until the returned runtime is dropped.
///
/// A force must also work on a machine that lacks the manager's address. So an unusable address is only a warning.
fn listen(
    settings: &Settings,
    storage: &Storage,
    id: MemberId,
    tls: &Tls,
) -> Result<Option<Runtime>, RunError> {
    let logged = || {
        // The force reports a log that cannot be read.
        let full = storage.address_of(id).ok()??;
        let address = parts(&full).1;
        // A machine often resolves its own name to a loopback address.
        Some(match address.parse::<SocketAddr>() {
            Ok(_) => address.to_owned(),
            Err(_) => format!("0.0.0.0:{}", split_host_port(address)?.1),
        })
    };
    // A server with an engine has the default, although it may have been enrolled with another port.
    let given = settings.listen_remote.as_deref();
    let Some(address) = given
        .filter(|it| *it != LISTEN_REMOTE)
        .map(str::to_owned)
        .or_else(logged)
    else {
        return Ok(None);
    };
    // Behind NAT, the logged address is not one of this machine.
    let bound =
        TcpListener::bind(&address).or_else(|error| given.map_or(Err(error), TcpListener::bind));
    match bound.and_then(|listener| listener.set_nonblocking(true).map(|()| listener)) {
        Ok(listener) => {
            let mut builder = Builder::new_multi_thread();
            builder.worker_threads(1);
            let port = runtime(builder)?;
            port.spawn(accept_members(listener, tls.clone()));
            Ok(Some(port))
        }
        Err(error) => {
            // The force works without stderr.
            let _ = writeln!(
                io::stderr(),
                "warning: cannot listen on {address}: {error}; a force on another manager cannot notice this one, so run no other. \
                 --listen-remote chooses the address"
            );
            Ok(None)
        }
    }
}

/// Removes the nodes of all other managers, so that this one rejects them if they come back. Returns them. Promotes this manager
/// if it was demoted, and gives the engines time to find it.
fn remove_other_managers(store: &Store<Orchestration>, own: &str) -> Result<Vec<Node>, RunError> {
    let view = store.partial_view();
    // A demoted manager could be promoted again, and its log may differ from this one.
    let nodes = view.find(Query::<Node>::all());
    let others = nodes.filter(|node| {
        node.id != own && (is_manager_process(node) || node.role == i32::from(NodeRole::Manager))
    });
    let others: Vec<_> = others.map(|node| Node::clone(node)).collect();
    let remove = |tx: &mut WriteTx<'_, Orchestration>| -> Result<(), Refusal> {
        for other in &others {
            tx.update(Node {
                manager_status: None,
                ..other.clone()
            })?;
            remove_node(tx, &other.id, true, tx.now().into())?;
        }
        let_engines_search(tx)?;
        // Written even if it stays the same, because a transaction without changes would begin no epoch.
        if let Some(node) = tx.get::<Node>(Id::new(own)) {
            let mut node = Node::clone(node);
            if is_to_be_worker(&node) {
                node.spec.get_or_insert_default().desired_role = NodeRole::Manager.into();
            }
            tx.update(node)?;
        }
        Ok(())
    };
    // Changes that only the others had are lost, so watches must not resume as if nothing had happened.
    let removed = store.update_in_new_epoch(remove);
    removed.map_err(RunError::Removal)?;
    Ok(others)
}
