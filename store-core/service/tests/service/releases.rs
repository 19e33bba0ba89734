//! Retries that another release of the program sends or answers, and commands and replies that do not survive their encoding.

use std::assert_matches;
use std::collections::BTreeMap;

use ring::digest::{SHA256, digest};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use store_core::{Encoding as _, Read as _, Store, WriteTx};
use store_service::{CommandError, Commands, ExecuteError, Receipt, TypedCommand};

use crate::forwarding::following;
use crate::member::of_new_leader;
use crate::support::*;

#[derive(Default, Serialize, Deserialize)]
struct First {
    queue: u8,
    note: Option<String>,
    labels: BTreeMap<String, Option<u8>>,
    steps: Vec<Step>,
}

#[derive(Default, Serialize, Deserialize)]
struct Step {
    note: Option<String>,
}

#[derive(Default, Serialize, Deserialize)]
struct Second {
    queue: u8,
    attempts: Option<u32>,
    note: Option<String>,
    labels: BTreeMap<String, Option<u8>>,
    steps: Vec<LongerStep>,
    #[serde(default)]
    is_urgent: bool,
}

#[derive(Default, Serialize, Deserialize)]
struct LongerStep {
    note: Option<String>,
    queue: Option<u8>,
}

#[derive(Serialize, Deserialize)]
struct Third {
    #[serde(flatten)]
    first: First,
    #[serde(default = "five")]
    priority: u8,
}

const fn five() -> u8 {
    5
}

macro_rules! increments {
    ($($command:ident),+) => {$(
        impl TypedCommand for $command {
            type Schema = Tables;
            type Reply = String;
            type Error = Unwanted;

            fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<String, ExecuteError<Unwanted>> {
                Increment::Plain.execute(tx)
            }
        }
    )+};
}

increments!(First, Second, Third);

fn first() -> First {
    let steps = vec![Step::default(), Step::default()];
    First {
        steps,
        ..First::default()
    }
}

fn second() -> Second {
    let steps = vec![LongerStep::default(), LongerStep::default()];
    Second {
        steps,
        ..Second::default()
    }
}

/// Sends a command with ID 1 to a leader whose command type is `Leader`.
async fn send<Leader, C>(
    store: &Store<Tables>,
    command: &C,
) -> Result<String, CommandError<Unwanted>>
where
    Leader: TypedCommand<Schema = Tables>,
    C: TypedCommand<Schema = Tables, Reply = String, Error = Unwanted>,
{
    let (caller, _leader) = (of_new_leader(store), of_new_leader::<Leader>(store));
    let done = caller.send(&id(1), command).await?;
    Ok(format!("{} at {}", done.value, done.version))
}

/// Sends the same request with these releases of the caller and the leader.
async fn send_between(
    store: &Store<Tables>,
    releases: (u8, u8),
) -> Result<String, CommandError<Unwanted>> {
    match releases {
        (1, 1) => send::<First, _>(store, &first()).await,
        (1, _) => send::<Second, _>(store, &first()).await,
        (_, 1) => send::<First, _>(store, &second()).await,
        _ => send::<Second, _>(store, &second()).await,
    }
}

const RELEASES: [(u8, u8); 4] = [(1, 1), (1, 2), (2, 1), (2, 2)];

/// A retry got `IdReused` after the command had gained an optional field.
#[tokio::test]
async fn a_retry_gets_the_first_reply_whichever_release_sends_or_answers_it() {
    for before in RELEASES {
        let (store, _) = following(Vec::new());
        let reply = send_between(&store, before).await.unwrap();
        for after in RELEASES {
            // After a complete rollback, no member knows the fields of the first request.
            let is_unknown = (before, after) == ((2, 2), (1, 1));
            let expected = if is_unknown {
                Err(CommandError::IdReused)
            } else {
                Ok(reply.clone())
            };
            assert_eq!(
                send_between(&store, after).await,
                expected,
                "{before:?}, then {after:?}"
            );
        }
        assert_eq!(value(&store), 1);
    }
}

#[tokio::test]
async fn another_command_with_the_same_id_or_with_an_unknown_field_is_refused() {
    let changes: [fn(&mut Second); 6] = [
        |command| command.queue = 1,
        |command| command.attempts = Some(3),
        |command| command.is_urgent = true,
        |command| command.note = Some(String::new()),
        |command| command.steps[1].queue = Some(1),
        |command| command.labels = [("remove".to_owned(), None)].into(),
    ];
    for (change, releases) in changes
        .into_iter()
        .flat_map(|change| RELEASES.map(|releases| (change, releases)))
    {
        let mut other = second();
        change(&mut other);
        let (store, _) = following(Vec::new());
        send_between(&store, releases).await.unwrap();
        assert_eq!(
            send::<First, _>(&store, &other).await,
            Err(CommandError::IdReused)
        );
        assert_eq!(
            send::<Second, _>(&store, &other).await,
            Err(CommandError::IdReused)
        );

        let (store, _) = following(Vec::new());
        let is_known =
            other.attempts.is_none() && !other.is_urgent && other.steps[1].queue.is_none();
        let sent = send::<First, _>(&store, &other).await;
        if !is_known {
            // An earlier leader ran the command without its new field.
            assert_matches!(sent, Err(CommandError::Unavailable(_)));
            assert_eq!(value(&store), 0);
            continue;
        }
        sent.unwrap();
        assert_eq!(
            send_between(&store, releases).await,
            Err(CommandError::IdReused)
        );
    }
}

#[tokio::test]
async fn an_earlier_leader_runs_a_command_that_may_drop_its_unknown_fields() {
    #[derive(Serialize, Deserialize)]
    struct Report {
        queue: u8,
    }

    impl TypedCommand for Report {
        type Schema = Tables;
        type Reply = String;
        type Error = Unwanted;

        fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<String, ExecuteError<Unwanted>> {
            Increment::Plain.execute(tx)
        }

        fn drops_unknown_fields(&self) -> bool {
            true
        }
    }

    let (store, _) = following(Vec::new());
    let later = Second {
        is_urgent: true,
        ..second()
    };
    let reply = send::<Report, _>(&store, &later).await.unwrap();
    assert_eq!(send::<Second, _>(&store, &later).await, Ok(reply));
    assert_eq!(value(&store), 1);
}

#[tokio::test]
async fn a_receipt_as_release_0_2_2_wrote_it_is_recognized_with_any_default() {
    let store = store();
    let reply = send::<First, _>(&store, &first()).await;
    let mut receipt = Vec::new();
    store
        .view()
        .get::<Receipt>(&0)
        .unwrap()
        .encode(&mut receipt);
    let as_sent = digest(&SHA256, &rmp_serde::to_vec_named(&first()).unwrap());
    assert!(
        receipt
            .windows(16)
            .any(|bytes| bytes == &as_sent.as_ref()[..16])
    );

    let third = |priority| Third {
        first: first(),
        priority,
    };
    assert_eq!(send::<Third, _>(&store, &third(5)).await, reply);
    assert_eq!(
        send::<Third, _>(&store, &third(0)).await,
        Err(CommandError::IdReused)
    );
}

/// A value that changes on the way, or whose code fails.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Awkward {
    Skipped(#[serde(skip)] u8, u8),
    Required {
        #[serde(skip_serializing_if = "Vec::is_empty")]
        args: Vec<u8>,
    },
    Unwritable(#[serde(serialize_with = "not_written")] ()),
    Unreadable(#[serde(deserialize_with = "not_read")] ()),
    Nested(Box<Self>),
}

fn not_written<T, S: Serializer>(_: &T, _: S) -> Result<S::Ok, S::Error> {
    panic!("in the encoder")
}

fn not_read<'de, D: Deserializer<'de>>(_: D) -> Result<(), D::Error> {
    panic!("in the decoder")
}

fn awkward(case: usize) -> Awkward {
    let nested = |depth| {
        (0..depth).fold(Awkward::Skipped(7, 7), |inner, _| {
            Awkward::Nested(inner.into())
        })
    };
    match case {
        0 => nested(0),
        1 => nested(1_000),
        2 => nested(1_100),
        3 => Awkward::Required { args: Vec::new() },
        4 => Awkward::Unwritable(()),
        _ => Awkward::Unreadable(()),
    }
}

#[derive(Serialize, Deserialize)]
enum Echo {
    Carry(Awkward),
    Make(usize),
}

impl TypedCommand for Echo {
    type Schema = Tables;
    type Reply = Awkward;
    type Error = Unwanted;

    fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<Awkward, ExecuteError<Unwanted>> {
        Increment::Plain.execute(tx)?;
        Ok(match self {
            Self::Carry(value) => value.clone(),
            Self::Make(case) => awkward(*case),
        })
    }
}

#[tokio::test]
async fn local_forwarded_and_repeated_calls_end_alike() {
    let causes = [
        "",
        "",
        "more than 1023 levels",
        "missing field `args`",
        "in the encoder",
        "in the decoder",
    ];
    for (case, cause) in causes.into_iter().enumerate() {
        for command in [Echo::Carry(awkward(case)), Echo::Make(case)] {
            let mut ends = Vec::new();
            for store in [store(), following(Vec::new()).0] {
                let commands = Commands::new(&store);
                for _ in 0..2 {
                    ends.push(commands.send(&id(1), &command).await.map(|done| done.value));
                }
                assert_eq!(value(&store), u32::from(cause.is_empty()));
            }
            assert!(ends.iter().all(|end| *end == ends[0]), "case {case}");
            match &ends[0] {
                Ok(reply) => assert!(cause.is_empty() && *reply != awkward(case), "case {case}"),
                Err(error) => {
                    assert_matches!(error, CommandError::Failed { cause: what } if what.contains(cause));
                }
            }
        }
    }
}
