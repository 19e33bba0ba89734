//! The latest events, which all clients of `/events` read at their own pace.
//!
//! This buffer is the crate's only memory of the cluster. A resumed watch could not replace it: clients ask by time, and the store does not
//! record when an object was removed.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use prost::Message as _;
use store_objects::wire::watch_request::WatchEntry;
use store_objects::wire::{Version, WatchActionKind, WatchMessage, WatchRequest};
use tokio::sync::watch;
use tokio::time::sleep;

use crate::control::Control;
use crate::error::{Error, Result};
use crate::objects::event::{Event, KINDS};

/// Number of events that are kept, in about 4 MiB. Docker keeps 256.
const EVENTS_MAX: usize = 4_096;
/// Pause before a watch that has ended is resumed.
const RETRY_AFTER: Duration = Duration::from_millis(200);

#[derive(Clone, Debug, Default)]
pub(crate) struct RecentEvents(watch::Sender<Buffer>);

#[derive(Debug, Default)]
struct Buffer {
    events: VecDeque<Arc<Event>>,
    /// The number of the first event.
    first: usize,
    is_closed: bool,
}

impl RecentEvents {
    /// Records the events after a version, until the future is dropped.
    pub(crate) async fn record(&self, control: &Control, after: u64) {
        let action = WatchActionKind::WatchActionCreate as i32
            | WatchActionKind::WatchActionUpdate as i32
            | WatchActionKind::WatchActionRemove as i32;
        let entry = |kind: &str| WatchEntry {
            kind: kind.to_owned(),
            action,
            filters: Vec::new(),
        };
        let mut request = WatchRequest {
            entries: KINDS.map(entry).into(),
            resume_from: Some(Version { index: after }),
            include_old_object: true,
        };
        loop {
            let mut opened = control.stream(&request).await;
            if opened.is_err() && request.resume_from.take().is_some() {
                // The history is gone.
                opened = control.stream(&request).await;
            }
            // Only now that the new watch runs. A reader that connects before that misses events, too.
            if request.resume_from.is_none() {
                self.add_gap();
            }
            if let Ok(mut messages) = opened {
                while let Ok(Some(message)) = messages.message().await
                    && let Ok(message) = WatchMessage::decode(&*message)
                {
                    request.resume_from = message.version.or(request.resume_from);
                    let now = SystemTime::now();
                    self.add(
                        message
                            .events
                            .iter()
                            .flat_map(|event| Event::translate(event, now)),
                    );
                }
            }
            sleep(RETRY_AFTER).await;
        }
    }

    /// Ends the events of all readers.
    pub(crate) fn close(&self) {
        self.0.send_modify(|buffer| buffer.is_closed = true);
    }

    /// Returns the events that are kept, and a reader of all later ones.
    pub(crate) fn read(&self) -> (VecDeque<Arc<Event>>, Reader) {
        let receiver = self.0.subscribe();
        let buffer = self.0.borrow();
        let next = buffer.first + buffer.events.len();
        (buffer.events.clone(), Reader { receiver, next })
    }

    /// Tells all readers that they have missed events, by skipping a number.
    fn add_gap(&self) {
        self.0.send_modify(|buffer| {
            buffer.first += buffer.events.len() + 1;
            buffer.events.clear();
        });
    }

    fn add(&self, events: impl Iterator<Item = Event>) {
        self.0.send_modify(|buffer| {
            for event in events {
                if buffer.events.len() == EVENTS_MAX {
                    buffer.events.pop_front();
                    buffer.first += 1;
                }
                buffer.events.push_back(Arc::new(event));
            }
        });
    }
}

/// The position of one client.
pub(crate) struct Reader {
    receiver: watch::Receiver<Buffer>,
    next: usize,
}

impl Reader {
    /// Waits for the next event. Fails if it is no longer kept.
    pub(crate) async fn next(&mut self) -> Result<Option<Arc<Event>>> {
        let has_news =
            |buffer: &Buffer| buffer.is_closed || self.next < buffer.first + buffer.events.len();
        let Ok(buffer) = self.receiver.wait_for(has_news).await else {
            return Ok(None);
        };
        let index = self.next.checked_sub(buffer.first);
        let index = index.ok_or_else(|| Error::unavailable("the client has missed events"))?;
        self.next += 1;
        Ok(buffer.events.get(index).cloned())
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[test]
    fn a_reader_that_stops_holds_no_events_and_learns_of_the_gap() {
        let event = |number: usize| Event {
            kind: "node",
            action: "update",
            id: number.to_string(),
            attributes: [].into(),
            time: Duration::ZERO,
        };
        let recent = RecentEvents::default();
        let (mut stopped, mut reading) = (recent.read().1, recent.read().1);
        for number in 0..=EVENTS_MAX {
            assert!(reading.next().now_or_never().is_none());
            recent.add([event(number)].into_iter());
            let next = reading.next().now_or_never().unwrap().unwrap();
            assert_eq!(next.unwrap().id, number.to_string());
        }
        assert_eq!(recent.read().0.len(), EVENTS_MAX);
        assert!(stopped.next().now_or_never().unwrap().is_err());
        recent.close();
        assert!(reading.next().now_or_never().unwrap().unwrap().is_none());
    }
}
