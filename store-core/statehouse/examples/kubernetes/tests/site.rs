//! Runs the program's `serve` and its subcommands in this process, with the flags that an operator would give them.

use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicU16, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};
use std::{fs, process};

use clap::Parser as _;
use proposer_testing::{PostgresServer, is_linux_or_skip};
use statehouse::cli::{ServiceCommand, StoreCommand};
use statehouse::raft::Authority;
use statehouse::service::{Failure, Shutdown};
use tempfile::TempDir;

use crate::Settings;
use crate::service::Tables;

const PATIENCE: Duration = Duration::from_mins(1);

/// A directory with certificates.
pub(super) struct Site(TempDir);

/// The flags of one process, and the address of its API.
#[derive(Clone)]
pub(super) struct Program(Vec<String>, SocketAddr);

/// Dropping it stops the program, as SIGTERM would.
pub(super) struct Running(Shutdown, Option<JoinHandle<Result<(), Failure>>>);

/// Returns an address that stays free during a restart: its host belongs to this process, and the system assigns no such port.
fn address() -> SocketAddr {
    static PORT: AtomicU16 = AtomicU16::new(20_000);
    let host = Ipv4Addr::from_bits(0x7f80_0000 | process::id());
    until("a free port", || {
        TcpListener::bind((host, PORT.fetch_add(1, Ordering::Relaxed)))
            .ok()?
            .local_addr()
            .ok()
    })
}

impl Site {
    pub(super) fn new() -> Option<Self> {
        let site = is_linux_or_skip().then(|| Self(tempfile::tempdir().unwrap()))?;
        Authority::open(site.path("key"))
            .unwrap()
            .certify(&site.0)
            .unwrap();
        for (written, mounted) in [
            ("member.pem", "tls.crt"),
            ("member.key", "tls.key"),
            ("authority.pem", "ca.crt"),
        ] {
            fs::rename(site.path(written), site.path(mounted)).unwrap();
        }
        Some(site)
    }

    pub(super) fn path(&self, name: &str) -> String {
        self.0.path().join(name).display().to_string()
    }

    pub(super) fn journal(&self, name: &str) -> Vec<Program> {
        vec![Program(
            vec![format!("--data-dir={}", self.path(name))],
            address(),
        )]
    }

    /// Returns two instances.
    pub(super) fn instances(&self, server: &PostgresServer, name: &str) -> Vec<Program> {
        server.sql(&format!(
            "create role {name} login password 'se same'; create schema authorization {name}"
        ));
        fs::write(self.path("password"), "\u{feff}se same\r\n").unwrap();
        let instance = |number| {
            let flags = vec![
                format!(
                    "--database-url=postgres://{name}@127.0.0.1:{}/postgres",
                    server.port()
                ),
                format!("--database-schema={name}"),
                format!("--admin-socket={}-{number}", self.path(name)),
                format!("--database-password-file={}", self.path("password")),
            ];
            Program(flags, address())
        };
        vec![instance(0), instance(1)]
    }

    pub(super) fn members(&self, name: &str) -> Vec<Program> {
        let at = [(); 3].map(|()| address());
        let member = |id: usize| {
            let flags = vec![
                format!("--members=0={},1={},2={}", at[0], at[1], at[2]),
                format!("--address={}", at[id]),
                format!("--listen-members={}", at[id]),
                format!("--data-dir={}/{id}", self.path(name)),
                format!("--tls-dir={}", self.path("")),
            ];
            Program(flags, address())
        };
        (0..3).map(member).collect()
    }
}

impl Program {
    /// Returns the member with this ID as the only one in its list.
    pub(super) fn alone(&self, id: usize) -> Self {
        let mut lone = self.clone();
        lone.0[0] = self.0[1].replace("--address", &format!("--members={id}"));
        lone
    }

    fn settings(&self, more: &[&str]) -> Settings {
        let http = format!("--listen-http={}", self.1);
        let first = [
            "jobs",
            &http,
            "--listen-monitoring=127.0.0.1:0",
            "--listen-page=127.0.0.1:0",
        ];
        Settings::parse_from(
            first
                .into_iter()
                .chain(self.0.iter().map(String::as_str))
                .chain(more.iter().copied()),
        )
    }

    /// Returns the output or the error of a subcommand.
    pub(super) fn run(&self, words: &[&str]) -> Result<String, String> {
        let (settings, mut out) = (self.settings(words), Vec::new());
        let result = match settings.command.unwrap() {
            StoreCommand::Init(it) => it.run::<Tables>(&settings.store, &mut out),
            StoreCommand::Service(ServiceCommand::Admin(it)) => {
                it.run(settings.store.socket().unwrap(), &mut out)
            }
            StoreCommand::Service(ServiceCommand::Data(it)) => it.run::<Tables>(&mut out),
            other => panic!("{other:?}"),
        };
        result
            .map(|()| String::from_utf8(out).unwrap())
            .map_err(|error| error.to_string())
    }

    /// Waits until the program serves, or has failed.
    pub(super) fn start(&self) -> Result<Running, String> {
        let (settings, stop) = (self.settings(&[]), Shutdown::new(PATIENCE));
        let served = crate::run(settings, stop.clone());
        let thread = thread::spawn(|| tokio::runtime::Runtime::new()?.block_on(served));
        until("the start", || {
            (thread.is_finished() || self.call("GET /healthz", "").is_some()).then_some(())
        });
        if thread.is_finished() {
            return Err(thread.join().unwrap().unwrap_err().to_string());
        }
        Ok(Running(stop, Some(thread)))
    }

    /// Returns the answer to a request if it has succeeded.
    pub(super) fn call(&self, request: &str, body: &str) -> Option<String> {
        call(self.1, request, body)
            .ok()
            .filter(|answer| answer.starts_with("HTTP/1.0 200"))
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.0.begin();
        let ended = self.1.take().unwrap().join().unwrap();
        assert!(thread::panicking() || ended.is_ok(), "{ended:?}");
    }
}

pub(super) fn call(address: SocketAddr, request: &str, body: &str) -> io::Result<String> {
    let (mut stream, mut answer, len) = (TcpStream::connect(address)?, String::new(), body.len());
    stream.write_all(format!("{request} HTTP/1.0\r\ncontent-type: application/json\r\ncontent-length: {len}\r\n\r\n{body}").as_bytes())?;
    stream.read_to_string(&mut answer).map(|_| answer)
}

#[track_caller]
pub(super) fn until<T>(what: &str, mut attempt: impl FnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(result) = attempt() {
            return result;
        }
        assert!(
            began.elapsed() < PATIENCE,
            "timeout while waiting for {what}"
        );
        thread::sleep(Duration::from_millis(10));
    }
}
