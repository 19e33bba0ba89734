//! The rule for a force. It asks at every address in its log and in its list: a copy of a directory may run at another one.
//!
//! It is refused if a majority runs, or if any answer shows a newer log, another force in progress, or another cluster. A member does not
//! record the cluster that it has succeeded, so each other cluster counts as a successor.

use std::collections::{BTreeMap, BTreeSet};
use std::{fmt, io};

use futures_util::future::join_all;

use crate::base::cluster_id::ClusterId;
use crate::base::types::{LogId, Membership};
use crate::member::protocol::dialer::Dialer;
use crate::member::protocol::roll_call::{Answer, Presence, roll_call};
use crate::member::reads::is_majority;
use crate::storage::log::Log;
use crate::storage::log_store::log_id;

/// The result of the roll call at one address.
struct Asked<'a> {
    /// The member that has answered, or else the one that was expected.
    id: u64,
    address: &'a str,
    presence: Presence,
}

impl fmt::Display for Asked<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "member {} at {}", self.id, self.address)
    }
}

/// Fails unless this member may end the cluster of these members.
pub(super) async fn check(
    dialer: &Dialer,
    members: &Membership,
    listed: &BTreeMap<u64, String>,
) -> io::Result<()> {
    let all = ask_all(dialer, members, listed).await;
    let log = &*dialer.log;
    let refusal = match other_force(&all, log).or_else(|| quorum(&all, dialer, members)) {
        None => newer_log(&all, log)?.or_else(|| not_asked(&all)),
        refusal => refusal,
    };
    refusal.map_or(Ok(()), |why| Err(io::Error::other(why)))
}

async fn ask_all<'a>(
    dialer: &Dialer,
    members: &'a Membership,
    listed: &'a BTreeMap<u64, String>,
) -> Vec<Asked<'a>> {
    let all: BTreeSet<_> = members.nodes().chain(listed).collect();
    let asked = all.into_iter().map(async |(expected, address)| {
        let presence = roll_call(dialer, address).await;
        let id = match presence {
            Presence::Answers(answer) if answer.is_from(dialer) => return None,
            Presence::Answers(Answer { id, .. }) => id,
            // This member need not reach itself.
            _ if *expected == dialer.id => return None,
            _ => *expected,
        };
        Some(Asked {
            id,
            address,
            presence,
        })
    });
    join_all(asked).await.into_iter().flatten().collect()
}

fn answers<'a>(all: &'a [Asked<'a>]) -> impl Iterator<Item = (&'a Asked<'a>, Answer)> {
    all.iter().filter_map(|asked| match asked.presence {
        Presence::Answers(answer) => Some((asked, answer)),
        _ => None,
    })
}

/// Refuses if another force is in progress, or may have succeeded.
fn other_force(all: &[Asked<'_>], log: &dyn Log) -> Option<String> {
    let own = log.cluster().map(|id| ClusterId(id).before_ending());
    answers(all).find_map(|(asked, answer)| match answer.cluster {
        _ if answer.is_forcing => Some(format!(
            "{asked} is forcing a new cluster, too, so nothing was changed. Choose one survivor, and name that member in every force"
        )),
        Some(theirs) if Some(theirs) != own => Some(format!(
            "{asked} belongs to cluster {theirs}, which may have succeeded this one, so nothing was changed. To go on with that cluster, \
             keep this directory, and add a member with a new ID and an empty one; writes that only this directory has are then left out. \
             To give up the data of that cluster, stop all its members for good, and force again. If it is unrelated, \
             block that address while you force"
        )),
        _ => None,
    })
}

/// Refuses if a majority of the voters may still run, this member included.
fn quorum(all: &[Asked<'_>], dialer: &Dialer, members: &Membership) -> Option<String> {
    let voters: BTreeSet<_> = members.voter_ids().collect();
    let asked = || all.iter().filter(|asked| voters.contains(&asked.id));
    let may_run = |asked: &&Asked<'_>| {
        use Presence::{Answers, Refuses};
        matches!(asked.presence, Answers(_) | Refuses(_))
    };
    let mut left: BTreeSet<_> = asked().filter(may_run).map(|asked| asked.id).collect();
    left.extend(voters.get(&dialer.id));
    if members.nodes().count() == 1 || !is_majority(members, |voter| left.contains(voter)) {
        return None;
    }
    let advice = if dialer
        .log
        .cluster()
        .is_some_and(|id| ClusterId(id).is_ending())
    {
        "An interrupted force has already taken this member out of that cluster, so replace it"
    } else {
        "Start this member as usual"
    };
    let answers = asked().map(|asked| format!("; {asked} {}", asked.presence));
    Some(format!(
        "the cluster still has a quorum, so nothing was changed: {} of {} members can continue, including this one{}. {advice}. If what \
         answers is no working member, stop it, and force again",
        left.len(),
        voters.len(),
        answers.collect::<String>()
    ))
}

/// Refuses if a member has a later entry, or a committed one that this log lacks. A log that ends in a later term may still lack one.
fn newer_log(all: &[Asked<'_>], log: &dyn Log) -> io::Result<Option<String>> {
    let lacks = |entry: LogId| -> io::Result<bool> {
        let is_purged = log.purged().is_some_and(|last| entry.index <= last.index);
        let own = log.read(entry.index..entry.index + 1, 1)?;
        Ok(!is_purged && own.first().map(|own| log_id(own.id)) != Some(entry))
    };
    let own = log.last().map(log_id);
    let mut newest_first: Vec<_> = answers(all).collect();
    newest_first.sort_by_key(|(_, answer)| std::cmp::Reverse(answer.last));
    for (asked, answer) in newest_first {
        if answer.last > own || answer.committed.map_or(Ok(false), lacks)? {
            return Ok(Some(format!(
                "{asked} has a newer log, so nothing was changed. Force that member instead. To give up the writes that only it has, \
                 stop it for good, and force again"
            )));
        }
    }
    Ok(None)
}

fn not_asked(all: &[Asked<'_>]) -> Option<String> {
    let mut all = all.iter();
    let asked = all.find(|asked| matches!(asked.presence, Presence::NotAsked(_)))?;
    Some(format!(
        "{asked} {}, so nothing was changed. Raise the limits of this process, and force again",
        asked.presence
    ))
}
