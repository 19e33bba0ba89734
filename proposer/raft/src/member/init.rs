//! Founds a cluster of waiting members when an operator asks for it, by the rules of `founding.rs`.
//!
//! The request exists only in memory, so no later start repeats it. Only the member with the smallest ID takes it, and that member founds
//! under a lock. So of several requests, at most one succeeds.
//!
//! An empty cluster begins with a backup of the empty state. Thus every request has the same single step that counts, and any request can
//! follow an interrupted one.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::sync::atomic::Ordering;

use futures_util::future::{BoxFuture, join_all};
use proposer::internal::backup;
use proposer::{LogPosition, RequestError};

use crate::member::Member;
use crate::member::founding::{agree, initialize, links_to_others};
use crate::member::protocol::Origin;
use crate::member::protocol::link::Link;
use crate::storage::checkpoints::Checkpoint;
use crate::storage::first_state::prepare;

/// A request whose state is ready. Dropping it removes that state, unless the cluster has begun with it.
pub(crate) struct Init {
    origin: LogPosition,
    state: Checkpoint,
    /// They outlast an attempt, because a slow name server may need longer.
    links: Vec<Link>,
}

impl Init {
    /// Reads and checks the whole backup. This blocks, so it must not run on the member's thread.
    pub(crate) fn read(member: &Member, backup: Option<&mut dyn Read>) -> io::Result<Self> {
        let (list, storage) = (first_members(member)?, &member.storage);
        let replica = member.replica.upgrade();
        let replica = replica.ok_or_else(|| io::Error::other(RequestError::Stopped))?;
        let first = if let Some(from) = backup {
            let key = storage.vault.as_ref().and_then(|vault| vault.key());
            backup::read(from, key.as_ref(), |saved| replica.read_backup(saved))
                .map(|(first, _)| first)
        } else {
            let mut empty = Vec::new();
            replica.save(&mut empty)?;
            replica.read_backup(&mut &*empty)
        };
        let first = first.map_err(io::Error::other)?;
        Ok(Self {
            origin: first.origin(),
            state: prepare(storage, &first, list.clone())?,
            links: links_to_others(&member.dialer, list),
        })
    }

    /// Connects to the other members. Describes the first one that cannot be reached. The box keeps the future out of a user's crate.
    pub(crate) fn find_missing<'a>(
        &'a mut self,
        member: &'a Member,
    ) -> BoxFuture<'a, io::Result<Option<String>>> {
        Box::pin(async {
            let others = first_members(member)?.iter().skip(1);
            let opened = join_all(self.links.iter_mut().map(Link::open)).await;
            Ok(others.zip(opened).find_map(|((id, address), opened)| {
                Some(format!("member {id} at {address} ({})", opened.err()?))
            }))
        })
    }

    /// Founds the cluster, if all members are still empty.
    pub(crate) async fn found(mut self, member: &Member) -> io::Result<()> {
        let _turn = member.changing.lock().await;
        let (list, origin) = (first_members(member)?, Origin::Backup(self.origin));
        agree(
            member.shared.id,
            &member.storage,
            list,
            origin,
            &mut self.links,
        )
        .await?;
        initialize(member, list.clone(), Some(self.state)).await
    }
}

/// Returns the members of the new cluster. Fails unless this member may found it.
fn first_members(member: &Member) -> io::Result<&BTreeMap<u64, String>> {
    let shared = &member.shared;
    let list = shared
        .first_members
        .get()
        .filter(|_| shared.awaits_init.load(Ordering::Relaxed));
    let list =
        list.ok_or_else(|| io::Error::other("this member was not started to wait for `init`"))?;
    if member.storage.has_data() {
        return Err(io::Error::other(
            "the cluster exists already. To go back to a backup, which gives up all later writes, use `restore`",
        ));
    }
    match list.first_key_value() {
        Some((first, address)) if *first != shared.id => Err(io::Error::other(format!(
            "only the member with the smallest ID founds a cluster; run the command on member {first} at {address}"
        ))),
        _ => Ok(list),
    }
}
