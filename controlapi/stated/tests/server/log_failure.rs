//! A server whose log has failed exits and reports the cause.
//!
//! Regression: the server kept running, and answered every change with `node lost leader status; try again`. Neither its
//! own log nor its health reported the failure.

use std::fs;
use std::io;
use std::process::Command;

use stated_testing::{PATIENCE, Stated, command, create_config, socket_in};
use store_objects::wire::{CreateConfigRequest, ListConfigsRequest};
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use tonic::Code;

fn large(name: &str) -> CreateConfigRequest {
    create_config(name, 200_000)
}

/// Waits until the server exits with the code for its state directory, and returns its stderr.
async fn stderr_after_exit(mut server: Stated) -> String {
    let stderr = server.stderr();
    let stderr = spawn_blocking(|| io::read_to_string(stderr));
    let stderr = timeout(PATIENCE, stderr).await.expect("it ends");
    let stderr = stderr.unwrap().unwrap();
    assert_eq!(server.ended().code(), Some(3), "{stderr}");
    stderr
}

/// Regression: the server acknowledged another 301 changes and lost them.
#[tokio::test]
async fn the_server_exits_when_its_state_directory_is_removed() {
    let directory = tempfile::tempdir().unwrap();
    let (state, socket) = (directory.path().join("state"), socket_in(directory.path()));
    let command = command(&state, &socket);
    let server = Stated::start_unread(command, socket);
    let mut client = server.control().await;
    client.create_config(large("one")).await.unwrap();
    fs::remove_dir_all(&state).unwrap();
    client.create_config(large("two")).await.unwrap_err();
    let stderr = stderr_after_exit(server).await;
    assert!(
        stderr.contains("was removed while the log was in use"),
        "{stderr}"
    );
    assert!(!state.exists(), "the server does not create it again");
}

#[tokio::test]
async fn the_server_exits_when_a_write_fails_and_keeps_acknowledged_changes() {
    let directory = tempfile::tempdir().unwrap();
    let socket = socket_in(directory.path());
    let stated = command(&directory.path().join("state"), &socket);
    // Without root rights, a limit on the file size is the closest thing to a full disk.
    let mut limited = Command::new("sh");
    limited
        .args(["-c", r#"trap "" XFSZ; ulimit -f 1024; exec "$@""#, "sh"])
        .arg(stated.get_program())
        .args(stated.get_args())
        .env_remove("RUST_LOG");
    let server = Stated::start_unread(limited, socket);
    let mut client = server.control().await;
    let mut made = 0;
    let status = loop {
        match client.create_config(large(&made.to_string())).await {
            Ok(_) => made += 1,
            Err(status) => break status,
        }
        assert!(made < 100, "the limit on the file size works");
    };
    assert_eq!(status.code(), Code::DeadlineExceeded, "{status:?}");
    let stderr = stderr_after_exit(server).await;
    assert!(
        stderr.contains(".wal: cannot write: File too large"),
        "{stderr}"
    );
    assert!(stderr.contains("then start the server again"), "{stderr}");

    let server = Stated::start(directory.path());
    let configs = server
        .control()
        .await
        .list_configs(ListConfigsRequest::default())
        .await
        .unwrap();
    let configs = configs.into_inner().configs.len();
    // The last change may exist, although it was not acknowledged.
    assert!((made..=made + 1).contains(&configs), "{configs} of {made}");
}
