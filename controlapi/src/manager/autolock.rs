//! Keeps this manager's state directory encrypted with the cluster's unlock key.
//!
//! Release 0.2.1 created unlock keys, but never used or showed them. Such legacy keys lock nothing; their Lamport time is 0.

use std::sync::Arc;
use std::time::Duration;

use control_rpc::blocking;
use proposer::log::{Mode, Vault};
use proposer::{Journal, Key};
use proposer_raft::Raft;
use store_core::{Changes, Store, Watch};
use store_objects::Orchestration;
use store_objects::wire::{Cluster, EncryptionKey};
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

use super::bootstrap::cluster_object;
use super::network_keys::random_key;

/// The `subsystem` of the managers' unlock key, among the unlock keys of a cluster.
pub(crate) const MANAGERS: &str = "swarm-manager";
/// The response of `GetUnlockKey` has this header unless the key is a legacy key.
pub(crate) const LOCKS_HEADER: &str = "statehouse-locks";
pub(crate) const LEGACY_KEY_WARNING: &str = "autolock was turned on by an earlier release, and its key protects nothing; run `statectl cluster rotate-unlock-key` to encrypt the managers' state, and keep the key that it prints";

/// Time for the leader to confirm the key, and the pause after a failure.
const RETRY_AFTER: Duration = Duration::from_secs(5);

/// What the cluster asks of its managers' directories.
#[derive(PartialEq, Eq)]
pub(crate) enum Setting {
    Off,
    /// The key is from release 0.2.1, and possibly nobody has seen it. So directories stay as they are.
    LegacyKey,
    On(Key),
}

impl Setting {
    pub(crate) fn of(cluster: &Cluster) -> Self {
        let Some(key) = cluster
            .unlock_keys
            .iter()
            .find(|key| key.subsystem == MANAGERS)
        else {
            return Self::Off;
        };
        match <[u8; 32]>::try_from(&*key.key) {
            Ok(bytes) if key.lamport_time > 0 => Self::On(bytes.into()),
            _ => Self::LegacyKey,
        }
    }

    /// `None` while the store has no cluster object.
    pub(crate) fn stored(store: &Store<Orchestration>) -> Option<Self> {
        Some(Self::of(cluster_object(&store.view()).ok()?))
    }
}

/// Returns a new unlock key. Its Lamport time distinguishes it from a legacy key.
pub(crate) fn new_key() -> EncryptionKey {
    EncryptionKey {
        subsystem: MANAGERS.to_owned(),
        key: random_key(32),
        lamport_time: 1,
        ..EncryptionKey::default()
    }
}

/// The log that owns the directory.
#[derive(Debug)]
pub(crate) enum Log {
    Own(Arc<Journal<Changes<Orchestration>>>),
    Shared(Arc<Raft<Changes<Orchestration>>>),
}

#[derive(Debug)]
pub(crate) struct Autolock {
    store: Store<Orchestration>,
    vault: Arc<Vault>,
    /// Locked from reading the setting until it is applied.
    log: Mutex<Log>,
}

impl Autolock {
    pub(crate) fn new(store: &Store<Orchestration>, vault: &Arc<Vault>, log: Log) -> Arc<Self> {
        Arc::new(Self {
            store: store.clone(),
            vault: Arc::clone(vault),
            log: Mutex::new(log),
        })
    }

    /// Applies each change of the setting, until the store closes.
    pub(crate) async fn reconcile(self: Arc<Self>) {
        let mut changes = self
            .store
            .follow(Watch::table::<Cluster>())
            .skipping_ahead();
        while changes.recv_async().await.is_ok() {
            if Setting::stored(&self.store) == Some(Setting::LegacyKey) {
                tracing::warn!("{LEGACY_KEY_WARNING}");
            }
            while let Err(problem) = self.apply().await {
                tracing::warn!("cannot apply the autolock setting, retrying: {problem}");
                sleep(RETRY_AFTER).await;
            }
        }
    }

    /// Makes the directory follow the setting.
    pub(crate) async fn apply(&self) -> Result<(), String> {
        let log = self.log.lock().await;
        // A member that joins or restarts passes through old states. Their keys must not come back.
        let mut due = self.due();
        if let (Some(_), Log::Shared(raft)) = (&due, &*log) {
            if !matches!(timeout(RETRY_AFTER, raft.catch_up()).await, Ok(Ok(()))) {
                return Err("no leader confirms it".to_owned());
            }
            due = self.due();
        }
        let key = match &due {
            None => return Ok(()),
            Some(Setting::On(key)) => Some(key),
            Some(_) => None,
        };
        let was_encrypted = matches!(self.vault.mode(), Mode::Encrypted(_));
        blocking(|| match &*log {
            Log::Own(journal) => journal.set_key(key),
            Log::Shared(raft) => raft.set_key(key),
        })
        .map_err(|error| error.to_string())?;
        match key {
            Some(_) if was_encrypted => tracing::warn!(
                "the unlock key was rotated; the previous one no longer unlocks this manager, so update any --unlock-key-file"
            ),
            Some(_) => tracing::info!(
                "the state directory is encrypted; the next start needs the unlock key"
            ),
            None => tracing::warn!("autolock is off; the state directory is no longer encrypted"),
        }
        Ok(())
    }

    /// Returns the setting, if the directory does not follow it.
    fn due(&self) -> Option<Setting> {
        Setting::stored(&self.store).filter(|setting| match (setting, self.vault.mode()) {
            (Setting::LegacyKey, _) | (Setting::Off, Mode::Plain) => false,
            (Setting::On(key), Mode::Encrypted(_)) => self.vault.key().as_ref() != Some(key),
            _ => true,
        })
    }
}
