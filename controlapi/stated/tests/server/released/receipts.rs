//! Receipts of commands, in the directory of an encrypted member: one in its checkpoint, and two in the log that continues it.

use std::path::Path;

use proposer::Key;
use proposer_raft::{InProcess, Storage};
use serde::{Deserialize, Serialize};
use stated_testing::until;
use store_core::{Meta, Object, Read as _, Schema, WriteTx, schema};
use store_service::{CommandError, Commands, ExecuteError, Receipt, TypedCommand};

use crate::released::{Member, copy_of, exported, fixtures_since_0_2_2, record};

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Seat {
    #[key]
    number: u64,
    meta: Meta,
    guest: String,
}

#[derive(Debug)]
struct Tables;
schema! { enum AnyObject for Tables { Seat, Receipt } }
impl Schema for Tables {
    type Any = AnyObject;
}

/// Takes the next seat. It is not idempotent, so only a receipt can repeat its reply.
#[derive(Serialize, Deserialize)]
struct Book {
    guest: String,
    note: Option<String>,
}

impl TypedCommand for Book {
    type Schema = Tables;
    type Reply = u64;
    type Error = String;

    fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<u64, ExecuteError<String>> {
        let number = tx.len::<Seat>() as u64 + 1;
        if self.guest.is_empty() {
            return Err(format!("nobody takes seat {number}").into());
        }
        let (meta, guest) = (Meta::default(), self.guest.clone());
        Ok(tx
            .create(Seat {
                number,
                meta,
                guest,
            })?
            .number)
    }
}

async fn open(dir: &Path) -> (Member<Tables>, Commands<Book>) {
    let storage = Storage::open_encrypted(dir, &Key::from([7; 32])).unwrap();
    let member = Member::open(storage, 1, "one", &InProcess::new());
    until("it leads", async || member.leads()).await;
    let commands = Commands::new(&member.store);
    (member, commands)
}

async fn book(
    commands: &Commands<Book>,
    id: &str,
    guest: &str,
) -> Result<u64, CommandError<String>> {
    let command = Book {
        guest: guest.to_owned(),
        note: None,
    };
    let done = commands.send(&id.parse().unwrap(), &command).await;
    done.map(|done| done.value)
}

async fn check(dir: &Path) {
    let (member, commands) = open(dir).await;
    let refusal = CommandError::Refused("nobody takes seat 2".to_owned());
    assert_eq!(book(&commands, "saved", "ant").await, Ok(1));
    assert_eq!(book(&commands, "refused", "").await, Err(refusal));
    assert_eq!(book(&commands, "logged", "bee").await, Ok(2));
    assert_eq!(
        book(&commands, "saved", "bee").await,
        Err(CommandError::IdReused)
    );
    assert_eq!(book(&commands, "new", "cat").await, Ok(3));
    assert_eq!(member.store.view().len::<Receipt>(), 4);
}

#[tokio::test]
async fn receipts_of_releases_repeat_their_outcomes() {
    for fixture in fixtures_since_0_2_2("receipts") {
        let (objects, _) = exported::<Tables>(&fixture, Some(&Key::from([7; 32])));
        assert_eq!(
            (
                objects.as_array().unwrap().len(),
                objects[1]["guest"].as_str()
            ),
            (5, Some("bee"))
        );
        check(copy_of(&fixture).path()).await;
    }
}

#[tokio::test]
async fn receipts_of_today_repeat_their_outcomes() {
    let dir = tempfile::tempdir().unwrap();
    {
        let (member, commands) = open(dir.path()).await;
        book(&commands, "saved", "ant").await.unwrap();
        member.raft.compact_now().await.unwrap();
        book(&commands, "refused", "").await.unwrap_err();
        book(&commands, "logged", "bee").await.unwrap();
        member.store.close();
    }
    record(dir.path(), "receipts");
    check(dir.path()).await;
}
