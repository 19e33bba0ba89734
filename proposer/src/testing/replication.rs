//! The suite for a log with several replicas. An election may happen at any time, so each check repeats a step that one has spoilt.

use std::fmt;
use std::pin::pin;
use std::sync::{Arc, Mutex, mpsc};
use std::task::{Context, Poll, Waker};
use std::thread;
use std::time::{Duration, Instant};

use crate::sync::lock;
use crate::testing::recorder::PATIENCE;
use crate::testing::{Blob, End, Recorder};
use crate::{
    AbortReason, Cluster, ClusterFuture, Confirmation, ForwardError, Handler, Instances, Proposer,
    Quorum, Replica, Term,
};

const COUNT: usize = 3;
const ROUNDS: u64 = 30;

/// Three replicas of one new log, for [`replication`].
pub trait Replicas {
    /// The log of one replica. It has a [`Cluster`].
    type Log: Proposer;

    /// Returns the log of replica 0, 1 or 2, which is not started. The suite calls this once for each, in order, and starts it at once.
    fn open(&self, replica: usize) -> Self::Log;

    /// Cuts a replica off from the other replicas and from anything that they share, or ends that.
    fn set_cut_off(&self, replica: usize, is_cut_off: bool);
}

type Check<R> = (&'static str, fn(&Trio<R>));

/// Checks the duties of a log with several replicas: following, fencing, linearizable reads and forwarding. `make` returns a new log each
/// time. Give it short timeouts, because several checks wait for them.
///
/// # Panics
/// If the log violates its contract. The last line that the suite has printed names the duty.
pub fn replication<R: Replicas>(make: impl Fn() -> R) {
    #[rustfmt::skip]
    let checks: [Check<R>; 8] = [
        ("Let followers apply what the leader commits", followers_apply_the_same),
        ("Answer a read only with everything that was committed before", reads_are_linearizable),
        ("Answer no read on a replica that is cut off", a_lone_follower_answers_no_read),
        ("Fence a leader that is cut off", a_deposed_leader_commits_nothing),
        ("Forward a request to the leader's handler, at most once", requests_reach_the_leader_once),
        ("Replace a leader whose callback is blocked", a_blocked_leader_has_a_successor),
        ("Raise the term", the_term_can_be_raised),
        ("Elect another leader after a stop", a_stopped_leader_has_a_successor),
    ];
    for (duty, check) in checks {
        eprintln!("replication: {duty}");
        let trio = Trio::start(make());
        check(&trio);
        for (log, recorder) in &trio.all {
            log.stop();
            recorder.assert_kept();
        }
    }
}

struct Trio<R: Replicas> {
    all: [(R::Log, Arc<Recorder>); COUNT],
    replicas: R,
}

fn until<T>(what: impl fmt::Display, mut attempt: impl FnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(result) = attempt() {
            return result;
        }
        assert!(
            began.elapsed() < PATIENCE,
            "timeout while waiting for {what}"
        );
        thread::sleep(Duration::from_millis(2));
    }
}

impl<R: Replicas> Trio<R> {
    fn start(replicas: R) -> Self {
        let all = std::array::from_fn(|at| {
            let (log, recorder) = (replicas.open(at), Arc::new(Recorder::new()));
            let started = log.start(Arc::clone(&recorder) as Arc<dyn Replica>);
            started.expect("a start because the log is new");
            (log, recorder)
        });
        Self { all, replicas }
    }

    fn cluster(&self, at: usize) -> &dyn Cluster {
        self.all[at]
            .0
            .cluster()
            .expect("a replicated log has a cluster")
    }

    fn ask(
        &self,
        at: usize,
        question: impl FnOnce(&dyn Quorum, Confirmation),
    ) -> Result<(), AbortReason> {
        let (sender, answer) = mpsc::channel();
        question(
            self.cluster(at),
            Confirmation::new(move |answer| drop(sender.send(answer))),
        );
        answer
            .recv_timeout(PATIENCE)
            .expect("quorum: each question ends in bounded time")
    }

    fn catch_up(&self, at: usize) -> Result<(), AbortReason> {
        let leads = self.all[at]
            .1
            .leading()
            .ok_or(AbortReason::NotLeader { leader: None });
        self.ask(at, |quorum, confirmation| {
            quorum.catch_up(leads, confirmation);
        })
    }

    /// Commits a payload through any replica but one. Returns that replica and its term.
    fn commit_without(&self, excluded: Option<usize>, seed: u64) -> (usize, Term) {
        until("a commit", || {
            let at = (0..COUNT)
                .find(|at| Some(*at) != excluded && self.cluster(*at).leading_term().is_some())?;
            let (log, recorder) = &self.all[at];
            let id = recorder.submit(log, Blob::new(seed, 40)).ok()?;
            (recorder.wait(id) == End::Applied).then_some((at, id.term))
        })
    }

    fn commit(&self, seed: u64) -> (usize, Term) {
        self.commit_without(None, seed)
    }

    fn has(&self, at: usize, seed: u64) -> bool {
        self.all[at].1.payloads().contains(&Blob::new(seed, 40))
    }

    /// Returns a line about each replica.
    fn describe(&self) -> String {
        let line = |at: usize| {
            let (recorder, instances) = (&self.all[at].1, self.cluster(at).as_instances());
            format!(
                "\nreplica {at}: version {}, {} payloads, leads {:?}, ended {:?}, problems {:?}",
                recorder.log_position().version,
                recorder.payloads().len(),
                recorder.leading(),
                recorder.ended(),
                instances.map_or_default(Instances::problems),
            )
        };
        (0..COUNT).map(line).collect()
    }

    fn await_agreement(&self) {
        let first = &self.all[0].1;
        let agrees = |other: &Recorder| {
            other.log_position().version == first.log_position().version
                && other.payloads() == first.payloads()
        };
        let what = fmt::from_fn(|f| write!(f, "equal states:{}", self.describe()));
        until(what, || {
            self.all.iter().all(|(_, it)| agrees(it)).then_some(())
        });
    }
}

fn followers_apply_the_same<R: Replicas>(trio: &Trio<R>) {
    let terms: Vec<_> = (0..ROUNDS).map(|seed| trio.commit(seed)).collect();
    for pair in terms.windows(2) {
        assert!(
            pair[0] == pair[1] || pair[0].1 < pair[1].1,
            "lead: a term has one leader, and the next is greater"
        );
    }
    trio.await_agreement();
    assert!(
        (0..ROUNDS).all(|seed| trio.has(0, seed)),
        "follow: nothing is missing"
    );
}

fn reads_are_linearizable<R: Replicas>(trio: &Trio<R>) {
    for (seed, at) in (0..ROUNDS).zip((0..COUNT).cycle()) {
        trio.commit(seed);
        until("a read", || trio.catch_up(at).ok());
        assert!(
            trio.has(at, seed),
            "catch_up: the replica lacks an acknowledged write"
        );
    }
}

fn a_lone_follower_answers_no_read<R: Replicas>(trio: &Trio<R>) {
    let lone = (trio.commit(0).0 + 1) % COUNT;
    trio.await_agreement();
    trio.replicas.set_cut_off(lone, true);
    trio.commit_without(Some(lone), 1);
    assert!(
        trio.catch_up(lone).is_err(),
        "catch_up: it has succeeded without the log"
    );
    trio.replicas.set_cut_off(lone, false);
    until("a read", || trio.catch_up(lone).ok());
    assert!(
        trio.has(lone, 1),
        "catch_up: the replica lacks an acknowledged write"
    );
}

fn a_deposed_leader_commits_nothing<R: Replicas>(trio: &Trio<R>) {
    let (old, term) = trio.commit(0);
    trio.await_agreement();
    let (log, recorder) = &trio.all[old];
    trio.replicas.set_cut_off(old, true);
    let early = recorder.submit(log, Blob::new(1, 40));
    let (_, next) = trio.commit_without(Some(old), 2);
    assert!(next > term, "fence: the next term is greater");
    let late = recorder.submit(log, Blob::new(3, 40));
    let confirmed = trio.ask(old, |quorum, confirmation| {
        quorum.confirm(term, confirmation);
    });
    assert!(
        confirmed.is_err(),
        "confirm: a deposed leader was confirmed"
    );
    until("the end of the old term", || {
        trio.cluster(old).leading_term().is_none().then_some(())
    });

    trio.replicas.set_cut_off(old, false);
    for id in [early, late].into_iter().flatten() {
        assert_ne!(
            recorder.wait(id),
            End::Applied,
            "fence: a deposed leader has acknowledged a write"
        );
    }
    trio.commit(4);
    trio.await_agreement();
    assert!(
        trio.has(old, 2) && !trio.has(old, 3),
        "fence: a write of the old term follows the new one"
    );
}

/// Answers with the request, and records it with whether this replica has led then.
struct Echo(Arc<Recorder>, Mutex<Vec<(Vec<u8>, bool)>>);

impl Handler for Echo {
    fn answer(self: Arc<Self>, request: Vec<u8>) -> ClusterFuture<Vec<u8>> {
        lock(&self.1).push((request.clone(), self.0.leading().is_some()));
        Box::pin(async { request })
    }
}

fn forward(cluster: &dyn Cluster, request: Vec<u8>) -> Result<Vec<u8>, ForwardError> {
    let mut answer = pin!(cluster.forward(request));
    until("an answer", || {
        match answer
            .as_mut()
            .poll(&mut Context::from_waker(Waker::noop()))
        {
            Poll::Ready(answer) => Some(answer),
            Poll::Pending => None,
        }
    })
}

fn requests_reach_the_leader_once<R: Replicas>(trio: &Trio<R>) {
    let follower = || (trio.commit(0).0 + 1) % COUNT;
    assert!(
        forward(trio.cluster(follower()), vec![]).is_err(),
        "forward: an answer without a handler"
    );
    let handlers = trio
        .all
        .each_ref()
        .map(|(_, recorder)| Arc::new(Echo(Arc::clone(recorder), Mutex::default())));
    for (at, handler) in handlers.iter().enumerate() {
        let serve = || trio.cluster(at).serve(Arc::<Echo>::downgrade(handler));
        assert!(serve() && !serve(), "serve: it takes one handler");
    }
    let (mut attempts, mut answered) = (Vec::new(), 0);
    until("answers", || {
        let request = Blob::new(attempts.len() as u64, 8 << (attempts.len() % 12))
            .as_ref()
            .to_vec();
        let answer = forward(trio.cluster(follower()), request.clone());
        answered += u64::from(answer.is_ok());
        attempts.push((request, answer));
        (answered == ROUNDS).then_some(())
    });
    let handled: Vec<_> = handlers.iter().flat_map(|it| lock(&it.1).clone()).collect();
    assert!(
        handled.iter().any(|(_, has_led)| *has_led),
        "forward: no leader has got a request"
    );
    for (request, answer) in attempts {
        let count = handled.iter().filter(|(it, _)| *it == request).count();
        match answer {
            Ok(answer) => assert!(
                answer == request && count == 1,
                "forward: one handler answers"
            ),
            Err(ForwardError::Lost) => assert!(count <= 1, "forward: at most once"),
            Err(error) => assert_eq!(count, 0, "forward: a handler has got it, despite `{error}`"),
        }
    }
}

fn a_blocked_leader_has_a_successor<R: Replicas>(trio: &Trio<R>) {
    let (old, term) = trio.commit(0);
    trio.await_agreement();
    let (log, recorder) = &trio.all[old];
    let (enter, entered) = mpsc::channel();
    let (release, released) = mpsc::channel::<()>();
    recorder.inside_next_apply(move |_| {
        _ = enter.send(());
        _ = released.recv();
    });
    thread::scope(|scope| {
        // A log may apply on the thread that proposes.
        scope.spawn(|| recorder.submit(log, Blob::new(1, 40)));
        let (_, next) = trio.commit_without(Some(old), 2);
        assert!(next > term, "lead: the next term is greater");
        entered
            .recv_timeout(PATIENCE)
            .expect("apply: the old leader gets the commits");
        drop(release);
    });
    trio.commit(3);
    trio.await_agreement();
}

fn the_term_can_be_raised<R: Replicas>(trio: &Trio<R>) {
    let passed = Term::new(trio.commit(0).1.get() + (1 << 40));
    until("a raised term", || {
        trio.ask(trio.commit(1).0, |quorum, it| quorum.raise_term(passed, it))
            .ok()
    });
    let (leader, term) = trio.commit(2);
    assert!(
        term > passed,
        "raise_term: term {term} is not above {passed}"
    );
    trio.all[leader].0.stop();
    assert!(
        trio.commit_without(Some(leader), 3).1 > term,
        "raise_term: later terms stay above it"
    );
}

fn a_stopped_leader_has_a_successor<R: Replicas>(trio: &Trio<R>) {
    let (old, term) = trio.commit(0);
    trio.await_agreement();
    trio.all[old].0.stop();
    assert_eq!(
        trio.cluster(old).leading_term(),
        None,
        "stop: it leads no more"
    );
    let (new, next) = trio.commit_without(Some(old), 1);
    assert!(
        next > term && trio.has(new, 0),
        "lead: with a greater term, and all writes"
    );
}
