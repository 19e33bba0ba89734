//! The files that the commands read. The name `-` stands for standard input.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, IsTerminal as _, Read};
use std::path::Path;
use std::process;
use std::sync::mpsc;
use std::time::Duration;

use crate::Result;
use crate::terminal::{exit_with, report};

/// The rest of an input is discarded up to this size, unless it pauses for this long.
const REST_BYTES_MAX: u64 = 2 << 30;
const REST_PAUSE_MAX: Duration = Duration::from_secs(2);

pub(crate) const TERMINAL_OUTPUT: &str = "a terminal would damage the backup; redirect the output, and give `kubectl exec` or `docker exec` no `-t`";

pub(crate) fn is_stdin(path: &Path) -> bool {
    path.as_os_str() == "-"
}

pub(crate) fn is_dir(path: &Path) -> bool {
    !is_stdin(path) && path.is_dir()
}

pub(crate) fn open(path: &Path) -> io::Result<Box<dyn Read + Send>> {
    Ok(if is_stdin(path) {
        Box::new(io::stdin())
    } else {
        Box::new(File::open(path)?)
    })
}

/// Opens a backup, and waits for its first bytes.
pub(crate) fn open_backup(path: &Path) -> Result<Box<dyn Read + Send>> {
    let unreadable = |error| unreadable(path, &error);
    let mut backup = BufReader::new(open(path).map_err(unreadable)?);
    if backup.fill_buf().map_err(unreadable)?.is_empty() {
        let name = name(path);
        return Err(format!(
            "{name} is empty; to pass a backup to `kubectl exec` or `docker exec`, add `-i`"
        )
        .into());
    }
    Ok(Box::new(backup))
}

pub(crate) fn unreadable(path: &Path, error: &io::Error) -> String {
    format!("cannot read {}: {error}", name(path))
}

/// Ends the process if a backup would come from a terminal.
pub(crate) fn exit_if_terminal(backup: &Path) {
    if is_stdin(backup) && io::stdin().is_terminal() {
        let what = "a terminal would damage the backup; redirect the input, and give `kubectl exec` or `docker exec` no `-t`";
        exit_with(Err(what.into()));
    }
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
    // `xxd -p` breaks its line after 60 digits, and `od` puts spaces between them.
    let digits = |text: &str| -> String {
        text.trim_start_matches('\u{feff}')
            .split_whitespace()
            .collect()
    };
    if let Ok(text) = str::from_utf8(&bytes).map(digits)
        && text.len() == 64
    {
        bytes = hex::decode(text).unwrap_or_default();
    }
    let key = <[u8; 32]>::try_from(bytes).map_err(|_| {
        format!(
            "{}: a key has 32 bytes, or 64 hexadecimal digits",
            name(path)
        )
    })?;
    Ok(key)
}

/// Ends a command that reads `source`. After the message of a failure, it discards the rest of standard input, because `kubectl exec -i`
/// can hang for ever if the process exits before it has read its input.
pub(crate) fn finish(source: &Path, result: Result) -> ! {
    let status = report(result);
    if status != 0 && is_stdin(source) && !io::stdin().is_terminal() {
        discard(io::stdin());
    }
    process::exit(status)
}

fn discard(rest: impl Read + Send + 'static) {
    let (progress, has_read) = mpsc::channel();
    _ = proposer::internal::threads::builder("input").spawn(move || {
        let (mut rest, mut buffer) = (rest.take(REST_BYTES_MAX), vec![0; 1 << 16]);
        while matches!(rest.read(&mut buffer), Ok(1..)) && progress.send(()).is_ok() {}
    });
    while has_read.recv_timeout(REST_PAUSE_MAX).is_ok() {}
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    #[test]
    fn the_rest_is_read_but_an_open_pipe_does_not_keep_the_command() {
        let (rest, mut sender) = io::pipe().unwrap();
        let sending =
            std::thread::spawn(move || sender.write_all(&vec![0; 1 << 20]).map(|()| sender));
        discard(rest);
        assert!(sending.join().unwrap().is_ok());
    }
}
