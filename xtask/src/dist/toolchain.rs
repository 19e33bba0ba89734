//! Reads the licences that come with the Rust toolchain: those of the standard library, and the standard texts of common licences.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};

use super::contents::files;
use crate::command_line::CommandLine;

/// The name of the standard library in the list of notices.
const LIBRARY: &str = "Rust's standard library";

/// The toolchain that builds the programs.
pub(super) struct Toolchain {
    docs: PathBuf,
    /// The compiled crates of the standard library.
    libraries: PathBuf,
}

impl Toolchain {
    pub(super) fn find() -> Result<Self> {
        let path = |what| {
            let path = CommandLine::parse("rustc --print")?.args([what]).output()?;
            anyhow::Ok(PathBuf::from(path.trim()))
        };
        Ok(Self {
            docs: path("sysroot")?.join("share/doc/rust"),
            libraries: path("target-libdir")?,
        })
    }

    /// Returns the text of each licence in an expression such as `MIT OR Apache-2.0`.
    pub(super) fn standard_texts(&self, expression: &str, authors: &str) -> Result<Vec<String>> {
        let words = expression.split([' ', '(', ')', '/']);
        let names = words.filter(|word| !["", "OR", "AND", "WITH"].contains(word));
        let text = |name| {
            let text = self.read(&format!("licenses/{name}.txt"))?;
            // These lines are placeholders, or name the licence's first user.
            let terms = text.lines().filter(|line| !line.starts_with("Copyright "));
            Ok(format!(
                "Copyright (c) {authors}\n\n{}",
                terms.collect::<Vec<_>>().join("\n")
            ))
        };
        let texts = names.map(text).collect::<Result<Vec<_>>>()?;
        ensure!(!texts.is_empty(), "its manifest names no licence");
        Ok(texts)
    }

    /// Returns the notices of the standard library and of the crates inside it, each after the name of its owner.
    pub(super) fn notices(&self) -> Result<Vec<(String, String)>> {
        let page = self.read("COPYRIGHT-library.html")?;
        let own = between(
            &page,
            r#"<h2 id="longer-version">"#,
            r#"<h2 id="out-of-tree"#,
        )
        .next();
        let own = plain(own.context("COPYRIGHT-library.html has an unknown layout")?);
        let lines = own.lines().map(str::trim).filter(|line| !line.is_empty());
        let mut texts = BTreeSet::from([lines.collect::<Vec<_>>().join("\n")]);
        for expression in own
            .lines()
            .filter_map(|line| line.trim().strip_prefix("License: "))
        {
            texts.extend(self.standard_texts(
                expression,
                "The holders that the standard library names for each file",
            )?);
        }
        let mut notices: Vec<_> = texts
            .into_iter()
            .map(|text| (LIBRARY.to_owned(), text))
            .collect();

        // That page lacks some crates, such as `miniz_oxide`. The page of the whole toolchain has those, and many that are not linked.
        let libraries = files(&self.libraries)?;
        let linked: BTreeSet<_> = libraries
            .iter()
            .filter_map(|file| {
                file.file_name()?
                    .to_str()?
                    .strip_prefix("lib")?
                    .split_once('-')
            })
            .map(|(name, _)| name)
            .collect();
        let whole = self.read("COPYRIGHT.html")?;
        for section in [&page, &whole]
            .iter()
            .flat_map(|page| page.split("<h3>").skip(1))
        {
            let name = between(section, "https://crates.io/crates/", "/").next();
            if let Some(name) = name.filter(|name| linked.contains(&*name.replace('-', "_"))) {
                let texts = between(section, "<pre>", "</pre>");
                notices.extend(texts.map(|text| (format!("{name} in {LIBRARY}"), plain(text))));
            }
        }
        Ok(notices)
    }

    fn read(&self, name: &str) -> Result<String> {
        let path = self.docs.join(name);
        fs::read_to_string(&path).with_context(|| {
            format!(
                "failed to read {}, which a toolchain from rustup has",
                path.display()
            )
        })
    }
}

/// Returns the parts of a text that lie between two marks.
fn between<'a>(text: &'a str, start: &'a str, end: &'a str) -> impl Iterator<Item = &'a str> {
    let parts = text.split(start).skip(1);
    parts.filter_map(move |part| Some(part.split_once(end)?.0))
}

/// Returns the text of some HTML.
fn plain(html: &str) -> String {
    let parts = html
        .split('<')
        .map(|part| part.split_once('>').map_or(part, |(_, text)| text));
    let text = parts
        .collect::<String>()
        .trim_start_matches('\n')
        .to_owned();
    let entities = [
        ("&#34;", "\""),
        ("&#39;", "'"),
        ("&#60;", "<"),
        ("&#62;", ">"),
        ("&#38;", "&"),
    ];
    entities
        .iter()
        .fold(text, |text, (entity, char)| text.replace(entity, char))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_notices_cover_the_standard_library_and_crates_without_a_licence_file() {
        let toolchain = Toolchain::find().unwrap();
        if !toolchain.docs.join("COPYRIGHT-library.html").exists() {
            let error = toolchain.notices().unwrap_err().to_string();
            assert!(error.contains("rustup"), "{error}");
            return;
        }
        let notices = toolchain.notices().unwrap();
        for (owner, part) in [
            (LIBRARY, "Copyright: The Rust Project Developers"),
            (LIBRARY, "UNICODE LICENSE"),
            ("hashbrown in", "Permission is hereby granted"),
            ("miniz_oxide in", "Permission is hereby granted"),
        ] {
            let is_meant =
                |(name, text): &(String, String)| name.starts_with(owner) && text.contains(part);
            assert!(notices.iter().any(is_meant), "{owner}: {part}");
        }
        assert!(
            notices
                .iter()
                .all(|(_, text)| !text.contains("&#") && !text.contains("</"))
        );

        let texts = toolchain
            .standard_texts("Apache-2.0 OR MIT", "Ada")
            .unwrap();
        assert!(texts[1].starts_with("Copyright (c) Ada\n") && !texts[1].contains("<year>"));
        assert!(toolchain.standard_texts("Unheard-1.0", "Ada").is_err());
    }
}
