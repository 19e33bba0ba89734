//! Admits writers: one at a time, and only while the pipeline has room.

use std::sync::Arc;
use std::task::{Context, Poll, ready};

use super::StoreState;
use crate::commit::pipeline::Pipeline;
use crate::commit::writer_lock::WriterGuard;
use crate::schema::tables::Tables;
use crate::wait::fair_lock::Claim;
use crate::wait::sync::{MutexGuard, lock, wait};
use crate::wait::ticket::Ticket;

/// The locks under which a transaction begins.
pub(crate) type Locked<'a> = (WriterGuard<'a>, MutexGuard<'a, Pipeline>);

impl StoreState {
    /// Takes the writer lock and locks the pipeline, once it has room for another transaction.
    ///
    /// Waits for room without the writer lock, because the time that the lock is held shows how long transactions take.
    pub(crate) fn lock_writer(&self) -> Locked<'_> {
        self.refuse_in_predicate("changed");
        loop {
            let writer_lock = self.writer_lock.take();
            let pipeline = self.pipeline();
            if pipeline.has_room() {
                return (writer_lock, pipeline);
            }
            drop(pipeline);
            drop(writer_lock);
            // After the release, so that the statistics never show a writer that both waits for room and holds the lock.
            self.pipeline().room.threads += 1;
            // Only one writer waits on `room` at a time. Otherwise each commit would wake all of them.
            let _turn = lock(&self.turn);
            let mut pipeline = self.pipeline();
            while !pipeline.has_room() {
                pipeline = wait(&self.room, pipeline);
            }
            pipeline.room.threads -= 1;
        }
    }

    /// Changes the indexes of tables, but not their objects. Waits until nothing is in flight.
    pub(crate) fn alter_tables<E>(
        &self,
        alter_tables: impl FnOnce(&mut Tables) -> Result<(), E>,
    ) -> Result<(), E> {
        self.refuse_in_predicate("changed");
        let mut after = self.after_step();
        // Under the writer lock, so that no transaction is open. Waiting with it would count as a slow transaction.
        let writer_lock = self.writer_lock.take();
        self.pipeline().room.draining += 1;
        drop(writer_lock);
        let mut pipeline = self.pipeline();
        pipeline.room.threads += 1;
        while pipeline.depth() > 0 {
            pipeline = wait(&self.room, pipeline);
        }
        pipeline.room.threads -= 1;
        drop(pipeline);
        let _writer_lock = self.writer_lock.take();
        let serial = lock(&self.committing);
        self.step(&serial, &mut after, |pipeline, _| {
            pipeline.room.draining -= 1;
        });
        let mut tables = self.committed.load_shared().tables.clone();
        alter_tables(&mut tables)?;
        self.step(&serial, &mut after, |pipeline, effects| {
            pipeline.alter_tables(tables, effects);
        });
        Ok(())
    }
}

/// The place of a task that wants to begin a transaction. Dropping it leaves the lines for the writer lock and for room, and wakes the next
/// writers.
pub(crate) struct PlaceInLine<'a> {
    state: &'a StoreState,
    claim: Claim<'a>,
    /// `None` until the task has to wait for room.
    place: Option<u64>,
    /// Completed when there is room.
    room: Option<Arc<Ticket>>,
}

impl<'a> PlaceInLine<'a> {
    pub(crate) const fn new(state: &'a StoreState) -> Self {
        Self {
            state,
            claim: state.writer_lock.claim(),
            place: None,
            room: None,
        }
    }

    /// Like [`StoreState::lock_writer`], but does not block.
    pub(crate) fn poll_lock_writer(&mut self, context: &Context<'_>) -> Poll<Locked<'a>> {
        self.state.refuse_in_predicate("changed");
        loop {
            if let Some(room) = &self.room {
                ready!(room.poll(context));
                self.room = None;
            }
            let writer_lock = ready!(self.state.writer_lock.poll_take(&mut self.claim, context));
            let mut pipeline = self.state.pipeline();
            let is_next = self.place.is_some() || pipeline.room.tasks.is_empty();
            if is_next && pipeline.has_room() {
                return Poll::Ready((writer_lock, pipeline));
            }
            self.room = Some(pipeline.room.queue(&mut self.place));
        }
    }
}

impl Drop for PlaceInLine<'_> {
    fn drop(&mut self) {
        let Some(place) = self.place else { return };
        let mut after = self.state.after_step();
        let mut pipeline = self.state.pipeline();
        let cancelled = pipeline.room.take(place);
        pipeline.admit_task(&mut after.effects);
        drop(pipeline);
        // It contains a waker, which is user code.
        drop(cancelled);
    }
}
