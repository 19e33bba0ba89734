#![doc = include_str!("../README.md")]

mod position;

mod topics;

mod selector;

mod batch;

mod error;

mod options;

mod queue;

mod subscriber;

#[cfg(feature = "stream")]
mod stream;

mod encoded;

mod publish_lock;

mod publication;

mod deferred_wakeups;

mod deferred;

mod registry;

mod multimap;

mod key_index;

mod interval_tree;

mod subscription;

mod buffer;

mod readers;

mod latest;

mod sync;

pub use batch::Batch;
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
