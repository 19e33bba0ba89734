//! Reads a secret from standard input, without showing it on a terminal.

use std::io::{self, BufRead, Read as _, Write};

use controlapi_rpc::text;
use rustix::termios::{LocalModes, OptionalActions, SpecialCodeIndex, tcgetattr, tcsetattr};

/// Returns the first line, up to `bytes_max`. Prompts only on a terminal.
pub(crate) fn line(prompt: &str, bytes_max: u64, err: &mut dyn Write) -> io::Result<String> {
    let input = io::stdin();
    let Ok(before) = tcgetattr(&input) else {
        return first_line(input.lock().take(bytes_max));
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

/// Does not wait for the end of the input, because the writer may keep its pipe open.
fn first_line(mut input: impl BufRead) -> io::Result<String> {
    let mut line = Vec::new();
    input.read_until(b'\n', &mut line)?;
    // In UTF-16, the second byte of the line end may follow.
    if line.contains(&0) && line.len() % 2 == 1 {
        line.push(0);
    }
    Ok(text::decode(&line)?
        .lines()
        .next()
        .unwrap_or_default()
        .to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_read_from_a_file_of_any_editor() {
        for bytes in [
            &b"ab"[..],
            b"\xef\xbb\xbfab\r\nc",
            b"ab\rc",
            b"\xff\xfea\0b\0\r\0\n\0",
            b"\xfe\xff\0a\0b\0\n",
        ] {
            assert_eq!(first_line(bytes).unwrap(), "ab", "{bytes:?}");
        }
    }
}
