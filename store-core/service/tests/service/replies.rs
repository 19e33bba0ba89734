//! The rows of "Changing a table" against retries whose commands, replies and refusals contain the changed types.

use std::assert_matches;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::net::Ipv4Addr;

use proposer::Loopback;
use serde::{Deserialize, Serialize};
use store_core::{Encoding as _, Kind, Meta, Object, Read as _, Store, WriteTx, schema};
use store_service::{CommandError, Commands, ExecuteError, Receipt, Refusal, TypedCommand};

use crate::forwarding::following;
use crate::member::of_new_leader;
use crate::support::{Increment, Tables, Unwanted, id, value};

/// Objects in all the places where a reply can have them, and values that `MessagePack` encodes in special ways.
#[derive(Debug, Serialize, Deserialize)]
enum Around<L> {
    Nothing,
    One(L),
    Many {
        option: Option<Box<L>>,
        lists: Vec<(u8, Self)>,
        map: BTreeMap<u16, Wrapped<L>>,
        others: (i128, Unit, Ipv4Addr, char, f32, serde_bytes::ByteBuf),
    },
}

#[derive(Debug, Serialize, Deserialize)]
struct Wrapped<L>(L);

#[derive(Debug, Serialize, Deserialize)]
struct Unit;

#[derive(Debug, Serialize, Deserialize, thiserror::Error)]
#[error("the lease is taken")]
struct Taken<L: Debug>(L);

/// Declares a release whose command creates a lease, and refuses with it if it exists.
macro_rules! release {
    ($name:ident: $(#[$on_lease:meta])* { $($(#[$on_field:meta])* $field:ident: $type:ty = $value:expr),+ }) => {
        mod $name {
            use super::*;

            #[derive(Clone, Debug, Serialize, Deserialize, Object)]
            $(#[$on_lease])*
            pub(super) struct Lease {
                #[key]
                pub(super) id: u8,
                $($(#[$on_field])* pub(super) $field: $type,)+
                pub(super) meta: Meta,
            }

            schema! { pub(super) struct Tables { Lease, Receipt } }

            #[derive(Default, Serialize, Deserialize)]
            pub(super) struct Grant;

            impl Refusal for Taken<Lease> {}

            impl TypedCommand for Grant {
                type Schema = Tables;
                type Reply = Around<Lease>;
                type Error = Taken<Lease>;

                fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<Self::Reply, ExecuteError<Self::Error>> {
                    if let Some(lease) = tx.get::<Lease>(&1) {
                        return Err(Taken(Lease::clone(lease)).into());
                    }
                    Ok(around(&*tx.create(Lease { id: 1, $($field: $value,)+ meta: Meta::default() })?))
                }
            }
        }
    };
}

fn around<L: Clone>(lease: &L) -> Around<L> {
    Around::Many {
        option: Some(Box::new(lease.clone())),
        lists: vec![(1, Around::Nothing), (2, Around::One(lease.clone()))],
        map: [(7, Wrapped(lease.clone()))].into(),
        others: (-1, Unit, Ipv4Addr::LOCALHOST, 'é', 0.5, vec![1].into()),
    }
}

release!(first: { time: u8 = 2, holder: String = "ant".into() });
release!(reordered: { #[serde(rename = "holder")] owner: String = "bee".into(), time: u8 = 3 });
release!(added: { time: u8 = 3, #[index] holder: String = "bee".into(), note: Option<u8> = None });
release!(aliased: #[object(format = 2)] { #[serde(alias = "time")] minutes: u64 = 3 });
release!(renamed: #[object(format = 2, older(1 = first::Lease))] { seconds: u64 = 3 });
release!(same_names: #[object(format = 2, older(1 = first::Lease))] { time: u8 = 3, holder: String = "bee".into() });

impl From<first::Lease> for renamed::Lease {
    fn from(first::Lease { id, time, meta, .. }: first::Lease) -> Self {
        let seconds = 60 * u64::from(time);
        Self { id, seconds, meta }
    }
}

impl From<first::Lease> for same_names::Lease {
    fn from(
        first::Lease {
            id,
            time,
            holder,
            meta,
        }: first::Lease,
    ) -> Self {
        Self {
            id,
            time: 60 * time,
            holder,
            meta,
        }
    }
}

/// Returns a backup after a request with a reply, and one with a refusal.
async fn granted<C: TypedCommand + Default>() -> Vec<u8>
where
    Receipt: Kind<C::Schema>,
{
    let store = Store::<C::Schema>::new(Loopback::new()).unwrap();
    let commands = Commands::new(&store);
    assert!(commands.send(&id(1), &C::default()).await.is_ok());
    assert!(commands.send(&id(2), &C::default()).await.is_err());
    let mut saved = Vec::new();
    store.save(&mut saved).unwrap();
    saved
}

/// Checks that both requests get the lease as the table of this release has it.
async fn retry<C, L>(saved: &[u8])
where
    C: TypedCommand<Reply = Around<L>, Error = Taken<L>> + Default,
    L: Kind<C::Schema, Key = u8> + Clone,
    Receipt: Kind<C::Schema>,
{
    let store = Store::<C::Schema>::new(Loopback::new()).unwrap();
    store.restore(saved).unwrap();
    let (commands, view) = (Commands::new(&store), store.view());
    let lease: &L = view.get(&1).unwrap();
    let reply = commands.send(&id(1), &C::default()).await.unwrap().value;
    assert_eq!(format!("{reply:?}"), format!("{:?}", around(lease)));
    let refusal = commands.send(&id(2), &C::default()).await.unwrap_err();
    assert_eq!(format!("{refusal:?}"), format!("Refused(Taken({lease:?}))"));
}

/// A retry got `UnreadableReply` after a new format, or the old value in the new meaning.
#[tokio::test]
async fn a_retry_gets_its_objects_as_the_table_has_them() {
    let saved = granted::<first::Grant>().await;
    retry::<first::Grant, _>(&saved).await;
    retry::<reordered::Grant, _>(&saved).await;
    retry::<added::Grant, _>(&saved).await;
    retry::<aliased::Grant, _>(&saved).await;
    retry::<renamed::Grant, _>(&saved).await;
    retry::<same_names::Grant, _>(&saved).await;
    retry::<first::Grant, _>(&granted::<reordered::Grant>().await).await;
    retry::<first::Grant, _>(&granted::<added::Grant>().await).await;
    retry::<same_names::Grant, _>(&granted::<same_names::Grant>().await).await;
}

fn lease() -> first::Lease {
    first::Lease {
        id: 1,
        time: 2,
        holder: "ant".into(),
        meta: Meta::default(),
    }
}

/// Declares a command that only replies with a lease.
macro_rules! replying {
    ($command:ident in $schema:ty, $lease:ty, $reply:expr) => {
        #[derive(Serialize, Deserialize)]
        struct $command;

        impl TypedCommand for $command {
            type Schema = $schema;
            type Reply = $lease;
            type Error = String;

            fn execute(
                &self,
                _: &mut WriteTx<'_, $schema>,
            ) -> Result<$lease, ExecuteError<String>> {
                Ok($reply)
            }
        }
    };
}

/// Repeats a request with another release.
async fn repeated<Old: TypedCommand, New: TypedCommand>(
    old: Old,
    new: New,
) -> Result<New::Reply, CommandError<New::Error>>
where
    Receipt: Kind<Old::Schema> + Kind<New::Schema>,
{
    let (store, mut saved) = (Store::new(Loopback::new()).unwrap(), Vec::new());
    assert!(Commands::new(&store).send(&id(1), &old).await.is_ok());
    store.save(&mut saved).unwrap();
    let store = Store::new(Loopback::new()).unwrap();
    store.restore(&saved[..]).unwrap();
    Ok(Commands::new(&store).send(&id(1), &new).await?.value)
}

#[tokio::test]
async fn a_later_format_is_never_misread_and_a_reply_without_notes_is_converted() {
    replying!(First in first::Tables, first::Lease, lease());
    replying!(Second in same_names::Tables, same_names::Lease, lease().into());
    replying!(Renamed in renamed::Tables, renamed::Lease, lease().into());
    // This schema has no leases, so the reply has no notes, like one of release 0.2.4.
    schema! { struct Receipts { Receipt } }
    replying!(Unnoted in Receipts, first::Lease, lease());

    let refused = repeated(Second, First).await;
    assert_matches!(refused, Err(CommandError::UnreadableReply { cause }) if cause.contains("has format 2"));
    assert_eq!(repeated(First, Renamed).await.unwrap().seconds, 120);
    assert_eq!(repeated(Unnoted, Renamed).await.unwrap().seconds, 120);
}

/// Declares commands that increment the counter.
macro_rules! increments {
    ($($command:ident: $item:item)+) => {$(
        #[derive(Serialize, Deserialize)]
        $item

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

increments! {
    Sorted: enum Sorted { Put { a: u8, b: u8, c: u8 }, Old }
    Rotated: enum Rotated { New, Put { b: u8, c: u8, a: u8 } }
    Reversed: enum Reversed { Put { c: u8, b: u8, a: u8 } }
}

#[tokio::test]
async fn a_retry_is_recognized_whatever_the_order_of_its_fields() {
    let sorted = || Sorted::Put { a: 1, b: 2, c: 3 };
    let rotated = || Rotated::Put { a: 1, b: 2, c: 3 };
    let reversed = |c| Reversed::Put { a: 1, b: 2, c };
    // A second run would count to 2.
    assert_eq!(repeated(sorted(), rotated()).await.unwrap(), "1");
    assert_eq!(repeated(rotated(), sorted()).await.unwrap(), "1");
    assert_eq!(repeated(rotated(), reversed(3)).await.unwrap(), "1");
    assert_eq!(
        repeated(rotated(), reversed(4)).await,
        Err(CommandError::IdReused)
    );
}

/// Such a command failed, so clients did not retry it.
#[tokio::test]
async fn a_command_that_the_leader_does_not_know_can_be_retried() {
    let (store, _) = following(Vec::new());
    let (old, new) = (of_new_leader(&store), of_new_leader(&store));
    let removed = old.send(&id(1), &Sorted::Old).await;
    let _old_leader = of_new_leader::<Sorted>(&store);
    for ended in [removed, new.send(&id(2), &Rotated::New).await] {
        assert_matches!(&ended, Err(CommandError::Unavailable(_)));
    }
    assert_eq!(value(&store), 0);
    let _new_leader = of_new_leader::<Rotated>(&store);
    assert_eq!(new.send(&id(2), &Rotated::New).await.unwrap().value, "1");
}

#[tokio::test]
async fn notes_keep_their_format() {
    #[derive(Serialize, Deserialize)]
    struct Unsorted {
        b: u8,
        a: u8,
    }
    impl TypedCommand for Unsorted {
        type Schema = first::Tables;
        type Reply = first::Lease;
        type Error = String;

        fn execute(
            &self,
            _: &mut WriteTx<'_, first::Tables>,
        ) -> Result<first::Lease, ExecuteError<String>> {
            Ok(lease())
        }
    }
    let options = store_core::StoreOptions {
        clock: std::sync::Arc::new(|| std::time::SystemTime::UNIX_EPOCH),
        ..store_core::StoreOptions::default()
    };
    let store = Store::with_options(Loopback::new(), options).unwrap();
    Commands::new(&store)
        .send(&id(1), &Unsorted { b: 1, a: 2 })
        .await
        .unwrap();
    let mut receipt = Vec::new();
    store
        .view()
        .get::<Receipt>(&0)
        .unwrap()
        .encode(&mut receipt);
    assert_eq!(receipt, include_bytes!("../fixtures/receipt-with-notes-1"));
}
