//! Receipts, and commands that fail.

use std::assert_matches;

use store_core::Read as _;
use store_service::{
    COMMAND_BYTES_MAX, CommandError, CommandOptions, Commands, REPLY_BYTES_MAX, Receipt, RequestId,
};

use crate::support::*;

#[tokio::test]
async fn a_repeated_command_gets_its_first_outcome() {
    let store = store();
    let commands = Commands::new(&store);
    let first = commands.send(&id(1), &Increment::Plain).await.unwrap();
    for _ in 0..2 {
        assert_eq!(
            commands.send(&id(2), &Increment::Refuse).await,
            Err(CommandError::Refused(Unwanted::Value(2)))
        );
        commands.send_without_id(&Increment::Plain).await.unwrap();
    }
    assert_eq!(commands.send(&id(1), &Increment::Plain).await, Ok(first));
    assert_eq!(
        commands.send(&id(1), &Increment::Panic).await,
        Err(CommandError::IdReused)
    );
    assert_eq!((value(&store), store.view().len::<Receipt>()), (3, 2));
}

#[tokio::test]
async fn a_bad_command_fails_alone_and_leaves_nothing() {
    let store = store();
    let commands = Commands::new(&store);
    for (command, expected) in [
        (Increment::Panic, "it panicked: as ordered"),
        (Increment::OfLaterRelease, "the leader cannot decode it"),
        (Increment::Conflict, "object already exists"),
    ] {
        let error = commands.send(&id(1), &command).await.unwrap_err();
        assert_matches!(&error, CommandError::Failed { cause } if cause.contains(expected));
        assert!(
            !error.to_string().contains(expected),
            "a client sees the cause"
        );
    }
    let error = commands
        .send(&id(1), &Increment::Write(100))
        .await
        .unwrap_err();
    assert_eq!(error.http_status(), 413, "{error}");
    let large = Increment::Carry("x".repeat(COMMAND_BYTES_MAX));
    let bytes = COMMAND_BYTES_MAX + 12;
    assert_eq!(
        commands.send(&id(1), &large).await,
        Err(CommandError::TooLarge {
            bytes,
            max: COMMAND_BYTES_MAX
        })
    );
    assert_eq!(
        commands
            .send(&id(1), &Increment::Plain)
            .await
            .unwrap()
            .value,
        "1"
    );
}

#[tokio::test]
async fn only_the_newest_receipts_are_kept() {
    let (store, mut options) = (store(), CommandOptions::default());
    (options.receipts_max, options.receipt_bytes_max) = (10, 5_000);
    let commands = Commands::with_options(&store, options);
    for number in (0..30).chain(20..30) {
        commands.send(&id(number), &Increment::Plain).await.unwrap();
    }
    assert_eq!((value(&store), store.view().len::<Receipt>()), (30, 10));
    for (number, bytes, kept) in [(30, 2_400, 10), (31, 2_300, 2), (32, 9_000, 1)] {
        commands
            .send(&id(number), &Increment::Reply(bytes))
            .await
            .unwrap();
        assert_eq!(store.view().len::<Receipt>(), kept);
    }
}

#[test]
fn an_id_has_a_limited_size() {
    let valid = [0, 1, 128, 129].map(|len| "x".repeat(len).parse::<RequestId>().is_ok());
    assert_eq!(valid, [false, true, true, false]);
    assert_ne!(RequestId::random(), RequestId::random());
}

#[tokio::test]
async fn the_limits_of_a_command_and_a_reply_are_named_and_can_be_raised() {
    let (store, mut options) = (store(), CommandOptions::default());
    let (large, max) = (
        [
            Increment::Reply(REPLY_BYTES_MAX),
            Increment::RefuseWith(REPLY_BYTES_MAX),
        ],
        REPLY_BYTES_MAX,
    );
    for command in &large {
        let error = Commands::new(&store)
            .send(&id(1), command)
            .await
            .unwrap_err();
        assert_matches!(error, CommandError::ReplyTooLarge { bytes, max: limit } if bytes > max && limit == max);
    }
    assert_eq!(store.view().version().get(), 0);

    (options.command_bytes_max, options.reply_bytes_max) = (COMMAND_BYTES_MAX + 12, 2 * max);
    let commands = Commands::with_options(&store, options);
    assert_eq!(
        commands.send(&id(1), &large[0]).await.unwrap().value.len(),
        max
    );
    let carry = |more| Increment::Carry("x".repeat(COMMAND_BYTES_MAX + more));
    commands.send(&id(2), &carry(0)).await.unwrap();
    let max = COMMAND_BYTES_MAX + 12;
    assert_eq!(
        commands.send(&id(3), &carry(1)).await,
        Err(CommandError::TooLarge {
            bytes: max + 1,
            max
        })
    );
}

#[tokio::test]
async fn a_large_reply_displaces_enough_small_receipts() {
    let (store, mut options) = (open(proposer::Loopback::new()), CommandOptions::default());
    (options.reply_bytes_max, options.receipt_bytes_max) = (500_000, 500_000);
    let commands = Commands::with_options(&store, options);
    for bytes in [10_000; 40].into_iter().chain([400_000]) {
        commands
            .send(&RequestId::random(), &Increment::Reply(bytes))
            .await
            .unwrap();
    }
    assert_eq!(store.view().len::<Receipt>(), 10);
}
