//! Founds a cluster from the list of its first members.
//!
//! Only the member with the smallest ID founds, and only after all others have said that their logs are empty. A majority would not
//! suffice: a member that lost its disk and one that never ran are a majority of three. A member that takes over a journal founds in its
//! place (`takeover.rs`).
//!
//! The request says whether the cluster would be empty. So one member that forbids an empty cluster prevents it.
//!
//! # From a backup
//! Only the founder's backup counts, so members cannot diverge. It is installed like a checkpoint from a leader, in place of the log's
//! first entry. So the log never reaches back to the beginning, and every other member gets a checkpoint. The rename of that state is the
//! one step that founds the cluster: after a crash before it, the storage is still empty.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures_util::future::join_all;
use openraft::Snapshot;
use proposer::StartError;
use proposer_journal::internal::io_failed;
use tokio::time::sleep;

use crate::base::fatal::cause;
use crate::base::sync::lock;
use crate::base::types::{Vote, nobody};
use crate::member::Member;
use crate::member::protocol::Origin;
use crate::member::protocol::dialer::Dialer;
use crate::member::protocol::link::Link;
use crate::shared::MemberState;
use crate::storage::Storage;
use crate::storage::checkpoints::Checkpoint;
use crate::storage::driver::Driver;
use crate::storage::first_state::{BackupFile, prepare};
use crate::storage::state_machine::meta;

/// Reads a backup, unless the storage is in use. If this member is to found the cluster, returns the first state.
pub(crate) fn read_backup(
    backup: &BackupFile,
    storage: &Storage,
    driver: &Driver,
    address: String,
) -> Result<Option<Checkpoint>, StartError> {
    let (path, shared) = (|| storage.name.clone(), &driver.shared);
    let io = |error| io_failed(path().as_ref(), error);
    if storage.has_data() {
        let file = backup.path.display();
        tracing::warn!(
            "the backup {file} is not restored, because {} already belongs to a cluster",
            path()
        );
        return Ok(None);
    }
    let state = backup.read(storage, &*driver.replica)?;
    shared.backup.get_or_init(|| state.origin());
    let members = shared.first_members.get().cloned();
    let members = members.unwrap_or_else(|| BTreeMap::from([(shared.id, address)]));
    let is_founder = members.keys().next() == Some(&shared.id);
    is_founder
        .then(|| prepare(storage, &state, members).map_err(io))
        .transpose()
}

/// Begins the log with the members, or with a first state that lists them. Then begins an election.
pub(crate) async fn initialize(
    member: &Member,
    members: BTreeMap<u64, String>,
    first_state: Option<Checkpoint>,
) -> io::Result<()> {
    let raft = &member.raft;
    let Some(snapshot) = first_state else {
        return raft.initialize(members).await.map_err(cause);
    };
    let (meta, nobody) = (meta(&snapshot)?, nobody(member.shared.id));
    let own = raft.with_raft_state(|state| state.vote_ref().leader_id);
    let own = own.await.map_err(cause)?;
    let has_voted = || {
        io::Error::other(
            "this member has already voted in a cluster; check its volume and its path. If they are right, keep its directory, and \
             give it an empty one",
        )
    };
    if own.term > 0 && own.voted_for != nobody {
        return Err(has_voted());
    }
    // openraft takes a state only from another leader. An interrupted attempt may have left a later term, if the clock was set back since.
    let first = meta.last_log_id.map_or(0, |first| first.leader_id.term);
    let vote = Vote::new_committed(first.max(own.term), nobody);
    let installed = raft
        .install_full_snapshot(vote, Snapshot { meta, snapshot })
        .await;
    if installed.map_err(cause)?.vote != vote {
        return Err(has_voted());
    }
    raft.trigger().elect(false).await.map_err(cause)
}

/// Tries to found the cluster until this member has a log.
pub(crate) async fn found(member: Arc<Member>, first_state: Option<Checkpoint>, takes_over: bool) {
    let list = member.shared.first_members.get();
    let Some(list) = list.filter(|list| list.keys().next() == Some(&member.shared.id)) else {
        return;
    };
    let (shared, storage) = (&member.shared, &member.storage);
    let origin = match shared.backup.get() {
        Some(backup) => Origin::Backup(*backup),
        None if shared.forbids_empty.load(Ordering::Relaxed) => return,
        None => Origin::Empty,
    };
    let mut links = links_to_others(&member.dialer, list);
    while storage.is_empty() {
        let founded = async {
            agree(shared.id, storage, list, origin, &mut links).await?;
            initialize(&member, list.clone(), first_state.clone()).await
        };
        let Err(error) = founded.await else {
            if takes_over && first_state.is_none() {
                warn_without_journal();
            }
            return;
        };
        pause(shared, error.to_string()).await;
    }
}

pub(crate) fn warn_without_journal() {
    tracing::warn!(
        "no member has a journal to take over, so the cluster begins empty. If there should be one, stop the members, and check their \
         volumes and paths; `take_over_from` prevents an empty start"
    );
}

/// Not the member's own links: the others adopt the ID of the cluster from a greeting, and these greet before there is one.
pub(crate) fn links_to_others(dialer: &Dialer, list: &BTreeMap<u64, String>) -> Vec<Link> {
    let others = list.iter().filter(|(id, _)| **id != dialer.id);
    let link = |(id, address): (&u64, &String)| Link::new(dialer.clone(), *id, address);
    others.map(link).collect()
}

/// Records why an attempt to found the cluster has failed, and waits until the next one is due.
pub(crate) async fn pause(shared: &MemberState, why: String) {
    if lock(&shared.not_founded).replace(why.clone()).as_ref() != Some(&why) {
        tracing::warn!("not bootstrapping a cluster yet: {why}");
    }
    sleep(shared.options.election_timeout / 4).await;
}

/// Asks all other members, and gives the cluster its ID.
pub(crate) async fn agree(
    own: u64,
    storage: &Storage,
    list: &BTreeMap<u64, String>,
    origin: Origin,
    links: &mut [Link],
) -> io::Result<()> {
    let mut asked = Vec::new();
    let others = list.iter().filter(|(id, _)| **id != own);
    for ((id, address), link) in others.zip(links) {
        asked.push(async move {
            let answer = link.ask_to_found(list, origin).await;
            answer.map_err(|error| io::Error::other(format!("member {id} at {address}: {error}")))
        });
    }
    // After an interrupted attempt, some members already have the ID of the cluster.
    let mut cluster = storage.log.cluster();
    for answer in join_all(asked).await {
        cluster = cluster.or(answer?);
    }
    match cluster {
        Some(cluster) => storage.log.save_cluster(cluster),
        None => storage.begin_cluster(),
    }
}
