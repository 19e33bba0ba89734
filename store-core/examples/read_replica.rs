//! A read replica that pulls the transactions of another store over HTTP.
//!
//! A real replica calls `pull` in a loop, and waits a moment after an error. If there are many transactions, send several in one response.
//! An HTTP library would replace the parsing, and a thread for each connection would serve several replicas.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;

use proposer::{Change, Follower, HistoryError, Loopback};
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Position, Schema as _, Store, Watch, schema};

type Failure = Box<dyn std::error::Error + Send + Sync>;

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Job {
    #[key]
    id: u64,
    meta: Meta,
}

schema! { struct Tables { Job } }

/// Answers `GET /POSITION` with the next transaction, as soon as there is one. If the store no
/// longer has it, answers with a checkpoint and the status 410.
fn serve(store: &Store<Tables>, mut replica: TcpStream) -> Result<(), Failure> {
    let mut request = String::new();
    BufReader::new(&replica).read_line(&mut request)?;
    let position = request.split(['/', ' ']).nth(2).unwrap_or_default();
    match store.watch_from(position.parse::<Position>()?, Watch::everything()) {
        Err(HistoryError::Compacted { .. }) => {
            replica.write_all(b"HTTP/1.0 410 Gone\r\n\r\n")?;
            store.save(replica)?;
        }
        changes => {
            let next = changes?.recv()?;
            let mut payload = Vec::new();
            Tables::def().encode_changes(next.events(), &mut payload);
            write!(
                replica,
                "HTTP/1.0 200 OK\r\n\r\n{} {}\n",
                next.position(),
                payload.len()
            )?;
            replica.write_all(&payload)?;
        }
    }
    Ok(())
}

/// Gets what follows a position, and applies it.
fn pull(original: SocketAddr, after: Position, follower: &Follower) -> Result<(), Failure> {
    let mut original = TcpStream::connect(original)?;
    original.write_all(format!("GET /{after} HTTP/1.0\r\n\r\n").as_bytes())?;
    let mut response = BufReader::new(original);
    let (mut status, mut head) = (String::new(), String::new());
    response.read_line(&mut status)?;
    response.skip_until(b'\n')?; // The empty line.
    if status.contains("410") {
        follower.restore(response)?;
        return Ok(());
    }
    response.read_line(&mut head)?;
    let (position, length) = head.trim().split_once(' ').ok_or("no transaction")?;
    let Position { version, epoch } = position.parse()?;
    let mut payload = vec![0; length.parse::<u32>()? as usize];
    response.read_exact(&mut payload)?;
    follower.apply(&Change {
        version,
        epoch,
        payload,
    })?;
    Ok(())
}

fn main() -> Result<(), Failure> {
    let store = Store::<Tables>::new(Loopback::new())?;
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let (original, follower) = (listener.local_addr()?, Arc::new(Follower::new()));
    let copy = Store::<Tables>::new(Arc::clone(&follower))?;
    assert!(copy.try_view().is_err()); // It has no state yet.
    let served = store.clone();
    std::thread::spawn(move || {
        for replica in listener.incoming().flatten() {
            let _ = serve(&served, replica);
        }
    });

    let (id, meta) = (7, Meta::default());
    store.update(|tx| tx.create(Job { id, meta }))?;
    pull(original, copy.view().position(), &follower)?;
    assert_eq!(copy.view().digest(), store.view().digest());
    assert!(copy.update(|tx| tx.delete::<Job>(&id)).is_err()); // It can only be read.

    // After a restore, the original cannot say what has changed. The replica gets a checkpoint.
    let mut saved = Vec::new();
    store.save(&mut saved)?;
    store.update(|tx| tx.delete::<Job>(&id))?;
    store.restore(saved.as_slice())?;
    pull(original, copy.view().position(), &follower)?;
    assert_eq!(copy.view().position(), store.view().position());
    Ok(())
}
