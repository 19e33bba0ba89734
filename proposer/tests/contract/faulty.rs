//! `Faulty` injects the planned faults, and still keeps the contract towards its replica.

use std::assert_matches;
use std::sync::Arc;
use std::thread;

use crate::hooked::{Hooked, Stop, at_the_second, stopped_in_a_call};
use proposer::testing::{Blob, End, Recorder, conformance};
use proposer::{
    AbortReason, Caller, DropOutcome, Fault, Faulty, Loopback, Peer, Plan, Proposer, Replica,
    Version,
};

fn start(plan: Plan) -> (Faulty<Loopback>, Arc<Recorder>) {
    let faulty = Faulty::new(Loopback::new(), plan);
    let recorder = Arc::new(Recorder::new());
    faulty
        .start(Arc::clone(&recorder) as Arc<dyn Replica>)
        .unwrap();
    (faulty, recorder)
}

fn submit(
    faulty: &Faulty<Loopback>,
    recorder: &Recorder,
    seeds: std::ops::Range<u64>,
) -> Vec<proposer::ProposalId> {
    seeds
        .map(|seed| recorder.submit(faulty, Blob::new(seed, 10)).unwrap())
        .collect()
}

fn blobs(seeds: impl IntoIterator<Item = u64>) -> Vec<Blob> {
    seeds.into_iter().map(|seed| Blob::new(seed, 10)).collect()
}

#[test]
fn it_conforms_with_any_plan() {
    conformance(|| Faulty::new(Loopback::new(), Plan::none()));
    for seed in 0..50 {
        println!("seed {seed}");
        conformance(|| Faulty::new(Loopback::new(), Plan::random(seed)));
    }
}

#[test]
fn rejects_proposals_as_planned() {
    let max = 5;
    let reason = AbortReason::TooLarge { size: 10, max };
    let plan = Plan::script([Fault::None, Fault::Refuse(reason.clone())]);
    let (faulty, recorder) = start(plan);
    submit(&faulty, &recorder, 0..1);
    assert_eq!(recorder.submit(&faulty, Blob::new(1, 10)), Err(reason));
    submit(&faulty, &recorder, 2..3);
    assert_eq!(recorder.payloads(), blobs([0, 2]));
    recorder.assert_kept();
}

#[test]
fn delays_proposals_until_released() {
    let (faulty, recorder) = start(Plan::script([Fault::None, Fault::Hold]));
    submit(&faulty, &recorder, 0..5);
    assert_eq!((recorder.payloads(), faulty.held()), (blobs([0]), 4));
    assert!(faulty.step());
    assert_eq!((recorder.payloads(), faulty.held()), (blobs(0..2), 3));
    faulty.release();
    assert_eq!((recorder.payloads(), faulty.held()), (blobs(0..5), 0));
    assert!(!faulty.step());
    recorder.assert_kept();
}

#[test]
fn drops_a_suffix() {
    let plan = [Fault::Hold, Fault::None, Fault::None, Fault::Abort];
    let (faulty, recorder) = start(Plan::script(plan));
    let ids = submit(&faulty, &recorder, 0..4);
    for id in ids {
        assert_eq!(recorder.wait(id), End::Aborted(AbortReason::Superseded));
    }
    submit(&faulty, &recorder, 4..6);
    assert_eq!(recorder.payloads(), blobs(4..6));
    recorder.assert_kept();
}

#[test]
fn rejects_a_proposal_built_on_a_dropped_one() {
    let (faulty, recorder) = start(Plan::script([Fault::Hold]));
    let id = submit(&faulty, &recorder, 0..1)[0];
    faulty.drop_held(DropOutcome::Aborted);
    // Submitted as if the replica did not yet know that the first one was dropped.
    let mut late = proposer::Proposal {
        id,
        epoch: recorder.log_position().epoch,
        payload: Blob::new(1, 10).into(),
    };
    late.id.version = Version::new(2);
    let refused = faulty.propose(late, Caller::Other).unwrap_err();
    assert_eq!(refused.reason, AbortReason::Superseded);
    recorder.assert_kept();
}

#[test]
fn loses_and_regains_the_leadership() {
    let (faulty, recorder) = start(Plan::script([Fault::None, Fault::Hold]));
    submit(&faulty, &recorder, 0..3);
    let before = recorder.leading();
    let leader = Some(Peer::new("another"));
    faulty.lose(DropOutcome::Aborted, leader.clone());
    assert_eq!((recorder.leading(), recorder.in_flight()), (None, 0));
    let id = proposer::ProposalId {
        term: before.unwrap(),
        incarnation: proposer::Incarnation::new(9),
        version: Version::new(2),
    };
    let proposal = proposer::Proposal {
        id,
        epoch: recorder.log_position().epoch,
        payload: Blob::new(3, 10).into(),
    };
    let refused = faulty.propose(proposal.clone(), Caller::Other).unwrap_err();
    assert_eq!(refused.reason, AbortReason::NotLeader { leader });
    faulty.regain();
    assert!(recorder.leading() > before);
    let refused = faulty.propose(proposal, Caller::Other).unwrap_err();
    assert_eq!(refused.reason, AbortReason::NotLeader { leader: None });
    submit(&faulty, &recorder, 4..6);
    assert_eq!(recorder.payloads(), blobs([0, 4, 5]));
    recorder.assert_kept();
}

#[test]
fn a_proposal_with_an_unknown_outcome_may_still_be_applied() {
    let (faulty, recorder) = start(Plan::script([Fault::None, Fault::Hold]));
    let ids = submit(&faulty, &recorder, 0..4);
    faulty.lose(DropOutcome::Unknown, None);
    assert_matches!(recorder.wait(ids[1]), End::Unknown(_));
    assert!(faulty.deliver());
    assert!(faulty.deliver());
    assert_eq!(recorder.wait(ids[2]), End::AppliedLate);
    faulty.regain();
    assert!(
        !faulty.deliver(),
        "a new leader has already settled all older proposals"
    );
    submit(&faulty, &recorder, 5..7);
    assert_eq!(recorder.payloads(), blobs([0, 1, 2, 5, 6]));
    assert_matches!(recorder.wait(ids[3]), End::Unknown(_));
    recorder.assert_kept();
}

#[test]
fn a_late_proposal_wins_if_its_replacement_is_not_committed_yet() {
    let plan = [Fault::None, Fault::Unknown, Fault::Hold];
    let (faulty, recorder) = start(Plan::script(plan));
    let ids = submit(&faulty, &recorder, 0..4);
    assert!(faulty.deliver());
    assert_eq!(recorder.wait(ids[1]), End::AppliedLate);
    // The replacement was built on an outdated version.
    faulty.release();
    assert_eq!(recorder.wait(ids[2]), End::Aborted(AbortReason::Superseded));
    assert_eq!(recorder.wait(ids[3]), End::Aborted(AbortReason::Superseded));
    submit(&faulty, &recorder, 4..5);
    assert_eq!(recorder.payloads(), blobs([0, 1, 4]));
    recorder.assert_kept();
}

#[test]
fn a_late_proposal_is_skipped_after_its_replacement() {
    let plan = [Fault::None, Fault::Hold, Fault::Unknown];
    let (faulty, recorder) = start(Plan::script(plan));
    submit(&faulty, &recorder, 0..3);
    submit(&faulty, &recorder, 3..4);
    while faulty.deliver() {}
    submit(&faulty, &recorder, 4..5);
    assert_eq!(recorder.payloads(), blobs([0, 3, 4]));
    recorder.assert_kept();
}

#[test]
fn commands_and_proposals_may_come_from_several_threads() {
    let (faulty, recorder) = start(Plan::random(7));
    thread::scope(|scope| {
        for seed in 0..3 {
            let (faulty, recorder) = (&faulty, &recorder);
            scope.spawn(move || {
                for seed in seed * 1_000..seed * 1_000 + 500 {
                    let _ = recorder.submit(faulty, Blob::new(seed, 10));
                }
            });
        }
        for round in 0..200 {
            match round % 5 {
                0 => faulty.release(),
                1 => faulty.drop_held(DropOutcome::Unknown),
                2 => drop(faulty.deliver()),
                3 => faulty.lose(DropOutcome::Unknown, None),
                _ => faulty.regain(),
            }
        }
        faulty.regain();
    });
    faulty.stop();
    assert_eq!(recorder.in_flight(), 0);
    recorder.assert_kept();
}

/// Stopping the proposer from inside a call of the replica, on the submitting thread, caused a deadlock.
#[test]
fn a_replica_may_stop_it_while_it_applies() {
    let faulty = || Faulty::new(Loopback::new(), Plan::none());
    stopped_in_a_call(faulty(), at_the_second, |faulty, recorder| {
        submit(faulty, recorder, 0..2);
        assert_eq!(recorder.payloads(), blobs(0..2));
    });
    let held = Faulty::new(Loopback::new(), Plan::script([Fault::None, Fault::Hold]));
    stopped_in_a_call(held, at_the_second, |faulty, recorder| {
        submit(faulty, recorder, 0..4);
        assert!(faulty.step());
        assert_eq!(recorder.payloads(), blobs(0..4), "accepted proposals end");
    });
    let on_lead = |replica: &mut Hooked, stop: Stop| replica.on_lead = Box::new(move || stop());
    stopped_in_a_call(faulty(), on_lead, |_, _| ());
}
