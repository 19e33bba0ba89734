//! Intended differences from SwarmKit's responses.

use super::{Case, OK};

/// A difference. It applies to responses for which SwarmKit has this code, and a text that begins like this. For [`OK`], which has
/// no text, it applies to requests that contain the text.
struct Difference {
    code: &'static str,
    text: &'static str,
    /// The code returned here; and the text, if it does not begin with SwarmKit's.
    code_here: &'static str,
    text_here: Option<&'static str>,
    reason: &'static str,
}

const DIFFERENCES: &[Difference] = &[
    Difference {
        code: OK,
        text: "{ver:svcsec1_v2}",
        code_here: "InvalidArgument",
        text_here: Some(
            "cannot roll back: the previous spec needs secret sec1, which was removed; update the service to the spec that you want instead",
        ),
        reason: "no task of that spec could start",
    },
    Difference {
        code: "Unknown",
        text: "update out of sequence",
        code_here: "Aborted",
        text_here: None,
        reason: "clients can recognize a version conflict by `Aborted`",
    },
    Difference {
        code: "Unknown",
        text: "constraint expected one operator from ==, !=",
        code_here: "InvalidArgument",
        text_here: None,
        reason: "the request has an invalid constraint",
    },
    Difference {
        code: "Unknown",
        text: "key '",
        code_here: "InvalidArgument",
        text_here: None,
        reason: "the request has an invalid constraint",
    },
    Difference {
        code: "Unknown",
        text: "value '",
        code_here: "InvalidArgument",
        text_here: None,
        reason: "the request has an invalid constraint",
    },
    Difference {
        code: "InvalidArgument",
        text: "update out of sequence",
        code_here: "Aborted",
        text_here: None,
        reason: "version conflicts of resources have the same code as all others",
    },
    Difference {
        code: "Unknown",
        text: "name conflicts with an existing object",
        code_here: "AlreadyExists",
        text_here: None,
        reason: "names of networks and volumes conflict like all others",
    },
    Difference {
        code: "Unknown",
        text: "plugin getter is nil",
        code_here: "Unimplemented",
        text_here: None,
        reason: "the server has no secret drivers",
    },
    Difference {
        code: "Unknown",
        text: "cannot delete extension because objects of this type exist in the data store",
        code_here: "FailedPrecondition",
        text_here: None,
        reason: "the client can remove the resources first",
    },
    Difference {
        code: "Unknown",
        text: "certificate key mismatch",
        code_here: "InvalidArgument",
        text_here: None,
        reason: "the request has an invalid key, whatever the current root is",
    },
    Difference {
        code: "Unknown",
        text: "object kind is unregistered",
        code_here: "FailedPrecondition",
        text_here: None,
        reason: "the client can create the extension again",
    },
    Difference {
        code: "FailedPrecondition",
        text: "node nodem is a manager but cannot access node information",
        code_here: OK,
        text_here: None,
        reason: "the certificate of a manager can always be revoked",
    },
    Difference {
        code: OK,
        text: r#""replicas":"9223372036854775807""#,
        code_here: "InvalidArgument",
        text_here: Some("a service has at most 100000 tasks"),
        reason: "so many tasks would use up all memory",
    },
];

/// Counts how often each difference occurred.
pub struct Tally {
    occurred: Vec<usize>,
}

impl Tally {
    pub fn new() -> Self {
        Self {
            occurred: vec![0; DIFFERENCES.len()],
        }
    }

    /// Returns the code and text expected here, if a case differs from SwarmKit.
    pub fn expected(&mut self, case: &Case, text: &str) -> Option<(&'static str, String)> {
        let at = DIFFERENCES.iter().position(|difference| {
            difference.code == case.code
                && match case.code {
                    OK => case.request.contains(difference.text),
                    _ => text.starts_with(difference.text),
                }
        })?;
        self.occurred[at] += 1;
        let difference = &DIFFERENCES[at];
        Some((
            difference.code_here,
            difference.text_here.unwrap_or(text).to_owned(),
        ))
    }

    /// Checks that each difference occurred. A row with SwarmKit's answer has already failed.
    pub fn check_all_occurred(&self) {
        for (difference, occurred) in DIFFERENCES.iter().zip(&self.occurred) {
            println!(
                "{occurred} rows differ: {} {:?} is {}, since {}",
                difference.code, difference.text, difference.code_here, difference.reason
            );
            assert!(
                *occurred > 0,
                "no row has {} {:?} any longer",
                difference.code,
                difference.text
            );
            assert_ne!(
                (difference.code, None),
                (difference.code_here, difference.text_here),
                "it says what SwarmKit says"
            );
        }
    }
}
