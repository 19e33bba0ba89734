//! Opens the store of a server: with a log of its own, or as a member of a cluster.
//!
//! A server with a remote port is a manager that others can join. The first one begins like a server without: its state directory is
//! that of a journal, and gets a certificate. From then on it belongs to a member of the log, and the state stays where it is.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use controlapi::internal::cluster_object;
use controlapi_authority::{Credentials, is_token_of};
use proposer::Key;
use proposer_journal::internal::Vault;
use proposer_journal::{Journal, JournalOptions, JournalStats};
use proposer_raft::{Raft, RaftBuilder, RaftOptions, Storage};
use stated_manager::addresses::Advertised;
use stated_manager::autolock::{Autolock, Log};
use stated_manager::bootstrap::bootstrap;
use stated_manager::cluster::Cluster;
use stated_manager::founding::calling_member;
use stated_manager::join::{self, JoinError};
use stated_manager::member_name::{full_address, member_id};
use stated_manager::node::{describe, new_manager};
use stated_manager::pairs::{self, Claim, Claimed};
use stated_manager::tls::{self, Tls};
use stated_manager::transport::{MemberTransport, WAITING_MAX};
use stated_manager::{Manager, certificate_file};
use stated_net::remote::{Remote, accept_members};
use store_core::{Query, Read as _, Store, StoreOptions};
use store_objects::wire::{Node, Shared};
use store_objects::{Id, IdSource, Orchestration};
use tokio::runtime::Runtime;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::error::{RunError, of_journal};
use super::identity;
use super::settings::Settings;

/// Number of transactions that the log keeps in memory, with their objects. Watches resume from the store's history, which is packed.
const HISTORY_ENTRIES_MAX: usize = 1_000;
/// Their encoded size.
const HISTORY_BYTES_MAX: usize = 16 << 20;

/// The log of a server without a remote port. Three times as fast as a cluster of one, if one client writes.
pub(super) type OwnLog = Arc<Journal>;

/// An open store, and the managers that share it.
pub(super) struct Opened {
    pub(super) store: Store<Orchestration>,
    pub(super) manager: Manager,
    /// `None` for a member of a cluster.
    pub(super) journal: Option<OwnLog>,
}

/// Opens the store of a server without a remote port.
pub(super) fn alone(vault: &Arc<Vault>, store_options: StoreOptions) -> Result<Opened, RunError> {
    let state_dir = vault.dir();
    let file = certificate_file::path_in(state_dir);
    if !file.exists() && identity::read(vault)?.is_none() {
        return journal(vault, store_options);
    }
    if !Storage::in_vault(vault).is_ok_and(|storage| storage.is_journal().unwrap_or(false)) {
        return Err(RunError::Member {
            path: state_dir.to_owned(),
        });
    }
    // A start as the first manager has failed halfway. Undo `found_cluster`.
    let opened = journal(vault, store_options)?;
    let taken = certificate_file::take(vault);
    if let Some(own) = taken.map_err(|source| RunError::Certificate { path: file, source })? {
        let deleted = opened
            .store
            .update(|tx| Ok(tx.delete::<Node>(Id::new(&own.identity.node)).is_ok()));
        deleted.map_err(RunError::Bootstrap)?;
    }
    Ok(opened)
}

/// Opens the store of a manager, which others reach at `remote`. Joins a cluster if the options say so, and this server is not a member
/// of one yet.
///
/// # Blocking
/// While it joins: until it has the state.
pub(super) fn member(
    settings: &Settings,
    vault: &Arc<Vault>,
    remote: &Remote,
    runtime: &Runtime,
    store_options: StoreOptions,
) -> Result<Opened, RunError> {
    let state_dir = vault.dir();
    let failed = |source| RunError::State {
        path: state_dir.to_owned(),
        source,
    };
    let file = certificate_file::path_in(state_dir);
    let unusable = |source| RunError::Certificate {
        path: file.clone(),
        source,
    };
    let target = settings.join.as_deref().zip(settings.token.as_deref());
    let found = identity::read(vault)?;
    if found.is_none() && target.is_none() {
        refuse_second_cluster(settings, state_dir, remote, runtime)?;
        found_cluster(vault, &journal(vault, StoreOptions::default())?.store, None)?;
    }
    let storage = Storage::in_vault(vault).map_err(failed)?;
    let credentials = match (certificate_file::read(vault).map_err(unusable)?, target) {
        (Some(credentials), _) => credentials,
        (None, Some((address, token))) if storage.is_empty() => {
            if address == remote.address() {
                let (address, cause) = (address.to_owned(), "that is this server".to_owned());
                return Err(JoinError::Unreachable { address, cause }.into());
            }
            let credentials = runtime.block_on(join::certificate(address, token))?;
            let key = runtime.block_on(join::unlock_key(address, &credentials))?;
            store_identity(vault, &storage, key.as_ref(), &credentials).map_err(unusable)?;
            credentials
        }
        (None, _) => {
            return Err(RunError::NotEmpty {
                path: state_dir.to_owned(),
            });
        }
    };

    let (sender, accepted) = mpsc::channel(WAITING_MAX);
    let node = credentials.identity.node.clone();
    let tls = Tls::new(credentials, Some(sender), Some(Arc::clone(vault)));
    let tls = tls.map_err(|error| identity::damage(vault, error))?;
    let transport = MemberTransport::new(remote.address(), tls.clone(), accepted);
    let begin = if storage.is_empty() {
        RaftBuilder::join
    } else {
        RaftBuilder::bootstrap
    };
    let defaults = RaftOptions::default();
    let raft_options = RaftOptions {
        election_timeout: settings
            .election_timeout_ms
            .map_or(defaults.election_timeout, Duration::from_millis),
        history_entries_max: HISTORY_ENTRIES_MAX,
        history_bytes_max: HISTORY_BYTES_MAX,
        ..defaults
    };
    let member = Raft::builder(member_id(&node)).options(raft_options);
    let member = begin(member.transport(transport).storage(storage)).map_err(failed)?;
    // A demoted manager waits for its promotion. A removed one learns of that from its reports.
    member.outlive_removal();
    let member = Arc::new(member);
    let store = Store::with_options(Arc::clone(&member), store_options)
        .map_err(|error| identity::start_error(vault, error, failed))?;
    // Before the first connection, because managers that were removed may come back together and take over.
    if let Ok(cluster) = cluster_object(&store.partial_view()) {
        identity::check(
            vault,
            &tls.current().credentials,
            &member.members(),
            cluster,
        )?;
        // `keep_current` tries again, and reports the error.
        let _ = tls.update(cluster, store.now());
    }
    let is_member = !member.members().is_empty();
    let advertised = advertised(settings, remote, runtime)?;
    let cluster = Cluster::of(Arc::clone(&member), tls.clone(), advertised)
        .with_token_file(settings.token_file());
    if let Some(problem) = cluster.token_problem() {
        tracing::warn!("{problem}");
    }
    let autolock = Autolock::new(&store, vault, Log::Shared(Arc::clone(&member)));
    let manager = Manager::new(store.clone(), cluster, Some(autolock));
    match settings.join.as_deref() {
        Some(address) if is_member => {
            look_for_others(manager.cluster(), address, settings.token.as_deref());
        }
        Some(address) => {
            let listener = remote.listener.try_clone().map_err(RunError::Serve)?;
            // The others must reach this server before it serves anything else.
            let mut accepting = JoinSet::new();
            accepting.spawn_on(accept_members(listener, tls), runtime.handle());
            runtime.block_on(join::enter(&manager.membership, address))?;
        }
        None if is_member => {}
        None => {
            return Err(RunError::NotJoined {
                path: state_dir.to_owned(),
            });
        }
    }
    Ok(Opened {
        store,
        manager,
        journal: None,
    })
}

/// Returns where this manager is reached, as far as its options and its machine tell.
fn advertised(
    settings: &Settings,
    remote: &Remote,
    runtime: &Runtime,
) -> Result<Advertised, RunError> {
    let listen = remote.listener.local_addr().map_err(RunError::Serve)?;
    let is_detected =
        settings.home.is_some() || settings.advertise.is_none() && listen.ip().is_unspecified();
    Ok(Advertised {
        home: settings.home,
        ..runtime.block_on(Advertised::new(remote.address(), is_detected, listen))
    })
}

/// Makes an empty directory that of a manager which is about to join.
pub(super) fn store_identity(
    vault: &Vault,
    storage: &Storage,
    unlock_key: Option<&Key>,
    credentials: &Credentials,
) -> io::Result<()> {
    // First, so that no secret ever reaches this disk in the clear.
    storage.set_key(unlock_key)?;
    certificate_file::write(vault, credentials)
}

/// Returns the IDs of the nodes in the state of a server that is no manager. Creates no state if there is none.
pub(super) fn stored_nodes(vault: &Arc<Vault>) -> Result<Vec<String>, RunError> {
    let mut files = vault.dir().read_dir().into_iter().flatten().flatten();
    if files.all(|file| file.file_name() == "lost+found") {
        return Ok(Vec::new());
    }
    let store = journal(vault, StoreOptions::default())?.store;
    let view = store.partial_view();
    store.close();
    Ok(view
        .find(Query::<Node>::all())
        .map(|node| node.id.clone())
        .collect())
}

/// Handles `--join` for a manager that is a member already.
fn look_for_others(cluster: &Cluster, address: &str, token: Option<&str>) {
    let Some(member) = cluster.member() else {
        return;
    };
    tracing::info!(
        address,
        "already a member; also looking for the other managers there"
    );
    // No error: the same command line must restart a manager after the root was replaced.
    let roots = &member.tls.current().credentials.roots;
    if token.is_some_and(|token| is_token_of(token, roots) != Some(true)) {
        tracing::warn!(
            "the join token is not of this manager's cluster, and the manager stays there; to join another cluster, use an empty --state-dir"
        );
    }
    // We do not know which manager is at this address, so try it for each. TLS accepts only the right one.
    for other in cluster.members() {
        member
            .log
            .look_for(member_id(&other.node), full_address(&other.node, address));
    }
}

/// Fails if the members of a cluster call the address at which this server is about to found one.
fn refuse_second_cluster(
    settings: &Settings,
    state_dir: &Path,
    remote: &Remote,
    runtime: &Runtime,
) -> Result<(), RunError> {
    // Nobody knows a port that the system has just chosen.
    let is_known = settings
        .listen_remote
        .as_ref()
        .is_some_and(|listen| !listen.ends_with(":0"));
    if is_known
        && let Some(caller) = runtime
            .block_on(calling_member(&remote.listener))
            .map_err(RunError::Serve)?
    {
        let (path, address) = (state_dir.to_owned(), remote.address().to_owned());
        return Err(RunError::ClusterExists {
            path,
            address,
            caller,
        });
    }
    Ok(())
}

/// Makes a server the first manager of its cluster: gives it a node, and the certificate of that. Closes the store, and returns the
/// ID of the node.
///
/// Pairs the manager with the node `engine` at once, so that the control loops never see that engine as a mere worker.
pub(super) fn found_cluster(
    vault: &Vault,
    store: &Store<Orchestration>,
    engine: Option<&str>,
) -> Result<String, RunError> {
    let id = IdSource::new().next();
    let credentials = tls::issue_own(store, &id).map_err(RunError::Tls)?;
    let mut description = describe(&credentials, &store.view());
    if let Some(engine) = engine {
        let engine = Claimed::Engine {
            node: engine.to_owned(),
            docker_socket: None,
            socket_id: String::new(),
        };
        let claim = Claim {
            engine,
            ..Claim::default()
        };
        claim.add_to(&mut description, None, &[]);
    }
    let node = Node {
        description: Some(Shared::new(description)),
        ..new_manager(&id)
    };
    let created = store.update(|tx| {
        tx.create(node.clone())?;
        for engine in pairs::corrections(tx) {
            tx.update(engine)?;
        }
        Ok(())
    });
    created.map_err(RunError::Bootstrap)?;
    store.close();
    let written = certificate_file::write(vault, &credentials);
    written.map_err(|source| RunError::Certificate {
        path: certificate_file::path_in(vault.dir()),
        source,
    })?;
    Ok(id)
}

pub(super) fn journal(vault: &Arc<Vault>, store_options: StoreOptions) -> Result<Opened, RunError> {
    let failed = |source| of_journal(vault.dir(), source);
    // The store has the recent transactions itself. A second copy would keep deleted objects in memory.
    let options = JournalOptions {
        memory_entries_max: 16,
        ..JournalOptions::default()
    };
    let journal = Journal::in_vault(Arc::clone(vault), options);
    let journal = Arc::new(journal.map_err(failed)?);
    let store = Store::with_options(Arc::clone(&journal), store_options).map_err(failed)?;
    let JournalStats {
        torn_bytes,
        damaged_files,
        ..
    } = journal.stats();
    for damage in damaged_files {
        tracing::warn!(
            "{damage}; no change is lost, because other files replace it, but check the disk"
        );
    }
    if torn_bytes > 0 {
        tracing::warn!(
            torn_bytes,
            "the log ended with an incomplete write, which was removed; no acknowledged change is lost unless the disk lost it"
        );
    }
    bootstrap(&store, &IdSource::new())?;
    let autolock = Autolock::new(&store, vault, Log::Own(Arc::clone(&journal)));
    let manager = Manager::new(store.clone(), Cluster::default(), Some(autolock));
    Ok(Opened {
        store,
        manager,
        journal: Some(journal),
    })
}
