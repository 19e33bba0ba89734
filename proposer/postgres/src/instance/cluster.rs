//! An instance among others: linearizable reads, forwarded commands, hand-overs and statistics.

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use proposer::kit::STATE_BYTES_MAX;
use proposer::{
    AbortReason, Cluster, ClusterFuture, ClusterStats, Comparer, Confirmation, ForwardError,
    Handler, Instances, Quorum, RequestError, Term,
};

use super::{Instance, request_error};
use crate::mailbox::{MESSAGE_BYTES_MAX, Message, Reply, kind};
use crate::shared::lock;

/// As long as `compare_members` waits for the hashes of a large state.
const COMPARISON_TIME: Duration = Duration::from_mins(10);

impl Instance {
    fn ask(&self, term: Option<Term>, confirmation: Confirmation) {
        if let Err(reason) = self.process.check() {
            return confirmation.answer(Err(reason));
        }
        if self.driver.get().is_none() {
            return confirmation.answer(Err(AbortReason::Stopped));
        }
        self.shared
            .decide(|state, now, effects| state.ask(term, confirmation, now, effects));
    }

    fn call(
        &self,
        recipient: Result<(i64, i64), String>,
        kind: i64,
        content: Vec<u8>,
        time: Duration,
    ) -> ClusterFuture<Reply> {
        let reply = recipient.and_then(|(peer, term)| {
            let deadline = Instant::now() + time;
            let reply = lock(&self.shared.mailbox).call(Message {
                peer,
                call: 0,
                kind,
                term,
                content,
                deadline,
            })?;
            self.shared.sender.notify_one();
            if !self.shared.target.can_listen() {
                self.shared.receiver.notify_one();
            }
            Ok(reply)
        });
        Box::pin(async {
            reply
                .map_err(ForwardError::Undelivered)?
                .await
                .unwrap_or(Err(ForwardError::Lost))
        })
    }

    /// Returns the other instance that leads, and its term.
    fn leader(&self) -> Result<(i64, i64), String> {
        self.process.check().map_err(|reason| reason.to_string())?;
        self.shared.look(|state| state.recipient(Instant::now()))
    }
}

impl Quorum for Instance {
    fn confirm(&self, term: Term, confirmation: Confirmation) {
        self.ask(Some(term), confirmation);
    }

    /// It needs no leader, only a read of the log.
    fn catch_up(&self, _: Result<Term, AbortReason>, confirmation: Confirmation) {
        self.ask(None, confirmation);
    }

    fn raise_term(&self, passed: Term, confirmation: Confirmation) {
        if let Err(reason) = self.process.check() {
            return confirmation.answer(Err(reason));
        }
        self.shared
            .decide(|state, _, effects| state.raise_term(passed, confirmation, effects));
    }
}

/// Replaces a handler that no longer exists.
fn set_once<H: ?Sized>(place: &mut Option<Weak<H>>, new: Weak<H>) -> bool {
    let is_free = place.as_ref().is_none_or(|old| old.strong_count() == 0);
    if is_free {
        *place = Some(new);
    }
    is_free
}

impl Cluster for Instance {
    fn leading_term(&self) -> Option<Term> {
        self.shared.look(|state| state.leading_term(Instant::now()))
    }

    /// The start loads the state.
    fn has_state(&self) -> bool {
        true
    }

    fn changed(&self) -> ClusterFuture<()> {
        let mut changes = self.shared.changed.subscribe();
        Box::pin(async move { _ = changes.changed().await })
    }

    fn forward(&self, request: Vec<u8>) -> ClusterFuture<Reply> {
        self.call(
            self.leader(),
            kind::REQUEST,
            request,
            self.shared.target.options.timeout,
        )
    }

    fn serve(&self, handler: Weak<dyn Handler>) -> bool {
        set_once(&mut lock(&self.shared.mailbox).handler, handler)
    }

    fn serve_comparer(&self, comparer: Weak<dyn Comparer>) -> bool {
        set_once(&mut lock(&self.shared.mailbox).comparer, comparer)
    }

    fn ask_comparer(&self, member: u64, request: Vec<u8>) -> ClusterFuture<Option<Vec<u8>>> {
        let reply = self.call(
            Ok((member.cast_signed(), 0)),
            kind::COMPARISON,
            request,
            COMPARISON_TIME,
        );
        Box::pin(async { reply.await.ok() })
    }

    fn forward_bytes_max(&self) -> Option<usize> {
        Some(MESSAGE_BYTES_MAX)
    }

    fn restore_bytes_max(&self) -> Option<usize> {
        Some(STATE_BYTES_MAX)
    }

    fn other_programs(&self) -> Vec<proposer::MemberProgram> {
        if !self.process.is_current() {
            return Vec::new();
        }
        self.shared
            .look(|state| state.other_programs(Instant::now()))
    }

    fn stats(&self) -> ClusterStats {
        if !self.process.is_current() {
            return ClusterStats::default();
        }
        let mut stats = self.shared.look(|state| state.stats(Instant::now()));
        stats.cluster_id = self
            .shared
            .seal
            .get()
            .map(|seal| format!("{:016x}", seal.service));
        let comparer = lock(&self.shared.mailbox)
            .comparer
            .as_ref()
            .and_then(Weak::upgrade);
        for member in &mut stats.members {
            member.differing_tables = comparer
                .as_ref()
                .and_then(|it| it.differing_tables(member.id));
        }
        stats
    }

    fn as_instances(&self) -> Option<&dyn Instances> {
        Some(self)
    }
}

impl Instances for Instance {
    fn hand_over(&self) -> Result<bool, RequestError> {
        self.check_request()?;
        let shared = &self.shared;
        let own = Arc::clone(shared);
        let listed = shared
            .bulk()
            .wait_for(async move { own.send_heartbeat(&*own.bulk().turn().await?).await });
        listed.map_err(|error| request_error(AbortReason::DatabaseUnavailable(error.what)))?;
        if !shared.look(|state| state.has_successor(Instant::now())) {
            return Ok(false);
        }
        shared
            .decide(|state, _, effects| state.hand_over(effects))
            .map_err(request_error)?;
        let after = shared.target.options.lease;
        if shared.await_other_leader(after) {
            return Ok(true);
        }
        let what = "no other instance has taken over".to_owned();
        Err(RequestError::TimedOut { after, what })
    }

    fn problems(&self) -> Vec<String> {
        if !self.process.is_current() {
            return Vec::new();
        }
        self.shared.look(|state| state.problems(Instant::now()))
    }
}
