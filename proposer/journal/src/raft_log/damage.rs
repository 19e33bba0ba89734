//! What to do if the directory of a member is damaged. Every such error gets its advice here.
//!
//! The advice for a journal would be wrong: a member that continues with a part of its log, or with an earlier copy, has forgotten entries
//! or votes, and can make its cluster lose committed transactions.

use std::error::Error;
use std::fmt::Display;
use std::io;
use std::path::Path;

use crate::disk::mode::{DataKeyError, Tampered};
use proposer::internal::files::advise_if_unreadable;
use proposer::{NewerFormat, StartError};

/// The only safe advice. A damaged member cannot tell reliably how many others there are, so it covers all cases. It names the
/// step that loses nothing first, and says what each later step gives up.
///
/// The only member of a cluster has nobody to copy from. A checkpoint is safe for it, because loading one makes the versions leap.
pub const ADVICE: &str = "First check that the right volume is mounted, and that the path is right; correcting that loses nothing. \
    Otherwise keep this directory, but do not repair it or start from a copy of it. If the other members have a quorum, replace this \
    member, which loses nothing either: join anew with an empty directory and a new ID, and remove the old member, with `member replace` \
    if your program has it. If they have no quorum, bring the missing members back. Only if that is impossible, force a new cluster from \
    the member with the newest log, which gives up the writes that it lacks. If there is no other member, bootstrap a new cluster in an \
    empty directory, and load the last state that you saved into it, which gives up all later writes. Before that, \
    if your program has the subcommand `check`, run it on this directory: it says how to export the intact transactions, which may be newer";

/// Returns the error for a damaged or missing file of a member.
pub fn damaged(path: impl Display, what: impl Display) -> StartError {
    StartError::Incomplete {
        path: path.to_string(),
        what: format!("{what}. {ADVICE}"),
    }
}

/// Gives an error about a member's files the [`ADVICE`], if it reports damage. Returns other errors unchanged.
#[must_use]
pub fn advise(error: StartError) -> StartError {
    match error {
        StartError::Damaged {
            path, offset, what, ..
        } => damaged(path, format!("damaged at offset {offset}: {what}")),
        StartError::Tampered { path, offset } => damaged(path, Tampered(offset)),
        StartError::Io { path, source } => match source.downcast::<NewerFormat>() {
            Ok(source) => StartError::Format { path, source },
            Err(source) => match damage_in(&source) {
                Some(what) => damaged(path, what),
                None => StartError::Io { path, source },
            },
        },
        other => other,
    }
}

/// Like [`advise`], for an error of a running member. Names the file, if the error does not.
#[must_use]
pub fn advise_io(path: Option<&Path>, error: io::Error) -> io::Error {
    let Some(what) = damage_in(&error) else {
        return advise_if_unreadable(error, path, ADVICE);
    };
    let path = path.map(|path| format!("{}: ", path.display()));
    let text = format!("{}{what}. {ADVICE}", path.unwrap_or_default());
    io::Error::new(error.kind(), text)
}

/// Returns what is damaged, unless the error has another cause, or has the advice already.
fn damage_in(error: &io::Error) -> Option<String> {
    let cause = error.get_ref().map(|cause| cause as &(dyn Error + 'static));
    if let Some(key) = cause.and_then(<dyn Error>::downcast_ref::<DataKeyError>) {
        return Some(key.what().to_owned());
    }
    let what = error.to_string();
    match error.kind() {
        _ if what.contains(ADVICE) => None,
        io::ErrorKind::UnexpectedEof if cause.is_none() => Some("it ends too early".to_owned()),
        io::ErrorKind::UnexpectedEof | io::ErrorKind::InvalidData => Some(what),
        _ => cause
            .is_some_and(<dyn Error>::is::<Tampered>)
            .then_some(what),
    }
}

#[cfg(test)]
mod tests {
    use rustix::io::Errno;

    use super::*;
    use crate::internal::failed;
    use proposer::internal::files::{FileResult as _, Operation};

    #[test]
    fn an_unreadable_file_gets_advice_and_a_start_returns_the_error_of_the_system() {
        for (operation, begin, has_advice) in [
            (Operation::Read, "dir/file: cannot read: ", true),
            (Operation::Flush, "dir/file: cannot flush: ", false),
        ] {
            let error = || {
                Err::<(), _>(io::Error::from(Errno::IO))
                    .during(operation)
                    .on(Operation::Write, "dir/file".as_ref())
                    .unwrap_err()
            };
            let text = advise_io(None, error()).to_string();
            assert!(text.starts_with(begin), "{text}");
            assert_eq!(text.ends_with(ADVICE), has_advice, "{text}");

            let at_start = advise(failed("dir".as_ref())(advise_io(None, error())));
            assert!(
                at_start.to_string().ends_with("restore a backup"),
                "{at_start}"
            );
            let StartError::Io { path, source } = at_start else {
                panic!("{at_start}");
            };
            assert_eq!(path, "dir/file");
            assert_eq!(Errno::from_io_error(&source), Some(Errno::IO));
        }
    }
}
