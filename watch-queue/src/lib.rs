//! [book]: crate
//!
#![doc = include_str!("../README.md")]
//!
//! - [`Queue`]: publish, subscribe, close.
//! - [`Topics`]: the topics of an event. [`TopicSet`]: the topics that a subscriber wants.
//! - [`Selector`] and [`KeyCondition`]: only those events of a topic that have a certain key, or a key in a range.
//! - [`Options`]: capacity, predicate, bookmarks, and [`Lag`], the overflow policy for a full buffer.
//! - [`Subscriber`]: receive with or without blocking, in `select!`, with `recv_async`, or, with the feature `stream`, as an async stream.
//! - `Broadcast`: a queue for any type, without topics, like `tokio::sync::broadcast`.
//! - [`Encoded`]: an event that is encoded once, however many subscribers send it.
//!
//! # Performance
//!
//! The cost of a publication depends on its events, their topics and the subscribers of these topics. Ten thousand subscribers of other
//! topics do not change it. Subscribing and unsubscribing are linear in the number of topics, however many other subscribers share them.
//! `cargo xtask bench watch` compares the queue with that of docker/go-events and with `tokio::sync::broadcast`. [`Queue::misses`] reveals
//! subscribers whose topics are too wide.
//!
//! An idle subscriber has a small, fixed size, whether or not it has received anything. Subscribers share the events: a publication that
//! matches completely is not copied, and subscribers that want the same subset share one copy of it.
//!
//! Waking a thread takes a publisher longer than delivering to it. So while batches arrive in quick succession, a waiting thread spins for
//! up to 10 microseconds before it sleeps.
//!
//! # Keys, prefixes and ranges
//!
//! An event may also have keys, which are byte strings. Each sort of key is a *dimension*, with a number of your choice. A [`Selector`]
//! takes the events of a topic whose keys meet its conditions:
//!
//! ```rust
//! use watch_queue::{KeyCondition, Options, Queue, Selector, Topics};
//!
//! const PATH: usize = 0;
//!
//! #[derive(Clone)]
//! struct Written { disk: u8, path: &'static str }
//!
//! impl Topics for Written {
//!     type Topic = u8;
//!     fn topics(&self, visit: &mut dyn FnMut(u8)) {
//!         visit(self.disk);
//!     }
//!     fn keys_in(&self, dimension: usize, visit: &mut dyn FnMut(&[u8])) {
//!         if dimension == PATH {
//!             visit(self.path.as_bytes());
//!         }
//!     }
//! }
//!
//! fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     let queue = Queue::new();
//!     let logs = Selector::new(1).and(KeyCondition::prefix(PATH, b"/var/log/"));
//!     let logs = queue.subscribe_to([logs], Options::new());
//!
//!     queue.append(["/etc/hosts", "/var/log/mail"].map(|path| Written { disk: 1, path }))?;
//!     assert_eq!(logs.recv()?[0].path, "/var/log/mail");
//!     Ok(())
//! }
//! ```
//!
//! A range includes its start and excludes its end, and a selector has at most eight conditions.
//!
//! The queue keeps single keys in a hash map, and ranges in an interval tree. So a publication visits only the subscribers whose conditions
//! it meets. Looking up a key, subscribing and unsubscribing take time logarithmic in the number of ranges, even if ranges are nested or
//! equal. The queue asks an event only for the dimensions that a selector names.
//!
//! # Ordering
//!
//! All subscribers see publications in one order, by position. Each `publish` call arrives as one [`Batch`] that holds the matching events
//! in order; the end of the batch is the commit marker. An event with several matching topics arrives once.
//!
//! When `publish` returns, the events are in the buffers of their subscribers. A subscriber without a matching event receives nothing,
//! unless the publisher uses [`Queue::deliver_to_all`].
//!
//! # Subscribing without a gap
//!
//! A subscriber receives every publication that begins after `subscribe` returns. `subscribe` does not wait for a publication in progress:
//! the subscriber receives that publication completely or not at all. To read a state and then follow its changes, subscribe first, read
//! the state second, and then skip what the state contains:
//!
//! ```rust
//! use std::sync::Mutex;
//! use watch_queue::{Options, Position, Queue, TopicSet, Topics};
//!
//! #[derive(Clone)] struct Added(u64);
//! impl Topics for Added { type Topic = (); fn topics(&self, _: &mut dyn FnMut(())) {} }
//!
//! fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     let (queue, state) = (Queue::new(), Mutex::new((Position::START, Vec::new())));
//!     let add = |number| {
//!         let mut state = state.lock().unwrap();
//!         *state = (state.0.next(), [&state.1[..], &[number]].concat());
//!         queue.publish(state.0, [Added(number)])
//!     };
//!     add(1)?;
//!
//!     let mut changes = queue.subscribe(TopicSet::Everything, Options::new());
//!     add(2)?;
//!     let (version, numbers) = state.lock().unwrap().clone();
//!     changes.skip_through(version);
//!     add(3)?;
//!
//!     assert_eq!(numbers, [1, 2]);
//!     assert_eq!(changes.recv()?[0].0, 3);
//!     Ok(())
//! }
//! ```
//!
//! This is correct as long as each state can be read before its publication begins.
//!
//! # Slow subscribers
//!
//! A subscriber *lags* if it reads more slowly than events arrive. Every buffer is bounded, and only [`Lag::Block`] applies back-pressure
//! to the publisher. If a publication finds a subscriber's buffer full, the subscriber's policy decides:
//!
//! | policy | the publication | the reader |
//! |---|---|---|
//! | [`Lag::Close`] (default) | is not delivered; the subscription ends | drains the buffer, then gets [`RecvError::Lagged`] with the position to resume from |
//! | [`Lag::DropOldest`] | replaces the oldest buffered one | gets their number from [`Subscriber::missed`] |
//! | [`Lag::Latest`] | is delivered, and the buffer's older half is coalesced to the latest event of each key | sees the latest event of each key, and the events of one key in order |
//! | [`Lag::Block`] | waits for room, and all publishers with it | loses nothing, but must keep reading |
//!
//! `resume_from` is exact: the subscriber has received every matching event up to that position, and none after it.
//!
//! A capacity counts publications. To limit bytes, make the subscriptions `sheddable`: [`Queue::visit_sheddable`] then tells which
//! publications are unread, and [`Queue::shed_through`] ends the subscriptions with the oldest ones, and empties their buffers.
//! `DeferredWakeups::shed_lagged_if` chooses among the buffers that have lagged in one publication.
//!
//! # Closing
//!
//! Closing or dropping the queue ends all subscriptions: readers drain their buffer, then get [`RecvError::Closed`] on every call.
//! Publishing to a closed queue returns [`PublishError::Closed`] and has no effect. Dropping a subscriber unsubscribes it and frees its
//! buffer.
//!
//! # Cancel safety
//!
//! A receive either takes a batch or leaves it buffered. A `select!` arm that is not taken and a stream that is no longer polled lose
//! nothing.
//!
//! # User code inside the queue
//!
//! Predicates and [`Lag::Latest`] keys run during a publication. They may subscribe, unsubscribe and close the queue, but must not publish:
//! that panics. If they panic, only their own subscription ends, with [`RecvError::Panicked`].
//!
//! The queue drops events and predicates, and wakes tasks, only after releasing its locks, so destructors and wakers may publish. If a
//! woken task panics, all others are still woken; then `publish` or `close` resumes the panic. A publisher that holds locks of its own can
//! defer the drops and wake-ups with [`Queue::deliver`].
//!
//! # What it is not
//!
//! - Durable: events that are not received before the process ends are lost. Keep a history elsewhere and resume by position.
//! - A work queue: every subscriber receives every matching event, and there are no acknowledgements.
//! - A broadcast channel: if all subscribers want all events, a shared ring such as `tokio::sync::broadcast` is cheaper.
//! - A pattern matcher: topics match only if they are equal. If subscribers look for an event in several ways, give it a topic or a
//!   dimension for each.

// The vocabulary of publishers and subscribers.
mod batch;
mod encoded;
mod error;
mod options;
mod position;
mod selector;
mod topics;

// The publisher's side: a publication takes the lock, delivers its events, and runs user code only after it has released the lock.
mod deferred;
mod deferred_wakeups;
mod publication;
mod publish_lock;
mod queue;

// The index that finds the subscriptions of an event: by topic, then by key or range.
mod interval_tree;
mod key_index;
mod multimap;
mod registry;

// One subscription: a bounded buffer with its lag policy, and the threads that wait for it.
mod buffer;
mod latest;
mod readers;
mod subscription;

// The subscriber's side.
#[cfg(feature = "stream")]
mod stream;
mod subscriber;

// A queue of plain values, on top of both sides.
mod broadcast;

// Locks and atomics, which loom replaces in its tests.
mod sync;

pub use batch::Batch;
pub use broadcast::{Broadcast, Receiver};
pub use deferred_wakeups::DeferredWakeups;
pub use encoded::Encoded;
pub use error::{PublishError, RecvError, RecvTimeoutError, TryRecvError};
pub use options::{Lag, Options};
pub use position::Position;
pub use queue::Queue;
pub use selector::{KeyCondition, Selector};
#[cfg(feature = "stream")]
pub use stream::SubscriberStream;
pub use subscriber::{Iter, Subscriber, TryIter};
pub use topics::{TopicSet, Topics};
