//! Founds a cluster from the list of its first members.
//!
//! Only the member with the smallest ID founds, and only after all others have said that their logs are empty. A majority would not
//! suffice: a member that lost its disk and one that never ran are a majority of three.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use futures_util::future::join_all;
use tokio::time::sleep;

use crate::member::Member;
use crate::member::protocol::link::Link;
use crate::storage::Storage;

/// Tries to found the cluster until this member has a log.
pub(crate) async fn found(member: Arc<Member>, storage: Storage) {
    let list = member.shared.first_members.get();
    let Some(list) = list.filter(|list| list.keys().next() == Some(&member.shared.id)) else {
        return;
    };
    // Not the member's links: the others adopt the ID of the cluster from a greeting, and these greet before there is one.
    let link = |(id, address): (&u64, &String)| Link::new(member.dialer.clone(), *id, address);
    let mut links: Vec<_> = list.iter().skip(1).map(link).collect();
    let mut warned = String::new();
    while storage.is_empty() {
        match attempt(&member, &storage, list, &mut links)
            .await
            .map_err(|error| error.to_string())
        {
            Ok(()) => return,
            Err(error) if error == warned => {}
            Err(error) => {
                tracing::warn!("not founding a cluster yet: {error}");
                warned = error;
            }
        }
        sleep(member.shared.options.election_timeout / 4).await;
    }
}

async fn attempt(
    member: &Member,
    storage: &Storage,
    list: &BTreeMap<u64, String>,
    links: &mut [Link],
) -> io::Result<()> {
    let mut asked = Vec::new();
    for ((id, address), link) in list.iter().skip(1).zip(links) {
        asked.push(async move {
            let answer = link.ask_to_found(list).await;
            answer.map_err(|error| io::Error::other(format!("member {id} at {address}: {error}")))
        });
    }
    // After an interrupted attempt, some members already have the ID of the cluster.
    let mut cluster = storage.log.cluster();
    for answer in join_all(asked).await {
        cluster = cluster.or(answer?);
    }
    match cluster {
        Some(cluster) => storage.log.save_cluster(cluster)?,
        None => storage.begin_cluster()?,
    }
    member
        .raft
        .initialize(list.clone())
        .await
        .map_err(io::Error::other)
}
