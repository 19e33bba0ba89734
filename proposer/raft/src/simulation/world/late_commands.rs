//! Commands that reach the leader in a later term than the one for which they were sent.

use std::time::Duration;

use futures_util::future::join_all;
use proposer::Term;
use store_service::CommandError;
use tokio::time::sleep;

use super::{World, within};
use crate::simulation::clients::{Outcome, REGISTERS};
use crate::simulation::network::Flow;
use crate::simulation::node::{Append, Process};
use crate::simulation::watcher::content;

/// Several, because some are declined.
const COMMANDS: usize = 4;
/// Enough time to deliver a request, and to commit it.
const DELIVERY_TIME: Duration = Duration::from_secs(1);
const POLL: Duration = Duration::from_millis(50);

impl World {
    /// Holds back a follower's commands until their calls have ended, the leader was elected again, and a read has not shown them.
    pub(super) async fn deliver_commands_late(&mut self) {
        let version = within("the cluster makes progress", self.write()).await;
        let mut members = within("all members get the log", self.members_with(version)).await;
        let leader = members.swap_remove(members.iter().position(Process::leads).unwrap());
        let follower = members.swap_remove(self.random.below(members.len()));
        self.shared.set_processes(vec![follower.clone()]);
        let connect =
            async { while !matches!(self.shared.send_command().await, Outcome::Committed(_)) {} };
        within("a follower takes commands", connect).await;
        self.note_processes();

        let ends = [&follower, &leader].map(|end| end.member.dialer.transport.address());
        let mut requests = self.links.wires();
        requests.retain(|wire| !wire.carries_answers && wire.ends == ends);
        for wire in &requests {
            wire.set(Flow::Held);
        }
        let send = async |_| {
            let (number, _) = self.shared.begin_write();
            let command = Append(REGISTERS[0].to_owned(), number as u64);
            let ended = follower.commands.send_without_id(&command).await;
            matches!(ended, Err(CommandError::Unknown(_))).then_some(number as u64)
        };
        let lost = join_all((0..COMMANDS).map(send)).await;

        let passed = Term::new(leader.member.metrics().current_term + 1);
        // If another member wins, the commands find no leader, which is right, too.
        let elect = async {
            while leader.member.metrics().current_term <= passed.get() {
                if let Some(now) = self.shared.process().filter(Process::leads) {
                    let _ = now.member.raise_term(passed).await;
                }
                sleep(POLL).await;
            }
        };
        within("the leader is elected again", elect).await;
        let before = within("a read works after an election", applied(&leader, &lost)).await;
        for wire in &requests {
            wire.set(Flow::Normal);
        }
        sleep(DELIVERY_TIME).await;
        let after = within("a read works", applied(&leader, &lost)).await;
        assert_eq!(
            before, after,
            "a command is applied in a later term, after a read has shown that it was not"
        );
    }
}

/// Returns those of the numbers that the newest state has.
async fn applied(member: &Process, numbers: &[Option<u64>]) -> Vec<u64> {
    loop {
        if let Ok(view) = member.store.view_latest().await {
            let all = content(&view).into_values().flatten();
            return all.filter(|it| numbers.contains(&Some(*it))).collect();
        }
        sleep(POLL).await;
    }
}
