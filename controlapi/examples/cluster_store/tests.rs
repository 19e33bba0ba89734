//! Compares the output of the example with the manual.

#[test]
fn the_manual_shows_the_whole_output() {
    let mut printed = Vec::new();
    super::run(&mut printed).unwrap();
    let block = format!("```text\n{}```\n", String::from_utf8(printed).unwrap());
    let page = include_str!("../../../docs/ARCHITECTURE.md");
    assert!(page.contains(&block), "ARCHITECTURE.md must show\n{block}");
}
