//! Rules for documentation: crate lists, links, and plain Markdown.
//!
//! External links are not checked.

use std::collections::BTreeSet;

use crate::markdown;

use super::{Finding, Tree};

/// Files with a list of all crates between [`LIST_START`] and [`LIST_END`].
const LISTS: &[&str] = &["docs/ARCHITECTURE.md"];

/// The book's table of contents.
const INDEX: &str = "docs/SUMMARY.md";

const LIST_START: &str = "<!-- crates -->";
const LIST_END: &str = "<!-- /crates -->";

/// Rule: a crate list names exactly the members of the workspace, one per row, as the first `code` in the row.
pub(super) fn crate_lists(tree: &Tree) -> Vec<Finding> {
    let members: BTreeSet<_> = tree.metadata.members().map(|m| m.name.as_str()).collect();
    let mut findings = Vec::new();
    for file in LISTS {
        let Some(text) = tree.text(file) else {
            // The rule about links reports it.
            continue;
        };
        let mut found = |problem: String, fix: &str| {
            findings.push(Finding {
                rule: "crate-list",
                at: (*file).to_owned(),
                problem,
                fix: fix.to_owned(),
            });
        };
        let Some(listed) = listed_crates(text) else {
            found(
                format!("no crate list between `{LIST_START}` and `{LIST_END}`"),
                "put the two comments around the list of crates",
            );
            continue;
        };
        for name in members.difference(&listed) {
            found(format!("the crate list lacks `{name}`"), "add a row for it");
        }
        for name in listed.difference(&members) {
            found(
                format!("the crate list names `{name}`, which is not in the workspace"),
                "remove the row or correct the name",
            );
        }
    }
    findings
}

/// Returns the first `code` of each row of the crate list, if there is a list.
fn listed_crates(text: &str) -> Option<BTreeSet<&str>> {
    let (_, rest) = text.split_once(LIST_START)?;
    let (list, _) = rest.split_once(LIST_END)?;
    let rows = list
        .lines()
        .filter(|line| line.starts_with(['|', '-', '*']));
    Some(rows.filter_map(|row| row.split('`').nth(1)).collect())
}

/// Rule: relative links lead to existing files and headings, those of the book stay within it, and [`INDEX`] lists each of its pages.
pub(super) fn links(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut found = |at: String, problem: String, fix: &str| {
        findings.push(Finding {
            rule: "link",
            at,
            problem,
            fix: fix.to_owned(),
        });
    };
    let index = tree.text(INDEX).unwrap_or_default().lines();
    let listed = index
        .flat_map(link_targets)
        .map(|target| resolve(INDEX, target));
    let listed: BTreeSet<_> = listed.collect();
    for (file, text) in tree.files(".md") {
        let is_page = file.starts_with("docs/");
        if is_page && file != INDEX && !listed.contains(file) {
            let problem = format!("{INDEX} does not list this page");
            found(file.to_owned(), problem, "add it there");
        }
        for (line, _, content) in markdown::lines(text).filter(|(_, code, _)| !code) {
            for target in link_targets(content) {
                let (at, path) = (format!("{file}:{line}"), resolve(file, target));
                let anchor = target.split_once('#').map(|(_, anchor)| anchor);
                let page = tree.text(&path).unwrap_or_default();
                if !tree.paths.contains(&path) || anchor.is_some_and(|it| !has_heading(page, it)) {
                    let problem = format!("`{target}` leads nowhere");
                    found(at, problem, "correct it; a path is relative to this file");
                } else if is_page && !path.starts_with("docs/") {
                    let problem = format!("`{target}` is no part of the built book");
                    found(at, problem, "name the path as code");
                }
            }
        }
    }
    findings
}

/// Whether a page has a heading with this anchor, as GitHub and mdBook derive it.
fn has_heading(page: &str, anchor: &str) -> bool {
    let prose = markdown::lines(page).filter(|(_, code, _)| !code);
    let mut headings = prose.filter_map(|(_, _, line)| line.strip_prefix('#'));
    headings.any(|heading| {
        let words = heading.trim_start_matches(['#', ' ']).replace(' ', "-");
        let is_dropped = |it: char| !it.is_alphanumeric() && !"-_".contains(it);
        words.to_lowercase().replace(is_dropped, "") == anchor
    })
}

/// Rule: a page that a comment, a message or another page names by its path exists.
pub(super) fn named_pages(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    // The tests of these rules name pages that do not exist.
    let sources = tree
        .sources()
        .filter(|it| !it.0.starts_with("xtask/src/tidy"));
    for (file, text) in sources.chain(tree.files(".md")) {
        let is_in_path = |it: char| it.is_alphanumeric() || "/-_".contains(it);
        for rest in text.split("docs/").skip(1) {
            let name = rest.split(|it| !is_in_path(it)).next().unwrap_or_default();
            let page = format!("docs/{name}.md");
            if rest[name.len()..].starts_with(".md") && !tree.paths.contains(&page) {
                findings.push(Finding {
                    rule: "link",
                    at: file.to_owned(),
                    problem: format!("it names `{page}`, which does not exist"),
                    fix: "correct the path".to_owned(),
                });
            }
        }
    }
    findings
}

/// Rule: a page has nothing that only rustdoc understands, because most readers see it as a file.
pub(super) fn plain_markdown(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (file, text) in tree.files(".md") {
        let definitions = text.lines().filter(|line| line.starts_with('['));
        let defined: Vec<_> = definitions
            .filter_map(|line| Some(&line[..=line.find("]: ")?]))
            .collect();
        let mut is_rust = false;
        for (line, is_code, content) in markdown::lines(text) {
            if let Some(language) = content.trim_start().strip_prefix("```") {
                is_rust = language.starts_with("rust");
            }
            let is_hidden = is_rust && content.trim_start().starts_with("# ");
            let is_undefined = |(end, _)| {
                let (before, after) = content.split_at(end + 2);
                !after.starts_with(['(', '['])
                    && !defined.iter().any(|label| before.ends_with(label))
            };
            if is_hidden || (!is_code && content.match_indices("`]").any(is_undefined)) {
                findings.push(Finding {
                    rule: "plain-markdown",
                    at: format!("{file}:{line}"),
                    problem: "this hidden line or link works only in rustdoc".to_owned(),
                    fix: "show the line, or define the link at the end of the page".to_owned(),
                });
            }
        }
    }
    findings
}

/// Returns the targets that one line links to, inline (`[x](path)`) or by reference (`[x]: path`). Leaves out URLs.
fn link_targets(line: &str) -> impl Iterator<Item = &str> {
    // Every second part between backquotes is code.
    let prose = line.split('`').step_by(2);
    let inline = prose
        .flat_map(|prose| prose.split("](").skip(1))
        .filter_map(|rest| rest.split_once(')'))
        .map(|(target, _)| target);
    let reference = line
        .strip_prefix('[')
        .and_then(|rest| rest.split_once("]: "))
        .map(|(_, target)| target);
    inline
        .chain(reference)
        .filter_map(|target| target.split_whitespace().next())
        .filter(|target| !has_scheme(target))
}

fn has_scheme(target: &str) -> bool {
    target.contains("://") || target.starts_with("mailto:")
}

/// Resolves a link in `file` to a path relative to the root.
fn resolve(file: &str, target: &str) -> String {
    let target = target.split('#').next().unwrap_or_default();
    if target.is_empty() {
        return file.to_owned();
    }
    let mut parts: Vec<_> = file.split('/').collect();
    parts.pop();
    for part in target.split('/') {
        match part {
            "" | "." => {}
            ".." if parts.last().is_some_and(|last| *last != "..") => {
                parts.pop();
            }
            part => parts.push(part),
        }
    }
    parts.join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = "\
# X

<!-- crates -->
| crate | what |
|---|---|
| [`a`](a) | uses `b` |
| `b` | |
<!-- /crates -->
";

    fn two_crates(architecture: &str) -> Tree {
        let mut tree = Tree::default().with("docs/ARCHITECTURE.md", architecture);
        tree.metadata.add_member("a", &[]);
        tree.metadata.add_member("b", &[]);
        tree
    }

    #[test]
    fn correct_lists_are_accepted() {
        let list = "<!-- crates -->\n- `a`: x\n* `b`: y\n\nNot `c`.\n<!-- /crates -->";
        assert!(crate_lists(&two_crates(list)).is_empty());
    }

    #[test]
    fn missing_and_unknown_crates_are_found() {
        let found = crate_lists(&two_crates(&GOOD.replace("`b` |", "`c` |")));
        let problems: Vec<_> = found.iter().map(|f| f.problem.as_str()).collect();
        assert_eq!(
            problems,
            [
                "the crate list lacks `b`",
                "the crate list names `c`, which is not in the workspace"
            ]
        );
        assert!(found.iter().all(|f| f.at == "docs/ARCHITECTURE.md"));
    }

    #[test]
    fn a_missing_list_is_found() {
        let found = crate_lists(&two_crates("# no list\n"));
        assert_eq!(found.len(), 1);
        assert!(found[0].problem.contains("no crate list"));
    }

    #[test]
    fn a_broken_link_is_found_with_its_line() {
        let tree = Tree::default()
            .with("b.md", "x\n")
            .with("a/README.md", "ok\n[b](../b.md) and [c](../c.md)\n");
        let found = links(&tree);
        assert_eq!(found.len(), 1);
        assert_eq!(found[0].at, "a/README.md:2");
        assert!(found[0].problem.contains("../c.md"));
    }

    #[test]
    fn what_only_rustdoc_understands_is_found() {
        let text = "# X\n[`A`] b\n[`A`](a.md) [b](crate::B) [`C`]\n```rust\n# use a;\n#[key]\n```\n```sh\n# c\n```\n[`C`]: a.md\n";
        let tree = Tree::default().with("a.md", text);
        let found = plain_markdown(&tree).into_iter().chain(links(&tree));
        assert!(found.map(|it| it.at).eq(["a.md:2", "a.md:5", "a.md:3"]));
    }

    #[test]
    fn a_page_that_the_index_omits_is_found() {
        let tree = Tree::default().with("docs/a.md", "x\n");
        assert_eq!(links(&tree).len(), 1);
        assert!(links(&tree.with(INDEX, "[a](a.md)\n")).is_empty());
    }

    #[test]
    fn a_missing_heading_and_a_link_that_leaves_the_book_are_found() {
        let page = "# Don't `go`\n[a](#dont-go) [b](a.md#dont-go)\n[c](#gone)\n[d](../b.md)\n";
        let tree = Tree::default()
            .with(INDEX, "[a](a.md)\n")
            .with("docs/a.md", page)
            .with("b.md", "[a](docs/a.md#dont-go)\n");
        let found = links(&tree).into_iter().map(|it| it.at);
        assert!(found.eq(["docs/a.md:3", "docs/a.md:4"]));
    }

    #[test]
    fn a_comment_that_names_a_missing_page_is_found() {
        let tree = Tree::default()
            .with("docs/x/a-b.md", "x\n")
            .with("a.rs", "// See `docs/x/a-b.md`, and docs/x.\n")
            .with("b.rs", "// See docs/a-b.md.\n");
        assert!(named_pages(&tree).into_iter().map(|it| it.at).eq(["b.rs"]));
    }

    #[test]
    fn external_links_and_links_in_code_are_ignored() {
        let text = "\
[w](https://example.org/x) [m](mailto:a@b)
`[x](gone)` and

```
[x](gone)
```
";
        assert!(links(&Tree::default().with("a.md", text)).is_empty());
    }

    #[test]
    fn link_targets_of_every_form_are_found() {
        let targets = |line| link_targets(line).collect::<Vec<_>>();
        assert_eq!(
            targets("[a](x.md#head \"title\"), [`b`](y/)"),
            ["x.md#head", "y/"]
        );
        assert_eq!(targets("[ref]: z.md"), ["z.md"]);
    }

    #[test]
    fn paths_are_relative_to_the_directory_of_the_file() {
        assert_eq!(resolve("a/b/c.md", "../x/./y/"), "a/x/y");
        assert_eq!(resolve("c.md", "../out.md"), "../out.md");
    }
}
