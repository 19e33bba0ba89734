//! `statectl` on another machine.

use std::fs;

use control_testing::Stated;

use crate::statectl::Terminal;

#[test]
fn a_certificate_gives_access_to_the_remote_port_until_it_is_revoked() {
    let directory = tempfile::tempdir().unwrap();
    let server = Stated::start_with(directory.path(), &[("STATED_LISTEN_REMOTE", "127.0.0.1:0")]);
    let address = server.remote().to_owned();
    let terminal = Terminal { server, directory };

    let path = terminal.directory.path().join("ada.pem");
    fs::write(&path, terminal.ok("cluster certificate ada")).unwrap();
    let remote = |words: &str| {
        terminal.run(&format!(
            "--host tcp://{address} --certificate {} {words}",
            path.display()
        ))
    };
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
