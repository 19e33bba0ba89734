//! Runs jobs on other threads ahead of their use, and returns the results in order. For this workspace; not a part of the stable API.
//!
//! Each job gets a thread of its own, so it should take a millisecond or more. The caller cannot tell where a job has run: the caller's
//! thread runs it if there is only one processor or no further thread, and a panic continues in [`Ahead::next_of`].

use std::collections::VecDeque;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::thread::{self, Scope, ScopedJoinHandle};
use std::{fmt, hint, num, slice};

use crate::Proposal;

/// Maximum number of processors in use. Each result takes memory, and one thread uses them all.
const THREADS_MAX: usize = 8;
/// From this size of a part of the log on, other threads decode it.
const THREADED_BYTES_MIN: usize = 4 << 20;
/// A thread decodes about this many bytes of a log.
const JOB_BYTES: usize = 256 << 10;

/// A queue of jobs. Dropping it waits for those that run, and discards their results.
pub struct Ahead<'scope, 'env, T> {
    scope: &'scope Scope<'scope, 'env>,
    jobs: VecDeque<Job<'scope, T>>,
    /// Number of further jobs that get no thread.
    unthreaded: usize,
    /// `None` until the first job that may get a thread, because asking the system takes several calls.
    processors: Option<usize>,
}

enum Job<'scope, T> {
    Waiting(Arc<dyn Fn() -> T + Send + Sync + 'scope>),
    Running(ScopedJoinHandle<'scope, T>),
}

impl<'scope, 'env, T: Send + 'scope> Ahead<'scope, 'env, T> {
    /// Returns an empty queue. The first `unthreaded` jobs run on the caller's thread, so that little work starts no thread.
    #[must_use]
    pub const fn new(scope: &'scope Scope<'scope, 'env>, unthreaded: usize) -> Self {
        Self {
            scope,
            jobs: VecDeque::new(),
            unthreaded,
            processors: None,
        }
    }

    /// Returns an empty queue for decoding these proposals, and the part of them that each job should get.
    pub fn for_log<'a, 'b>(
        scope: &'scope Scope<'scope, 'env>,
        encoded: &'a [Proposal<&'b [u8]>],
    ) -> (Self, slice::Chunks<'a, Proposal<&'b [u8]>>) {
        let bytes: usize = encoded.iter().map(|proposal| proposal.payload.len()).sum();
        let unthreaded = if bytes < THREADED_BYTES_MIN {
            usize::MAX
        } else {
            0
        };
        let each = encoded.len().div_ceil(bytes / JOB_BYTES + 1);
        (Self::new(scope, unthreaded), encoded.chunks(each.max(1)))
    }

    /// Takes jobs from an iterator until each processor has one, and one more is ready. Does not wait. Each job runs at most once.
    pub fn fill(&mut self, jobs: &mut impl Iterator<Item = impl Fn() -> T + Send + Sync + 'scope>) {
        while self.jobs.len() <= self.processors.unwrap_or(0)
            && let Some(job) = jobs.next()
        {
            self.start(Arc::new(job));
        }
    }

    /// Waits for the oldest job, starts the next one, and returns the result. Returns `None` after the last job.
    pub fn next_of(
        &mut self,
        jobs: &mut impl Iterator<Item = impl Fn() -> T + Send + Sync + 'scope>,
    ) -> Option<T> {
        self.fill(jobs);
        let result = match self.jobs.pop_front()? {
            Job::Waiting(job) => job(),
            Job::Running(thread) => thread.join().unwrap_or_else(|panic| resume_unwind(panic)),
        };
        self.fill(jobs);
        Some(result)
    }

    fn start(&mut self, job: Arc<dyn Fn() -> T + Send + Sync + 'scope>) {
        let processors = || thread::available_parallelism().map_or(1, num::NonZero::get);
        let thread = if self.unthreaded > 0 {
            self.unthreaded -= 1;
            None
        } else if *self
            .processors
            .get_or_insert_with(|| processors().min(THREADS_MAX))
            > 1
        {
            let (job, builder) = (Arc::clone(&job), crate::internal::threads::builder("load"));
            let run = move || {
                grow_heap();
                job()
            };
            builder.spawn_scoped(self.scope, run).ok()
        } else {
            None
        };
        self.jobs
            .push_back(thread.map_or(Job::Waiting(job), Job::Running));
    }
}

/// glibc extends the heap of any thread but the main one by a single page, with a system call that blocks the page faults of all threads.
/// This extends it once for a whole job. Memory that is never written costs nothing.
fn grow_heap() {
    drop(hint::black_box(Vec::<u8>::with_capacity(4 << 20)));
}

impl<T> Drop for Ahead<'_, '_, T> {
    fn drop(&mut self) {
        // Otherwise the scope would report the panic of a later job instead of the error of an earlier one.
        for job in self.jobs.drain(..) {
            if let Job::Running(thread) = job {
                drop(thread.join());
            }
        }
    }
}

impl<T> fmt::Debug for Ahead<'_, '_, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "<{} jobs>", self.jobs.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_keep_their_order_and_only_later_jobs_get_threads() {
        let caller = thread::current().id();
        let has_threads = thread::available_parallelism().unwrap().get() > 1;
        thread::scope(|scope| {
            let mut ahead = Ahead::new(scope, 3);
            let mut jobs = (0..20).map(|number| move || (number, thread::current().id() != caller));
            for number in 0..20 {
                assert_eq!(
                    ahead.next_of(&mut jobs),
                    Some((number, has_threads && number >= 3))
                );
            }
            // Nobody asks for this result, so the scope does not panic.
            ahead.fill(&mut std::iter::once(|| panic!("a later job")));
        });
    }
}
