//! What the commit pipeline has decided to do.
//!
//! A few effects are due while the pipeline is still locked ([`Effects::publish`]). [`AfterStep`] does the others after all
//! locks are released.

use std::mem;
use std::sync::Arc;

use proposer::{AbortReason, Version};
use watch_queue::{DeferredWakeups, Queue};

use crate::commit::retired::{Replaced, SmallList};
use crate::commit::standing::Standing;
use crate::schema::changes::Changes;
use crate::schema::event::Event;
use crate::view::snapshot::Root;
use crate::wait::panics::catch;
use crate::wait::published::Published;
use crate::wait::ticket::{Relay, Ticket, Verdict};
use crate::wait::wait_for::Versions;
use crate::wait::waiters::Waiters;

/// What steps of the pipeline ask for.
pub(crate) struct Effects {
    /// Show a new committed state to readers.
    pub(crate) publish: Option<Arc<Root>>,
    /// Tell the watchers how it came about, in order.
    pub(crate) news: SmallList<News>,
    /// Complete the tickets of finished transactions.
    pub(crate) complete: SmallList<(Arc<Ticket>, Verdict)>,
    /// Wake those that wait for another term or for a first state.
    pub(crate) announce: bool,
    /// End all watches, and all waits for a version.
    pub(crate) end: Option<AbortReason>,
    /// Free replaced states. Those of this replica's own commits are not among them: the next transaction frees those.
    pub(crate) free: Vec<Replaced>,
    /// Whether `free` has a dropped restore. Freeing a whole state would hold up the log's thread, which may have to send heartbeats.
    pub(crate) frees_restore: bool,
}

/// A new committed version, and the events that lead to it.
pub(crate) struct News {
    pub(crate) version: Version,
    pub(crate) events: Arc<[Event]>,
    /// The size of their old and new objects, if the store counts its size.
    pub(crate) bytes: usize,
    /// Whether they are the difference to an installed state. It may hide changes that match a watch, so all watchers must hear of it.
    pub(crate) is_installed: bool,
}

impl News {
    pub(crate) fn of(version: Version, transaction: &Changes) -> Self {
        Self {
            version,
            events: transaction.shared(),
            bytes: transaction.objects_len(),
            is_installed: false,
        }
    }
}

impl Effects {
    pub(crate) fn new() -> Self {
        Self {
            publish: None,
            news: SmallList::new(),
            complete: SmallList::new(),
            announce: false,
            end: None,
            free: Vec::new(),
            frees_restore: false,
        }
    }

    pub(crate) fn complete(&mut self, waiters: Waiters, verdict: Verdict) {
        waiters.for_each(verdict, |ticket, verdict| {
            self.complete.push((ticket, verdict));
        });
    }
}

/// Effects deferred until all locks are released. They run user code (wakers, `Drop`), which may close the store. A panic there
/// affects neither the log nor other waiters.
///
/// Dropping this value runs them, in the order that `store_state.rs` documents. Create it before taking a lock: then it is dropped
/// after the lock, even if the step panics.
pub(crate) struct AfterStep<'a> {
    committed: &'a Published<Root>,
    versions: &'a Versions,
    standing: &'a Standing,
    watchers: &'a Queue<Event>,
    relay: &'a Arc<Relay>,
    pub(crate) effects: Effects,
    /// Wakes the tasks of watchers.
    pub(crate) deliveries: SmallList<DeferredWakeups<Event>>,
    /// The values of revoked loans. Each may be the last holder of a whole state.
    pub(crate) revoked: Vec<Box<dyn Send>>,
    /// The newest committed version, if it has changed.
    pub(crate) reached: Option<Version>,
    /// Whether `committed` may still cache a replaced state for its readers.
    pub(crate) has_replaced_state: bool,
}

impl<'a> AfterStep<'a> {
    pub(crate) fn new(
        committed: &'a Published<Root>,
        versions: &'a Versions,
        standing: &'a Standing,
        watchers: &'a Queue<Event>,
        relay: &'a Arc<Relay>,
    ) -> Self {
        Self {
            committed,
            versions,
            standing,
            watchers,
            relay,
            effects: Effects::new(),
            deliveries: SmallList::new(),
            revoked: Vec::new(),
            reached: None,
            has_replaced_state: false,
        }
    }

    /// Wakes the tasks of watchers and frees memory, but leaves the tickets for later.
    pub(crate) fn run_all_but_tickets(&mut self) {
        self.wake_watchers();
        self.free();
    }

    fn wake_watchers(&mut self) {
        if !self.deliveries.is_empty() {
            self.deliveries.reverse();
            while !self.deliveries.is_empty() {
                catch(|| drop(self.deliveries.pop()));
            }
        }
    }

    fn free(&mut self) {
        if !self.revoked.is_empty() {
            free_aside(Box::new(mem::take(&mut self.revoked)));
        }
        if mem::take(&mut self.has_replaced_state) {
            catch(|| self.committed.release_replaced());
        }
        if mem::take(&mut self.effects.frees_restore) {
            free_aside(Box::new(mem::take(&mut self.effects.free)));
        } else if !self.effects.free.is_empty() {
            catch(|| self.effects.free.clear());
        }
    }
}

impl Drop for AfterStep<'_> {
    fn drop(&mut self) {
        self.wake_watchers();
        if let Some(version) = self.reached {
            self.versions.reached(version);
        }
        if self.effects.announce {
            self.standing.announce();
        }
        self.relay
            .complete_all(&mut self.effects.complete.drain(..));
        if let Some(reason) = &self.effects.end {
            // Before the watchers, which read the reason from there.
            self.versions.end(reason);
            catch(|| self.watchers.close());
            self.standing.end(reason);
        }
        self.free();
    }
}

/// Drops a value on a new thread, or on this one if none can start.
fn free_aside(value: Box<dyn Send>) {
    catch(|| drop(proposer::internal::threads::builder("free").spawn(|| drop(value))));
}
