//! [`Batch`]: Batch
//! [`Encoded`]: Encoded
//! [`KeyCondition`]: KeyCondition
//! [`Lag::Block`]: Lag::Block
//! [`Lag::Close`]: Lag::Close
//! [`Lag::DropOldest`]: Lag::DropOldest
//! [`Lag::Latest`]: Lag::Latest
//! [`Lag`]: Lag
//! [`Options`]: Options
//! [`PublishError::Closed`]: PublishError::Closed
//! [`Queue::deliver_to_all`]: Queue::deliver_to_all
//! [`Queue::deliver`]: Queue::deliver
//! [`Queue::misses`]: Queue::misses
//! [`Queue::shed_through`]: Queue::shed_through
//! [`Queue::visit_sheddable`]: Queue::visit_sheddable
//! [`Queue`]: Queue
//! [`RecvError::Closed`]: RecvError::Closed
//! [`RecvError::Lagged`]: RecvError::Lagged
//! [`RecvError::Panicked`]: RecvError::Panicked
//! [`Selector`]: Selector
//! [`Subscriber::missed`]: Subscriber::missed
//! [`Subscriber`]: Subscriber
//! [`TopicSet`]: TopicSet
//! [`Topics`]: Topics
//!
#![doc = include_str!("../README.md")]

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
