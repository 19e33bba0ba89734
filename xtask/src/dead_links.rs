//! Finds dead links in the pages that rustdoc has built.
//!
//! Rustdoc checks only links to items. A README that it includes also has links to files and headings, which it copies as they are.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};

use crate::workspace::{Metadata, relative};

/// Checks the description at the top of each page of each library.
///
/// # Errors
/// If a link leads to no file, or to no heading of that file.
pub(crate) fn check() -> Result<()> {
    let metadata = Metadata::read()?;
    let mut dead = Vec::new();
    for library in metadata
        .members()
        .flat_map(|member| member.targets_of("lib"))
    {
        find(
            &metadata.target_directory.join("doc").join(&library.name),
            &mut dead,
        )?;
    }
    ensure!(
        dead.is_empty(),
        "the documentation has dead links:\n{}\nwrite each as a reference link, and define it again before the `include_str!` of its page",
        dead.join("\n")
    );
    Ok(())
}

/// Adds the dead links of all pages below `dir`.
fn find(dir: &Path, dead: &mut Vec<String>) -> Result<()> {
    for entry in fs::read_dir(dir).with_context(|| format!("failed to read {}", dir.display()))? {
        let path = entry?.path();
        if path.is_dir() {
            find(&path, dead)?;
        } else if path
            .extension()
            .is_some_and(|extension| extension == "html")
        {
            let page = fs::read_to_string(&path)?;
            let links = links(&page).filter(|link| !exists(&path, link));
            dead.extend(links.map(|link| format!("{}: {link}", relative(&path))));
        }
    }
    Ok(())
}

/// Returns the local targets of the links and images in the description of a page.
fn links(page: &str) -> impl Iterator<Item = &str> {
    let description = page
        .split_once("class=\"toggle top-doc\"")
        .and_then(|(_, rest)| rest.split_once("</details>"))
        .map_or("", |(description, _)| description);
    [" href=\"", " src=\""]
        .into_iter()
        .flat_map(move |attribute| description.split(attribute).skip(1))
        .filter_map(|rest| rest.split('"').next())
        .filter(|target| is_local(target))
}

/// The path of an item stays as it is if its crate was not documented yet, and rustdoc has checked it. But a path into the page's own
/// crate stays only if rustdoc cannot resolve it, which it does not report on a re-exported page.
fn is_local(target: &str) -> bool {
    target.starts_with("crate::")
        || !target.contains(':') && (target.starts_with('#') || target.contains(['.', '/']))
}

fn exists(page: &Path, link: &str) -> bool {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = match file {
        "" => page.to_owned(),
        file => page.with_file_name(file),
    };
    // The page of a re-exported item may only redirect, with the anchor.
    let marks = [&format!(" id=\"{anchor}\""), "http-equiv=\"refresh\""];
    fs::read_to_string(target)
        .is_ok_and(|text| anchor.is_empty() || marks.iter().any(|mark| text.contains(mark)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_file_image_heading_or_item_is_found() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("module")).unwrap();
        fs::write(dir.path().join("index.html"), r#"<h2 id="there">"#).unwrap();
        let page = r##"<details class="toggle top-doc"><h2 id="here">
            <a href="#here"><a href="../index.html#there"><a href="https://example.org/">
            <a href="#there"><a href="guide.md"><a href="other::Item"><a href="crate::Item"><img src="page.png"></details>"##;
        fs::write(dir.path().join("module/index.html"), page).unwrap();
        let mut dead = Vec::new();
        find(dir.path(), &mut dead).unwrap();
        let links = dead.iter().filter_map(|line| line.rsplit(' ').next());
        assert_eq!(
            links.collect::<Vec<_>>(),
            ["#there", "guide.md", "crate::Item", "page.png"]
        );
    }
}
