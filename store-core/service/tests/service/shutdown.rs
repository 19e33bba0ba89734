//! The helper for a graceful shutdown.

use std::process::{self, Command};
use std::time::Duration;

use futures_util::FutureExt as _;
use store_service::Shutdown;
use tokio::time::{Instant, sleep, timeout};

const GRACE: Duration = Duration::from_secs(5);

#[tokio::test(start_paused = true)]
async fn the_deadline_counts_from_the_first_signal_even_if_nobody_waits_yet() {
    let shutdown = Shutdown::new(GRACE);
    let early = shutdown.begun();
    timeout(GRACE * 2, shutdown.deadline()).await.unwrap_err();
    assert_eq!(shutdown.begun().now_or_never(), None);
    let began = Instant::now();
    shutdown.clone().begin();
    sleep(GRACE / 2).await;
    shutdown.begin();
    assert_eq!(
        [early, shutdown.begun()].map(|it| it.now_or_never().is_some()),
        [true; 2]
    );
    shutdown.deadline().await;
    assert_eq!(began.elapsed(), GRACE);
}

/// It runs itself in a second process, because a handler stays for the life of its process.
#[cfg(unix)]
#[tokio::test]
async fn a_signal_during_a_blocking_start_is_not_lost() {
    const NAME: &str = "shutdown::a_signal_during_a_blocking_start_is_not_lost";
    let Ok(signal) = std::env::var("RECEIVES_SIGNAL") else {
        for signal in ["TERM", "INT"] {
            let mut again = Command::new(std::env::current_exe().unwrap());
            let output = again.arg(NAME).env("RECEIVES_SIGNAL", signal).output();
            assert_eq!(output.unwrap().status.code(), Some(42), "{signal}");
        }
        return;
    };
    let shutdown = Shutdown::on_sigterm(GRACE).unwrap();
    let kill = format!("kill -s {signal} {}", process::id());
    Command::new("sh").args(["-c", &kill]).status().unwrap();
    timeout(Duration::from_mins(1), shutdown.begun())
        .await
        .unwrap();
    process::exit(42);
}
