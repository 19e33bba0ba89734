//! A value that one thread replaces and many threads read: the committed state of a store.
//!
//! A reader never waits, and readers on different processors write to no common counter. The cost of replacing the value does not depend
//! on the number of threads. That rules out hazard pointers and epochs (`arc-swap`, `crossbeam-epoch`), which visit every thread.
//!
//! # Slots
//! Each value has a generation, and lives in one of two slots. The writer fills the empty slot, raises the generation, and empties the
//! other slot. So it never locks the current slot, and a reader that finds a slot locked or empty retries with the next generation. The
//! writer waits only for a reader that is in the middle of cloning an `Arc`.
//!
//! # Stripes
//! If all readers cloned that `Arc`, they would compete for its counter. So a *stripe* caches a [`Handle`], which has a counter of its own.
//! All threads begin at the first stripe, and a thread that finds its stripe locked moves to the next. Readers that run at the same time
//! thus spread out, and the others share a stripe. A thread owns nothing but the number of its stripe.
//!
//! [`Published::release_replaced`] empties the stripes that hold a replaced value. It visits only stripes that were read since its last
//! call. Nobody waits for the lock of a stripe, because its holder may have lost the processor.
//!
//! Invariants:
//! 1. The slot of the current generation holds its value, and is not locked for writing.
//! 2. A stripe has its bit in `filled` if and only if it is not empty. Both change under the lock of the stripe.

use std::cell::Cell;
use std::mem;
use std::ops::Deref;
use std::sync::Arc;

use crate::wait::sync::atomic::{AtomicU64, Ordering};
use crate::wait::sync::{Mutex, MutexGuard, RwLock, spin_loop, thread_local, write};

/// One for each bit of `filled`. If more threads read at the same time, some share a counter.
const STRIPES: usize = u64::BITS as usize;

thread_local! {
    /// The stripe that this thread tries first.
    #[expect(
        clippy::missing_const_for_thread_local,
        reason = "loom's macro supports no other form"
    )]
    static STRIPE: Cell<usize> = Cell::new(0);
}

/// Aligned like [`Padded`], because each reader loads the generation.
#[repr(align(128))]
pub(crate) struct Published<T> {
    /// How often the value was replaced.
    generation: AtomicU64,
    /// For the even and the odd generations.
    slots: [RwLock<Slot<T>>; 2],
    /// A bit for each stripe that is not empty.
    filled: AtomicU64,
    stripes: Box<[Padded<Mutex<Stripe<T>>>]>,
}

/// A reference to a value. Cloning and dropping it leaves the counter of the value alone. Only the handle of an empty stripe has no value.
pub(crate) struct Handle<T>(Arc<Padded<Option<Arc<T>>>>);

/// A value and its generation.
type Slot<T> = Option<(u64, Arc<T>)>;

struct Stripe<T> {
    /// `None` while the stripe is empty.
    generation: Option<u64>,
    /// An empty stripe keeps the memory of its handle, so that the next reader need not allocate.
    handle: Handle<T>,
}

/// Shares no cache line with other data. Many processors fetch lines of 64 bytes in pairs.
#[repr(align(128))]
struct Padded<T>(T);

impl<T> Published<T> {
    pub(crate) fn new(value: Arc<T>) -> Self {
        let mut stripes = Vec::with_capacity(STRIPES);
        for _ in 0..STRIPES {
            stripes.push(Padded(Mutex::new(Stripe {
                generation: None,
                handle: Handle::new(None),
            })));
        }
        Self {
            generation: AtomicU64::new(0),
            slots: [RwLock::new(Some((0, value))), RwLock::new(None)],
            filled: AtomicU64::new(0),
            stripes: stripes.into(),
        }
    }

    /// Returns the current value. May drop a replaced value, so call [`Published::load_shared`] instead while holding a lock.
    #[inline]
    pub(crate) fn load(&self) -> Handle<T> {
        let mut at = STRIPE.with(Cell::get) % STRIPES;
        for _ in 0..STRIPES {
            if let Ok(stripe) = self.stripes[at].0.try_lock() {
                return if stripe.generation == Some(self.generation()) {
                    stripe.handle.clone()
                } else {
                    self.fill(at, stripe)
                };
            }
            at = (at + 1) % STRIPES;
            STRIPE.with(|own| own.set(at));
        }
        self.load_shared().into()
    }

    /// Returns the current value through the counter that all threads share.
    pub(crate) fn load_shared(&self) -> Arc<T> {
        self.read_slot().1
    }

    /// Replaces the value. Only one thread may do so at a time. It then calls [`Published::release_replaced`].
    pub(crate) fn store(&self, value: Arc<T>) {
        let previous = self.generation.load(Ordering::Relaxed);
        let next = previous + 1;
        *write(self.slot(next)) = Some((next, value));
        self.generation.store(next, Ordering::SeqCst);
        let _replaced = write(self.slot(previous)).take();
    }

    /// Empties the stripes that hold a replaced value. Leaves a stripe that is being read right now to the next call.
    pub(crate) fn release_replaced(&self) {
        let mut filled = self.filled.load(Ordering::Relaxed);
        while filled != 0 {
            let at = filled.trailing_zeros() as usize;
            filled &= filled - 1;
            let Ok(mut stripe) = self.stripes[at].0.try_lock() else {
                continue;
            };
            let is_replaced = |generation: &mut u64| *generation != self.generation();
            if stripe.generation.take_if(is_replaced).is_some() {
                self.filled.fetch_and(!(1 << at), Ordering::Relaxed);
                let _replaced = stripe.handle.replace(None);
                // Before `_replaced`, whose drop may panic.
                drop(stripe);
            }
        }
    }

    /// Sequentially consistent, like the write in [`Published::store`]. So a thread that announces itself and then reads the value either
    /// sees a new value, or is seen by its writer.
    fn generation(&self) -> u64 {
        self.generation.load(Ordering::SeqCst)
    }

    fn slot(&self, generation: u64) -> &RwLock<Slot<T>> {
        &self.slots[usize::from(generation % 2 == 1)]
    }

    /// Returns the current generation and its value. Retries only if the value was replaced meanwhile.
    fn read_slot(&self) -> (u64, Arc<T>) {
        loop {
            let current = self.generation();
            // The slot may already have the value after the next. Other readers do not see that value yet.
            if let Ok(slot) = self.slot(current).try_read()
                && let Some((generation, value)) = &*slot
                && *generation == current
            {
                return (current, Arc::clone(value));
            }
            spin_loop();
        }
    }

    /// Puts a handle of the current value into a stripe, and returns it.
    #[cold]
    fn fill(&self, at: usize, mut stripe: MutexGuard<'_, Stripe<T>>) -> Handle<T> {
        if stripe.generation.is_none() {
            self.filled.fetch_or(1 << at, Ordering::Relaxed);
        }
        let (generation, value) = self.read_slot();
        stripe.generation = Some(generation);
        let _replaced = stripe.handle.replace(Some(value));
        let handle = stripe.handle.clone();
        // Before `_replaced`, whose drop may panic.
        drop(stripe);
        handle
    }
}

impl<T> Handle<T> {
    fn new(value: Option<Arc<T>>) -> Self {
        Self(Arc::new(Padded(value)))
    }

    /// Changes the value of this handle, but not of its clones. Returns the previous value, unless a clone keeps it.
    fn replace(&mut self, value: Option<Arc<T>>) -> Option<Arc<T>> {
        match Arc::get_mut(&mut self.0) {
            Some(own) => mem::replace(&mut own.0, value),
            None => Arc::into_inner(mem::replace(self, Self::new(value)).0)?.0,
        }
    }
}

impl<T> From<Arc<T>> for Handle<T> {
    fn from(value: Arc<T>) -> Self {
        Self::new(Some(value))
    }
}

impl<T> Clone for Handle<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T> Deref for Handle<T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.0
            .0
            .as_ref()
            .expect("a value because an empty stripe keeps its handle to itself")
    }
}

// Loom's locks work only inside a model.
#[cfg(all(test, not(loom)))]
mod tests {
    use std::sync::{Barrier, Weak, mpsc};
    use std::thread;

    use super::*;

    /// Publishes a number. Returns a reference that tells whether anything keeps it alive.
    fn replace(published: &Published<u32>, number: u32) -> Weak<u32> {
        let value = Arc::new(number);
        let weak = Arc::downgrade(&value);
        published.store(value);
        published.release_replaced();
        weak
    }

    fn stripes_to_visit(published: &Published<u32>) -> u32 {
        published.filled.load(Ordering::Relaxed).count_ones()
    }

    /// Each commit visited every thread that had ever taken a snapshot.
    #[test]
    fn idle_threads_are_not_visited_and_keep_no_value_alive() {
        const THREADS: usize = 100;
        let published = Published::new(Arc::new(0));
        let first = replace(&published, 1);
        let (end, (has_read, read)) = (Barrier::new(THREADS + 1), mpsc::channel());
        let (visits, alive) = thread::scope(|scope| {
            for _ in 0..THREADS {
                scope.spawn(|| {
                    let number = *published.load();
                    has_read.send(number).unwrap();
                    end.wait();
                });
                read.recv().unwrap();
            }
            let before = stripes_to_visit(&published);
            replace(&published, 2);
            let seen = ([before, stripes_to_visit(&published)], first.strong_count());
            end.wait();
            seen
        });
        assert_eq!((visits, alive), ([1, 0], 0));
    }

    #[test]
    fn handles_share_one_reference_and_keep_their_value() {
        let published = Published::new(Arc::new(0));
        let first = replace(&published, 1);
        let handles = [published.load(), published.load(), published.load().clone()];
        assert_eq!(first.strong_count(), 2, "the slot's and the handles'");
        replace(&published, 2);
        assert_eq!((*handles[2], *published.load()), (1, 2));
        drop(handles);
        assert_eq!(first.strong_count(), 0);
    }

    #[test]
    fn a_reader_allocates_nothing() {
        let published = Published::new(Arc::new(0));
        let mut held = Vec::with_capacity(3);
        for number in 1..4 {
            replace(&published, number);
            let read = allocation_counter::measure(|| held.push(published.load()));
            assert_eq!(read.count_total, 0);
        }
        assert!(held.iter().map(|handle| **handle).eq(1..4));
    }

    #[test]
    fn a_reader_waits_neither_for_the_writer_nor_for_other_readers() {
        let published = Published::new(Arc::new(7));
        let _writer = write(published.slot(1));
        let mut readers = Vec::new();
        for stripe in &published.stripes {
            readers.push(stripe.0.lock().unwrap());
            assert_eq!(*published.load(), 7);
        }
    }

    #[test]
    fn a_stripe_that_is_being_read_is_released_by_the_next_call() {
        let published = Published::new(Arc::new(0));
        let first = replace(&published, 1);
        drop(published.load());
        let reader = published.stripes[STRIPE.get()].0.lock().unwrap();
        replace(&published, 2);
        drop(reader);
        assert_eq!(first.strong_count(), 1);
        published.release_replaced();
        assert_eq!((first.strong_count(), stripes_to_visit(&published)), (0, 0));
    }

    #[test]
    fn a_reader_never_gets_a_replaced_value_from_its_stripe() {
        let published = Published::new(Arc::new(0));
        for number in 1..4 {
            published.store(Arc::new(number));
            assert_eq!(*published.load(), number);
        }
    }
}
