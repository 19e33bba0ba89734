//! Logs who leads, who the members are, and what this member waits for. So an operator needs none of openraft's lines.

use std::sync::Arc;
use std::time::SystemTime;

use openraft::async_runtime::watch::WatchReceiver as _;
use tokio::time::{Instant, timeout};

use crate::member::contact::WARN_EVERY;
use crate::member::{Member, MemberStatus};

/// One kind of line. It is logged when its text changes.
#[derive(Default)]
struct Topic(Option<String>);

impl Topic {
    fn tell(&mut self, text: Option<String>) {
        if let Some(text) = text.filter(|text| self.0.as_ref() != Some(text)) {
            tracing::info!("{}", self.0.insert(text));
        }
    }
}

/// Runs until openraft has stopped.
pub(crate) async fn log_news(member: Arc<Member>) {
    let options = &member.shared.options;
    let mut changes = member.raft.server_metrics();
    let (mut members_topic, mut leader_topic) = (Topic::default(), Topic::default());
    // An ordinary election ends before the first line about a wait.
    let patience = options.silence_max() * 2;
    let (mut wait_due, mut expiry_due) = (Instant::now() + patience, Instant::now());
    loop {
        let (members, now) = (member.status(), Instant::now());
        let leader = members.iter().find(|other| other.is_leader);
        members_topic.tell(list(&members));
        leader_topic.tell(leader.map(|leader| {
            let (id, address, term) = (leader.id, &leader.address, member.metrics().current_term);
            format!("member {id} at {address} leads in term {term}")
        }));
        match awaited(&member, &members) {
            None => wait_due = now + patience,
            Some(what) if now >= wait_due => {
                tracing::info!("member {} waits {what}", member.shared.id);
                wait_due = now + WARN_EVERY;
            }
            Some(_) => {}
        }
        let expiry = member.dialer.transport.certificate_expiry();
        if now >= expiry_due && expiry.is_some_and(|expiry| expiry < SystemTime::now()) {
            tracing::warn!(
                "the certificate of member {} has expired, so the other members refuse its new connections; renew it",
                member.shared.id
            );
            expiry_due = now + WARN_EVERY;
        }
        if let Ok(Err(_)) = timeout(options.election_timeout, changes.changed()).await {
            return;
        }
    }
}

/// Describes the members, unless there are none or a change is under way.
fn list(members: &[MemberStatus]) -> Option<String> {
    let name = |member: &MemberStatus| {
        let note = if member.is_voter { "" } else { " (no vote)" };
        format!("{} at {}{note}", member.id, member.address)
    };
    let names: Vec<_> = members.iter().map(name).collect();
    let is_settled = !members.is_empty() && !members.iter().any(|member| member.is_changing);
    is_settled.then(|| format!("the members are {}", names.join(", ")))
}

/// Says why this member cannot serve requests, if it cannot.
fn awaited(member: &Member, members: &[MemberStatus]) -> Option<String> {
    let shared = &member.shared;
    let has_state = *shared.has_state.borrow();
    if !has_state && shared.hears_leader() {
        return Some("for the state, which the leader is sending".to_owned());
    }
    if members.is_empty() {
        return Some(format!("for its cluster: {}", shared.without_cluster()));
    }
    let voters = || members.iter().filter(|other| other.is_voter);
    let (reached, all) = (
        voters().filter(|other| other.is_in_contact).count(),
        voters().count(),
    );
    let has_leader = members.iter().any(|other| other.is_leader);
    (!has_leader).then(|| for_leader(reached, all))
}

fn for_leader(reached: usize, voters: usize) -> String {
    let needed = voters / 2 + 1;
    // A member is in contact through its own connections, but hears of a leader only through the leader's.
    let cause = if reached >= needed && voters > 1 {
        ". The others probably cannot connect to it, because a DNS cache still has its old IP address, or a firewall blocks its port"
    } else {
        ""
    };
    format!(
        "for a leader; it is in contact with {reached} of {voters} voters, and {needed} are needed{cause}"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_member_that_reaches_a_majority_suspects_its_own_name() {
        let suspects = |(reached, voters)| for_leader(reached, voters).contains("DNS");
        assert_eq!([(1, 1), (1, 3), (2, 3)].map(suspects), [false, false, true]);
    }
}
