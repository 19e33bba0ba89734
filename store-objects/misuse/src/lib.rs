#![doc = include_str!("../README.md")]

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
