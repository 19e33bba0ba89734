//! Collects the licences of the crates that are linked into the programs. Most of them require that their notice is passed on.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::Result;

use super::contents::files;
use crate::command_line::CommandLine;
use crate::workspace::{Metadata, root};

/// Returns a list of the crates, followed by each distinct text with the crates that it belongs to.
pub(super) fn of_dependencies() -> Result<String> {
    // `cargo metadata` alone would include what only other members of the workspace need.
    let linked =
        CommandLine::parse("cargo tree --edges normal,no-proc-macro --prefix none --format {p}")?
            .output()?;
    let mut lines = vec![
        "The programs contain these crates. Their licences and notices follow the list.\n"
            .to_owned(),
    ];
    let mut texts = BTreeMap::<_, Vec<_>>::new();
    for package in &Metadata::read()?.packages {
        let name = format!("{} v{}", package.name, package.version);
        if package.source.is_none()
            || !linked
                .lines()
                .any(|line| line.trim_end_matches(" (*)") == name)
        {
            continue;
        }
        lines.push(format!(
            "{name}: {}",
            package.license.as_deref().unwrap_or_default()
        ));
        // Code in C has its licence in a folder of its own.
        for file in files(&root().join(package.dir()))?
            .iter()
            .filter(|file| is_notice(file))
        {
            let text = String::from_utf8_lossy(&fs::read(file)?)
                .trim_end()
                .to_owned();
            texts.entry(text).or_default().push(name.clone());
        }
    }
    for (text, mut names) in texts {
        names.dedup();
        lines.push(format!("\n======== {}\n\n{text}", names.join(", ")));
    }
    Ok(lines.join("\n") + "\n")
}

fn is_notice(file: &Path) -> bool {
    let name = file.file_name().unwrap_or_default().to_ascii_uppercase();
    ["LICENSE", "LICENCE", "COPYING", "COPYRIGHT", "NOTICE"]
        .iter()
        .any(|start| name.to_string_lossy().starts_with(start))
}
