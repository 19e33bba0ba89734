//! Runs the conformance suite on every implementation in this crate.

use std::sync::Arc;

use proposer::testing::{Minimal, conformance};
use proposer::{Faulty, Loopback, LoopbackOptions, Plan, Proposer, Term};

#[test]
fn loopback_conforms() {
    conformance(Loopback::new);
}

#[test]
fn the_minimal_log_conforms() {
    conformance(|| Minimal::new(1_000));
}

#[test]
fn all_wrappers_conform_and_pass_on_the_limits() {
    let wrappers: [fn(Loopback) -> Box<dyn Proposer>; 3] = [
        |inner| Box::new(inner),
        |inner| Box::new(Arc::new(inner)),
        |inner| Box::new(Faulty::new(inner, Plan::none())),
    ];
    let limited = || Loopback::new().with_payload_bytes_max(1_000);
    for wrap in wrappers {
        assert_eq!(wrap(limited()).limits(), limited().limits());
        conformance(|| wrap(Loopback::new()));
    }
}

#[test]
fn loopback_with_little_history_and_a_late_term_conforms() {
    let options = LoopbackOptions {
        history_entries_max: 7,
        first_term: Term::new(40),
        ..LoopbackOptions::default()
    };
    conformance(|| Loopback::with(options.clone()));
}
