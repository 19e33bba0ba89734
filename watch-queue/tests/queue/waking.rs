//! When a reader spins, and when a delivery wakes it.

#[expect(dead_code, reason = "these tests have no clock")]
#[path = "../../src/readers.rs"]
mod readers;

use readers::Readers;

/// Regression: each delivery made a system call until the woken reader ran.
#[test]
fn a_sleeping_reader_is_notified_once() {
    let mut readers = Readers::NONE;
    assert!(!readers.notify_one());
    readers.begin_sleep();
    readers.begin_sleep();
    assert_eq!([(); 3].map(|()| readers.notify_one()), [true, true, false]);
    readers.end_sleep();
    readers.begin_sleep();
    assert_eq!([(); 2].map(|()| readers.notify_one()), [true, false]);
}

#[test]
fn a_reader_spins_rarely_unless_it_pays() {
    let mut readers = Readers::NONE;
    let mut spins = |waits, has_arrived| {
        let wait = |_: &u32| {
            readers
                .begin_wait()
                .then(|| readers.end_spin(has_arrived))
                .is_some()
        };
        (0..waits).filter(wait).count()
    };
    assert_eq!(spins(100, true), 100);
    assert_eq!(spins(254, false), 7);
    assert_eq!(spins(1_280, false), 10);
    assert_eq!(spins(100, true), 100);
}
