//! How long newcomers may overtake. Queues run in simulated time here; `tests/loom.rs` has the models with threads.

use super::*;

const USUAL: Patience = Patience::USUAL;
const HANDOVER: Duration = Duration::from_micros(2);

/// Writers that never pause, in simulated time. Each overtakes as long as it may, and then joins the queue again.
struct BusyWriters {
    queue: WaitQueue,
    now: Instant,
}

/// One waiter's turn.
struct Turn {
    waited: Duration,
    overtaking: Duration,
}

impl BusyWriters {
    /// One writer holds the lock, and all others have just arrived.
    fn new(writers: usize) -> Self {
        let queue = FairLock::new(USUAL).queue.into_inner().unwrap();
        let now = queue.open_until;
        let mut all = Self { queue, now };
        for _ in 1..writers {
            all.join();
        }
        all
    }

    fn join(&mut self) {
        let place = self.queue.next_place(self.now);
        self.queue.waiters.insert(place, Waiter::Woken(None));
    }

    fn turn(&mut self, handover: Duration) -> Turn {
        self.join();
        self.queue.stalled_since = Some(self.now);
        self.now += handover;
        let (place, _) = self.queue.waiters.pop_first().unwrap();
        self.queue.begin_turn(&USUAL, self.now);
        let turn = Turn {
            waited: self.now - place.since,
            overtaking: self.queue.open_until - self.now,
        };
        self.now = self.queue.open_until;
        turn
    }

    fn turns(&mut self, count: usize) -> Vec<Turn> {
        (0..count).map(|_| self.turn(HANDOVER)).collect()
    }
}

/// Each waiter added a millisecond to the wait of those behind it.
#[test]
fn the_longest_wait_does_not_grow_with_the_number_of_writers() {
    for writers in [2, 3, 8, 32, 64, 100] {
        let turns = BusyWriters::new(writers).turns(20 * writers);
        let longest = turns.iter().map(|turn| turn.waited).max().unwrap();
        assert!(
            longest <= USUAL.wait_max * 11 / 10,
            "{longest:?} with {writers} writers"
        );
    }
}

#[test]
fn a_single_waiter_is_overtaken_for_the_longest_time() {
    let turns = BusyWriters::new(2).turns(10);
    assert!(
        turns
            .iter()
            .all(|turn| turn.overtaking == USUAL.overtaking_max)
    );
}

#[test]
fn overtaking_shrinks_while_the_oldest_waiter_is_overdue() {
    let mut writers = BusyWriters::new(8);
    // A slow transaction.
    writers.now += USUAL.wait_max;
    let turns = writers.turns(24);
    let (overdue, later) = turns.split_at(6);
    assert!(
        overdue
            .iter()
            .all(|turn| turn.overtaking == USUAL.overtaking_min)
    );
    assert!(
        later
            .iter()
            .any(|turn| turn.overtaking == USUAL.wait_max / 7)
    );
}

/// Without overtaking, each transaction would cost a handover, and the queue would never get shorter.
#[test]
fn handovers_take_at_most_a_fifth_of_the_time_even_in_an_overdue_queue() {
    for handover in [1, 10, 250].map(Duration::from_micros) {
        let mut writers = BusyWriters::new(1_000);
        for _ in 0..2_000 {
            assert!(writers.turn(handover).overtaking >= 4 * handover);
        }
    }
}

/// Only the first waiter ended the overtaking. If it had to share a processor with the busy writer, it could not.
#[test]
fn overtaking_ends_although_the_first_waiter_does_not_run() {
    let lock = FairLock::new(USUAL);
    let open_until = lock.with_queue(|queue, _, now| {
        let place = queue.next_place(now);
        queue.waiters.insert(place, Waiter::Woken(None));
        queue.begin_turn(&USUAL, now);
        queue.open_until
    });
    while Instant::now() < open_until {
        drop(lock.try_take());
    }
    assert!(lock.try_take().is_none());
    let mut newcomer = lock.claim();
    assert!(matches!(
        newcomer.attempt(&Arc::default(), None),
        Err(Obstacle::Busy)
    ));
    assert!(lock.with_queue(|queue, _, _| queue.stalled_since.is_some()));
}

#[test]
fn the_end_of_a_slow_transaction_passes_a_task_that_is_late() {
    let lock = FairLock::new(USUAL);
    let (guard, next) = (lock.claim().wait(), Arc::new(Ticket::default()));
    let open_until = lock.with_queue(|queue, _, now| {
        queue.begin_turn(&USUAL, now);
        let late = Waiter::Woken(Some(queue.open_until));
        for waiter in [late, Waiter::Asleep(Arc::clone(&next), Some(USUAL.grace))] {
            let place = queue.next_place(now);
            queue.waiters.insert(place, waiter);
        }
        queue.open_until
    });
    while Instant::now() < open_until {
        thread::yield_now();
    }
    drop(guard);
    assert_eq!(next.wait_until(Some(open_until)), Some(Verdict::Committed));
}
