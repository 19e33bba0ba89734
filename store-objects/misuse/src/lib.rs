#![doc = include_str!("../README.md")]

/// The examples of the derive. As tests of a procedural macro, they would need a second build of the store.
#[cfg(doctest)]
#[doc = include_str!("../../../store-core/derive/README.md")]
struct DeriveReadme;

/// The guides of `store-core` that import `statehouse`, on which that layer does not depend.
#[cfg(doctest)]
mod guides {
    #[doc = include_str!("../../../store-core/guides/changing_a_table.md")]
    mod changing_a_table {}
    #[doc = include_str!("../../../store-core/guides/from_go_memdb.md")]
    mod from_go_memdb {}
    #[doc = include_str!("../../../store-core/guides/from_sql.md")]
    mod from_sql {}

    #[doc = include_str!("../../../store-core/guides/large_objects.md")]
    mod large_objects {}
    #[doc = include_str!("../../../store-core/guides/from_statedb.md")]
    mod from_statedb {}
    #[doc = include_str!("../../../store-core/guides/moving_objects.md")]
    mod moving_objects {}
    #[doc = include_str!("../../../store-core/guides/unreadable_objects.md")]
    mod unreadable_objects {}
    #[doc = include_str!("../../../store-core/guides/watching.md")]
    mod watching {}
}

#[cfg(test)]
mod tests {
    #[test]
    #[ignore = "needs the compiler's exact messages: cargo xtask ci ignored"]
    fn mistakes_in_a_declaration_are_reported_where_they_are() {
        trybuild::TestCases::new().compile_fail("tests/derive/*.rs");
    }

    #[test]
    #[ignore = "needs the compiler's exact messages: cargo xtask ci ignored"]
    fn what_does_not_fit_does_not_compile() {
        trybuild::TestCases::new().compile_fail("tests/objects/*.rs");
    }
}

/// The example needs a store, so its own crate cannot test it.
#[cfg(doctest)]
#[doc = include_str!("../../../proposer/postgres/README.md")]
mod postgres {}
