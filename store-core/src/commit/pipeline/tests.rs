//! Decisions of the pipeline, without a log, threads or locks.

use proposer::{DecodeError, Incarnation, Term};

use super::*;
use crate::plumbing::Indexes;
use crate::schema::logged::Content;
use crate::{Encoding, Meta, Object, Schema};

#[derive(Clone, Debug)]
struct Job(u8);

impl Object for Job {
    type Key = u8;
    const TABLE: &'static str = "job";

    fn key(&self) -> &u8 {
        &self.0
    }
    fn meta(&self) -> Meta {
        Meta::default()
    }
    fn set_meta(&mut self, _: Meta) {}
    fn indexes(_: &mut Indexes<Self>) {}
}

impl Encoding for Job {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(self.0);
    }
    fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        Ok(Self(bytes[0]))
    }
}

#[derive(Debug)]
struct Jobs;

crate::schema! { enum AnyJob for Jobs { Job } }

impl Schema for Jobs {
    type Any = AnyJob;
}

/// The pipeline of the leader of term 1.
fn leader() -> Pipeline {
    let root = Arc::new(Root {
        position: LogPosition::default(),
        tables: Tables::new(Jobs::def().kinds()),
    });
    let mut pipeline = Pipeline::new(root, &StoreOptions::default());
    pipeline.lead(Term::new(1), &mut Effects::new());
    pipeline
}

/// Sequences a transaction that creates a job.
fn submit(pipeline: &mut Pipeline, job: u8) -> (Proposal<Content>, Arc<Ticket>) {
    let (base, author) = (pipeline.begin().root, Arc::default());
    let id = pipeline.next_id(&base).unwrap();
    let created = Event::Created(AnyJob::Job(Arc::new(Job(job))).into());
    let changes = Changes::new([created], 1);
    let position = pipeline.sequence(
        id,
        None,
        base.tables.clone(),
        changes.clone(),
        None,
        &author,
    );
    let payload = Content {
        changes,
        added: None,
        residues: std::collections::BTreeMap::new(),
        builds: None,
        retired: Box::default(),
    };
    let epoch = position.epoch;
    let proposal = Proposal { id, epoch, payload };
    (proposal, author)
}

/// Applies a committed proposal, and returns the effects.
fn apply(pipeline: &mut Pipeline, proposal: &Proposal<Content>) -> Effects {
    let mut effects = Effects::new();
    if let Decision::ApplyTo(base) = pipeline.apply(proposal.id, 0, &mut effects) {
        assert!(effects.publish.is_none(), "nothing has been decided yet");
        let mut run = AppliedRun::on(base);
        run.add(proposal.clone(), false).unwrap();
        assert!(pipeline.commit_run(run, &mut effects).is_none());
    }
    pipeline.check();
    effects
}

fn published(effects: &Effects) -> Option<u64> {
    Some(effects.publish.as_ref()?.position.version.get())
}

/// Returns the verdicts of the completed tickets. Each ticket is named by its place in `tickets`.
fn completed<const N: usize>(
    effects: Effects,
    tickets: [&Arc<Ticket>; N],
) -> Vec<(Option<usize>, Verdict)> {
    let place = |ticket| tickets.iter().position(|other| Arc::ptr_eq(other, &ticket));
    let completed = effects.complete.into_iter();
    completed
        .map(|(ticket, verdict)| (place(ticket), verdict))
        .collect()
}

#[test]
fn committing_a_transaction_publishes_it_and_completes_its_ticket() {
    let mut pipeline = leader();
    let (first, ticket) = submit(&mut pipeline, 1);
    let (_second, _) = submit(&mut pipeline, 2);
    let effects = apply(&mut pipeline, &first);
    assert_eq!(published(&effects), Some(1));
    assert_eq!(
        completed(effects, [&ticket]),
        [(Some(0), Verdict::Committed)]
    );
    assert_eq!(pipeline.depth(), 1, "the second one is still in flight");
}

/// Like [`submit`], for a transaction that the log joins to its predecessor.
fn join(pipeline: &mut Pipeline, job: u8) -> (Proposal<Content>, Arc<Ticket>) {
    let submitted = submit(pipeline, job);
    pipeline.join_previous(submitted.0.id);
    pipeline.check();
    submitted
}

#[test]
fn a_run_keeps_one_state_and_commits_each_of_its_transactions() {
    let mut pipeline = leader();
    let (first, first_ticket) = submit(&mut pipeline, 1);
    let between = Arc::downgrade(pipeline.tip());
    let (second, second_ticket) = join(&mut pipeline, 2);
    assert_eq!(between.strong_count(), 0);
    submit(&mut pipeline, 3);

    let mut effects = Effects::new();
    assert!(matches!(
        pipeline.apply(first.id, 0, &mut effects),
        Decision::Joined
    ));
    assert!(effects.publish.is_none() && effects.complete.is_empty());
    assert!(matches!(
        pipeline.apply(second.id, 1, &mut effects),
        Decision::Accepted
    ));
    pipeline.check();
    assert_eq!((published(&effects), pipeline.depth()), (Some(2), 1));
    let versions = effects
        .news
        .drain(..)
        .map(|news| (news.version.get(), news.is_installed));
    assert!(versions.eq([(1, false), (2, false)]));
    assert_eq!(pipeline.history.changes(), 2);
    assert_eq!(
        completed(effects, [&first_ticket, &second_ticket]),
        [(Some(0), Verdict::Committed), (Some(1), Verdict::Committed)]
    );
}

#[test]
fn a_run_has_a_limited_number_of_changes() {
    let mut pipeline = leader();
    for _ in 0..=2 * CHANGES_MAX {
        join(&mut pipeline, 1);
    }
    let kept = pipeline.in_flight.iter().filter(|own| own.root.is_some());
    let kept: Vec<_> = kept.map(|own| own.run_changes).collect();
    assert_eq!(kept, [CHANGES_MAX, CHANGES_MAX, 1]);
}

/// The history gets the epoch of a run's last state for all its transactions.
#[test]
fn a_new_epoch_begins_a_new_run() {
    let mut pipeline = leader();
    let (first, _) = submit(&mut pipeline, 1);
    let base = pipeline.begin().root;
    let id = pipeline.next_id(&base).unwrap();
    let epoch = StoreOptions::default().epoch_after(first.epoch);
    pipeline.sequence(
        id,
        Some(epoch),
        base.tables.clone(),
        first.payload.changes.clone(),
        None,
        &Arc::default(),
    );
    pipeline.join_previous(id);
    assert_eq!(published(&apply(&mut pipeline, &first)), Some(1));
}

#[test]
fn a_transaction_that_was_dropped_meanwhile_joins_no_others() {
    let mut pipeline = leader();
    let [.., (dropped, _)] = [1, 2, 3].map(|job| submit(&mut pipeline, job));
    let (last, _) = submit(&mut pipeline, 4);
    let outcome = Outcome::Aborted {
        from: dropped.id,
        reason: AbortReason::Superseded,
    };
    pipeline.settle(&outcome, &mut Effects::new());
    pipeline.join_previous(last.id);
    assert!(pipeline.in_flight.iter().all(|own| own.root.is_some()));
}

#[test]
fn another_replicas_proposal_drops_the_transactions_in_flight() {
    let (mut pipeline, mut other) = (leader(), leader());
    other.lead(Term::new(2), &mut Effects::new());
    let (foreign, _) = submit(&mut other, 9);
    let (own, ticket) = submit(&mut pipeline, 1);

    let effects = apply(&mut pipeline, &foreign);
    assert_eq!(published(&effects), Some(1));
    assert_eq!(
        completed(effects, [&ticket]),
        [],
        "the outcome of `own` is not known"
    );
    assert_eq!(pipeline.depth(), 0);

    // The log has it, too, but after the other one. All replicas skip it.
    let effects = apply(&mut pipeline, &own);
    assert_eq!(published(&effects), None);
    let superseded = Verdict::Aborted(AbortReason::Superseded);
    assert_eq!(completed(effects, [&ticket]), [(Some(0), superseded)]);
}

#[test]
fn refusing_a_transaction_aborts_those_that_were_built_on_it() {
    let mut pipeline = leader();
    let (_, first) = submit(&mut pipeline, 1);
    let (refused, second) = submit(&mut pipeline, 2);
    let (_, third) = submit(&mut pipeline, 3);
    let reason = AbortReason::Failed("the disk is full".to_owned());
    let outcome = Outcome::Aborted {
        from: refused.id,
        reason: reason.clone(),
    };
    let mut effects = Effects::new();
    pipeline.settle(&outcome, &mut effects);
    pipeline.check();
    let superseded = Verdict::Aborted(AbortReason::Superseded);
    assert_eq!(
        completed(effects, [&first, &second, &third]),
        [(Some(1), Verdict::Aborted(reason)), (Some(2), superseded)]
    );
    assert_eq!(pipeline.depth(), 1, "the first one is not affected");

    // The next transaction belongs to a new attempt, so no replica takes it for the refused one.
    let (next, _) = submit(&mut pipeline, 4);
    assert_eq!(next.id.version, refused.id.version);
    assert_eq!(next.id.incarnation, Incarnation::new(1));
}
