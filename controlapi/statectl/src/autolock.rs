//! Autolock: unlocks a manager, shows the key, and says what operators must know about it.

use std::time::Duration;

use controlapi_rpc::Freshness;
use controlapi_rpc::statehouse::{CheckLockRequest, UnlockRequest};
use controlapi_rpc::unlock_key::{self, TEXT_BYTES_MAX};
use store_objects::wire::{Cluster, ListClustersRequest};
use tokio::time::{sleep, timeout};
use tonic::Status;

use crate::connect::Client;
use crate::error::{Error, Said};
use crate::hidden_input;
use crate::session::Session;

const KEEP_IT: &str = "Keep this key away from the managers, for example in a password manager. A restarted manager needs it: `statectl cluster unlock`.\nIf all managers restart and the key is lost, so is the state of the cluster, except for your backups.";

/// For an error after which a key that nobody has seen may still be committed.
pub(crate) const UNSEEN_KEY: &str = "warning: the cluster may get a new unlock key despite this error; keep any previous key, and once the cluster has a leader, run `statectl cluster unlock-key` and keep that key";

/// How long to wait for a leader after unlocking. There is none while most managers are locked.
const LEADER_WAIT: Duration = Duration::from_secs(4);
/// The locked server closes its connections, which can fail a call or two.
const RECONNECTS_MAX: usize = 5;
const RECONNECT_AFTER: Duration = Duration::from_millis(100);

pub(crate) fn is_set(cluster: &Cluster) -> bool {
    cluster
        .spec
        .as_ref()
        .and_then(|spec| spec.encryption_config)
        .is_some_and(|config| config.auto_lock_managers)
}

/// Whether autolock is known to be on. Needs no leader.
pub(crate) async fn is_on(client: &mut Client) -> bool {
    setting(client).await.unwrap_or(false)
}

pub(crate) async fn setting(client: &mut Client) -> Result<bool, Status> {
    let answer = client
        .control
        .list_clusters(client.freshness.request(ListClustersRequest::default()))
        .await?;
    Ok(answer.get_ref().clusters.iter().any(is_set))
}

/// Returns the cluster's key, if it has one. If that is the key that the user has `kept`, the previous key stops working.
pub(crate) async fn key(client: &mut Client, kept: Option<&str>) -> Result<Option<String>, Error> {
    let key = client
        .ca
        .get_unlock_key(unlock_key::request(kept))
        .await?
        .into_inner()
        .unlock_key;
    Ok((!key.is_empty()).then(|| unlock_key::text(&key)))
}

pub(crate) async fn print_key(session: &mut Session<'_>, quiet: bool) -> Result<(), Error> {
    let key = key(&mut session.client, None)
        .await?
        .ok_or(Error::NoUnlockKey)?;
    show(session, &key, quiet).await
}

/// Prints a key, and then tells the cluster that the user has it.
pub(crate) async fn show(session: &mut Session<'_>, key: &str, quiet: bool) -> Result<(), Error> {
    session.print(&format!("{key}\n"))?;
    confirm(session, key).await?;
    if quiet {
        return Ok(());
    }
    session.note(KEEP_IT)?;
    check(session).await
}

/// Shows the first key. It goes to stderr, because scripts expect only the cluster on stdout.
pub(crate) async fn announce(session: &mut Session<'_>) -> Result<(), Error> {
    session.note("Autolock is on. `statectl cluster unlock-key` shows the unlock key:")?;
    let key = key(&mut session.client, None)
        .await?
        .ok_or(Error::NoUnlockKey)?;
    // Unlike a note, this fails if nobody reads it.
    writeln!(session.err, "\n    {key}\n\n{KEEP_IT}")?;
    confirm(session, &key).await
}

async fn confirm(session: &mut Session<'_>, shown: &str) -> Result<(), Error> {
    match key(&mut session.client, Some(shown)).await {
        Ok(_) => Ok(()),
        Err(error) => session.note(&format!(
            "warning: managers may still start as they did before this key; keep any previous key, and run `statectl cluster unlock-key` later: {error}"
        )),
    }
}

/// Waits until the managers follow the setting, and warns of those that do not.
pub(crate) async fn check(session: &mut Session<'_>) -> Result<(), Error> {
    let warnings = match session.client.lock.check(CheckLockRequest::default()).await {
        Ok(answer) => answer.into_inner().warnings,
        Err(status) => vec![format!(
            "cannot tell whether the managers follow the autolock setting: {}",
            Said(&status)
        )],
    };
    warnings
        .iter()
        .try_for_each(|warning| session.note(&format!("warning: {warning}")))
}

pub(crate) async fn unlock(session: &mut Session<'_>, arguments: &[String]) -> Result<(), Error> {
    if !arguments.is_empty() {
        return Err(Error::Usage("`cluster unlock` takes no arguments, because other users can see them; type the key at the prompt, or send it to standard input".to_owned()));
    }
    // There may be no leader until more managers are unlocked.
    session.client.freshness = Freshness::Local;
    if setting(&mut session.client).await.is_ok() {
        return session.note("this manager is not locked");
    }
    let typed =
        hidden_input::line("Unlock key: ", TEXT_BYTES_MAX, session.err).map_err(|source| {
            Error::Unreadable {
                path: "the key".to_owned(),
                source,
            }
        })?;
    unlock_key::parse(&typed).map_err(|error| Error::Usage(error.to_string()))?;
    session
        .client
        .lock
        .unlock(UnlockRequest { key: typed.clone() })
        .await?;
    if let Err(status) = started(&mut session.client).await {
        session.note("the key is right, but the manager does not serve yet; its log says why")?;
        return Err(status.into());
    }
    let note = match timeout(LEADER_WAIT, key(&mut session.client, Some(typed.trim()))).await {
        Ok(Ok(Some(current))) if current == typed.trim() => return session.note("unlocked"),
        Ok(Ok(Some(_))) => {
            "unlocked with a previous key; run `statectl cluster unlock-key`, and keep that key for the next start"
        }
        Ok(Ok(None)) => "unlocked; autolock was turned off meanwhile",
        _ => return session.note("unlocked; no manager leads yet, so unlock the others, too"),
    };
    session.note(note)?;
    check(session).await
}

/// Waits until an unlocked manager has read its state.
async fn started(client: &mut Client) -> Result<(), Status> {
    for _ in 0..RECONNECTS_MAX {
        if setting(client).await.is_ok() {
            return Ok(());
        }
        sleep(RECONNECT_AFTER).await;
    }
    setting(client).await.map(drop)
}
