//! Parses the values of flags and variables. Each ignores a final line break, and an empty value counts as not set.
//!
//! The parsers return the plain types, because a program may read a global flag through clap.

use std::ffi::{OsStr, OsString};
use std::fmt;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use clap::builder::{OsStringValueParser, StringValueParser, TypedValueParser};
use proposer::MemberId;

use crate::Result;

/// The default directory of a member.
pub(crate) const MEMBER_DIR: &str = "/data";
const LINE_BREAKS: [char; 2] = ['\r', '\n'];

/// A text that may contain a password. Parsing it never fails, because clap would quote the text in its error.
#[derive(Clone)]
pub(super) struct Secret(pub(super) String);

impl From<String> for Secret {
    fn from(text: String) -> Self {
        Self(line(&text).to_owned())
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("(hidden)")
    }
}

/// Returns the name of a variable for clap, unless the variable is empty. clap would then count the setting as given.
pub(crate) fn variable<N: AsRef<OsStr>>(name: N) -> Option<N> {
    let is_empty = std::env::var_os(&name).is_some_and(|value| value.is_empty());
    (!is_empty).then_some(name)
}

/// Removes the line break with which a file or a secret often ends.
pub(crate) fn line(text: &str) -> &str {
    text.trim_end_matches(LINE_BREAKS)
}

/// Returns a parser that gives `default` for an empty value.
pub(crate) fn text(default: &'static str) -> impl TypedValueParser<Value = String> {
    StringValueParser::new().map(move |text| match line(&text) {
        "" => default.to_owned(),
        text => text.to_owned(),
    })
}

/// Like [`text`]. It keeps the line break if such a file exists, because earlier releases have created data there.
pub(crate) fn path(default: &'static str) -> impl TypedValueParser<Value = PathBuf> {
    OsStringValueParser::new().map(move |path: OsString| {
        let mut bytes = path.as_bytes();
        if !Path::new(&path).exists() {
            while let [rest @ .., b'\r' | b'\n'] = bytes {
                bytes = rest;
            }
        }
        let bytes = if bytes.is_empty() {
            default.as_bytes()
        } else {
            bytes
        };
        PathBuf::from(OsStr::from_bytes(bytes))
    })
}

/// Parses a quota of at least `least`.
pub(crate) fn mebibytes(text: &str, least: u32, default: u32) -> Result<u32> {
    if line(text).is_empty() {
        return Ok(default);
    }
    let number = line(text).parse().ok().filter(|number| *number >= least);
    Ok(number.ok_or_else(|| {
        format!(
            "write a whole number of MiB from {least} to {}, without a unit, such as {default}",
            u32::MAX
        )
    })?)
}

/// An empty value has an empty address.
pub(crate) fn member(text: &str) -> Result<(MemberId, String)> {
    if line(text).is_empty() {
        return Ok((MemberId::new(0), String::new()));
    }
    let pair = text.trim().split_once('=');
    let pair = pair.filter(|(_, address)| !address.is_empty());
    let (id, address) = pair.ok_or("write ID=HOST:PORT")?;
    Ok((MemberId::new(id.parse()?), address.to_owned()))
}

/// Fails for a name under which no data should be created, because it has probably kept the quotes or the spaces of a file of variables.
pub(crate) fn expect_plain_name(name: &str, setting: &str) -> Result {
    let is_quoted = |quote| name.starts_with(quote) && name.ends_with(quote);
    let flaw = if name.trim() != name {
        "the spaces at its ends"
    } else if is_quoted('"') || is_quoted('\'') {
        "the quotes around it"
    } else {
        return Ok(());
    };
    Err(format!("nothing was created: {setting} has the name {name:?}; remove {flaw}").into())
}

/// Like [`expect_plain_name`], for a path and for each of its parts that does not exist.
pub(crate) fn expect_plain_dir(dir: &Path, setting: &str) -> Result {
    let missing = dir.ancestors().take_while(|it| !it.exists());
    let mut names = missing.flat_map(|it| [it.as_os_str(), it.file_name().unwrap_or_default()]);
    names.try_for_each(|name| expect_plain_name(&name.to_string_lossy(), setting))
}
