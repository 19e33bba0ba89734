//! Each commit has one event, whose spans name its cause, and which has no values.

use std::io;
use std::sync::{Arc, Mutex};

use store_core::Query;
use store_service::{Commands, Next, Reconciler, Service, Shutdown};
use tracing::subscriber::DefaultGuard;
use tracing_subscriber::util::SubscriberInitExt as _;

use crate::support::{Counter, Increment, id, set, store};

#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<u8>>>);

impl io::Write for Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Log {
    fn of(filter: &str) -> (Self, DefaultGuard) {
        let (log, subscriber) = (
            Self::default(),
            tracing_subscriber::fmt().with_env_filter(filter),
        );
        let subscriber = subscriber
            .without_time()
            .with_ansi(false)
            .with_level(false)
            .with_target(false);
        let writer = log.clone();
        (
            log,
            subscriber.with_writer(move || writer.clone()).set_default(),
        )
    }

    fn lines(&self) -> Vec<String> {
        let text = String::from_utf8(self.0.lock().unwrap().clone()).unwrap();
        text.lines().map(str::to_owned).collect()
    }
}

#[tokio::test(start_paused = true)]
async fn a_commit_names_its_keys_and_its_command_or_reconciler() {
    let ((log, _guard), store) = (Log::of("statehouse::commits=debug"), store());
    let mut service = Service::new(&store, &Shutdown::default());
    service.reconcile(
        "cleaner",
        Reconciler::new(&store, Query::<Counter>::all()),
        async |store, item| {
            if !item.is_gone {
                store.update_async(|tx| tx.delete::<Counter>(&0)).await?;
            }
            Ok(Next::Done)
        },
    );
    let command = Increment::Carry("a secret".to_owned());
    Commands::new(&store).send(&id(7), &command).await.unwrap();
    service.settle().await.unwrap();
    assert_eq!(
        log.lines(),
        [
            r#"command{name="Carry" request="7"}: committed version=1 created="counter 0, command_receipt 0""#,
            r#"reconciler{name="cleaner"}:run{key=0}: committed version=2 deleted="counter 0""#,
        ]
    );
}

#[tokio::test(start_paused = true)]
async fn the_default_level_has_a_restore_and_the_name_of_a_failing_reconciler_but_no_commits() {
    let ((log, _guard), store, mut backup) = (Log::of("info"), store(), Vec::new());
    set(&store, 1, 1);
    store.save(&mut backup).unwrap();
    set(&store, 1, 2);
    store.restore(&*backup).unwrap();
    let mut service = Service::new(&store, &Shutdown::default());
    service.reconcile(
        "rebalancer",
        Reconciler::new(&store, Query::<Counter>::all()),
        async |_, _| Err("no room".into()),
    );
    service.settle().await.unwrap_err();
    let lines = log.lines();
    assert_eq!(
        lines[0],
        "a restore has replaced the state version=3 replaced_version=2 backup_version=1"
    );
    assert!(
        lines[1].starts_with(r#"reconciler{name="rebalancer"}: cannot reconcile"#),
        "{lines:?}"
    );
}

/// Regression: 2 000 keys that failed at once wrote 6 000 warnings within two seconds.
#[tokio::test(start_paused = true)]
async fn an_outage_does_not_flood_the_log() {
    let ((log, _guard), store) = (Log::of("warn"), store());
    (0..200).for_each(|id| _ = set(&store, id, 0));
    let reconciler = Reconciler::new(&store, Query::<Counter>::all());
    tokio::spawn(reconciler.run(async |_| Err("no route".into())));
    tokio::time::sleep(std::time::Duration::from_secs(50)).await;
    assert_eq!(log.lines().len(), 10);
}
