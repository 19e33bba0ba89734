//! The threads that wait for a batch of one subscription: whether they spin before they sleep, and whether a delivery must wake one.
//!
//! Waking a thread is a system call, which takes the publisher longer than the rest of a publication. Two rules avoid most of them:
//!
//! - A thread needs several microseconds to wake up. Deliveries in that time do not notify it again.
//! - A thread spins for a moment before it sleeps. That is in vain if batches are rare, or if the publisher needs the same processor. So
//!   each spin in vain doubles the number of waits without a spin.

use std::time::Duration;

/// The longest spin: about the processor time that sleeping and waking take.
pub(crate) const SPIN_MAX: Duration = Duration::from_micros(10);

/// The most waits between two spins. So spins in vain add less than a hundredth to the cost of waiting.
const PAUSE_MAX: u8 = 127;

/// The waiting threads. The lock of the buffer protects it.
pub(crate) struct Readers {
    sleeping: u32,
    /// At least this many of the sleeping threads will wake up without a further notification.
    notified: u32,
    /// Number of waits without a spin that follow the last spin, and how many of them are left.
    pause: u8,
    pause_left: u8,
}

impl Readers {
    pub(crate) const NONE: Self = Self {
        sleeping: 0,
        notified: 0,
        pause: 0,
        pause_left: 0,
    };

    /// Counts a wait, and returns whether it begins with a spin.
    pub(crate) const fn begin_wait(&mut self) -> bool {
        let spins = self.pause_left == 0;
        self.pause_left = self.pause_left.saturating_sub(1);
        spins
    }

    /// Records whether a batch has arrived during a spin.
    pub(crate) fn end_spin(&mut self, has_arrived: bool) {
        self.pause = if has_arrived {
            0
        } else {
            PAUSE_MAX.min(2 * self.pause + 1)
        };
        self.pause_left = self.pause;
    }

    pub(crate) const fn begin_sleep(&mut self) {
        self.sleeping += 1;
    }

    pub(crate) const fn end_sleep(&mut self) {
        self.sleeping -= 1;
        // After a timeout, this may be another thread's notification. The next delivery then only notifies in vain.
        self.notified = self.notified.saturating_sub(1);
    }

    /// Returns whether a delivery must notify a thread, and counts that notification.
    pub(crate) fn notify_one(&mut self) -> bool {
        let is_due = self.notified < self.sleeping;
        self.notified += u32::from(is_due);
        is_due
    }
}
