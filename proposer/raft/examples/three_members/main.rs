//! A member of a cluster on three machines, with a table of its own and an API for clients.
//!
//! `cargo run -p proposer-raft --example three_members` plays a whole cluster on this machine: see `play.rs`.

mod play;

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, thread};

use proposer_raft::{Identity, Leadership, MemberId, Raft, RaftOptions, Storage, Tls};
use serde::{Deserialize, Serialize};
use store_core::{
    AbortReason, Changes, Meta, Object, Query, Read, Schema, Store, TransactionError, schema,
};

type Failure = Box<dyn std::error::Error + Send + Sync>;

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Job {
    #[key]
    name: String,
    meta: Meta,
}

/// A member of the list that was added. It is never added again, so `Raft::remove` and `Raft::demote` last.
#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Added {
    #[key]
    id: u64,
    meta: Meta,
    promoted: bool,
}

#[derive(Debug)]
struct Tables;
schema! { enum AnyObject for Tables { Job, Added } }
impl Schema for Tables {
    type Any = AnyObject;
}
type Member = Arc<Raft<Changes<Tables>>>;
type Cluster = Store<Tables>;

/// A member's ID, its address for the others, and its address for clients.
type Address = (u64, &'static str, &'static str);

/// The same list on all machines.
const MEMBERS: [Address; 3] = [
    (1, "127.0.0.1:7101", "127.0.0.1:8101"),
    (2, "127.0.0.1:7102", "127.0.0.1:8102"),
    (3, "127.0.0.1:7103", "127.0.0.1:8103"),
];

/// Runs a member. Its directory contains its certificate, and will contain its log.
fn run((id, address, clients): Address, dir: &Path) -> Result<(), Failure> {
    let identity = Identity {
        certificate: fs::read(dir.join("member.pem"))?,
        key: fs::read(dir.join("member.key"))?,
        authority: fs::read(dir.join("authority.pem"))?,
        name: Some("jobs".to_owned()),
    };
    let transport = Tls::bind(address.parse()?, None, &identity)?;
    let (storage, options) = (Storage::open(dir.join("log"))?, RaftOptions::default());
    // The first member begins the cluster. The others wait until the leader adds them.
    let begin = if id == 1 { Raft::bootstrap } else { Raft::join };
    let member = Arc::new(begin(MemberId::new(id), transport, storage, options));
    let store = Cluster::new(Arc::clone(&member))?;

    let listener = TcpListener::bind(clients)?;
    let (its_member, its_store) = (Arc::clone(&member), store.clone());
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let _ = serve(&its_member, &its_store, client);
        }
    });
    loop {
        let role = member.leadership().borrow().clone();
        match role {
            // What must run only once, such as a control loop, belongs here.
            Leadership::Leads => add_members(&member, &store),
            Leadership::Ended => return Err(format!("stopped: {:?}", store.failure()).into()),
            _ => {}
        }
        thread::sleep(Duration::from_millis(100));
    }
}

/// Adds each member of the list once, and then gives it a vote once.
fn add_members(leader: &Member, store: &Cluster) {
    let next_step = |id: u64, address: &str| -> Result<(), Failure> {
        let member = MemberId::new(id);
        let is_member = leader.members().iter().any(|other| other.id == member);
        let promoted = store.view().get::<Added>(&id).map(|added| added.promoted);
        match promoted {
            None => leader.add(member, address).wait()?,
            Some(false) if is_member => leader.promote(member).wait()?,
            Some(_) => return Ok(()),
        }
        let (meta, promoted) = (Meta::default(), promoted.is_some());
        store.update(|tx| tx.upsert(Added { id, meta, promoted }))?;
        Ok(())
    };
    for (id, address, _) in MEMBERS {
        if let Err(error) = next_step(id, address) {
            eprintln!("trying again to add member {id}: {error}");
        }
    }
}

/// Answers `PUT /NAME`, which creates a job, and `GET /`, which returns the numbers of jobs and of voting members.
fn serve(member: &Member, store: &Cluster, mut client: TcpStream) -> Result<(), Failure> {
    let mut request = String::new();
    BufReader::new(&client).read_line(&mut request)?;
    let path = request.split(' ').nth(1).unwrap_or_default();
    if request.starts_with("GET") {
        let jobs = store.view().count(Query::<Job>::all());
        let voters = member
            .members()
            .iter()
            .filter(|member| member.is_voter)
            .count();
        write!(
            client,
            "HTTP/1.0 200 OK\r\n\r\n{jobs} jobs, {voters} voters\n"
        )?;
        return Ok(());
    }
    let created = store.update(|tx| {
        let (name, meta) = (path.to_owned(), Meta::default());
        tx.upsert(Job { name, meta })
    });
    match created {
        Ok(_) => write!(client, "HTTP/1.0 200 OK\r\n\r\n")?,
        // Only the leader accepts transactions.
        Err(TransactionError::Aborted(AbortReason::NotLeader {
            leader: Some(leader),
        })) => {
            let leader = MEMBERS.iter().find(|member| member.1 == leader.name());
            let (_, _, clients) = leader.ok_or("the leader is not in the list")?;
            let location = format!("location: http://{clients}{path}");
            write!(client, "HTTP/1.0 307 Redirect\r\n{location}\r\n\r\n")?;
        }
        Err(error) => write!(client, "HTTP/1.0 503 Unavailable\r\n\r\n{error}\n")?,
    }
    Ok(())
}

fn main() -> Result<(), Failure> {
    let Some(id) = std::env::args().nth(1) else {
        return play::play();
    };
    let member = MEMBERS
        .into_iter()
        .find(|member| member.0.to_string() == id);
    run(member.ok_or("no member has this ID")?, id.as_ref())
}
