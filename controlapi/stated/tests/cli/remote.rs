//! `statectl` on another machine.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use stated_testing::{Stated, command, socket_in, until_blocking};

use crate::statectl::{Ended, Terminal};

fn with_remote_port() -> Terminal {
    let directory = tempfile::tempdir().unwrap();
    let server = Stated::start_with(directory.path(), &[("STATED_LISTEN_REMOTE", "127.0.0.1:0")]);
    Terminal { server, directory }
}

/// Creates the certificate of an operator, and returns the options that use it.
fn operator(terminal: &Terminal, name: &str) -> String {
    let path = terminal.directory.path().join(name);
    fs::write(&path, terminal.ok(&format!("cluster certificate {name}"))).unwrap();
    let address = terminal.server.remote();
    format!("--host tcp://{address} --certificate {}", path.display())
}

/// Regression: a restore undid revocations, demotions and rotations, and hid the operators that were newer than the backup.
#[test]
fn a_restore_keeps_the_present_access() {
    let terminal = with_remote_port();
    let file = terminal.directory.path().join("saved");
    let restore = || terminal.run(&format!("restore --yes {}", file.display()));
    let works = |options: &str| terminal.run(&format!("{options} config ls")).code == 0;
    let older = operator(&terminal, "older");
    assert_eq!(terminal.run(&format!("save {}", file.display())).code, 0);
    let unchanged = restore();
    assert!(
        unchanged.code == 0 && !unchanged.err.contains("warning"),
        "{unchanged:?}"
    );

    terminal.ok("node rm older");
    let [newer, demoted] = ["newer", "demoted"].map(|name| operator(&terminal, name));
    terminal.ok("node demote demoted");
    terminal.ok("cluster rotate-token manager");
    terminal.ok("cluster update --autolock true");
    terminal.run_with("config create later -", "1");
    let keys = || {
        ["join-token manager -q", "unlock-key -q"].map(|it| terminal.ok(&format!("cluster {it}")))
    };
    let before = keys();
    let foreseen = terminal
        .run(&format!("restore --dry-run {}", file.display()))
        .err;
    for output in [foreseen, restore().err] {
        let warnings: Vec<_> = output.lines().skip(1).collect();
        assert_eq!(
            warnings,
            ["warning: the restore removes these configs: later"]
        );
    }
    assert_eq!(
        [&older, &newer, &demoted].map(|it| works(it)),
        [false, true, false]
    );
    assert_eq!(keys(), before);
    terminal.ok("node rm newer");
    assert!(!works(&newer));
}

#[test]
fn a_token_that_all_users_can_read_is_refused_for_a_join_and_is_a_problem_afterwards() {
    let first = with_remote_port();
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("stated.toml");
    let text = format!(
        "listen-remote = \"127.0.0.1:0\"\njoin = \"{}\"\ntoken = \"{}\"",
        first.server.remote(),
        first.ok("cluster join-token -q manager").trim()
    );
    fs::write(&file, text).unwrap();
    let set_mode = |mode| fs::set_permissions(&file, Permissions::from_mode(mode)).unwrap();
    let socket = socket_in(directory.path());
    let stated = || {
        let mut stated = command(&directory.path().join("state"), &socket);
        stated.arg("--config").arg(&file);
        stated
    };
    set_mode(0o644);
    let refused = Ended::of(&mut stated(), "");
    assert!(
        refused.code != 0 && refused.err.contains("`chmod o-r`"),
        "{refused:?}"
    );

    set_mode(0o600);
    let server = Stated::start_by(stated(), socket.clone());
    let has_problem = || {
        let status = first.run("cluster status");
        (status.out + &status.err).contains("can read the join token")
    };
    set_mode(0o644);
    until_blocking("the problem shows", has_problem);
    drop(server);
    let _server = Stated::start_by(stated(), socket.clone());
    set_mode(0o600);
    assert!(!has_problem());
}

#[test]
fn a_manager_that_joins_over_ipv6_is_advised_to_listen_on_ipv6() {
    let directory = tempfile::tempdir().unwrap();
    let settings = [
        ("STATED_LISTEN_REMOTE", "127.0.0.1:0"),
        ("STATED_ADVERTISE", "[::1]:2377"),
    ];
    let server = Stated::start_with(directory.path(), &settings);
    let line = Terminal { server, directory }
        .run("cluster join-token manager")
        .out;
    assert!(line.ends_with("--listen-remote '[::]:2377'\n"), "{line}");
}

#[test]
fn a_certificate_gives_access_to_the_remote_port_until_it_is_revoked() {
    let terminal = with_remote_port();
    let (address, ada) = (terminal.server.remote(), operator(&terminal, "ada"));
    let remote = |words: &str| terminal.run(&format!("{ada} {words}"));
    let nodes = remote("node ls --no-headers");
    assert!(nodes.out.contains(" ada "), "{nodes:?}");

    terminal.ok("node rm ada");
    let refused = remote("node ls");
    assert!(
        refused.err.contains("was removed from swarm"),
        "{refused:?}"
    );

    let (code, error) = terminal.fails(&format!("--host tcp://{address} node ls"));
    assert_eq!(code, 2);
    assert!(
        error.contains("the remote port needs a certificate"),
        "{error}"
    );

    // Regression: the timeout did not cover the TLS handshake.
    terminal.server.pause();
    let frozen = remote("--timeout 200ms node ls");
    assert_eq!(frozen.code, 3, "{frozen:?}");
}
