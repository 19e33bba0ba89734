//! `statectl` on another machine.

use std::fs;

use stated_testing::Stated;

use crate::statectl::Terminal;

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
