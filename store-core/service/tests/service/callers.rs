//! Commands with a context: each caller has its own request IDs, and a retry finds the receipt from before the program knew callers.

use std::assert_matches;
use std::collections::HashMap;
use std::sync::Arc;

use proposer::testing::{Random, for_each_seed};
use serde::{Deserialize, Serialize};
use store_core::{Store, WriteTx};
use store_service::{
    CommandContext, CommandError, CommandOptions, Commands, ContextCommand, ExecuteError,
    RequestId, TypedCommand,
};

use crate::member::Member;
use crate::support::{Increment, Tables, Unwanted, open, store, value};

/// The same bytes as [`Increment::Plain`], in a later release of the program. It replies with the value, its state and its caller.
#[derive(Serialize, Deserialize)]
enum Later {
    Plain,
    Other,
}

impl ContextCommand for Later {
    type Schema = Tables;
    type State = &'static str;
    type Reply = String;
    type Error = Unwanted;

    fn execute_with(
        &self,
        tx: &mut WriteTx<'_, Tables>,
        context: &CommandContext<'_, &str>,
    ) -> Result<String, ExecuteError<Unwanted>> {
        let value = Increment::Plain.execute(tx)?;
        Ok(format!(
            "{value} {} {}",
            context.state,
            context.caller.unwrap_or("-")
        ))
    }
}

async fn send(commands: &Commands<Later>, caller: Option<&str>, id: &str) -> String {
    let commands = caller.map_or_else(|| commands.clone(), |it| commands.for_caller(it));
    commands
        .send(&id.parse().unwrap(), &Later::Plain)
        .await
        .unwrap()
        .value
}

#[tokio::test]
async fn a_forwarded_command_gets_its_caller_and_the_state_of_the_leader() {
    let store = open(Arc::new(Member::new(Vec::new())));
    let [_leader, follower] = ["leader", "follower"].map(|it| Commands::with_state(&store, it));
    assert_eq!(send(&follower, Some("ant"), "r1").await, "1 leader ant");
    assert_eq!(send(&follower, None, "r1").await, "2 leader -");
    assert_eq!(send(&follower, Some("ant"), "r1").await, "1 leader ant");
    let reused = follower
        .for_caller("ant")
        .send(&"r1".parse().unwrap(), &Later::Other)
        .await;
    assert_matches!(reused, Err(CommandError::IdReused));
}

#[tokio::test]
async fn a_retry_finds_the_receipt_of_a_release_without_callers() {
    let store = store();
    for id in ["r1", "\"ant\"r2", "r3"] {
        let id: RequestId = id.parse().unwrap();
        Commands::new(&store)
            .send(&id, &Increment::Plain)
            .await
            .unwrap();
    }
    let commands = Commands::with_state(&store, "");
    assert_eq!(send(&commands, Some("ant"), "r1").await, "1");
    assert_eq!(send(&commands, Some("ant"), "r2").await, "2");
    assert_eq!(value(&store), 3);
    // The prefix of one caller is no way in for another, and another command is no retry.
    assert_eq!(send(&commands, Some("bee"), "\"ant\"r2").await, "4  bee");
    let other = commands
        .for_caller("bee")
        .send(&"r3".parse().unwrap(), &Later::Other)
        .await;
    assert_eq!(other.unwrap().value, "5  bee");
}

#[test]
fn no_caller_gets_or_blocks_the_reply_of_another() {
    let long = "n".repeat(200);
    let callers = [
        None,
        Some(""),
        Some("a"),
        Some("a\""),
        Some("\"a\""),
        Some(&*long),
        Some(&long[1..]),
    ];
    for_each_seed(
        "cargo test --workspace --test service callers",
        10,
        |seed| {
            let (mut random, store): (_, Store<Tables>) = (Random::new(seed), store());
            let calls = async {
                let (commands, mut replies) = (Commands::with_state(&store, ""), HashMap::new());
                for _ in 0..100 {
                    let caller = random.pick(&callers).unwrap();
                    // A sender without a caller is trusted, and may name the ID of one.
                    let ids = if caller.is_some() {
                        &["1", "\"1", "\"a\"1", "\"\"1"][..]
                    } else {
                        &["1"]
                    };
                    let id = random.pick(ids).unwrap();
                    let new = format!("{}  {}", value(&store) + 1, caller.unwrap_or("-"));
                    assert_eq!(
                        send(&commands, caller, id).await,
                        *replies.entry((caller, id)).or_insert(new)
                    );
                }
            };
            tokio::runtime::Builder::new_current_thread()
                .enable_time()
                .build()
                .unwrap()
                .block_on(calls);
        },
    );
}

#[tokio::test]
async fn statistics_are_kept_for_each_variant() {
    let commands = Commands::new(&store());
    for command in [
        Increment::Plain,
        Increment::Write(1),
        Increment::Write(2),
        Increment::Refuse,
    ] {
        _ = commands.send_without_id(&command).await;
    }
    let counts = commands
        .stats_by_name()
        .into_iter()
        .map(|(name, it)| (name, it.applied, it.refused));
    assert_eq!(
        Vec::from_iter(counts),
        [("Plain", 1, 0), ("Refuse", 0, 1), ("Write", 2, 0)]
    );
    assert_eq!(commands.stats().applied, 3);
}

#[tokio::test]
async fn an_evicted_id_blocks_only_its_own_caller() {
    let callers = [None, Some("ant"), Some("bee")];
    for first in callers {
        let mut options = CommandOptions::default();
        options.receipts_max = 1;
        let commands = Commands::<Later>::with_state_and_options(&store(), "", options);
        send(&commands, first, "r1").await;
        send(&commands, Some("busy"), "other").await;
        for caller in callers {
            let commands = caller.map_or_else(|| commands.clone(), |it| commands.for_caller(it));
            let sent = commands.send(&"r1".parse().unwrap(), &Later::Plain).await;
            assert_eq!(
                matches!(sent, Err(CommandError::AlreadyRun)),
                caller == first,
                "{first:?}, {caller:?}"
            );
        }
    }
}
