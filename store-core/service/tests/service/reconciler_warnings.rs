//! A reconciler warns of a function that never rests, names the remedy, and does not flood the log.

use std::assert_matches;
use std::fmt::Debug;
use std::sync::{Arc, Mutex};
use std::time::{Duration, UNIX_EPOCH};

use store_core::Query;
use store_service::{Next, Reconciler};
use tokio::time::sleep;
use tracing::field::Field;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::NoSubscriber;
use tracing::{Dispatch, Event, Level, Metadata, Subscriber};

use crate::support::*;

/// Collects the messages of warnings and errors.
#[derive(Default)]
struct Log(Mutex<Vec<String>>);

impl Subscriber for Log {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        *metadata.level() <= Level::WARN
    }

    fn event(&self, event: &Event<'_>) {
        event.record(&mut |field: &Field, value: &dyn Debug| {
            if field.name() == "message" {
                self.0.lock().unwrap().push(format!("{value:?}"));
            }
        });
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}
    fn record_follows_from(&self, _: &Id, _: &Id) {}
    fn enter(&self, _: &Id) {}
    fn exit(&self, _: &Id) {}
}

#[tokio::test(start_paused = true)]
async fn a_loop_and_an_endless_cleanup_get_one_warning_each() {
    // With a single subscriber, tracing lets the thread of another test disable a message for all threads.
    let _second = Dispatch::new(NoSubscriber::new());
    let (store, log) = (store(), Arc::new(Log::default()));
    let _logging = tracing::subscriber::set_default(Arc::clone(&log));
    let writer = store.clone();
    tokio::spawn(
        Reconciler::new(&store, Query::<Counter>::all()).run(move |item| {
            if !item.is_gone {
                // Key 0 counts for a long time, and the others store an unchanged status.
                let value = if item.object.id == 0 {
                    item.object.value + 1
                } else {
                    0
                };
                set(&writer, item.object.id, value.min(1_100));
            }
            async { Ok(Next::After(Duration::from_mins(1))) }
        }),
    );
    let warning = async || {
        sleep(Duration::from_mins(5)).await;
        let [message] = std::mem::take(&mut *log.0.lock().unwrap())
            .try_into()
            .unwrap();
        message
    };
    (1..3).for_each(|id| _ = set(&store, id, 0));
    assert!(warning().await.contains("`modify_if_changed`"));
    (1..3).for_each(|id| _ = store.update(|tx| tx.delete::<Counter>(&id)).unwrap());
    assert!(warning().await.contains("return `Next::Done`"));
    sleep(Duration::from_mins(1)).await;
    set(&store, 0, 0);
    sleep(Duration::from_millis(1)).await;
    assert!(log.0.lock().unwrap()[0].contains("`Reconciler::only_if`"));
}

#[tokio::test(start_paused = true)]
async fn a_function_that_keeps_asking_for_a_past_time_gets_a_warning() {
    let _second = Dispatch::new(NoSubscriber::new());
    let (store, log) = (store(), Arc::new(Log::default()));
    let _logging = tracing::subscriber::set_default(Arc::clone(&log));
    set(&store, 1, 0);
    tokio::spawn(
        Reconciler::new(&store, Query::<Counter>::all()).run(|_| async {
            sleep(Duration::from_secs(1)).await;
            Ok(Next::At(UNIX_EPOCH))
        }),
    );
    sleep(Duration::from_mins(5)).await;
    let messages = log.0.lock().unwrap();
    assert_matches!(&messages[..], [only] if only.contains("a past time"),
        "{messages:?}");
}
