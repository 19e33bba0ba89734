//! Polls a future again at once if it is woken during its poll.
//!
//! The requests in a connection's task wake that task. The runtime would queue it again, and wake another thread to take it.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use futures_util::task::AtomicWaker;

/// The number of polls in a row, after which other tasks run. A write arrives in the first poll, and begins in the second.
const POLLS_MAX: usize = 3;

const IDLE: u8 = 0;
const POLLING: u8 = 1;
const WOKEN: u8 = 2;

/// Stands between a task and the futures that it polls.
#[derive(Default)]
pub(crate) struct RepollOnWake(Arc<Relay>);

#[derive(Default)]
struct Relay {
    state: AtomicU8,
    task: AtomicWaker,
}

impl RepollOnWake {
    pub(crate) fn poll<T>(
        &self,
        context: &Context<'_>,
        mut poll: impl FnMut(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        let Relay { state, task } = &*self.0;
        task.register(context.waker());
        let waker = Waker::from(Arc::clone(&self.0));
        for _ in 0..POLLS_MAX {
            state.swap(POLLING, Ordering::AcqRel);
            let polled = poll(&mut Context::from_waker(&waker));
            if state.swap(IDLE, Ordering::AcqRel) == POLLING || polled.is_ready() {
                return polled;
            }
        }
        context.waker().wake_by_ref();
        Poll::Pending
    }
}

impl Wake for Relay {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if self.state.swap(WOKEN, Ordering::AcqRel) == IDLE {
            self.task.wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicUsize;

    use super::*;

    #[derive(Default)]
    struct Task(AtomicUsize);

    impl Wake for Task {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    #[test]
    fn each_wake_leads_to_a_poll_or_reaches_the_task() {
        for own in 0..=POLLS_MAX + 1 {
            let (task, wakes) = (Arc::new(Task::default()), RepollOnWake::default());
            let mut given = Vec::new();
            let polled = wakes.poll(&Context::from_waker(&Arc::clone(&task).into()), |context| {
                if given.len() < own {
                    context.waker().wake_by_ref();
                }
                given.push(context.waker().clone());
                Poll::<()>::Pending
            });
            let woken = || task.0.load(Ordering::Relaxed);
            assert_eq!(
                (polled, given.len()),
                (Poll::Pending, POLLS_MAX.min(own + 1))
            );
            assert_eq!(woken(), usize::from(own >= POLLS_MAX));
            let before = woken();
            given.into_iter().for_each(Waker::wake);
            assert_eq!(woken(), before + 1);
        }
    }
}
