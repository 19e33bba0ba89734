//! Collects the licences of the code that is linked into the programs. Most of them require that their notice is passed on.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result};

use super::contents::files;
use super::toolchain::Toolchain;
use crate::command_line::CommandLine;
use crate::workspace::{Metadata, root};

/// Begins each text, before the names of its crates.
const SEPARATOR: &str = "\n======== ";

/// Returns a list of the crates, followed by each distinct text with the crates that it belongs to.
pub(super) fn of_dependencies() -> Result<String> {
    // `cargo metadata` alone would include what only other members of the workspace need.
    let linked =
        CommandLine::parse("cargo tree --edges normal,no-proc-macro --prefix none --format {p}")?
            .output()?;
    let mut lines = vec![
        "The programs contain Rust's standard library and these crates. Their licences and notices follow the list.\n"
            .to_owned(),
    ];
    let toolchain = Toolchain::find()?;
    let mut texts = BTreeMap::<_, BTreeSet<_>>::new();
    for package in &Metadata::read()?.packages {
        let name = format!("{} v{}", package.name, package.version);
        if package.source.is_none()
            || !linked
                .lines()
                .any(|line| line.trim_end_matches(" (*)") == name)
        {
            continue;
        }
        let licence = package.license.as_deref().unwrap_or_default();
        lines.push(format!("{name}: {licence}"));
        // Code in C has its licence in a folder of its own.
        let mut notices = Vec::new();
        for file in files(&root().join(package.dir()))?
            .iter()
            .filter(|file| is_notice(file))
        {
            notices.push(String::from_utf8_lossy(&fs::read(file)?).into_owned());
        }
        if notices.is_empty() {
            let authors = match &*package.authors {
                [] => format!("The authors of {}", package.name),
                authors => authors.join(", "),
            };
            let standard = toolchain.standard_texts(licence, &authors);
            notices = standard.with_context(|| format!("{name} has no licence file"))?;
        }
        for text in notices {
            let names = texts.entry(text.trim_end().to_owned()).or_default();
            names.insert(name.clone());
        }
    }
    for (name, text) in toolchain.notices()? {
        texts
            .entry(text.trim_end().to_owned())
            .or_default()
            .insert(name);
    }
    for (text, names) in texts {
        let names = Vec::from_iter(names).join(", ");
        lines.push(format!("{SEPARATOR}{names}\n\n{text}"));
    }
    Ok(lines.join("\n") + "\n")
}

/// Replaces the terms of the Apache License by a reference to the copy that every Debian system has, as Debian's policy demands.
pub(super) fn for_debian(licences: &str) -> String {
    const FIRST: &str = "TERMS AND CONDITIONS FOR USE, REPRODUCTION, AND DISTRIBUTION";
    const LAST: &str = "END OF TERMS AND CONDITIONS";
    let shorten = |text: &str| {
        let mut text = text.to_owned();
        while let Some((before, terms)) = text.split_once(FIRST)
            && let Some((_, after)) = terms.split_once(LAST)
        {
            text =
                format!("{before}The terms are in /usr/share/common-licenses/Apache-2.0.{after}");
        }
        text
    };
    let texts: Vec<_> = licences.split(SEPARATOR).map(shorten).collect();
    texts.join(SEPARATOR)
}

fn is_notice(file: &Path) -> bool {
    let name = file.file_name().unwrap_or_default().to_ascii_uppercase();
    ["LICENSE", "LICENCE", "COPYING", "COPYRIGHT", "NOTICE"]
        .iter()
        .any(|start| name.to_string_lossy().starts_with(start))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debian_gets_every_notice_but_not_the_terms_of_the_apache_license() {
        let apache = fs::read_to_string(root().join("LICENSE-APACHE")).unwrap();
        let all = format!("list{SEPARATOR}a\n\nCopyright A\n{apache}Notice A{SEPARATOR}b\n\nMIT B");
        let text = for_debian(&all);
        for kept in [
            "Copyright A",
            "Notice A",
            "MIT B",
            "common-licenses/Apache-2.0",
        ] {
            assert!(text.contains(kept), "{kept}: {text}");
        }
        assert!(!text.contains("Grant of Patent License"), "{text}");
    }
}
