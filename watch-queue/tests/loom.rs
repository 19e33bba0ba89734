//! Model checking with loom: runs small programs in every interleaving of their threads. `cargo xtask verify loom` runs
//! them.
//!
//! This file includes the sources of the queue, built on loom's locks and atomics (`src/sync.rs`), so that the crate
//! itself does not depend on loom.
//!
//! Not covered: `dashmap`, which one locked map replaces here (`src/multimap.rs`), so a subscription cannot change a
//! shard while a publication reads one of its keys; the channel of `Subscriber::ready`; deadlines.

#![cfg(loom)]
#![allow(
    dead_code,
    unreachable_pub,
    reason = "the models use only part of the included code"
)]

#[path = "../src/batch.rs"]
mod batch;
#[path = "../src/buffer.rs"]
mod buffer;
#[path = "../src/deferred.rs"]
mod deferred;
#[path = "../src/deferred_wakeups.rs"]
mod deferred_wakeups;
#[path = "../src/error.rs"]
mod error;
#[path = "../src/interval_tree.rs"]
mod interval_tree;
#[path = "../src/key_index.rs"]
mod key_index;
#[path = "../src/latest.rs"]
mod latest;
#[path = "../src/multimap.rs"]
mod multimap;
#[path = "../src/options.rs"]
mod options;
#[path = "../src/position.rs"]
mod position;
#[path = "../src/publication.rs"]
mod publication;
#[path = "../src/publish_lock.rs"]
mod publish_lock;
#[path = "../src/queue.rs"]
mod queue;
#[path = "../src/readers.rs"]
mod readers;
#[path = "../src/registry.rs"]
mod registry;
#[path = "../src/selector.rs"]
mod selector;
#[path = "../src/subscriber.rs"]
mod subscriber;
#[path = "../src/subscription.rs"]
mod subscription;
#[path = "../src/sync.rs"]
mod sync;
#[path = "../src/topics.rs"]
mod topics;

use std::sync::Arc;

use loom::thread;

pub(crate) use batch::Batch;
pub(crate) use error::{PublishError, RecvError, RecvTimeoutError, TryRecvError};
pub(crate) use options::{Lag, Options};
pub(crate) use position::Position;
pub(crate) use queue::Queue;
pub(crate) use selector::{KeyCondition, Selector};
pub(crate) use subscriber::Subscriber;
pub(crate) use topics::{TopicSet, Topics};

/// An event that consists of its topic, which is also its key.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Of(u8);

impl Topics for Of {
    type Topic = u8;

    fn topics(&self, visit: &mut dyn FnMut(u8)) {
        visit(self.0);
    }

    fn keys_in(&self, _: usize, visit: &mut dyn FnMut(&[u8])) {
        visit(&[self.0]);
    }
}

fn queue() -> Arc<Queue<Of>> {
    Arc::new(Queue::new())
}

fn publish(queue: &Queue<Of>, at: u64, topics: &[u8]) {
    let events: Vec<_> = topics.iter().copied().map(Of).collect();
    queue.publish(Position::new(at), events).unwrap();
}

fn publisher(queue: &Arc<Queue<Of>>, at: u64, topics: &'static [u8]) -> thread::JoinHandle<()> {
    let queue = Arc::clone(queue);
    thread::spawn(move || publish(&queue, at, topics))
}

/// Returns the position and the number of events of each buffered batch.
fn received(subscriber: &Subscriber<Of>) -> Vec<(u64, usize)> {
    let batches = subscriber.try_iter();
    batches.map(|batch| (batch.at.get(), batch.len())).collect()
}

/// The subscription enters its topics one by one, while the publication looks them up one by one.
#[test]
fn a_new_subscriber_receives_a_concurrent_publication_whole_or_not_at_all() {
    loom::model(|| {
        let queue = queue();
        // Without another subscriber, the publication would skip the lookup.
        let _other = queue.subscribe([3], Options::new());
        let publisher = {
            let queue = Arc::clone(&queue);
            thread::spawn(move || queue.append([Of(1), Of(2)]).unwrap())
        };
        let subscriber = queue.subscribe([1, 2], Options::new());
        let own = queue.append([Of(1)]).unwrap().get();
        let other = publisher.join().unwrap().get();
        let received = received(&subscriber);
        if own < other {
            assert_eq!(
                received,
                [(own, 1), (other, 2)],
                "a publication that began after `subscribe` returned is received"
            );
        } else {
            assert!(
                received == [(other, 2), (own, 1)] || received == [(own, 1)],
                "{received:?}"
            );
        }
    });
}

/// The same on the fast path, which delivers a single event during the lookup.
#[test]
fn a_new_subscriber_receives_a_concurrent_event_once_or_not_at_all() {
    loom::model(|| {
        let queue = queue();
        let _other = queue.subscribe([3], Options::new());
        let publisher = publisher(&queue, 1, &[1]);
        let subscriber = queue.subscribe([1, 2], Options::new());
        publisher.join().unwrap();
        publish(&queue, 2, &[2]);
        let received = received(&subscriber);
        assert!(
            received == [(1, 1), (2, 1)] || received == [(2, 1)],
            "{received:?}"
        );
    });
}

/// Selectors are in a map of their own, which a publication skips while it is empty.
#[test]
fn a_new_subscriber_of_a_range_and_a_topic_receives_a_publication_whole_or_not_at_all() {
    loom::model(|| {
        let queue = queue();
        let _other = queue.subscribe([3], Options::new());
        let publisher = publisher(&queue, 1, &[1, 2]);
        let range = Selector::new(1).and(KeyCondition::range(0, &[], None));
        let subscriber = queue.subscribe_to([range, Selector::new(2)], Options::new());
        publisher.join().unwrap();
        publish(&queue, 2, &[1]);
        let received = received(&subscriber);
        assert!(
            received == [(1, 2), (2, 1)] || received == [(2, 1)],
            "{received:?}"
        );
    });
}

#[test]
fn leaving_a_range_during_a_publication_does_not_affect_others() {
    loom::model(|| {
        let queue = queue();
        let range = Selector::new(1).and(KeyCondition::range(0, &[], None));
        let [leaves, stays] = [(); 2].map(|()| queue.subscribe_to([range.clone()], Options::new()));
        let publisher = publisher(&queue, 1, &[1]);
        drop(leaves);
        publisher.join().unwrap();
        assert_eq!(received(&stays), [(1, 1)]);
        drop(stays);
        assert!(!queue.is_watched(1), "the topic has no entries left");
    });
}

/// Removing a subscriber moves another one into its slot, while the publication may be reading the slots.
#[test]
fn leaving_during_a_publication_does_not_affect_others() {
    loom::model(|| {
        let queue = queue();
        let leaves = queue.subscribe([1], Options::new());
        let stays = queue.subscribe([1], Options::new());
        let publisher = publisher(&queue, 1, &[1, 3]);
        drop(leaves);
        publisher.join().unwrap();
        publish(&queue, 2, &[1]);
        assert_eq!(received(&stays), [(1, 1), (2, 1)]);
        assert_eq!(queue.subscribers(), 1);
        drop(stays);
        assert!(!queue.is_watched(1), "the topic has no entries left");
    });
}

#[test]
fn concurrent_subscribe_and_drop_leave_nothing_behind() {
    loom::model(|| {
        let queue = queue();
        let other = {
            let queue = Arc::clone(&queue);
            thread::spawn(move || drop(queue.subscribe([1], Options::new())))
        };
        drop(queue.subscribe([1], Options::new()));
        other.join().unwrap();
        assert_eq!(queue.subscribers(), 0);
        assert!(!queue.is_watched(1));
    });
}

/// A delivery skips the wake-up if no reader waits. A lost wake-up would appear as a deadlock, which loom reports.
#[test]
fn a_reader_that_starts_to_wait_does_not_miss_a_delivery() {
    loom::model(|| {
        let queue = queue();
        let subscriber = queue.subscribe([1], Options::new());
        let publisher = publisher(&queue, 1, &[1]);
        assert_eq!(subscriber.recv().unwrap().at.get(), 1);
        publisher.join().unwrap();
    });
}

/// A delivery does not notify a reader that was notified before, but must notify the other one.
#[test]
fn two_deliveries_wake_two_waiting_readers() {
    loom::model(|| {
        let queue = queue();
        let subscriber = Arc::new(queue.subscribe([1], Options::new()));
        let readers = [(); 2].map(|()| {
            let subscriber = Arc::clone(&subscriber);
            thread::spawn(move || subscriber.recv().unwrap().at.get())
        });
        (1..=2).for_each(|at| publish(&queue, at, &[1]));
        assert_eq!(
            readers
                .map(|reader| reader.join().unwrap())
                .iter()
                .sum::<u64>(),
            3
        );
    });
}

#[test]
fn a_close_ends_waiting_and_new_subscribers() {
    loom::model(|| {
        let queue = queue();
        let waits = queue.subscribe([1], Options::new());
        let close = {
            let queue = Arc::clone(&queue);
            thread::spawn(move || queue.close())
        };
        let comes = queue.subscribe([1], Options::new());
        assert_eq!(waits.recv().unwrap_err(), RecvError::Closed);
        assert_eq!(comes.recv().unwrap_err(), RecvError::Closed);
        close.join().unwrap();
    });
}

#[test]
fn a_publisher_that_waits_for_room_does_not_miss_a_receive() {
    loom::model(|| {
        let queue = queue();
        let subscriber = queue.subscribe([1], Options::new().capacity(1).lag(Lag::Block));
        let publisher = {
            let queue = Arc::clone(&queue);
            thread::spawn(move || (1..=2).for_each(|at| publish(&queue, at, &[1])))
        };
        assert_eq!(subscriber.recv().unwrap().at.get(), 1);
        assert_eq!(subscriber.recv().unwrap().at.get(), 2);
        publisher.join().unwrap();
    });
}

#[test]
fn dropping_the_subscriber_releases_a_waiting_publisher() {
    loom::model(|| {
        let queue = queue();
        let subscriber = queue.subscribe([1], Options::new().capacity(1).lag(Lag::Block));
        let publisher = {
            let queue = Arc::clone(&queue);
            thread::spawn(move || (1..=2).for_each(|at| publish(&queue, at, &[1])))
        };
        drop(subscriber);
        publisher.join().unwrap();
        assert_eq!(queue.subscribers(), 0);
    });
}

/// The way a store uses the queue: a commit makes the state readable, then publishes it. A watcher subscribes, reads the
/// state, then skips what the state contains. (Here the state is behind a lock.)
#[test]
fn a_state_and_its_later_changes_have_no_gap_or_overlap() {
    loom::model(|| {
        let queue = queue();
        let state = Arc::new(sync::Mutex::new(0));
        let writer = {
            let (queue, state) = (Arc::clone(&queue), Arc::clone(&state));
            thread::spawn(move || {
                for version in 1..=2 {
                    *sync::lock(&state) = version;
                    publish(&queue, version, &[1]);
                }
            })
        };
        let mut changes = queue.subscribe(TopicSet::Everything, Options::new());
        let seen = *sync::lock(&state);
        changes.skip_through(Position::new(seen));
        writer.join().unwrap();
        let versions: Vec<_> = received(&changes).into_iter().map(|(at, _)| at).collect();
        assert!(versions.into_iter().eq(seen + 1..=2));
    });
}

/// `progress` covers only publications that were received or have no event for this subscriber.
#[test]
fn progress_is_never_ahead_of_deliveries() {
    loom::model(|| {
        let queue = queue();
        let subscriber = queue.subscribe([1], Options::new());
        let publisher = publisher(&queue, 1, &[1]);
        if let Some(progress) = subscriber.progress() {
            assert_eq!(progress, Position::START, "1 is still buffered");
        }
        publisher.join().unwrap();
        assert_eq!(subscriber.progress(), None);
        assert_eq!(received(&subscriber), [(1, 1)]);
        assert_eq!(subscriber.progress(), Some(Position::new(1)));
    });
}

/// Regression: a reader that was quicker than the end of the publication got the position before it. Resuming there repeated the batch.
#[test]
fn progress_is_never_behind_a_received_batch() {
    loom::model(|| {
        let queue = queue();
        let subscriber = queue.subscribe([1], Options::new());
        let publisher = publisher(&queue, 1, &[1]);
        if !received(&subscriber).is_empty() {
            assert_eq!(subscriber.progress(), Some(Position::new(1)));
        }
        publisher.join().unwrap();
    });
}
