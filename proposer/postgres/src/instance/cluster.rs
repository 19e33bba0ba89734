//! An instance among others: linearizable reads, forwarded commands, hand-overs and statistics.

use std::sync::{PoisonError, Weak};
use std::time::{Duration, Instant};

use proposer::{
    AbortReason, Cluster, ClusterFuture, ClusterStats, Comparer, Confirmation, ForwardError,
    Handler, Instances, Quorum, RequestError, Term,
};

use super::{Instance, request_error};
use crate::options::STATE_BYTES_MAX;
use crate::state::intake::Errand;
use crate::state::lock;
use crate::state::mailbox::{Letter, Reply, kind};
use crate::state::questions::Question;

/// As long as `compare_members` waits for the hashes of a large state.
const COMPARISON_TIME: Duration = Duration::from_mins(10);

impl Instance {
    fn ask(&self, term: Option<Term>, confirmation: Confirmation) {
        if let Err(reason) = self.process.check() {
            return confirmation.answer(Err(reason));
        }
        let shared = &self.shared;
        // Under this lock, the driver either finds the question at its end, or has ended before.
        let intake = lock(&shared.intake);
        let unstarted = self.driver.get().is_none().then_some(AbortReason::Stopped);
        if let Some(reason) = intake.ended().cloned().or(unstarted) {
            drop(intake);
            return confirmation.answer(Err(reason));
        }
        let deadline = Instant::now() + shared.target.options.timeout;
        lock(&shared.questions).push(Question {
            term,
            deadline,
            confirmation,
        });
        drop(intake);
        shared.work.notify_one();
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
            let reply = lock(&self.shared.mailbox).call(Letter {
                peer,
                call: 0,
                kind,
                term,
                content,
                deadline,
            })?;
            self.shared.outbox.notify_one();
            if !self.shared.target.can_listen() {
                self.shared.inbox.notify_one();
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
        let roster = lock(&self.shared.roster);
        match roster.outage() {
            Some(what) => Err(AbortReason::DatabaseUnavailable(what).to_string()),
            None if [0, self.shared.id].contains(&roster.leader) => {
                Err("no instance leads at the moment".to_owned())
            }
            None => Ok((roster.leader, roster.term)),
        }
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
        let mut intake = lock(&self.shared.intake);
        match intake.term() {
            Ok(term) if term <= passed => {
                intake.close_for(Errand::Raise(passed, confirmation));
                drop(intake);
                self.shared.work.notify_one();
            }
            leads => {
                drop(intake);
                confirmation.answer(leads.map(drop));
            }
        }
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
        self.shared.leading_term()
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
        Some(crate::state::mailbox::LETTER_BYTES_MAX)
    }

    fn restore_bytes_max(&self) -> Option<usize> {
        Some(STATE_BYTES_MAX)
    }

    fn stats(&self) -> ClusterStats {
        if !self.process.is_current() {
            return ClusterStats::default();
        }
        let mut stats = lock(&self.shared.roster).stats();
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
        let (shared, sent) = (&self.shared, Instant::now());
        let heard = shared
            .bulk()
            .query(shared.heartbeat())
            .and_then(|rows| shared.hear(sent, &rows));
        heard.map_err(|trouble| request_error(AbortReason::DatabaseUnavailable(trouble.what)))?;
        if !lock(&shared.roster).has_successor() {
            return Ok(false);
        }
        let mut intake = lock(&shared.intake);
        intake.term().map_err(request_error)?;
        intake.close_for(Errand::HandOver);
        drop(intake);
        shared.work.notify_one();
        let after = shared.target.options.lease;
        let waited =
            shared
                .leader_changed
                .wait_timeout_while(lock(&shared.roster), after, |roster| {
                    roster.other_leader().is_none() && !shared.is_stopping()
                });
        let (roster, _) = waited.unwrap_or_else(PoisonError::into_inner);
        let what = "no other instance has taken over".to_owned();
        roster
            .other_leader()
            .map(|_| true)
            .ok_or(RequestError::TimedOut { after, what })
    }

    fn problems(&self) -> Vec<String> {
        let roster = lock(&self.shared.roster);
        let outage = roster
            .outage()
            .map(|what| AbortReason::DatabaseUnavailable(what).to_string());
        outage.into_iter().chain(roster.abstention()).collect()
    }
}
