//! Decides whether a node is demoted, and tracks the demotion of this manager.
//!
//! A demoted manager is no member of the log (`membership.rs`), so it receives no further state. It keeps running, refuses all requests
//! (`server/roles.rs`), and reports to the others until one of them accepts that.
//!
//! # How a manager knows
//! Usually its own state says so. If it was down or cut off, the others refuse its certificate, and name the version of their state. The
//! manager then counts as demoted until it has that version itself, which only a promotion brings about. So the answer of a manager that
//! is behind does no harm. The version is kept in a file, because nobody may answer after a restart.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use std::{fs, io};

use controlapi::NodeRefusal;
use controlapi::internal::{demoted_in, is_demoted, is_revoked, is_to_be_worker};
use controlapi_rpc::blocking;
use controlapi_rpc::health_client::HealthClient;
use futures_util::stream::FuturesUnordered;
use futures_util::{Stream, StreamExt as _, stream};
use proposer_journal::internal::Vault;
use store_core::{Change, Event, Followed, Read as _, Snapshot, Store, Watch};
use store_objects::pairing::{ENGINE_LABEL, label};
use store_objects::wire::{HealthCheckRequest, Node};
use store_objects::{Id, Orchestration};
use tokio::sync::watch;
use tokio::time::timeout;
use tonic::Status;

use super::cluster::Cluster;

/// The file in the state directory of a demoted manager. It contains a version in which the manager is demoted, in decimal digits.
pub const FILE: &str = "demoted";
/// How long requests wait after a start, until another manager has said whether this one was demoted meanwhile.
const ASK_MAX: Duration = Duration::from_secs(3);

/// Removes the file from a state directory. A file that comes back after a crash does no harm, because the state has passed its version.
pub fn forget(vault: &Vault) -> io::Result<()> {
    match fs::remove_file(vault.dir().join(FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// What this manager knows about its own demotion. Clones share it.
#[derive(Clone, Debug)]
pub struct Demotion(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    store: Store<Orchestration>,
    cluster: Cluster,
    node: String,
    /// Also notifies its receivers when any node gains or loses the power of a manager.
    known: watch::Sender<Known>,
    /// A version whose state says that this manager is not demoted. Each request asks, and many requests see the same version.
    cleared_in: AtomicU64,
}

#[derive(Clone, Copy, Debug)]
struct Known {
    /// The newest version in which this manager is known to be demoted; 0 if there is none.
    demoted_in: u64,
    /// Whether it has asked the others since its start.
    has_asked: bool,
}

impl Demotion {
    pub(super) fn new(store: Store<Orchestration>, cluster: Cluster) -> Self {
        let saved = vault(&cluster).map_or(Ok(0), |vault| read(vault));
        let demoted_in = saved.unwrap_or_else(|error| {
            tracing::warn!(
                "cannot read the file `{FILE}` in the state directory: {error}; asking the other managers whether this one is demoted"
            );
            0
        });
        Self(Arc::new(Shared {
            store,
            node: cluster.node(),
            known: watch::Sender::new(Known {
                demoted_in,
                has_asked: cluster.members().len() == 1,
            }),
            cleared_in: AtomicU64::new(0),
            cluster,
        }))
    }

    /// Fails if this manager is demoted.
    pub fn check(&self) -> Result<(), NodeRefusal> {
        let view = self.0.store.partial_view();
        if self.version(&view).is_none() {
            return Ok(());
        }
        // Docker's clients know a pair only by the ID of its engine, and `statectl` accepts that, too.
        let node = |id: &str| view.get::<Node>(Id::new(id));
        let engine = node(&self.0.node).and_then(|own| node(label(own, ENGINE_LABEL)?));
        let id = engine.map_or(&self.0.node, |engine| &engine.id).clone();
        Err(NodeRefusal::Demoted { id })
    }

    /// Returns the newest version in which this manager is demoted, if it is.
    fn version(&self, view: &Snapshot<Orchestration>) -> Option<u64> {
        let (own, known) = (view.version().get(), self.0.known.borrow().demoted_in);
        // A removal may follow the demotion at once, and takes the node away before the server has stopped.
        let is_out = self.0.cleared_in.load(Ordering::Relaxed) != own
            && (is_demoted(view, &self.0.node) || is_revoked(view, &self.0.node));
        if !is_out {
            self.0.cleared_in.store(own, Ordering::Relaxed);
        }
        (own < known || is_out).then_some(own.max(known))
    }

    pub fn has_asked(&self) -> bool {
        self.0.known.borrow().has_asked
    }

    /// Waits until this manager has asked the others since its start, at most [`ASK_MAX`]. Before that, it may miss a demotion.
    pub async fn asked(&self) {
        self.wait_for(Self::has_asked).await;
    }

    /// Waits until this manager is demoted.
    pub async fn begun(&self) {
        self.wait_for(|demotion| demotion.check().is_err()).await;
    }

    /// Waits until this manager is not demoted, as far as the others know.
    pub async fn absent(&self) {
        self.wait_for(|demotion| demotion.has_asked() && demotion.check().is_ok())
            .await;
    }

    async fn wait_for(&self, holds: fn(&Self) -> bool) {
        let mut known = self.0.known.subscribe();
        while !holds(self) && known.changed().await.is_ok() {}
    }

    /// Returns a stream that yields whenever this manager or another node may have lost the power of a manager.
    pub fn changes(&self) -> impl Stream<Item = ()> + use<> {
        stream::unfold(self.0.known.subscribe(), async |mut known| {
            known.changed().await.ok().map(|()| ((), known))
        })
    }

    /// Learns from the error of another manager. Returns whether the error says that this one is demoted.
    pub(super) fn hear(&self, answer: &Status) -> bool {
        let Some(version) = demoted_in(answer, &self.0.node) else {
            return false;
        };
        self.0.known.send_if_modified(|known| {
            let is_newer = version > known.demoted_in;
            known.demoted_in = known.demoted_in.max(version);
            is_newer
        });
        true
    }

    /// Asks the others once, and then follows the nodes until the store closes.
    pub async fn run(self) {
        let _ = timeout(ASK_MAX, self.ask()).await;
        self.0.known.send_modify(|known| known.has_asked = true);
        let mut nodes = self.0.store.follow(Watch::table::<Node>()).skipping_ahead();
        let mut known = self.0.known.subscribe();
        let mut was_demoted = false;
        loop {
            let version = self.version(&self.0.store.partial_view());
            if version.is_some() != was_demoted {
                was_demoted = version.is_some();
                self.record(version);
            }
            tokio::select! {
                next = nodes.recv_async() => match next {
                    Ok(Followed::Changes(batch)) if !batch.iter().any(changes_power) => {}
                    Ok(_) => self.0.known.send_modify(|_| {}),
                    Err(_) => return,
                },
                _ = known.changed() => {}
            }
        }
    }

    /// Asks all other managers, until one of them accepts this manager's certificate or says that it is demoted.
    async fn ask(&self) {
        let cluster = &self.0.cluster;
        let others = cluster.members().into_iter();
        let others = others.filter(|other| other.node != self.0.node);
        let mut answers: FuturesUnordered<_> = others
            .map(|other| async move {
                let channel = cluster.connect(&other.address).await.ok()?;
                let mut health = HealthClient::new(channel);
                Some(health.check(HealthCheckRequest::default()).await)
            })
            .collect();
        while let Some(answer) = answers.next().await {
            match answer {
                Some(Ok(_)) => return,
                Some(Err(status)) if self.hear(&status) => return,
                _ => {}
            }
        }
    }

    /// Saves and logs that this manager is demoted in a version, or is no longer.
    fn record(&self, version: Option<u64>) {
        let save = |vault: &Arc<Vault>| match version {
            Some(version) => vault.write(FILE, version.to_string().as_bytes()),
            None => forget(vault),
        };
        if let Some(Err(error)) = blocking(|| vault(&self.0.cluster).map(save)) {
            tracing::warn!("cannot change the file `{FILE}` in the state directory: {error}");
        }
        let node = &self.0.node;
        if version.is_some() {
            tracing::warn!(
                "this manager was demoted, and refuses all requests; on another manager, run `statectl node promote {node}` or `statectl node rm {node}`"
            );
        } else {
            tracing::info!("this manager was promoted, and accepts requests again");
        }
    }
}

fn vault(cluster: &Cluster) -> Option<&Arc<Vault>> {
    cluster.member()?.tls.vault()
}

/// Returns the version in the file; 0 if there is no file.
fn read(vault: &Vault) -> io::Result<u64> {
    vault.read(FILE)?.map_or(Ok(0), |text| {
        let version = String::from_utf8_lossy(&text).parse();
        version.map_err(io::Error::other)
    })
}

/// Whether an event changes what [`is_demoted`] reads, or removes a manager.
fn changes_power(event: &Event) -> bool {
    let power = |node: &Node| (is_to_be_worker(node), node.manager_status.is_some());
    match event.of::<Node>() {
        Some(Change::Updated { old, new }) => old.is_none_or(|old| power(old) != power(new)),
        Some(Change::Deleted(node)) => !is_to_be_worker(node),
        Some(Change::Created(_)) | None => false,
    }
}
