//! The files that both archives have. The programs write their own completions and manual pages.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};

use super::{PROGRAMS, VERSION};
use crate::command_line::CommandLine;
use crate::workspace::root;

/// Where an archive is installed.
#[derive(Clone, Copy)]
pub(super) enum Prefix {
    Usr,
    UsrLocal,
}

/// The inputs of an archive.
pub(super) struct Contents<'a> {
    /// The directory with the programs.
    pub(super) programs: &'a Path,
    /// The time of all files, in seconds since 1970.
    pub(super) time: u64,
    /// The licences of the dependencies.
    pub(super) licences: String,
}

impl Contents<'_> {
    /// Writes the files into `directory`, which stands for the prefix.
    pub(super) fn write(&self, directory: &Path, prefix: Prefix) -> Result<()> {
        let (usr, zsh) = match prefix {
            Prefix::Usr => ("/usr/", "vendor-completions"),
            Prefix::UsrLocal => ("/usr/local/", "site-functions"),
        };
        let put = |path: &str, text: &str| write(&directory.join(path), text);
        let pages = directory.join("share/man/man1");
        fs::create_dir_all(directory.join("bin"))?;
        for name in PROGRAMS {
            let built = self.programs.join(name);
            CommandLine::parse("strip --remove-section=.comment -o")?
                .paths([&directory.join("bin").join(name), &built])
                .output()?;
            let program = CommandLine::program(built.display().to_string());
            for (shell, path) in [
                ("bash", format!("share/bash-completion/completions/{name}")),
                (
                    "fish",
                    format!("share/fish/vendor_completions.d/{name}.fish"),
                ),
                ("zsh", format!("share/zsh/{zsh}/_{name}")),
            ] {
                put(
                    &path,
                    &program.clone().args(["completions", shell]).output()?,
                )?;
            }
            program.args(["manual"]).paths([&pages]).output()?;
        }
        self.finish_pages(&pages)?;

        for unit in ["stated.service", "stated.socket"] {
            let text = source(unit)?.replace("/usr/", usr);
            put(&format!("lib/systemd/system/{unit}"), &text)?;
        }
        put("lib/sysusers.d/statehouse.conf", &source("sysusers.conf")?)?;
        put(
            "share/statehouse/stated.toml",
            &source("stated.toml")?.replace("/usr/", usr),
        )?;
        // Not below `share/doc`, which small systems leave out.
        CommandLine::parse("cp -R controlapi/stated/package/docker-sock")?
            .paths([directory.join("share/statehouse")])
            .output()?;
        put("share/doc/statehouse/LICENSE-DEPENDENCIES", &self.licences)?;
        CommandLine::parse("cp -R README.md CHANGELOG.md LICENSE-APACHE LICENSE-MIT docs")?
            .paths([directory.join("share/doc/statehouse")])
            .output()
            .map(drop)
    }

    /// Gives each page the date and the version, and compresses it.
    fn finish_pages(&self, directory: &Path) -> Result<()> {
        let (date, pages) = (self.date("+%F")?, files(directory)?);
        for page in &pages {
            let title = page.file_stem().unwrap_or_default().to_string_lossy();
            let header = format!(
                r#".TH {} 1 {date} "Statehouse {VERSION}""#,
                title.to_uppercase()
            );
            let text = fs::read_to_string(page)?;
            let lines = text.lines().map(|line| match line {
                ".SH EXTRA" => ".SH NOTES",
                _ if line.starts_with(".TH ") => &header,
                _ => line,
            });
            write(page, &(lines.collect::<Vec<_>>().join("\n") + "\n"))?;
        }
        compress(&pages)
    }

    /// Returns the time of the files, in a format of `date`.
    pub(super) fn date(&self, format: &str) -> Result<String> {
        let date = CommandLine::parse(&format!("date --utc --date=@{} {format}", self.time))?;
        Ok(date.output()?.trim().to_owned())
    }

    /// Removes the traces of the builder's umask and clock from a tree.
    pub(super) fn normalize(&self, tree: &Path) -> Result<()> {
        CommandLine::parse("chmod -R u=rwX,go=rX,a-s")?
            .paths([tree])
            .output()?;
        let touch = format!("-exec touch --date=@{} {{}} +", self.time);
        let find = CommandLine::parse("find")?.paths([tree]);
        find.args(touch.split(' ')).output().map(drop)
    }
}

/// Returns the text of a file in `controlapi/stated/package`.
pub(super) fn source(name: &str) -> Result<String> {
    let path = root().join("controlapi/stated/package").join(name);
    fs::read_to_string(&path).with_context(|| format!("failed to read {}", path.display()))
}

/// Writes a file, and creates its directory.
pub(super) fn write(path: &Path, text: &str) -> Result<()> {
    let written = path.parent().map_or(Ok(()), fs::create_dir_all);
    let written = written.and_then(|()| fs::write(path, text));
    written.with_context(|| format!("failed to write {}", path.display()))
}

/// Replaces each file by `FILE.gz`.
pub(super) fn compress(files: &[PathBuf]) -> Result<()> {
    let gzip = CommandLine::parse("gzip --best --no-name")?;
    gzip.paths(files).output().map(drop)
}

/// Returns all files below a directory, sorted.
pub(super) fn files(directory: &Path) -> Result<Vec<PathBuf>> {
    let find = CommandLine::parse("find")?.paths([directory]);
    let list = find.args(["-type", "f"]).output()?;
    let mut files: Vec<_> = list.lines().map(PathBuf::from).collect();
    files.sort();
    Ok(files)
}
