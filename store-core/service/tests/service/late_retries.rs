//! A retry never runs twice, however many commands of other clients have evicted its receipt.

use std::assert_matches;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

use proposer::Loopback;
use proposer::testing::{Random, for_each_seed};
use store_core::{Store, StoreOptions};
use store_service::{CommandError, CommandOptions, Commands, RequestId};

use crate::support::*;

/// The case that paid twice: large replies exceed the default limit of 64 MiB.
#[tokio::test]
async fn large_replies_to_others_repeat_no_command_and_lock_out_no_client() {
    // On a busy machine, the flood takes longer than the retry window.
    let start = SystemTime::now();
    let options = StoreOptions {
        clock: Arc::new(move || start),
        ..StoreOptions::default()
    };
    let store = Store::with_options(Loopback::new(), options).unwrap();
    let commands = Commands::new(&store);
    let (random, text) = (RequestId::random(), id(1));
    for id in [&random, &text] {
        commands.send(id, &Increment::Plain).await.unwrap();
    }
    for _ in 0..1_150 {
        commands
            .send(&RequestId::random(), &Increment::Reply(60 << 10))
            .await
            .unwrap();
    }
    let retry = async |id: RequestId| {
        commands
            .send(&id, &Increment::Plain)
            .await
            .map(|done| done.value)
    };
    assert_matches!(
        retry(random.clone()).await,
        Err(CommandError::ReceiptExpired { .. })
    );
    for text in [text.as_str(), random.as_str()] {
        assert_eq!(
            retry(text.parse().unwrap()).await,
            Err(CommandError::AlreadyRun)
        );
    }
    assert_eq!(retry(id(2)).await.unwrap(), "1153");

    // A new leader knows only the table.
    let commands = Commands::new(&store);
    let refused = commands.send(&id(3), &Increment::Plain).await.unwrap_err();
    let advice = format!(
        "Only if the ID is new, send it with the header `statehouse-since: {}`",
        store.view().version()
    );
    assert!(refused.to_string().contains(&advice), "{refused}");
    let done = commands.send(&id(3).assume_new(), &Increment::Plain).await;
    assert_eq!(done.unwrap().value, "1154");
}

#[tokio::test]
async fn an_id_whose_command_has_not_run_still_runs_after_a_flood() {
    let store = store();
    let mut options = CommandOptions::default();
    options.receipts_max = 2;
    let (commands, id) = (Commands::with_options(&store, options), RequestId::random());
    commands.send(&id, &Increment::Panic).await.unwrap_err();
    for _ in 0..5 {
        commands
            .send(&RequestId::random(), &Increment::Plain)
            .await
            .unwrap();
    }
    assert_eq!(
        commands.send(&id, &Increment::Plain).await.unwrap().value,
        "6"
    );
}

/// A command that has run.
struct Run {
    id: RequestId,
    second: u64,
    reply: String,
}

#[test]
fn no_retry_runs_twice_beside_floods_pauses_and_new_leaders() {
    for_each_seed(
        "cargo test --workspace --test service late_retries",
        10,
        |seed| {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_time()
                .build();
            runtime.unwrap().block_on(history(Random::new(seed)));
        },
    );
}

async fn history(mut random: Random) {
    let clock = Arc::new(AtomicU64::new(1_000));
    let shown = Arc::clone(&clock);
    let options = StoreOptions {
        clock: Arc::new(move || {
            SystemTime::UNIX_EPOCH + Duration::from_secs(shown.load(Ordering::Relaxed))
        }),
        ..StoreOptions::default()
    };
    let store = Store::with_options(Loopback::new(), options).unwrap();
    let mut limits = CommandOptions::default();
    limits.receipts_max = 1 + random.below(20);
    limits.receipt_bytes_max = 5_000;
    let window = limits.retry_window.as_secs();
    let mut commands = Commands::with_options(&store, limits.clone());
    let mut leads_since = 0;
    let mut runs = Vec::<Run>::new();
    for step in 0..300 {
        let (second, before) = (clock.load(Ordering::Relaxed), value(&store));
        match random.below(20) {
            0 => (commands, leads_since) = (Commands::with_options(&store, limits.clone()), second),
            1..4 => _ = clock.fetch_add(random.below(40) as u64, Ordering::Relaxed),
            4..7 => {
                for _ in 0..random.below(30) {
                    let large = Increment::Reply(random.below(2_000));
                    commands.send(&RequestId::random(), &large).await.unwrap();
                }
            }
            7..12 => {
                let is_text = random.one_in(2);
                let id = if is_text {
                    id(step)
                } else {
                    RequestId::random()
                };
                match commands.send(&id, &Increment::Plain).await {
                    Ok(done) => runs.push(Run {
                        id,
                        second,
                        reply: done.value,
                    }),
                    Err(CommandError::Unprotected { .. })
                        if is_text && second < leads_since + window =>
                    {
                        assert_eq!(value(&store), before);
                    }
                    Err(error) => panic!("a new command is refused: {error}"),
                }
            }
            _ if runs.is_empty() => {}
            _ => {
                let run = &runs[runs.len() - 1 - random.below(runs.len().min(8))];
                let is_from_text = second < run.second + window && random.one_in(2);
                let id = if is_from_text {
                    run.id.as_str().parse().unwrap()
                } else {
                    run.id.clone()
                };
                match commands.send(&id, &Increment::Plain).await {
                    Ok(done) => assert_eq!(done.value, run.reply),
                    Err(
                        CommandError::ReceiptExpired { .. }
                        | CommandError::AlreadyRun
                        | CommandError::Unprotected { .. },
                    ) => {}
                    Err(error) => panic!("{error}"),
                }
                assert_eq!(value(&store), before, "the retry of {id} has run");
            }
        }
    }
}
