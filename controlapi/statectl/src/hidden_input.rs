//! Reads a secret from standard input, without showing it on a terminal.

use std::io::{self, BufRead as _, Read as _, Write};

use rustix::termios::{LocalModes, OptionalActions, SpecialCodeIndex, tcgetattr, tcsetattr};

/// Returns the first line, up to `bytes_max`. Prompts only on a terminal.
pub(crate) fn line(prompt: &str, bytes_max: u64, err: &mut dyn Write) -> io::Result<String> {
    let input = io::stdin();
    let Ok(before) = tcgetattr(&input) else {
        return input
            .lock()
            .take(bytes_max)
            .lines()
            .next()
            .unwrap_or(Ok(String::new()));
    };
    // Ctrl-C ends the line instead of the process, which would leave the echo off.
    let interrupt = before.special_codes[SpecialCodeIndex::VINTR];
    let mut hidden = before.clone();
    hidden.local_modes -= LocalModes::ECHO | LocalModes::ISIG;
    hidden.special_codes[SpecialCodeIndex::VEOL] = interrupt;
    tcsetattr(&input, OptionalActions::Now, &hidden)?;
    let typed = write!(err, "{prompt}")
        .and_then(|()| input.lock().take(bytes_max).fill_buf().map(<[u8]>::to_vec));
    tcsetattr(&input, OptionalActions::Now, &before)?;
    writeln!(err)?;
    match typed? {
        typed if typed.last() == Some(&interrupt) => Err(io::ErrorKind::Interrupted.into()),
        typed => String::from_utf8(typed).map_err(io::Error::other),
    }
}
