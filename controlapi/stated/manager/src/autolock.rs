//! Keeps this manager's state directory encrypted with the cluster's unlock key.
//!
//! A new key is *unseen* until a client has received it. Meanwhile, a directory uses the new key, but also opens as it did before
//! (`previous_keys.rs`). The key's Lamport time says whether it is unseen.
//!
//! Release 0.2.1 created unlock keys, but never used or showed them. Such legacy keys lock nothing; their Lamport time is 0.

use std::sync::Arc;
use std::time::Duration;

use controlapi::Refusal;
use controlapi::internal::{MANAGERS, UNSEEN, cluster_object};
use controlapi_rpc::blocking;
use proposer::Key;
use proposer_journal::Journal;
use proposer_journal::internal::{Mode, Vault};
use proposer_raft::Raft;
use store_core::{Store, Watch, WriteTx};
use store_objects::Orchestration;
use store_objects::wire::Cluster;
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

use super::previous_keys;

/// The response of `GetUnlockKey` has this header unless the key is a legacy key.
pub const LOCKS_HEADER: &str = "statehouse-locks";
pub const LEGACY_KEY_WARNING: &str = "autolock was turned on by an earlier release, and its key protects nothing; run `statectl cluster rotate-unlock-key` to encrypt the managers' state, and keep the key that it prints";
pub const UNSEEN_KEY_WARNING: &str = "no client has received the new unlock key yet, so managers still start with the previous key, or without a key if autolock was off; run `statectl cluster unlock-key`, and keep that key";

/// The Lamport time of a key that a client has received.
const SEEN: u64 = 1;

/// How long previous keys outlive the receipt of the new key. A request for the key can count as its receipt before the response has left.
const RESPONSE_TIME: Duration = Duration::from_secs(1);
/// Time for the leader to confirm the key, and the pause after a failure.
const RETRY_AFTER: Duration = Duration::from_secs(5);

/// What the cluster asks of its managers' directories.
#[derive(PartialEq, Eq)]
pub enum Setting {
    Off,
    /// The key is from release 0.2.1, and possibly nobody has seen it. So directories stay as they are.
    LegacyKey,
    On(Key),
}

impl Setting {
    pub fn of(cluster: &Cluster) -> Self {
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
    pub fn stored(store: &Store<Orchestration>) -> Option<Self> {
        Some(Self::of(cluster_object(&store.partial_view()).ok()?))
    }
}

/// Returns the managers' key, if no client has received it yet.
pub fn unseen_key(cluster: &Cluster) -> Option<&[u8]> {
    let mut keys = cluster.unlock_keys.iter();
    let key = keys.find(|key| key.subsystem == MANAGERS && key.lamport_time == UNSEEN)?;
    Some(&key.key)
}

/// Stores that a client has received a key, unless the cluster has another key by now.
pub fn mark_seen(tx: &mut WriteTx<'_, Orchestration>, seen: &[u8]) -> Result<(), Refusal> {
    let mut cluster = Cluster::clone(cluster_object(tx)?);
    if unseen_key(&cluster) == Some(seen) {
        for key in cluster.unlock_keys.iter_mut().filter(|key| key.key == seen) {
            key.lamport_time = SEEN;
        }
        tx.update(cluster)?;
    }
    Ok(())
}

/// The log that owns the directory.
#[derive(Debug)]
pub enum Log {
    Own(Arc<Journal>),
    Shared(Arc<Raft>),
}

#[derive(Debug)]
pub struct Autolock {
    store: Store<Orchestration>,
    vault: Arc<Vault>,
    /// Locked from reading the setting until it is applied.
    log: Mutex<Log>,
}

impl Autolock {
    pub fn new(store: &Store<Orchestration>, vault: &Arc<Vault>, log: Log) -> Arc<Self> {
        Arc::new(Self {
            store: store.clone(),
            vault: Arc::clone(vault),
            log: Mutex::new(log),
        })
    }

    /// Applies each change of the setting, until the store closes.
    pub async fn reconcile(self: Arc<Self>) {
        let mut changes = self
            .store
            .follow(Watch::table::<Cluster>())
            .skipping_ahead();
        while changes.recv_async().await.is_ok() {
            if Setting::stored(&self.store) == Some(Setting::LegacyKey) {
                tracing::warn!("{LEGACY_KEY_WARNING}");
            }
            while let Err(problem) = self.apply_after(RESPONSE_TIME).await {
                tracing::warn!("cannot apply the autolock setting, retrying: {problem}");
                sleep(RETRY_AFTER).await;
            }
        }
    }

    /// Makes the directory follow the setting.
    pub async fn apply(&self) -> Result<(), String> {
        self.apply_after(Duration::ZERO).await
    }

    /// Like [`Autolock::apply`], but keeps the previous keys for some more time.
    async fn apply_after(&self, delay: Duration) -> Result<(), String> {
        self.follow().await?;
        if !self.has_obsolete_keys() {
            return Ok(());
        }
        sleep(delay).await;
        let _log = self.log.lock().await;
        if self.has_obsolete_keys() {
            blocking(|| previous_keys::remove(self.vault.dir()))
                .map_err(|error| error.to_string())?;
            tracing::info!("no previous unlock key opens the state directory any more");
        }
        Ok(())
    }

    /// Gives the directory the cluster's key, or decrypts it.
    async fn follow(&self) -> Result<(), String> {
        let log = self.log.lock().await;
        // A member that joins or restarts passes through old states. Their keys must not come back.
        let mut due = self.due();
        if due.is_some() {
            if !matches!(
                timeout(RETRY_AFTER, self.store.view_latest()).await,
                Ok(Ok(_))
            ) {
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
        let (view, old) = (self.store.partial_view(), self.vault.key());
        let is_unseen = cluster_object(&view).is_ok_and(|cluster| unseen_key(cluster).is_some());
        if let Some(key) = key.filter(|key| is_unseen && old.as_ref() != Some(key)) {
            blocking(|| previous_keys::add(self.vault.dir(), old.as_ref(), key))
                .map_err(|error| error.to_string())?;
        }
        blocking(|| match &*log {
            Log::Own(journal) => journal.set_key(key),
            Log::Shared(raft) => raft.set_key(key),
        })
        .map_err(|error| error.to_string())?;
        match key {
            Some(_) if was_encrypted => tracing::warn!(
                "the unlock key was rotated; the previous one works only until a client has received the new one, so update any --unlock-key-file"
            ),
            Some(_) => tracing::info!(
                "the state directory is encrypted; a start needs the unlock key as soon as a client has received that key"
            ),
            None => tracing::warn!("autolock is off; the state directory is no longer encrypted"),
        }
        Ok(())
    }

    /// Whether previous keys open the directory, although it has the cluster's key and a client has received that.
    fn has_obsolete_keys(&self) -> bool {
        let is_settled = cluster_object(&self.store.partial_view()).is_ok_and(|cluster| {
            unseen_key(cluster).is_none() && self.is_followed(&Setting::of(cluster))
        });
        is_settled && previous_keys::exist(self.vault.dir())
    }

    /// Returns the setting, if the directory does not follow it.
    fn due(&self) -> Option<Setting> {
        Setting::stored(&self.store)
            .filter(|setting| *setting != Setting::LegacyKey && !self.is_followed(setting))
    }

    fn is_followed(&self, setting: &Setting) -> bool {
        match (setting, self.vault.mode()) {
            (Setting::Off, Mode::Plain) => true,
            (Setting::On(key), Mode::Encrypted(_)) => self.vault.key().as_ref() == Some(key),
            _ => false,
        }
    }
}
