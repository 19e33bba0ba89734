//! Facts about the public items of the libraries: their members, their traits, and whether they can grow.
//!
//! The source is rustdoc's HTML, because its JSON needs a nightly compiler. File names and anchors are the targets of
//! links, so they rarely change. Signatures are not recorded: `programs.rs` checks those that the release uses.

use std::fs;

use anyhow::{Context as _, Result};

use super::Facts;
use crate::build;
use crate::workspace::Metadata;

/// The automatic traits that stable programs can name.
const AUTO_TRAITS: [&str; 3] = ["Send", "Sync", "Unpin"];

/// Traits that are details of an implementation.
const IGNORED_TRAITS: [&str; 2] = ["Drop", "StructuralPartialEq"];

/// Builds the documentation, and returns the facts of all published libraries.
pub(super) fn facts(metadata: &Metadata) -> Result<Facts> {
    build::docs()?;
    let mut facts = Facts::default();
    let published = metadata.members().filter(|member| member.publish.is_none());
    for library in published.flat_map(|member| member.targets_of("lib")) {
        let read = |file: &str| {
            let path = metadata
                .target_directory
                .join("doc")
                .join(&library.name)
                .join(file);
            fs::read_to_string(&path).with_context(|| format!("failed to read {}", path.display()))
        };
        let (index, root) = (read("all.html")?, read("index.html")?);
        for item in values(&index, "<li><a href=\"").filter_map(|link| link.strip_suffix(".html")) {
            let page = read(&format!("{item}.html"))?;
            for path in paths(item, &root) {
                facts.add(&format!("{}/{path}", library.name), members(item, &page));
            }
        }
    }
    Ok(facts)
}

/// Returns the paths of an item. If the first page shows `pub use module::*`, the items of that module are in the crate root too.
fn paths<'a>(item: &'a str, root_page: &str) -> Vec<&'a str> {
    match item.split_once('/') {
        Some((module, name)) if root_page.contains(&format!(">{module}</a>::*;")) => {
            vec![item, name]
        }
        _ => vec![item],
    }
}

/// Returns the facts on the page of an item.
fn members(item: &str, page: &str) -> Vec<String> {
    let kind = before(item.rsplit('/').next().unwrap_or(item), ".");
    if !["struct", "enum", "trait"].contains(&kind) {
        return Vec::new();
    }
    let (mut facts, mut listed) = (Vec::new(), Vec::new());
    let mut section = "";
    for rest in page.split(" id=\"").skip(1) {
        let anchor = before(rest, "\"");
        if ["deref-methods", "foreign-impls", "implementors"]
            .iter()
            .any(|name| anchor.starts_with(name))
            || anchor.ends_with("-implementations")
        {
            section = anchor;
        } else if let Some(implementation) = anchor.strip_prefix("impl-") {
            let name = before(before(implementation, "-"), "%");
            let automatic = section == "synthetic-implementations" && AUTO_TRAITS.contains(&name);
            let written = section == "trait-implementations" && !IGNORED_TRAITS.contains(&name);
            if (automatic || written) && !before(rest, "</h3>").contains(" !<") {
                facts.push(format!("impl {name}"));
            }
        } else if section.is_empty()
            && let Some((member, name)) = before(anchor, "-").split_once('.')
        {
            facts.push(name.to_owned());
            if ["structfield", "variant", "tymethod"].contains(&member) {
                listed.push(name);
            }
        }
    }
    // Users write out all fields of a struct, variants of an enum and required methods of a trait, unless it forbids that.
    let declaration = before(page.split("item-decl").nth(1).unwrap_or_default(), "</pre>");
    if !declaration.contains("non_exhaustive") && !declaration.contains("private fields") {
        listed.sort_unstable();
        facts.retain(|fact| !listed.contains(&fact.as_str()));
        facts.push(format!("exactly ({})", listed.join(", ")));
    }
    facts
}

/// Returns the text between each `opening` and the next quotation mark.
fn values<'a>(page: &'a str, opening: &'a str) -> impl Iterator<Item = &'a str> {
    page.split(opening).skip(1).map(|rest| before(rest, "\""))
}

fn before<'a>(text: &'a str, end: &str) -> &'a str {
    text.split_once(end).map_or(text, |(start, _)| start)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_item_is_in_the_root_only_while_its_module_is_exported_there() {
        let root = r#"<code>pub use <a href="inner/index.html">inner</a>::*;</code>"#;
        assert_eq!(
            paths("inner/struct.A", root),
            ["inner/struct.A", "struct.A"]
        );
        assert_eq!(paths("other/struct.A", root), ["other/struct.A"]);
    }

    #[test]
    fn only_an_exhaustive_struct_cannot_gain_fields() {
        let page = r#"<pre class="item-decl">pub struct A</pre> id="structfield.x" id="method.new-1"
            id="trait-implementations" id="impl-Clone-for-A" id="method.clone"</h3>
            id="synthetic-implementations" id="impl-Send-for-A">impl !<a>Send</a></h3>"#;
        assert_eq!(
            members("struct.A", page),
            ["new", "impl Clone", "exactly (x)"]
        );
        let open = page.replace("pub", "#[non_exhaustive] pub");
        assert_eq!(members("struct.A", &open), ["x", "new", "impl Clone"]);
    }
}
