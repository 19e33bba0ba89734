//! Plain values, clones of a queue, and receiving in a task.

use std::assert_matches;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use watch_queue::{Broadcast, RecvError, TryRecvError};

#[test]
fn each_receiver_gets_the_later_values_until_the_last_clone_is_dropped() {
    let first = Broadcast::new(8);
    first.send("early");
    let (second, receivers) = (first.clone(), [first.subscribe(), first.subscribe()]);
    first.send("ant");
    drop(first);
    second.send("bee");
    for receiver in &receivers {
        assert_eq!([receiver.recv(), receiver.recv()], [Ok("ant"), Ok("bee")]);
        assert_eq!(receiver.try_recv(), Err(TryRecvError::Empty));
    }
    drop(second);
    assert_eq!(receivers[0].recv(), Err(RecvError::Closed));
}

#[test]
fn a_slow_receiver_gets_its_buffer_and_then_an_error() {
    let queue = Broadcast::new(2);
    let receiver = queue.subscribe();
    (0..5).for_each(|number| queue.send(number));
    assert_eq!([receiver.recv(), receiver.recv()], [Ok(0), Ok(1)]);
    assert_matches!(receiver.recv(), Err(RecvError::Lagged { .. }));
}

#[test]
fn a_task_waits_for_a_value() {
    let queue = Broadcast::new(2);
    let (mut receiver, context) = (queue.subscribe(), &mut Context::from_waker(Waker::noop()));
    let mut next = pin!(receiver.recv_async());
    assert!(next.as_mut().poll(context).is_pending());
    queue.send(7);
    assert_eq!(next.poll(context), Poll::Ready(Ok(7)));
}
