//! Refusals between releases: with only a text, and with another type. Also refusals that come from the store's references.

use std::assert_matches;

use serde::{Deserialize, Serialize};
use store_core::{Encoding as _, Meta, Read as _, Store, WriteError, WriteTx, schema};
use store_service::*;

use crate::forwarding::following;
use crate::member::of_new_leader;
use crate::support::*;

/// [`Increment`] in a release whose refusals are only texts.
#[derive(Serialize, Deserialize)]
struct Untyped(Increment);

impl TypedCommand for Untyped {
    type Schema = Tables;
    type Reply = String;
    type Error = String;

    fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<String, ExecuteError<String>> {
        Ok(self.0.execute(tx).map_err(|error| error.to_string())?)
    }
}

/// [`Increment`] in a release with another type of refusals. It never leads.
#[derive(Serialize, Deserialize)]
struct Later(Increment);

#[derive(Debug, PartialEq, Serialize, Deserialize, thiserror::Error)]
#[error("not {value}")]
struct Renamed {
    value: u32,
}

impl Refusal for Renamed {
    fn from_text(text: &str) -> Option<Self> {
        let value = text.strip_prefix("not ")?.parse().ok()?;
        Some(Self { value })
    }
}

impl TypedCommand for Later {
    type Schema = Tables;
    type Reply = String;
    type Error = Renamed;

    fn execute(&self, _: &mut WriteTx<'_, Tables>) -> Result<String, ExecuteError<Renamed>> {
        unreachable!("it never leads")
    }
}

fn first_receipt(store: &Store<Tables>) -> Vec<u8> {
    let mut bytes = Vec::new();
    store.view().get::<Receipt>(&0).unwrap().encode(&mut bytes);
    bytes
}

#[tokio::test]
async fn messages_and_receipts_without_values_keep_their_format() {
    let (store, log) = following(Vec::new());
    let commands = Commands::new(&store);
    commands
        .send(&id(1).assume_new(), &Untyped(Increment::Plain))
        .await
        .unwrap();
    commands
        .send_without_id(&Untyped(Increment::Refuse))
        .await
        .unwrap_err();
    assert_eq!(
        first_receipt(&store),
        include_bytes!("../fixtures/receipt-1")
    );
    assert_eq!(
        *log.traffic.lock().unwrap(),
        include_bytes!("../fixtures/messages-1")
    );
}

#[tokio::test]
async fn a_value_keeps_its_format() {
    let (store, log) = following(Vec::new());
    let commands = Commands::new(&store);
    commands
        .send(&id(1).assume_new(), &Increment::Refuse)
        .await
        .unwrap_err();
    let traffic = log.traffic.lock().unwrap().clone();
    assert_eq!(
        first_receipt(&store),
        include_bytes!("../fixtures/refusal-receipt-1")
    );
    assert_eq!(traffic, include_bytes!("../fixtures/refusal-messages-1"));
}

#[tokio::test]
async fn a_refusal_of_another_type_is_converted_or_reported_with_its_text() {
    let (store, _) = following(Vec::new());
    let (old, later) = (of_new_leader(&store), of_new_leader(&store));
    let typed = of_new_leader(&store);
    let refused = old.send(&id(1), &Untyped(Increment::Refuse)).await;
    assert_eq!(refused, Err(CommandError::Refused("not 1".to_owned())));
    let refused = typed.send(&id(1), &Increment::Refuse).await;
    assert_eq!(refused, Err(CommandError::Refused(Unwanted::Value(1))));
    let refused = later.send(&id(1), &Later(Increment::Refuse)).await;
    assert_eq!(refused, Err(CommandError::Refused(Renamed { value: 1 })));
    let refused = later.send(&id(2), &Later(Increment::RefuseWith(1))).await;
    assert_matches!(&refused, Err(CommandError::UnreadableRefusal { text, cause }) if text == "too long" && cause.contains("`value`"));

    let _old_leader = of_new_leader::<Untyped>(&store);
    let refused = typed.send(&id(3), &Increment::Refuse).await.unwrap_err();
    assert_eq!(
        refused.to_string(),
        "another release of the server has refused the command: not 1"
    );
    assert_eq!(value(&store), 0);
}

#[derive(Clone, Debug, Serialize, Deserialize, store_core::Object)]
struct Folder {
    #[key]
    id: u32,
    #[references(Self)]
    parent: Option<u32>,
    #[unique]
    name: char,
    meta: Meta,
}

schema! { struct Folders { Folder, Receipt } }

#[derive(Serialize, Deserialize)]
enum Edit {
    Create(u32, Option<u32>, char),
    Change(u32, Option<u32>, char),
    Delete(u32),
    Read(u32),
    /// Updates a folder as if it had version 0.
    Outdated(u32),
    LongKey,
    Rule,
    /// An error of the store that has no refusal.
    Overflow,
}

impl TypedCommand for Edit {
    type Schema = Folders;
    type Reply = ();
    type Error = StoreRefusal;

    fn execute(&self, tx: &mut WriteTx<'_, Folders>) -> Result<(), ExecuteError<StoreRefusal>> {
        match *self {
            Self::Create(id, parent, name) => drop(tx.create(Folder {
                id,
                parent,
                name,
                meta: Meta::default(),
            })?),
            Self::Change(id, parent, name) => {
                tx.modify::<Folder>(&id, |it| (it.parent, it.name) = (parent, name))?;
            }
            Self::Delete(id) => drop(tx.delete::<Folder>(&id).map_err(WriteError::from)?),
            Self::Read(id) => {
                tx.get::<Folder>(&id)
                    .ok_or_else(|| StoreRefusal::not_found::<Folder>(&id))?;
            }
            Self::Outdated(id) => {
                let (stored, meta) = (tx.get::<Folder>(&id).unwrap(), Meta::default());
                tx.update(Folder { meta, ..**stored })?;
            }
            Self::LongKey => {
                let (table, index, bytes) = ("folder", "id", 9_999);
                return Err(store_core::CreateError::KeyTooLong {
                    table,
                    index,
                    bytes,
                }
                .into());
            }
            Self::Rule => {
                let reason = "no name".to_owned();
                return Err(store_core::RuleError::new(StoreRefusal::Invalid { reason }).into());
            }
            Self::Overflow => return Err(store_core::CreateError::Full { table: "folder" }.into()),
        }
        Ok(())
    }
}

#[tokio::test]
async fn the_errors_of_the_store_are_refusals_with_a_status() {
    use Edit::{Change, Create, Delete, Overflow, Read};
    let store = Store::<Folders>::new(proposer::Loopback::new()).unwrap();
    let commands = Commands::new(&store);
    let no_parent = "422 the request refers to folder 1, which does not exist";
    let (taken, missing) = (
        "409 another folder has the same `name`",
        "404 folder 3 does not exist",
    );
    for (number, edit, expected) in [
        (1, Create(2, Some(1), 'b'), no_parent),
        (2, Create(1, None, 'a'), ""),
        // The receipt keeps the refusal, although the parent exists by now.
        (1, Create(2, Some(1), 'b'), no_parent),
        (3, Create(2, Some(1), 'b'), ""),
        (4, Create(2, None, 'c'), "409 folder 2 already exists"),
        (5, Create(3, None, 'a'), taken),
        (6, Change(2, None, 'a'), taken),
        (
            7,
            Change(2, Some(3), 'b'),
            "422 the request refers to folder 3",
        ),
        (8, Change(3, None, 'c'), missing),
        (9, Delete(3), missing),
        (10, Read(3), missing),
        (11, Delete(1), "409 folder 1 is in use"),
        (11, Delete(2), "409 the request ID was already used"),
        (12, Overflow, "500 the command failed"),
        (13, Edit::Outdated(1), "409 folder 1 has changed"),
        (14, Edit::LongKey, "422 a key of folder is too long"),
        (15, Edit::Rule, "422 no name"),
    ] {
        let error = commands.send(&id(number), &edit).await.err();
        let shown = error.map(|error| format!("{} {error}", error.http_status()));
        let shown = shown.unwrap_or_default();
        assert!(shown.starts_with(expected), "{number}: {shown}");
        assert_eq!(shown.is_empty(), expected.is_empty(), "{number}: {shown}");
    }
    assert_eq!(store.view().len::<Folder>(), 2);
}
