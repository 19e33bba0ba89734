//! The measurements of watches: the same work with each queue.

use std::hint::black_box;
use std::sync::Arc;

use anyhow::{Result, bail};

use super::tasks::Tasks;
use super::{Changed, Id, Peer};
use crate::clock::{Clock, float};
use crate::worker::{self, resident_bytes};

/// The ID that is published.
const ID: Id = 0;

/// Answers requests, each with a new queue of type `P` and the requested number of watchers.
pub(super) fn serve<P: Peer>(clock: Clock) -> Result<()> {
    let object: Arc<str> = "object".into();
    worker::serve(|measurement, count| {
        let peer = P::new();
        let publish = || {
            let object = Arc::clone(&object);
            peer.publish(Changed { id: ID, object });
        };
        let of_each_id = || -> Vec<_> { (ID..).take(count).map(|id| peer.watch(id)).collect() };
        // The fewer watchers there are, the more operations it takes to outweigh a read of the clock.
        let batch = 16 + 10_000 / count;
        let repeat =
            |work: &mut dyn FnMut()| clock.turn(|| (), |()| (0..batch).map(|_| work()).count());
        Ok(match measurement {
            "memory" => {
                let before = resident_bytes()?;
                let _watchers = black_box(of_each_id());
                (resident_bytes()? - before) / float(count)
            }
            // The time ends when no watcher has to look at the event any more.
            "one" => {
                let mut watchers = of_each_id();
                let (own, others) = watchers.split_at_mut(1);
                repeat(&mut || {
                    publish();
                    take_all::<P>(own, true);
                    if P::SKIMS {
                        take_all::<P>(others, false);
                    }
                })
            }
            "all" => {
                let mut watchers: Vec<_> = (0..count).map(|_| peer.watch(ID)).collect();
                repeat(&mut || {
                    publish();
                    take_all::<P>(&mut watchers, true);
                })
            }
            "tasks" => {
                let tasks = Tasks::spawn(&peer, ID, count);
                repeat(&mut || tasks.deliver(publish))
            }
            "subscribe" => {
                let _others = of_each_id();
                repeat(&mut || drop(black_box(peer.watch(ID))))
            }
            _ => bail!("unknown measurement `{measurement}`"),
        })
    })
}

/// Lets all watchers receive what is there: one event each, or none.
fn take_all<P: Peer>(watchers: &mut [P::Watcher], one: bool) {
    for watcher in watchers {
        let taken = black_box(P::take(watcher));
        assert_eq!(
            taken.is_some(),
            one,
            "a watcher receives exactly its events"
        );
    }
}
