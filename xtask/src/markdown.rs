//! Simple line-based functions for Markdown files. This is not a complete parser.

use anyhow::{Result, ensure};

/// Returns the lines of `text`, each with its number, from 1, and whether it is in a fenced code block.
///
/// The fences count as code.
pub(crate) fn lines(text: &str) -> impl Iterator<Item = (usize, bool, &str)> {
    let mut in_code = false;
    text.lines().enumerate().map(move |(index, line)| {
        let fence = line.trim_start().starts_with("```");
        let code = in_code || fence;
        in_code ^= fence;
        (index + 1, code, line)
    })
}

/// Returns the commands in fenced code blocks that begin with `start`, without prompt and comment.
///
/// # Errors
/// If there is no such command.
pub(crate) fn commands<'a>(text: &'a str, start: &str) -> Result<Vec<&'a str>> {
    let found: Vec<_> = lines(text)
        .filter(|(_, code, _)| *code)
        .map(|(_, _, line)| line.trim().trim_start_matches("$ "))
        .map(|line| line.split_once(" #").map_or(line, |(command, _)| command))
        .filter(|line| line.starts_with(start))
        .map(str::trim)
        .collect();
    ensure!(
        !found.is_empty(),
        "README.md shows no `{start}` command; add the command to a code block"
    );
    Ok(found)
}

/// Returns the first of the [`commands`].
///
/// # Errors
/// If there is none.
pub(crate) fn command<'a>(text: &'a str, start: &str) -> Result<&'a str> {
    Ok(commands(text, start)?[0])
}

/// Returns the first code block in Rust.
pub(crate) fn first_rust(text: &str) -> Option<String> {
    let (_, code) = text.split_once("```rust\n")?;
    let (code, _) = code.split_once("```")?;
    Some(code.to_owned())
}

/// Returns the blocks of Rust that rustdoc compiles, with their hidden lines.
pub(crate) fn doctests(text: &str) -> impl Iterator<Item = String> {
    text.split("\n```rust").skip(1).filter_map(|block| {
        let (options, code) = block.split_once("\n```")?.0.split_once('\n')?;
        let is_compiled = !options.contains("ignore") && !options.contains("compile_fail");
        let shown = code.lines().map(|line| match line.trim_start() {
            "#" => "",
            line => line.strip_prefix("# ").unwrap_or(line),
        });
        is_compiled.then(|| shown.flat_map(|line| [line, "\n"]).collect())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const README: &str = "\
Run `cargo test --inline`.

```console
$ cargo run --release   # starts the server
$ cargo run --release --bin statectl
```

```
cargo test --workspace
```
";

    #[test]
    fn a_doctest_has_its_hidden_lines() {
        let page =
            "A\n```rust,no_run\n# use a;\n#\n#[b]\n```\n```rust,ignore\nc\n```\n```sh\nd\n```\n";
        assert_eq!(doctests(page).collect::<Vec<_>>(), ["use a;\n\n#[b]\n"]);
    }

    #[test]
    fn the_first_command_in_a_code_block_is_found() {
        assert_eq!(command(README, "cargo run").unwrap(), "cargo run --release");
        assert_eq!(
            command(README, "cargo test").unwrap(),
            "cargo test --workspace"
        );
    }

    #[test]
    fn a_missing_command_is_an_error_with_a_fix() {
        let error = command(README, "cargo bench").unwrap_err().to_string();
        assert!(error.contains("`cargo bench`"), "{error}");
        assert!(error.contains("code block"), "{error}");
    }

    #[test]
    fn the_first_example_is_the_first_block_of_rust() {
        let text = "# Title\n```sh\nls\n```\n```rust\nlet a = 1;\n```\n```rust\n```\n";
        assert_eq!(first_rust(text).unwrap(), "let a = 1;\n");
        assert_eq!(first_rust(README), None);
    }

    #[test]
    fn a_code_block_ends_with_its_fence() {
        let code: Vec<_> = lines("a\n```\nb\n```\nc")
            .map(|(_, code, _)| code)
            .collect();
        assert_eq!(code, [false, true, true, true, false]);
    }
}
