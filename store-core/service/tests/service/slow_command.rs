//! A slow command delays only writers.

use std::sync::{Mutex, mpsc};
use std::thread;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use store_core::WriteTx;
use store_service::{CommandError, CommandOptions, Commands, ExecuteError, TypedCommand};
use tokio::runtime::Builder;

use crate::support::*;

/// The test holds it while commands are to be slow.
static GATE: Mutex<()> = Mutex::new(());

/// Increments counter 0 once the gate is open.
#[derive(Serialize, Deserialize)]
struct PassGate;

impl TypedCommand for PassGate {
    type Schema = Tables;
    type Reply = String;
    type Error = Unwanted;

    fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<String, ExecuteError<Unwanted>> {
        drop(GATE.lock());
        // That panics on a `current_thread` runtime.
        tokio::task::block_in_place(|| Increment::Plain.execute(tx))
    }
}

/// The slow command occupied one worker of the runtime, and each waiting writer blocked another one.
#[test]
fn the_only_worker_of_a_runtime_goes_on_during_a_slow_command() {
    let runtime = Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .unwrap();
    let store = store();
    let mut options = CommandOptions::default();
    options.timeout = Duration::from_hours(1);
    let commands = runtime.block_on(async { Commands::with_options(&store, options) });
    let call = || {
        let commands = commands.clone();
        async move { commands.send_without_id(&PassGate).await }
    };
    let gate = GATE.lock().unwrap();
    let calls = [(); 8].map(|()| runtime.spawn(call()));
    while store.writer_held_for().is_zero() {
        thread::yield_now();
    }
    let writer = store.clone();
    let update =
        runtime.spawn(async move { writer.update_async(|tx| Increment::Plain.execute(tx)).await });

    // Tasks and timers go on, so a caller can give up.
    let (sender, receiver) = mpsc::channel();
    let impatient = call();
    runtime.spawn(async move {
        let gave_up = tokio::time::timeout(Duration::from_millis(1), impatient)
            .await
            .is_err();
        sender.send(gave_up)
    });
    let gave_up = receiver.recv_timeout(Duration::from_mins(1));
    drop(gate);
    assert_eq!(gave_up, Ok(true));

    runtime
        .block_on(async {
            for call in calls {
                call.await.unwrap()?;
            }
            update.await.unwrap().unwrap();
            call().await?;
            Ok::<_, CommandError<Unwanted>>(())
        })
        .unwrap();
    assert_eq!(value(&store), 10, "the cancelled command did not run");
}
