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
pub(super) const MEMBER_DIR: &str = "/data";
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
pub(super) fn variable<N: AsRef<OsStr>>(name: N) -> Option<N> {
    let is_empty = std::env::var_os(&name).is_some_and(|value| value.is_empty());
    (!is_empty).then_some(name)
}

/// Removes the line break with which a file or a secret often ends.
pub(super) fn line(text: &str) -> &str {
    text.trim_end_matches(LINE_BREAKS)
}

/// Reads the variable of a flag without a value.
pub(super) fn switch(text: &str) -> std::result::Result<bool, &'static str> {
    match text.trim().to_ascii_lowercase().as_str() {
        "true" | "1" => Ok(true),
        "false" | "0" | "" => Ok(false),
        _ => Err("write `true` or `false`"),
    }
}

pub(super) fn text() -> impl TypedValueParser<Value = String> {
    StringValueParser::new().map(|text| line(&text).to_owned())
}

/// Refuses a line break that is part of an existing name, because earlier releases have created data there.
#[expect(
    clippy::unnecessary_debug_formatting,
    reason = "it shows the line break"
)]
pub(super) fn path() -> impl TypedValueParser<Value = PathBuf> {
    OsStringValueParser::new().try_map(|given: OsString| {
        let mut bytes = given.as_bytes();
        while let [rest @ .., b'\r' | b'\n'] = bytes {
            bytes = rest;
        }
        let path = PathBuf::from(OsStr::from_bytes(bytes));
        if bytes.len() < given.len() && Path::new(&given).exists() {
            return Err(format!(
                "a final line break is ignored, but {given:?} exists. To open it, rename it, and set the new name"
            ));
        }
        Ok(path)
    })
}

/// Parses a quota.
pub(super) fn mebibytes(text: &str, default: u32) -> Result<u32> {
    if line(text).is_empty() {
        return Ok(default);
    }
    let number = line(text).parse().ok().filter(|number| *number > 0);
    Ok(number.ok_or_else(|| {
        format!(
            "write a whole number of MiB from 1 to {}, without a unit, such as {default}",
            u32::MAX
        )
    })?)
}

/// An empty value has an empty address.
pub(super) fn member(text: &str) -> Result<(MemberId, String)> {
    if line(text).is_empty() {
        return Ok((MemberId::new(0), String::new()));
    }
    let pair = text.trim().split_once('=');
    let pair = pair.filter(|(_, address)| !address.is_empty());
    let (id, address) = pair.ok_or("write ID=HOST:PORT")?;
    Ok((MemberId::new(id.parse()?), address.to_owned()))
}

/// Fails for a name under which no data should be created, because it has probably kept the quotes or the spaces of a file of variables.
pub(super) fn expect_plain_name(name: &str, setting: &str) -> Result {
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
pub(super) fn expect_plain_dir(dir: &Path, setting: &str) -> Result {
    let missing = dir.ancestors().take_while(|it| !it.exists());
    let mut names = missing.flat_map(|it| [it.as_os_str(), it.file_name().unwrap_or_default()]);
    names.try_for_each(|name| expect_plain_name(&name.to_string_lossy(), setting))
}
