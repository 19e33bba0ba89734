//! Starts three members on this machine, and kills the leader while a client holds a lock.

use std::env;
use std::io::{BufRead as _, BufReader, Read as _, Write as _, stdin};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command};
use std::thread::sleep;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use statehouse::prelude::*;
use statehouse::raft::Authority;

/// Where the members serve clients.
const ADDRESSES: [&str; 3] = ["127.0.0.1:8101", "127.0.0.1:8102", "127.0.0.1:8103"];
/// How long a request may fail before the example does.
const PATIENCE: Duration = Duration::from_mins(1);
/// Longer than an election takes.
const LEASE: Duration = Duration::from_secs(3);

/// A process, which dies with this value.
struct Process(Child);

impl Process {
    fn start(dir: &Path, place: usize) -> Result<Self, Failure> {
        let id = (place + 1).to_string();
        Authority::open(dir.join("authority.key"))?.certify(dir.join(&id))?;
        let mut program = Command::new(env::current_exe()?);
        let member = program.args([&id, &id, ADDRESSES[place]]).current_dir(dir);
        Ok(Self(member.spawn()?))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

pub(super) fn play(args: &[String]) -> Result<(), Failure> {
    let stays = args == ["--stay"];
    if !stays && !args.is_empty() {
        return Err("usage: three_members [--stay | ID DIRECTORY ADDRESS]".into());
    }
    let dir = tempfile::tempdir()?;
    let members = (0..ADDRESSES.len()).map(|place| Process::start(dir.path(), place));
    let mut members = members.collect::<Result<Vec<_>, _>>()?;
    let leader = until(leader)?;
    let follower = ADDRESSES[(leader + 1) % ADDRESSES.len()];
    let put = |request: &Value| call(follower, &RequestId::random(), request);
    let acquire = |lock, holder, seconds| json!({ "lock": lock, "acquire": { "holder": holder, "seconds": seconds } });

    let token = until(|| put(&acquire("web-1", "ant", 3_600)))?;
    let endpoint = json!({ "token": token, "service": "web", "address": "192.0.2.1:80" });
    put(&json!({ "lock": "web-1", "register": endpoint }))?;
    put(&json!({ "lock": "web-1", "renew": { "token": token } }))?;
    let lines = BufReader::new(send(follower, "GET /services/web/events", "")?).lines();
    let mut events = lines
        .map_while(Result::ok)
        .filter(|line| line.starts_with("data:"));
    assert!(events.nth(1).is_some_and(|it| it.contains("192.0.2.1:80")));
    assert!(body(send(follower, "GET /services/web", "")?)?.contains("192.0.2.1:80"));

    let (id, request, asked) = (
        RequestId::random(),
        acquire("backup", "ant", LEASE.as_secs()),
        Instant::now(),
    );
    let first = until(|| call(follower, &id, &request))?;
    println!("ant has the lock through a follower, with token {first}; the leader is killed");
    drop(members.remove(leader));
    assert_eq!(until(|| call(follower, &id, &request))?, first);
    println!("the same request gets the same token from the new leader");
    members.push(Process::start(dir.path(), leader)?);

    let second = until(|| put(&acquire("backup", "bee", 3_600)))?;
    assert!(second > first && asked.elapsed() >= LEASE);
    println!("the lease has ended, and bee has the lock, with token {second}");
    let late = put(&json!({ "lock": "backup", "renew": { "token": first } }));
    println!(
        "ant cannot renew it: {}",
        late.err().ok_or("an old token was accepted")?
    );

    let release = json!({ "lock": "web-1", "release": { "token": token } });
    let id = RequestId::random();
    until(|| call(ADDRESSES[leader], &id, &release))?;
    let removed = events.find(|line| line.contains("changes"));
    assert!(removed.is_some_and(|it| it.contains(r#"[{"delete":"192.0.2.1:80"}]"#)));
    println!(
        "the killed member is back; releasing a lock there removes its address from the registry"
    );
    if stays {
        println!("see http://{}; press Enter to stop", ADDRESSES[0]);
        stdin().read_line(&mut String::new())?;
    }
    Ok(())
}

/// Returns the place of the leader in [`ADDRESSES`].
fn leader() -> Result<usize, Failure> {
    let overview: Value =
        serde_json::from_str(&body(send(ADDRESSES[0], "GET /api/overview", "")?)?)?;
    let leads = |place: &usize| overview["cluster"]["members"][place]["is_leader"] == true;
    Ok((0..ADDRESSES.len()).find(leads).ok_or("no member leads")?)
}

/// Returns the fencing token.
fn call(address: &str, id: &RequestId, request: &Value) -> Result<u64, Failure> {
    let response = send(
        address,
        &format!("PUT /requests/{id}"),
        &request.to_string(),
    )?;
    Ok(body(response)?.parse()?)
}

fn send(address: &str, request: &str, json: &str) -> Result<TcpStream, Failure> {
    let mut member = TcpStream::connect(address)?;
    member.set_read_timeout(Some(PATIENCE))?;
    let headers = format!(
        "content-type: application/json\r\ncontent-length: {}",
        json.len()
    );
    write!(member, "{request} HTTP/1.0\r\n{headers}\r\n\r\n{json}")?;
    Ok(member)
}

fn body(mut member: TcpStream) -> Result<String, Failure> {
    let mut response = String::new();
    member.read_to_string(&mut response)?;
    match response.split_once("\r\n\r\n").ok_or("no response")? {
        (head, body) if head.contains("200 OK") => Ok(body.to_owned()),
        (_, error) => Err(error.into()),
    }
}

fn until<T>(attempt: impl Fn() -> Result<T, Failure>) -> Result<T, Failure> {
    let begin = Instant::now();
    loop {
        match attempt() {
            Err(_) if begin.elapsed() < PATIENCE => sleep(Duration::from_millis(100)),
            result => return result,
        }
    }
}
