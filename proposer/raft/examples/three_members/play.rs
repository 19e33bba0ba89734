//! Starts three members on this machine, and kills the leader while a client writes.

use std::env;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command};
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

use proposer_raft::{InProcess, MemberId, Raft, RaftOptions, Storage};

use super::{Cluster, Failure, MEMBERS, add_members};

/// The guide shows the same commands.
const CERTIFICATES: &str = r#"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650 \
    -subj "/CN=authority of jobs" -keyout authority.key -out authority.pem
for member in 1 2 3; do
    mkdir $member
    cp authority.pem $member
    openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
        -subj "/CN=member of jobs" -addext "subjectAltName=DNS:jobs" -keyout $member/member.key |
        openssl x509 -req -days 365 -CA authority.pem -CAkey authority.key \
            -copy_extensions copy -out $member/member.pem
done
"#;

/// How long a request may fail before the example does.
const PATIENCE: Duration = Duration::from_mins(1);

/// A process, which dies with this value.
struct Process(Child);

impl Process {
    fn start(dir: &Path, id: u64) -> Result<Self, Failure> {
        let mut program = Command::new(env::current_exe()?);
        let member = program.arg(id.to_string()).current_dir(dir);
        Ok(Self(member.spawn()?))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

pub(super) fn play() -> Result<(), Failure> {
    let dir = tempfile::tempdir()?;
    let mut shell = Command::new("sh");
    let certificates = shell.args(["-ec", CERTIFICATES]).current_dir(&dir);
    let output = certificates.output()?;
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into());
    }
    let ids = MEMBERS.map(|(id, ..)| id);
    let members = ids.map(|id| Process::start(dir.path(), id));
    let mut members = members.into_iter().collect::<Result<Vec<_>, _>>()?;

    put("/before")?;
    wait_for_jobs(1)?;
    println!("all members have the job; the leader is killed");
    drop(members.remove(0));
    put("/after")?;
    members.push(Process::start(dir.path(), ids[0])?);
    wait_for_jobs(2)?;
    println!("all members have both jobs, the killed one, too");
    remove_a_member()
}

/// Shows with members in this process that the loop which adds them does not undo a removal.
fn remove_a_member() -> Result<(), Failure> {
    let (network, mut members) = (InProcess::new(), Vec::new());
    for (id, address, _) in MEMBERS {
        let begin = if id == 1 { Raft::bootstrap } else { Raft::join };
        let (transport, storage) = (network.member(address), Storage::in_memory()?);
        let member = Arc::new(begin(
            MemberId::new(id),
            transport,
            storage,
            RaftOptions::default(),
        ));
        members.push((Cluster::new(Arc::clone(&member))?, member));
    }
    let (store, leader) = &members[0];
    add_members(leader, store);
    leader.remove(MemberId::new(3)).wait()?;
    add_members(leader, store);
    assert_eq!(leader.members().len(), 2);
    println!("a member that was removed stays removed");
    Ok(())
}

/// Creates a job. Asks one member after the other until one accepts it.
fn put(path: &str) -> Result<(), Failure> {
    let begin = Instant::now();
    while begin.elapsed() < PATIENCE {
        for (_, _, clients) in MEMBERS {
            let response = request(clients, &format!("PUT {path}"));
            if response.is_ok_and(|response| response.contains("200 OK")) {
                return Ok(());
            }
        }
        sleep(Duration::from_millis(50));
    }
    Err("no member has accepted the job".into())
}

/// Waits until each member has this number of jobs, and knows that all three vote.
fn wait_for_jobs(count: usize) -> Result<(), Failure> {
    let begin = Instant::now();
    for (id, _, clients) in MEMBERS {
        let has_all = |response: String| response.ends_with(&format!("\n{count} jobs, 3 voters\n"));
        while !request(clients, "GET /").is_ok_and(has_all) {
            if begin.elapsed() > PATIENCE {
                return Err(format!("member {id} does not have {count} jobs").into());
            }
            sleep(Duration::from_millis(50));
        }
    }
    Ok(())
}

fn request(clients: &str, request: &str) -> Result<String, Failure> {
    let mut member = TcpStream::connect(clients)?;
    write!(member, "{request} HTTP/1.0\r\n\r\n")?;
    let mut response = String::new();
    member.read_to_string(&mut response)?;
    Ok(response)
}
