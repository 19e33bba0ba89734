//! Compares the output of the example with the workspace's README.

#[test]
fn the_readme_shows_the_whole_output() {
    let mut printed = Vec::new();
    super::run(&mut printed).unwrap();
    let block = format!("```text\n{}```\n", String::from_utf8(printed).unwrap());
    let readme = include_str!("../../../../README.md");
    assert!(readme.contains(&block), "README.md must show\n{block}");
}
