#![doc = include_str!("../README.md")]

/// The examples of the derive. As tests of a procedural macro, they would need a second build of the store.
#[cfg(doctest)]
#[doc = include_str!("../../../store-core/derive/README.md")]
struct DeriveReadme;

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
