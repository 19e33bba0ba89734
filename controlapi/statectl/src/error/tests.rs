//! What people read when a command fails.

use tonic_types::ErrorDetails;

use super::*;

#[track_caller]
fn assert_report(error: impl Into<Error>, exit: Exit, report: &str) {
    let error = error.into();
    assert_eq!(error.report(), report);
    assert_eq!(error.exit(), exit);
}

#[test]
fn a_missing_object_is_named() {
    assert_report(
        Error::NotFound {
            noun: "service",
            reference: "web".into(),
        },
        Exit::NotFound,
        "error: service web not found\nhint: run `statectl service ls` to list all services\n",
    );
}

#[test]
fn candidates_are_listed() {
    let candidates = [("0ab1", "web"), ("0ab2", "api")].map(|(id, name)| (id.into(), name.into()));
    assert_report(
        Error::Ambiguous {
            noun: "service",
            reference: "0ab".into(),
            candidates: candidates.into(),
        },
        Exit::NotFound,
        "error: service 0ab is ambiguous (2 matches found):\n  0ab1  web\n  0ab2  api\n\
         hint: use the full ID\n",
    );
}

#[test]
fn a_conflict_contains_both_versions() {
    assert_report(
        Error::Conflict {
            noun: "service",
            reference: "web".into(),
            expected: 4,
            stored: 7,
        },
        Exit::Conflict,
        "error: service web was changed by somebody else: version 4 was expected, version 7 is stored (Aborted)\n\
         hint: check the new version with `statectl service inspect web`, then try again\n",
    );
}

#[test]
fn an_unreachable_server_is_reported_with_its_path() {
    let error = |kind: io::ErrorKind| Error::Unreachable {
        host: "/run/a.sock".into(),
        source: kind.into(),
    };
    assert_report(
        error(io::ErrorKind::NotFound),
        Exit::Unreachable,
        "error: cannot reach the server at /run/a.sock: entity not found\n\
         hint: start the server with `stated` and its usual options, or pass its address with --host or STATE_HOST\n",
    );
    assert_report(
        error(io::ErrorKind::PermissionDenied),
        Exit::Unreachable,
        "error: cannot reach the server at /run/a.sock: permission denied\n\
         hint: the socket belongs to another user; run this command as that user\n",
    );
    // The hint used to be to start a server there.
    let bytes = if cfg!(target_os = "linux") { 107 } else { 103 };
    assert_report(
        error(io::ErrorKind::InvalidInput),
        Exit::Unreachable,
        &format!(
            "error: cannot reach the server at /run/a.sock: invalid input parameter\n\
             hint: the path of a socket has at most {bytes} bytes, and no NUL\n"
        ),
    );
}

#[test]
fn errors_of_the_server_contain_the_code() {
    assert_report(
        Status::invalid_argument("meta: name must be provided"),
        Exit::Failed,
        "error: meta: name must be provided (InvalidArgument)\n",
    );
    assert_report(
        Status::already_exists(
            "name conflicts with an existing object: service web already exists",
        ),
        Exit::Conflict,
        "error: name conflicts with an existing object: service web already exists (AlreadyExists)\n\
         hint: choose another name, or update the existing object\n",
    );
    assert_report(
        Status::unavailable(""),
        Exit::Unreachable,
        "error: The service is currently unavailable (Unavailable)\n\
         hint: the server is starting, stopping or without a leader; try again\n",
    );
    let info = ErrorDetails::with_error_info("NO_QUORUM", "statehouse", []);
    let message = "only 1 of 3 members answer; start them";
    assert_report(
        Status::with_error_details(Code::Unavailable, message, info),
        Exit::Unreachable,
        "error: only 1 of 3 members answer; start them (Unavailable)\n",
    );
}

/// The hint for a future version used to be that its history is gone.
#[test]
fn past_and_future_versions_have_different_hints() {
    assert_report(
        Status::out_of_range("requested index is unavailable due to compaction; more"),
        Exit::Failed,
        "error: requested index is unavailable due to compaction; more (OutOfRange)\n\
         hint: the server no longer has these changes; list the objects, then watch again\n",
    );
    assert_report(
        Status::out_of_range("versions are out of order; version 9 was asked for"),
        Exit::Failed,
        "error: versions are out of order; version 9 was asked for (OutOfRange)\n\
         hint: the server has no such version yet; omit --from to watch from now on\n",
    );
}

#[test]
fn control_characters_in_messages_are_escaped() {
    assert_report(
        Status::invalid_argument("bad\u{1b}[2J\nname"),
        Exit::Failed,
        "error: bad\\u{1b}[2J\\nname (InvalidArgument)\n",
    );
}

#[test]
fn a_conflict_with_the_code_of_swarmkit_is_recognized() {
    let status = Status::unknown("update out of sequence");
    assert!(is_conflict(&status));
    assert_eq!(Error::from(status).exit(), Exit::Conflict);
}
