//! The conformance suite: one check for each obligation of a proposer.

use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use crate::testing::callbacks::{it_answers_inside_apply, it_stops_inside_apply};
use crate::testing::recorder::PATIENCE;
use crate::testing::{Blob, End, Recorder};
use crate::{
    AbortReason, Caller, Confirmation, Epoch, HistoryError, Incarnation, LogPosition, Loopback,
    Proposal, ProposalId, Proposer, Replica, StartError, Term, Turn, Version,
};

/// Number of proposals per check: enough for several groups, files and checkpoints in a log with small limits.
const COUNT: u64 = 200;

/// The largest payload that a check submits, in bytes: more than the logs on disk take by default.
const PAYLOAD_BYTES_MAX: usize = 2 << 20;
/// The epoch of a restore. Real epochs need all 63 bits, too.
const RESTORED: Epoch = Epoch::new((1 << 63) - 3);

/// The duty that [`durability`] checks.
const DURABILITY: &str = "After a restart, restore what was applied, and lead a greater term";

/// A duty, and its check.
type Check<P> = (&'static str, fn(P));

#[rustfmt::skip]
fn checks<P: Proposer>() -> [Check<P>; 17] {
    [
        ("Reject proposals before the start", nothing_before_the_start),
        ("Start only once", a_second_start_is_rejected),
        ("Tell the replica that it leads", it_leads_from_the_start),
        ("End each proposal once, in order", every_proposal_ends_once),
        ("Never overlap calls of the replica", calls_do_not_overlap),
        ("Commit only proposals that continue the sequence", unrelated_proposals_are_not_applied),
        ("Let versions leap", versions_may_leap),
        ("Take every payload within your limit", it_takes_a_payload_of_its_limit),
        ("Return the applied transactions as the history", the_history_is_what_was_applied),
        ("Reject a range that is out of order", a_range_out_of_order),
        ("Keep the epoch of each transaction", the_log_carries_the_epoch),
        ("Answer questions inside a call of the replica", it_answers_inside_apply),
        ("If you have a cluster, confirm the leadership", its_quorum_confirms_the_leader),
        ("If you give a turn, do not depend on it", no_proposal_depends_on_its_turn),
        ("End everything in `stop`", stop_ends_everything),
        ("Allow `stop` inside a call of the replica", it_stops_inside_apply),
        ("After a failure, end the replica", a_failure_ends_the_replica),
    ]
}

/// Returns the duties that [`conformance`] checks, in order, and then that of [`durability`]. The guide "Writing a proposer"
/// explains each.
#[must_use]
pub fn duties() -> Vec<&'static str> {
    let checked = checks::<Loopback>().map(|(duty, _)| duty);
    [&checked[..], &[DURABILITY]].concat()
}

/// Checks a proposer against its contract. `make` returns a proposer with an empty log that leads as soon as it is started. It
/// may drop or reject proposals, so that a proposer that injects faults also passes.
///
/// # Panics
/// If the proposer violates its contract. The last line that the suite has printed names the [duty](duties).
pub fn conformance<P: Proposer>(make: impl Fn() -> P) {
    for (duty, check) in checks::<P>() {
        eprintln!("conformance: {duty}");
        check(make());
    }
}

/// Checks that a durable log still contains all applied proposals after it is reopened.
///
/// `make` opens the same log each time; it is empty at first. The previous proposer was dropped before.
///
/// # Panics
/// If the proposer violates its contract. The message names the obligation.
pub fn durability<P: Proposer>(make: impl Fn() -> P) {
    eprintln!("durability: {DURABILITY}");
    let mut before: Option<Arc<Recorder>> = None;
    for round in 0..11 {
        let (proposer, recorder) = start(make());
        if let Some(before) = &before {
            check_restart(before, &recorder);
        }
        match round {
            0..4 => {
                check_history(&proposer, &recorder);
                submit(&proposer, &recorder, round * COUNT);
                check_history(&proposer, &recorder);
            }
            4..6 => submit_with_leap(&proposer, &recorder),
            // A checkpoint is unlikely to replace a single record, so the next start reads its large numbers.
            6..9 => {
                recorder.begin_incarnation(Incarnation::new(1 << 40));
                let _ = recorder.submit(&proposer, Blob::new(round, 40));
            }
            // A term without transactions.
            _ => {}
        }
        if round % 2 == 0 {
            proposer.stop();
        }
        drop(proposer);
        assert_eq!(recorder.in_flight(), 0, "all accepted proposals have ended");
        recorder.assert_kept();
        before = Some(recorder);
    }
}

fn check_restart(before: &Recorder, after: &Recorder) {
    let (applied, restored) = (before.payloads(), after.payloads());
    let equal = applied.iter().zip(&restored).take_while(|(a, b)| a == b);
    assert!(
        applied == restored,
        "the previous state: it had {} transactions, the new one has {}, and the first {} are equal",
        applied.len(),
        restored.len(),
        equal.count()
    );
    assert_eq!(
        after.log_position(),
        before.log_position(),
        "the previous position: store all bits of its four numbers"
    );
    assert!(
        after.leading() > before.leading(),
        "a greater term: store each term before you lead it"
    );
}

fn start<P: Proposer>(proposer: P) -> (P, Arc<Recorder>) {
    let recorder = Arc::new(Recorder::new());
    proposer
        .start(Arc::clone(&recorder) as Arc<dyn Replica>)
        .expect("a start because the log is intact");
    (proposer, recorder)
}

fn submit(proposer: &impl Proposer, recorder: &Recorder, seed: u64) -> Vec<ProposalId> {
    (seed..seed + COUNT)
        .filter_map(|seed| recorder.submit(proposer, Blob::new(seed, 40)).ok())
        .collect()
}

/// Submits proposals of which one leaps, as a restore of another history does. It is empty, like a restore that changes no object.
fn submit_with_leap(proposer: &impl Proposer, recorder: &Recorder) {
    // Each proposal may be the leap, because a proposer that injects faults may drop the first one.
    for seed in 0..COUNT {
        let place = |tip: LogPosition| match tip.version.leap_above(Version::ZERO) {
            Some(leap) if !tip.version.has_leapt() => (leap, RESTORED),
            _ => (tip.version.next(), tip.epoch),
        };
        let payload = Blob::new(seed, if seed == 0 { 0 } else { 40 });
        let _ = recorder.submit_after(proposer, payload, Caller::Other, place);
    }
}

fn nothing_before_the_start<P: Proposer>(proposer: P) {
    let id = ProposalId {
        term: Term::new(1),
        incarnation: Incarnation::ZERO,
        version: Version::new(1),
    };
    let proposal = Proposal {
        id,
        epoch: Epoch::new(1),
        payload: Blob::new(1, 10).into(),
    };
    let refused = proposer
        .propose(proposal.clone(), Caller::Other)
        .expect_err("rejected: nothing is accepted before the start");
    assert_eq!(refused.proposal, proposal, "rejected: returned unchanged");
    let (proposer, recorder) = start(proposer);
    assert!(recorder.payloads().is_empty(), "rejected: not in the log");
    proposer.stop();
    recorder.assert_kept();
}

fn a_second_start_is_rejected<P: Proposer>(proposer: P) {
    let (proposer, recorder) = start(proposer);
    let other = Arc::new(Recorder::new());
    let error = proposer.start(Arc::clone(&other) as Arc<dyn Replica>);
    assert!(matches!(error, Err(StartError::Started)), "{error:?}");
    assert_eq!(other.leading(), None);
    submit(&proposer, &recorder, 0);
    proposer.stop();
    assert!(other.payloads().is_empty(), "a proposer serves one replica");
    recorder.assert_kept();
}

fn it_leads_from_the_start<P: Proposer>(proposer: P) {
    let (proposer, recorder) = start(proposer);
    assert!(
        recorder.leading() > Some(Term::ZERO),
        "lead: before start returns"
    );
    proposer.stop();
    recorder.assert_kept();
}

fn every_proposal_ends_once<P: Proposer>(proposer: P) {
    let (proposer, recorder) = start(proposer);
    let taken = submit(&proposer, &recorder, 0);
    proposer.stop();
    recorder.assert_kept();
    assert_eq!(
        recorder.in_flight(),
        0,
        "ends once: all accepted proposals have ended"
    );
    let ends = recorder.ends();
    let ended: Vec<_> = ends
        .iter()
        .filter(|(_, end)| !matches!(end, End::Rejected(_) | End::AppliedLate))
        .map(|(id, _)| *id)
        .collect();
    assert_eq!(ended, taken, "ends once, in the order of submission");
    let applied = ends
        .iter()
        .filter(|(_, end)| matches!(end, End::Applied | End::AppliedLate))
        .count();
    let kept = recorder.payloads().len();
    assert_eq!(applied, kept, "exactly the applied proposals are kept");
}

fn calls_do_not_overlap<P: Proposer>(proposer: P) {
    let (proposer, recorder) = start(proposer);
    thread::scope(|scope| {
        for seed in 0..4 {
            let (proposer, recorder) = (&proposer, &recorder);
            scope.spawn(move || submit(proposer, recorder, seed * COUNT));
        }
    });
    proposer.stop();
    assert_eq!(
        recorder.in_flight(),
        0,
        "ends once: all accepted proposals have ended"
    );
    recorder.assert_kept();
}

fn unrelated_proposals_are_not_applied<P: Proposer>(proposer: P) {
    let (proposer, recorder) = start(proposer);
    let term = recorder.leading().expect("a term because it leads");
    let version = Version::new(COUNT * 2);
    let stranger = |term, version| Proposal {
        id: ProposalId {
            term,
            incarnation: Incarnation::ZERO,
            version,
        },
        epoch: Epoch::new(1),
        payload: Blob::from(&b"a stranger"[..]).into(),
    };
    // It continues the sequence, so only its term speaks against it.
    let next = recorder.log_position().version.next();
    drop(proposer.propose(stranger(term.next(), next), Caller::Other));
    submit(&proposer, &recorder, 0);
    // The proposer may accept or reject these. No replica may apply them, and later proposals must still work.
    for proposal in [
        stranger(term, version),
        stranger(term, Version::new(1)),
        stranger(term.next(), version),
        stranger(Term::ZERO, Version::new(1)),
    ] {
        let handed_over = proposal.clone();
        if let Err(refused) = proposer.propose(proposal, Caller::Other) {
            assert_eq!(
                refused.proposal, handed_over,
                "rejected: returned unchanged"
            );
        }
    }
    submit(&proposer, &recorder, COUNT);
    proposer.stop();
    let payloads = recorder.payloads();
    assert!(
        payloads
            .iter()
            .all(|payload| payload.as_ref() != b"a stranger"),
        "a stranger was applied: reject a proposal that does not continue the sequence, or has a term that you do not lead"
    );
    recorder.assert_kept();
}

fn versions_may_leap<P: Proposer>(proposer: P) {
    let (proposer, recorder) = start(proposer);
    submit(&proposer, &recorder, 0);
    submit_with_leap(&proposer, &recorder);
    proposer.stop();
    recorder.assert_kept();
    let LogPosition { version, epoch, .. } = recorder.log_position();
    assert!(
        version.has_leapt() && epoch == RESTORED,
        "leap: it was not applied; compare versions with `Version::follows`"
    );
    // A store asks from the beginning when a watch needs old objects.
    let newest = version.previous().unwrap_or_default();
    for after in [Version::ZERO, newest] {
        match proposer.history(after, version, usize::MAX) {
            Err(HistoryError::Compacted { .. }) => {}
            found => {
                let changes = found.expect("leap: the history is there, or compacted");
                let last = changes.last().map(|last| (last.version, last.epoch));
                assert_eq!(last, Some((version, epoch)), "leap: the history has it");
            }
        }
    }
}

fn it_takes_a_payload_of_its_limit<P: Proposer>(proposer: P) {
    let (proposer, recorder) = start(proposer);
    let limit = proposer.limits().payload_bytes_max;
    let size = limit.map_or(PAYLOAD_BYTES_MAX, |limit| limit.min(PAYLOAD_BYTES_MAX));
    let _ = recorder.submit(&proposer, vec![7; size].as_slice().into());
    proposer.stop();
    recorder.assert_kept();
    match recorder.ends().pop() {
        Some((_, End::Rejected(reason) | End::Aborted(reason))) => match reason {
            AbortReason::TooLarge { max, .. } => assert!(
                limit.is_none() && max < size,
                "limit: {size} bytes were refused, although {limit:?} or {max} are allowed"
            ),
            reason => assert!(
                !matches!(reason, AbortReason::Failed(_)),
                "limit: a large payload is refused as `TooLarge`, not with {reason:?}"
            ),
        },
        _ => assert_eq!(
            recorder
                .ended()
                .filter(|reason| *reason != AbortReason::Stopped),
            None,
            "limit: a large payload does not end the log"
        ),
    }
}

fn its_quorum_confirms_the_leader<P: Proposer>(proposer: P) {
    let (proposer, recorder) = start(proposer);
    if let Some(quorum) = proposer.cluster() {
        let term = recorder.leading().expect("a term because it leads");
        let (sender, answer) = mpsc::channel();
        quorum.confirm(
            term,
            Confirmation::new(move |answer| drop(sender.send(answer))),
        );
        let answer = answer.recv_timeout(PATIENCE);
        assert_eq!(
            answer,
            Ok(Ok(())),
            "quorum: confirms the term that it leads"
        );
    }
    proposer.stop();
    recorder.assert_kept();
}

fn no_proposal_depends_on_its_turn<P: Proposer>(proposer: P) {
    let (proposer, recorder) = start(proposer);
    let submit_for_turn = |payload| recorder.submit_as(&proposer, Caller::Blocking, None, payload);
    let mut late = Vec::new();
    for seed in 0..COUNT / 4 {
        let Ok((id, Some(turn))) = submit_for_turn(Blob::new(seed, 40)) else {
            // An idle log may give no turn at first, so let it end what it has.
            thread::sleep(Duration::from_millis(1));
            continue;
        };
        match seed % 3 {
            0 => turn.run(),
            1 => drop(turn),
            _ => {
                // The next proposal must not wait for this turn, and must not overtake its proposal.
                late.push(turn);
                if let Ok(next) = recorder.submit(&proposer, Blob::new(seed, 20)) {
                    recorder.wait(next);
                }
            }
        }
        recorder.wait(id);
    }
    let last = submit_for_turn(Blob::new(0, 40));
    late.extend(last.ok().and_then(|(_, turn)| turn));
    proposer.stop();
    assert_eq!(recorder.in_flight(), 0, "turn: `stop` ends its proposal");
    late.into_iter().for_each(Turn::run);
    recorder.assert_kept();
}

fn the_history_is_what_was_applied<P: Proposer>(proposer: P) {
    let (proposer, recorder) = start(proposer);
    for round in 0..4 {
        submit(&proposer, &recorder, round * COUNT);
        check_history(&proposer, &recorder);
    }
    proposer.stop();
    recorder.assert_kept();
}

/// Reads the history as far back as it reaches, in several ranges. Retries if the log is compacted meanwhile.
fn check_history(proposer: &impl Proposer, recorder: &Recorder) {
    let mut oldest = Version::ZERO;
    loop {
        let (current, payloads) = (recorder.log_position().version, recorder.payloads());
        let Err(reached) = check_history_after(oldest, current, proposer, &payloads) else {
            return;
        };
        let current = recorder.log_position().version;
        assert!(
            oldest < reached && reached <= current,
            "history: how far it reaches: {oldest} < {reached} <= {current}"
        );
        oldest = reached;
    }
}

/// Reads the history from `oldest` to `current`. Fails with the oldest available version, if that is later.
fn check_history_after(
    oldest: Version,
    current: Version,
    proposer: &impl Proposer,
    payloads: &[Blob],
) -> Result<(), Version> {
    let (first, last) = (oldest.get(), current.get());
    let middle = u64::midpoint(first, last);
    for (after, through) in [(first, last), (first, middle), (middle, last), (last, last)] {
        let found = proposer.history(Version::new(after), Version::new(through), usize::MAX);
        let changes = match found {
            Err(HistoryError::Compacted { asked, oldest, .. }) => {
                assert_eq!(asked.get(), after, "history: the requested version");
                return Err(oldest);
            }
            found => found.expect("a history because it reaches that far"),
        };
        let versions: Vec<_> = changes.iter().map(|change| change.version.get()).collect();
        let expected: Vec<_> = (after + 1..=through).collect();
        assert_eq!(versions, expected, "history: ascending, without gaps");
        for change in changes {
            let index = usize::try_from(change.version.get() - 1)
                .expect("an index because all payloads are in memory");
            assert_eq!(
                Blob::of(&*change.payload),
                payloads[index],
                "history: what was applied"
            );
        }
    }
    let mut reached = oldest;
    while reached < current {
        let first = match proposer.history(reached, current, 1) {
            Err(HistoryError::Compacted { oldest, .. }) => return Err(oldest),
            first => first.expect("a history because it reaches that far"),
        };
        let versions = first.iter().map(|change| change.version);
        let expected = std::iter::successors(Some(reached.next()), |last| Some(last.next()));
        assert!(
            !first.is_empty() && versions.eq(expected.take(first.len())),
            "history in parts: not empty, without gaps"
        );
        reached = first[first.len() - 1].version;
    }
    Ok(())
}

fn a_range_out_of_order<P: Proposer>(proposer: P) {
    let (proposer, recorder) = start(proposer);
    submit(&proposer, &recorder, 0);
    let beyond = Version::new(COUNT * 10);
    for (after, through) in [(Version::new(1), Version::ZERO), (Version::ZERO, beyond)] {
        let error = proposer.history(after, through, usize::MAX);
        assert!(
            matches!(error, Err(HistoryError::OutOfOrder { .. })),
            "{error:?}"
        );
    }
    proposer.stop();
    recorder.assert_kept();
}

fn the_log_carries_the_epoch<P: Proposer>(proposer: P) {
    let (proposer, recorder) = start(proposer);
    submit(&proposer, &recorder, 0);
    // Retry, because a proposer that injects faults may drop the proposal.
    for _ in 0..COUNT {
        if recorder.log_position().epoch == Epoch::new(9) {
            break;
        }
        let epoch = Some(Epoch::new(9));
        let _ = recorder.submit_in(&proposer, epoch, Blob::new(9, 40));
    }
    submit(&proposer, &recorder, COUNT);
    proposer.stop();
    let position = recorder.log_position();
    assert_eq!(position.epoch, Epoch::new(9));
    let after = position
        .version
        .previous()
        .expect("a version because some were committed");
    let newest = proposer.history(after, position.version, usize::MAX);
    assert_eq!(newest.expect("the newest change")[0].epoch, Epoch::new(9));
    recorder.assert_kept();
}

fn stop_ends_everything<P: Proposer>(proposer: P) {
    let (proposer, recorder) = start(proposer);
    submit(&proposer, &recorder, 0);
    proposer.stop();
    assert_eq!(
        recorder.in_flight(),
        0,
        "stop: all accepted proposals have ended"
    );
    let before = recorder.ends();
    if recorder.leading().is_some() {
        let reason = recorder.submit(&proposer, Blob::new(1, 10));
        assert_eq!(
            reason,
            Err(AbortReason::Stopped),
            "stop: accepts no more proposals"
        );
    }
    proposer.stop();
    let settled = |ends: &[(ProposalId, End)]| {
        ends.iter()
            .filter(|(_, end)| !matches!(end, End::Rejected(_)))
            .count()
    };
    assert_eq!(
        settled(&before),
        settled(&recorder.ends()),
        "stop: the second call does nothing"
    );
    let strong = Arc::strong_count(&recorder);
    assert_eq!(strong, 1, "stop: drops the replica");
    recorder.assert_kept();
}

fn a_failure_ends_the_replica<P: Proposer>(proposer: P) {
    let (proposer, recorder) = start(proposer);
    submit(&proposer, &recorder, 0);
    let term = recorder.leading().expect("a term because it leads");
    recorder.diverge();
    // Submit several times, because a proposer that injects faults may drop the first ones.
    for round in 1..20 {
        submit(&proposer, &recorder, round * COUNT);
    }
    let reason = recorder.wait_for_end();
    assert!(matches!(reason, AbortReason::Failed(_)), "end: {reason:?}");
    let version = recorder.log_position().version.next();
    let proposal = Proposal {
        id: ProposalId {
            term,
            incarnation: Incarnation::new(u64::MAX),
            version,
        },
        epoch: Epoch::new(1),
        payload: Blob::new(1, 10).into(),
    };
    let refused = proposer
        .propose(proposal, Caller::Other)
        .map(drop)
        .map_err(|refused| refused.reason);
    assert_eq!(refused, Err(reason), "end: later proposals are rejected");
    proposer.stop();
    recorder.assert_kept();
}
