//! Three members with default options. Each command has a request ID, so it also stores a receipt.

use std::path::Path;

use anyhow::{Context as _, Result};
use proposer_raft::{Authority, MemberId, Raft};
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Schema, Store, WriteTx, schema};
use store_service::{Commands, ExecuteError, Receipt, RequestId, TypedCommand};

use crate::{Writer, free_address};

#[derive(Debug, Default, Serialize, Deserialize, Object)]
pub struct Row {
    #[key]
    pub key: u32,
    pub value: String,
    pub meta: Meta,
}

#[derive(Debug)]
pub struct Tables;
schema! { pub enum AnyObject for Tables { Row, Receipt } }
impl Schema for Tables {
    type Any = AnyObject;
}

#[derive(Serialize, Deserialize)]
struct Put(u32, String);

impl TypedCommand for Put {
    type Schema = Tables;
    type Reply = ();
    type Error = String;

    fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<(), ExecuteError<String>> {
        tx.upsert(Row {
            key: self.0,
            value: self.1.clone(),
            meta: Meta::default(),
        })?;
        Ok(())
    }
}

#[derive(Clone)]
pub struct Member(Commands<Put>, Store<Tables>);

impl Writer for Member {
    async fn put(&self, key: u32, value: String) -> Result<()> {
        self.0.send(&RequestId::random(), &Put(key, value)).await?;
        Ok(())
    }
}

pub async fn start(dir: &Path) -> Result<Vec<Member>> {
    let first = (1..=3)
        .map(|id| Ok((MemberId::new(id), free_address()?)))
        .collect::<Result<Vec<_>>>()?;
    let (authority, mut members) = (Authority::open(dir.join("authority.key"))?, Vec::new());
    for (id, _) in &first {
        let dir = dir.join(format!("ours-{id}"));
        authority.certify(&dir)?;
        let store = Store::new(Raft::builder(*id).members(&first).dir(dir).open_or_create()?)?;
        members.push(Member(Commands::new(&store), store));
    }
    members[0].put(0, String::new()).await?;
    Ok(members)
}

pub fn member(members: &[Member], leads: bool) -> Result<&Member> {
    let term = |member: &Member| member.1.cluster()?.leading_term();
    members
        .iter()
        .find(|member| term(member).is_some() == leads)
        .context("no member leads")
}
