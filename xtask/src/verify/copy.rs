//! A copy of the source tree, and changes to it.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};

/// A replacement of a piece of code.
pub(super) struct Edit {
    /// What it does, for messages.
    pub(super) what: &'static str,
    pub(super) file: &'static str,
    /// The code to replace. Must occur exactly once in the file.
    pub(super) original: &'static str,
    pub(super) replacement: &'static str,
}

impl Edit {
    /// Returns the text of the file after the replacement.
    ///
    /// # Errors
    /// If the code to replace does not occur exactly once.
    pub(super) fn apply(&self, text: &str) -> Result<String> {
        let matches = text.matches(self.original).count();
        ensure!(
            matches == 1,
            "`{}` occurs {matches} times in {}; update \"{}\" in xtask/src/verify",
            self.original,
            self.file,
            self.what
        );
        Ok(text.replacen(self.original, self.replacement, 1))
    }
}

/// Copies the sources from `from` to `to`. The files in `edited` get these texts instead. Does not touch unchanged files, so that
/// cargo does not rebuild them.
pub(super) fn copy_tree(from: &Path, to: &Path, edited: &BTreeMap<PathBuf, String>) -> Result<()> {
    let shown = || format!("failed to copy {} to {}", from.display(), to.display());
    fs::create_dir_all(to).with_context(shown)?;
    let entries = fs::read_dir(from).with_context(shown)?;
    for entry in entries {
        let path = entry.with_context(shown)?.path();
        let name: PathBuf = path.file_name().unwrap_or_default().into();
        if ["target", ".git", "node_modules"]
            .iter()
            .any(|foreign| name == Path::new(foreign))
        {
            continue;
        }
        let copy = to.join(name);
        if path.is_dir() {
            copy_tree(&path, &copy, edited)?;
        } else if let Some(text) = edited.get(&copy) {
            write(&copy, text)?;
        } else {
            write_if_new(&copy, &fs::read(&path).with_context(shown)?)?;
        }
    }
    Ok(())
}

fn write_if_new(file: &Path, bytes: &[u8]) -> Result<()> {
    if fs::read(file).is_ok_and(|present| present == bytes) {
        return Ok(());
    }
    fs::write(file, bytes).with_context(|| format!("failed to write {}", file.display()))
}

/// Writes a file, unless it has this text already.
pub(super) fn write(file: &Path, text: &str) -> Result<()> {
    write_if_new(file, text.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_edit_without_a_match_is_reported() {
        let edit = Edit {
            what: "a change",
            file: "a.rs",
            original: "a",
            replacement: "b",
        };
        assert_eq!(edit.apply("cat").unwrap(), "cbt");
        let error = edit.apply("").unwrap_err().to_string();
        assert!(error.contains("0 times"), "{error}");
    }

    #[test]
    fn copying_skips_build_output_and_unchanged_files() {
        let dir = tempfile::tempdir().unwrap();
        let (from, to) = (dir.path().join("from"), dir.path().join("to"));
        fs::create_dir_all(from.join("target")).unwrap();
        fs::create_dir_all(from.join("src")).unwrap();
        fs::write(from.join("target/built"), "b").unwrap();
        fs::write(from.join("src/a.rs"), "a").unwrap();
        copy_tree(&from, &to, &BTreeMap::new()).unwrap();
        assert!(!to.join("target").exists());
        let copied = || {
            fs::metadata(to.join("src/a.rs"))
                .unwrap()
                .modified()
                .unwrap()
        };
        let before = copied();
        copy_tree(&from, &to, &BTreeMap::new()).unwrap();
        assert_eq!(copied(), before);
    }
}
