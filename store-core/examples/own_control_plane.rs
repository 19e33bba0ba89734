//! A control plane in 100 lines, with threads and no async runtime.
//!
//! Start it with `cargo run -p store-core --example own_control_plane`, and send requests from another terminal:
//!
//! ```console
//! $ curl -X PUT localhost:8080/jobs/build
//! 1@1766289600123456789
//! build:
//! $ curl -X PUT localhost:8080/workers/ant
//! 2@1766289600123456789
//! build:
//! $ curl localhost:8080/jobs
//! 3@1766289600123456789
//! build: ant
//! ```
//!
//! The first line of a response is a position. `GET /jobs/POSITION` waits until a job changes after it, at most 30 seconds. A second `PUT`
//! of a job makes it wait for a worker again.

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};

use proposer_journal::{Journal, JournalOptions};
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Query, Read, Store, Watch, WatchEnd, schema};

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Worker {
    #[key]
    name: String,
    meta: Meta,
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Job {
    #[key]
    name: String,
    meta: Meta,
    #[index]
    worker: String, // Empty while the job waits, so that an index finds it.
}

schema! { struct Tables { Worker, Job } }
type Cluster = Store<Tables>;

// The control loop. A change only tells it to look again, so it may run late or twice.
fn assign_jobs(store: &Cluster) -> WatchEnd {
    loop {
        let mut changes = store.watch(Watch::everything());
        let assigned = store.update(|tx| {
            let waiting = tx.find(Job::BY_WORKER.eq("").limit(1_000));
            for job in waiting.cloned().collect::<Vec<_>>() {
                let workers = tx.find(Query::<Worker>::all());
                let idlest = workers.min_by_key(|worker| tx.count(Job::BY_WORKER.eq(&worker.name)));
                let Some(idlest) = idlest.cloned() else { break };
                tx.modify::<Job>(&job.name, |job| job.worker.clone_from(&idlest.name))?;
            }
            Ok::<_, store_core::WriteError>(())
        });
        if let Err(error) = assigned {
            eprintln!("trying again after the next change: {error}");
        }
        if let Err(end @ (WatchEnd::Closed | WatchEnd::Failed(_))) = changes.recv() {
            return end;
        }
    }
}

// The API. `GET /jobs/POSITION` waits for a change after the position.
fn answer(store: &Cluster, request: &str) -> Result<String, Box<dyn std::error::Error>> {
    let words = request.split([' ', '/']).filter(|word| !word.is_empty());
    match *words.collect::<Vec<_>>() {
        ["PUT", "workers", name, "HTTP", _] => {
            store.update(|tx| {
                let (name, meta) = (name.to_owned(), Meta::default());
                tx.upsert(Worker { name, meta })
            })?;
        }
        ["PUT", "jobs", name, "HTTP", _] => {
            store.update(|tx| {
                let (name, meta, worker) = (name.to_owned(), Meta::default(), String::new());
                tx.upsert(Job { name, meta, worker })
            })?;
        }
        ["GET", "jobs", "HTTP", _] => {}
        ["GET", "jobs", position, "HTTP", _] => {
            let after: store_core::Position = position.parse()?;
            if let Ok(mut changes) = store.watch_from(after, Watch::table::<Job>()) {
                let _ = changes.recv_timeout(std::time::Duration::from_secs(30));
            }
        }
        _ => return Err("there is no such request".into()),
    }
    let view = store.view();
    let jobs = view.find(Query::<Job>::all());
    let lines = jobs.map(|job| format!("{}: {}\n", job.name, job.worker));
    let lines: String = lines.collect();
    Ok(format!("{}\n{lines}", view.position()))
}

fn serve(store: &Cluster, mut client: TcpStream) -> std::io::Result<()> {
    let mut request = String::new();
    BufReader::new(&client).read_line(&mut request)?;
    match answer(store, &request) {
        Ok(body) => write!(client, "HTTP/1.0 200 OK\r\n\r\n{body}"),
        Err(error) => write!(client, "HTTP/1.0 400 Bad Request\r\n\r\n{error}\n"),
    }
}

fn listen(store: &Cluster, listener: &TcpListener) {
    std::thread::scope(|scope| {
        for client in listener.incoming().flatten() {
            scope.spawn(|| serve(store, client));
        }
    });
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let journal = Journal::open_or_create("scheduler-state", JournalOptions::default())?;
    let store = Cluster::new(journal)?;
    let (api, listener) = (store.clone(), TcpListener::bind("127.0.0.1:8080")?);
    std::thread::spawn(move || listen(&api, &listener));
    Err(assign_jobs(&store).into())
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;
    use std::net::SocketAddr;
    use std::thread;

    use super::*;

    /// Sends a request, and returns the body of the response.
    fn request(address: SocketAddr, request: &str) -> String {
        let mut server = TcpStream::connect(address).unwrap();
        write!(server, "{request} HTTP/1.1\r\n\r\n").unwrap();
        let mut response = String::new();
        server.read_to_string(&mut response).unwrap();
        let (head, body) = response.split_once("\r\n\r\n").unwrap();
        assert_eq!(head, "HTTP/1.0 200 OK", "{request}: {body}");
        body.to_owned()
    }

    #[test]
    #[ignore = "takes long: cargo xtask ci ignored"]
    fn a_client_sees_how_a_job_gets_a_worker() {
        let dir = tempfile::tempdir().unwrap();
        let journal = Journal::open_or_create(dir.path(), JournalOptions::default()).unwrap();
        let store = Cluster::new(journal).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let (control, api) = (store.clone(), store.clone());
        let control = thread::spawn(move || assign_jobs(&control));
        thread::spawn(move || listen(&api, &listener));

        let mut seen = request(address, "PUT /jobs/build");
        assert!(seen.ends_with("\nbuild: \n"), "{seen}");
        request(address, "PUT /workers/ant");
        request(address, "PUT /workers/ant");
        while !seen.ends_with("\nbuild: ant\n") {
            let position = seen.lines().next().unwrap();
            seen = request(address, &format!("GET /jobs/{position}"));
        }

        // More jobs than one transaction can assign.
        for first in (0..30_000).step_by(1_000) {
            let jobs = store.update(|tx| {
                for number in first..first + 1_000 {
                    let (name, worker) = (format!("{number:060}"), String::new());
                    let meta = Meta::default();
                    tx.create(Job { name, meta, worker })?;
                }
                Ok::<_, store_core::WriteError>(())
            });
            jobs.unwrap();
        }
        let mut changes = store.watch(Watch::everything());
        while store.view().count(Job::BY_WORKER.eq("")) > 0 {
            changes.recv().unwrap();
        }
        store.close();
        assert_eq!(control.join().unwrap(), WatchEnd::Closed);
    }
}
