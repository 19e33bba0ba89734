//! The files that the commands read. The name `-` stands for standard input.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use crate::Result;

pub(crate) fn is_stdin(path: &Path) -> bool {
    path.as_os_str() == "-"
}

pub(crate) fn open(path: &Path) -> io::Result<Box<dyn Read>> {
    Ok(if is_stdin(path) {
        Box::new(io::stdin())
    } else {
        Box::new(File::open(path)?)
    })
}

/// Returns what errors call a file.
pub(crate) fn name(path: &Path) -> String {
    if is_stdin(path) {
        "standard input".to_owned()
    } else {
        path.display().to_string()
    }
}

/// Reads the key of a source, if `--key-file` names one.
pub(crate) fn key_of(source: &Path, key_file: Option<&Path>) -> Result<Option<[u8; 32]>> {
    if is_stdin(source) && key_file.is_some_and(is_stdin) {
        return Err(
            "standard input cannot have both the data and the key; name a file for one".into(),
        );
    }
    key_file.map(read_key).transpose()
}

fn read_key(path: &Path) -> Result<[u8; 32]> {
    let mut bytes = Vec::new();
    // The error leaves out the path, which may be a key that was given by mistake.
    let read = open(path).and_then(|file| file.take(128).read_to_end(&mut bytes));
    read.map_err(|error| format!("cannot read the file of `--key-file`: {error}"))?;
    if let Ok(text) = str::from_utf8(&bytes).map(|text| text.trim_start_matches('\u{feff}').trim())
        && text.len() == 64
    {
        let byte = |at: usize| u8::from_str_radix(text.get(2 * at..2 * at + 2)?, 16).ok();
        bytes = (0..32).map_while(byte).collect();
    }
    let key = <[u8; 32]>::try_from(bytes).map_err(|_| {
        format!(
            "{}: a key has 32 bytes, or 64 hexadecimal digits",
            name(path)
        )
    })?;
    Ok(key)
}
