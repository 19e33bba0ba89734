//! A program that imports everything from this crate keeps its own names.

use store_service::*;

use self::program::*;

mod program {
    pub(super) mod operator {
        pub(crate) const NEXT: store_service::Next = store_service::Next::Done;
    }
}

/// Regression: the module of a guide made this name ambiguous.
#[test]
fn a_program_may_have_a_module_named_operator() {
    assert_eq!(operator::NEXT, Next::Done);
}
