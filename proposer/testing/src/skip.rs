//! The only way to skip a test. A skip is always visible, and fails the test if the run requires what is missing.

use std::io::{self, Write as _};
use std::time::Duration;
use std::{env, thread};

/// The variable with the needs that a run requires: their names, separated by commas, or `all`.
const REQUIRED: &str = "TESTS_REQUIRE";

/// Something that a test needs, and that a machine may lack.
#[derive(Clone, Copy, Debug)]
pub struct Need {
    name: &'static str,
    /// Completes the sentence "The test needs ...".
    text: &'static str,
}

/// Defines a constant for each need, and `Need::ALL`.
macro_rules! needs {
    ($($constant:ident, $name:literal, $text:literal;)*) => {
        impl Need {
            $(
                #[doc = concat!("The test needs ", $text, ".")]
                pub const $constant: Self = Self { name: $name, text: $text };
            )*
            const ALL: &[Self] = &[$(Self::$constant),*];
        }
    };
}

needs! {
    AGE, "age", "the program `age` (apt-get install age)";
    MDBOOK, "mdbook", "the program `mdbook` (cargo install --locked mdbook)";
    CARGO_DENY, "cargo-deny", "the program `cargo-deny` (cargo install --locked cargo-deny)";
    DOCKER, "docker", "the program `docker` (apt-get install docker.io)";
    DOCKER_23, "docker-23", "`docker` 23 or newer (conda install -c conda-forge docker-cli)";
    FAKETIME, "faketime", "the program `faketime` (apt-get install faketime)";
    FAST_MACHINE, "fast-machine", "a machine that is fast and idle enough for its limit on real time";
    GRPCIO, "grpcio", "gRPC for Python (pip install grpcio)";
    IPV6, "ipv6", "user namespaces, IPv6, and the programs `unshare` and `ip`";
    JQ, "jq", "the program `jq` (apt-get install jq)";
    LINUX, "linux", "Linux";
    NETWORK_NAMESPACES, "network-namespaces", "root and the program `ip` to cut a manager off";
    NO_SYSTEM_STATE, "no-system-state", "a machine without /var/lib/statehouse, or a user other than root";
    PGBOUNCER, "pgbouncer", "the program `pgbouncer` (apt-get install pgbouncer)";
    POSTGRES, "postgres", "the programs of PostgreSQL (apt-get install postgresql, or put `initdb` on the PATH)";
    ROOT, "root", "root to create a file of another user";
    USER_NAMESPACES, "user-namespaces", "user namespaces and the program `unshare` to mount a small disk";
}

/// Reports that the current test, or a part of it, does not run. The caller then leaves that part out.
///
/// # Panics
/// If `TESTS_REQUIRE` is `all`, names this need, or has an unknown name.
#[track_caller]
pub fn skip(need: Need) {
    let required = env::var(REQUIRED).unwrap_or_default();
    let thread = thread::current();
    let reason = format!("{} needs {}", thread.name().unwrap_or("a test"), need.text);
    assert!(
        !need.is_in(&required),
        "{reason}; it may not be skipped, because {REQUIRED}={required}"
    );
    // The test harness would hide the output of `eprintln!`. One write keeps the line whole among those of other threads.
    let line = format!("skipped: {reason}\n");
    io::stderr()
        .write_all(line.as_bytes())
        .expect("stderr is open");
}

/// Returns whether this system is Linux. If it is not, reports a [`skip`], and the caller leaves out the part that needs Linux.
#[must_use]
#[track_caller]
pub fn is_linux_or_skip() -> bool {
    let is_linux = cfg!(target_os = "linux");
    if !is_linux {
        skip(Need::LINUX);
    }
    is_linux
}

/// Checks a limit on real time. A slow or busy machine may miss the limit, so that counts as a [`skip`].
///
/// # Panics
/// If the limit is missed, and `TESTS_REQUIRE` includes `fast-machine`.
#[track_caller]
pub fn assert_within(took: Duration, limit: Duration) {
    if took >= limit {
        eprintln!("took {took:?} instead of less than {limit:?}");
        skip(Need::FAST_MACHINE);
    }
}

impl Need {
    /// Whether a value of `TESTS_REQUIRE` includes this need.
    fn is_in(self, list: &str) -> bool {
        let names = || list.split(',').filter(|name| !name.is_empty());
        // A misspelt name would let a test be skipped although the run requires it.
        let known: Vec<_> = Self::ALL
            .iter()
            .map(|need| need.name)
            .chain(["all"])
            .collect();
        for name in names() {
            assert!(
                known.contains(&name),
                "{REQUIRED} has the unknown name `{name}`; use {}",
                known.join(", ")
            );
        }
        names().any(|name| name == "all" || name == self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_need_is_required_by_its_whole_name_or_by_all() {
        for (list, is_required) in [
            ("", false),
            ("age,docker-23", false),
            ("age,docker", true),
            ("all", true),
        ] {
            assert_eq!(Need::DOCKER.is_in(list), is_required, "{list}");
        }
    }

    #[test]
    #[should_panic = "unknown name `dokcer`"]
    fn a_misspelt_name_is_refused() {
        Need::DOCKER.is_in("age,dokcer");
    }
}
