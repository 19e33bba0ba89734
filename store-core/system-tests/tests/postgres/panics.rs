//! An instance whose task has died must not look alive, or no supervisor would restart it.

use std::sync::Arc;
use std::task::{Context, Wake, Waker};
use std::thread;

use crate::support::{site, until};

#[test]
fn a_panic_on_the_thread_of_the_heartbeats_fails_the_store() {
    let site = site!();
    let (_leader, follower) = (site.create(), site.open());
    // That thread delivers the leader's answers, and so runs this waker.
    let waker = Waker::from(Arc::new(Panicking));
    let mut calls = Vec::new();
    let failure = until("the failure", || {
        let call = calls.push_mut(follower.cluster().unwrap().forward(Vec::new()));
        _ = call.as_mut().poll(&mut Context::from_waker(&waker));
        follower.failure()
    });
    assert!(failure.to_string().contains("has panicked"), "{failure}");
}

struct Panicking;

impl Wake for Panicking {
    fn wake(self: Arc<Self>) {
        assert_ne!(thread::current().name(), Some("postgres-control"));
    }
}
