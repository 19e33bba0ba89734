//! Runs the conformance suite on every implementation in this crate.

use std::sync::Arc;

use proposer::testing::{Minimal, conformance, wrapper_conformance};
use proposer::{AnyProposer, Faulty, Loopback, LoopbackOptions, Plan, Term};

#[test]
fn loopback_conforms() {
    conformance(Loopback::new);
}

#[test]
fn the_minimal_log_conforms() {
    conformance(|| Minimal::new(1_000));
}

#[test]
fn all_wrappers_conform() {
    wrapper_conformance(Arc::new);
    wrapper_conformance(AnyProposer::new);
    wrapper_conformance(|inner| Faulty::new(inner, Plan::none()));
}

#[test]
#[should_panic = "the wrapper hides `quorum`"]
fn a_wrapper_that_does_not_name_its_inner_proposer_is_found() {
    wrapper_conformance(|_| Loopback::new());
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
