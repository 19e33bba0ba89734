//! Past events for a watch that resumes. Recent ones come from memory, older ones from the log, in parts, as the watcher consumes
//! them.
//!
//! Invariant: the watcher has been given everything up to `from`, and nothing after it.

use std::collections::VecDeque;
use std::mem;
use std::sync::Arc;

use proposer::{Change, HistoryError, Version};

use crate::commit::history::{After, Past};
use crate::schema::changes::Changes;
use crate::schema::logged::Content;
use crate::store::Core;
use crate::store::old_objects::{OldObjects, is_incomplete};
use crate::wait::position::Position;
use crate::watch::any_subscription::{AnyBatch, Part};
use crate::watch::any_watch::{AnyWatch, CannotTell};

/// Size of each part in bytes: an eighth of a journal's log file. Reading a part scans its file from the beginning.
const PART_BYTES: usize = 4 << 20;
/// Size of the first part, for which the watcher waits.
const FIRST_PART_BYTES: usize = 256 << 10;
/// Size of a part from memory, if the store limits the watch. A receiver that stalls keeps its part alive.
const LIMITED_PART_BYTES: usize = 64 << 10;

/// The oldest source of past events that a watch may use.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reach {
    #[cfg_attr(
        not(feature = "stream"),
        expect(dead_code, reason = "only `Follow` uses it")
    )]
    Memory,
    Log,
}

/// The past events that a watch has not received yet.
pub(crate) struct Replay {
    watch: AnyWatch,
    from: Position,
    reach: Reach,
    /// The last transaction that the watch's predicate has checked.
    last_checked: Version,
    /// Size of the next part from the log.
    part_bytes: usize,
    /// The objects at `from`. They are read when the watch first needs one.
    old_objects: Option<OldObjects>,
}

impl Replay {
    pub(crate) const fn new(watch: AnyWatch, from: Position, reach: Reach) -> Self {
        Self {
            watch,
            from,
            reach,
            last_checked: from.version,
            part_bytes: FIRST_PART_BYTES,
            old_objects: None,
        }
    }

    /// Returns the version up to which the watcher has been given everything.
    pub(crate) const fn delivered(&self) -> Version {
        self.from.version
    }

    /// Returns the last transaction that the watch's predicate has checked.
    pub(crate) const fn last_checked(&self) -> Version {
        self.last_checked
    }

    /// Returns the next part.
    ///
    /// # Errors
    /// If neither memory nor the log reaches back that far, the watch needs an object that the log lacks, or the store has begun a new
    /// history.
    pub(crate) fn next(&mut self, store: &Core) -> Result<Part, HistoryError> {
        let misread = store.shared.program.last_misread();
        if self.from.version < misread {
            return Err(gone_before(self.from, misread, store));
        }
        let live = store.subscribe(self.watch.clone());
        // Read the history only after subscribing, so that `live` receives all later commits.
        let bytes_max = if store.shared.limits(&self.watch) {
            LIMITED_PART_BYTES
        } else {
            usize::MAX
        };
        let in_memory = (store.shared.pipeline().history).after(self.from, bytes_max);
        let (past, mut live) = match in_memory {
            Err(HistoryError::Compacted { oldest, epoch, .. })
                if self.reach == Reach::Log && self.from.is_of(epoch) =>
            {
                drop(live);
                (self.read(store, oldest)?, None)
            }
            Err(error) => return Err(error),
            Ok(After::All(past)) => (past, Some(live)),
            Ok(After::Part(past)) => {
                drop(live);
                self.old_objects = None;
                (past, None)
            }
            Ok(After::First(packed)) => {
                drop(live);
                // These transactions would outdate them, and the next part may come from the log again.
                self.old_objects = None;
                let past = packed.iter().map(|(at, packed)| match packed.unpack() {
                    Ok(events) => Ok((*at, events)),
                    Err(error) => Err(HistoryError::Failed(error.to_string())),
                });
                (past.collect::<Result<_, _>>()?, None)
            }
        };
        let newest = past.last().map(|(at, _)| *at);
        let mut batches = VecDeque::new();
        for (at, events) in past {
            self.last_checked = at.version;
            match self.watch.select(&events) {
                Ok(chosen) if chosen.is_empty() => {}
                Ok(chosen) => batches.push_back(AnyBatch::new(at, chosen)),
                Err(CannotTell) => return Err(gone_before(self.from, at.version, store)),
            }
        }
        if let Some(newest) = newest {
            if self.watch.has_bookmarks()
                && batches.back().map(|batch| batch.position) != Some(newest)
            {
                batches.push_back(AnyBatch::new(newest, Arc::default()));
            }
            // Keep the epoch: if a backup was restored meanwhile, the next read must fail.
            self.from.version = newest.version;
        }
        if let Some(live) = &mut live {
            live.skip_through(self.from.version);
        }
        Ok(Part { batches, live })
    }

    /// Reads the next part from the log. Adds the old objects that the watch needs, if earlier entries contain them.
    ///
    /// Leaves out a deletion if the log has only the object's tombstone, and the watch does not want that key.
    fn read(&mut self, store: &Core, oldest_in_memory: Version) -> Result<Vec<Past>, HistoryError> {
        let after = self.from.version;
        self.old_objects.take_if(|it| it.through <= after);
        let through = self
            .old_objects
            .as_ref()
            .map_or(oldest_in_memory, |it| it.through);
        let changes = read_part(
            store,
            after,
            through,
            mem::replace(&mut self.part_bytes, PART_BYTES),
        );
        let changes = changes.map_err(|error| self.completed(error, oldest_in_memory))?;
        if changes.is_empty() {
            let what = format!("it has no entries between versions {after} and {through}");
            return Err(HistoryError::Failed(what));
        }
        let watch = &self.watch;
        let mut events = changes.iter().flat_map(|change| change.payload.iter());
        if self.old_objects.is_none()
            && events.any(|it| is_incomplete(it) && watch.needs_old_object(it))
        {
            let read = |after, through| read_part(store, after, through, PART_BYTES);
            self.old_objects = Some(OldObjects::for_range(
                watch, after, &changes, through, &read,
            ));
        }
        let mut none = OldObjects::default();
        let old_objects = self.old_objects.as_mut().unwrap_or(&mut none);
        let past = |Change {
                        version,
                        epoch,
                        payload,
                    }: Change<Changes>| {
            let events = old_objects.complete(watch, &payload).ok_or(version)?;
            Ok((Position { epoch, version }, events))
        };
        let past: Result<_, Version> = changes.into_iter().map(past).collect();
        past.map_err(|deleted| gone_before(self.from, deleted, store))
    }

    /// Adds to an error of the log what the log does not know: the requested epoch, and that memory may reach further back.
    fn completed(&self, mut error: HistoryError, oldest_in_memory: Version) -> HistoryError {
        if let HistoryError::Compacted {
            asked_epoch,
            oldest,
            ..
        } = &mut error
        {
            *asked_epoch = self.from.epoch;
            *oldest = oldest_in_memory.min(*oldest);
        }
        error
    }
}

/// Returns the error for a transaction that a watch cannot get. The watch can resume after it.
fn gone_before(asked: Position, oldest: Version, store: &Core) -> HistoryError {
    let now = store.view().position();
    HistoryError::Compacted {
        asked: asked.version,
        asked_epoch: asked.epoch,
        oldest,
        current: now.version,
        epoch: now.epoch,
    }
}

/// Returns the first transactions of a range from the log. It may have them as plain bytes.
fn read_part(
    store: &Core,
    after: Version,
    through: Version,
    bytes_max: usize,
) -> Result<Vec<Change<Changes>>, HistoryError> {
    let (shared, state) = (&store.shared, store.shared.snapshot());
    let decode = |change: Change| {
        let Change { version, epoch, .. } = change;
        let content = Content::of(shared.schema, &*change.payload).map_err(|error| {
            HistoryError::Failed(format!("version {version} cannot be decoded: {error}"))
        })?;
        if shared
            .program
            .misreads(state.tables().builds.as_deref(), &content)
        {
            let asked = Position {
                epoch,
                version: after,
            };
            return Err(gone_before(asked, version, store));
        }
        Ok(Change {
            version,
            epoch,
            payload: content.changes,
        })
    };
    let part = store.proposer.history(after, through, bytes_max)?;
    part.into_iter().map(decode).collect()
}
