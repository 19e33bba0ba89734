//! A PostgreSQL server and a pooler of a test's own, from the programs on the machine. They listen only on the loopback interface.

use std::fs::{self, File};
use std::io::Write as _;
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt, chown};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU16, Ordering::Relaxed};
use std::time::Duration;
use std::{env, thread};

use crate::skip::{Need, skip};

/// The user and group under which root runs the server, which refuses to run as root.
const NOBODY: u32 = 65_534;
/// The superuser logs in through a socket in the private directory. Over TCP, each role needs its password.
const ACCESS: &str =
    "local all all trust\nlocal replication all trust\nhost all all 127.0.0.1/32 scram-sha-256\n";

/// Stops the server and removes its directory once its input ends. That also happens if the test's process is killed.
const JANITOR: &str = r#"read -r _; "$0" stop --mode=immediate; rm -rf "$PGDATA""#;

/// A server in a temporary directory. Dropping it removes both.
#[derive(Debug)]
pub struct PostgresServer {
    programs: PathBuf,
    dir: PathBuf,
    port: u16,
    janitor: Option<Child>,
}

fn find(program: &str, elsewhere: impl IntoIterator<Item = PathBuf>) -> Option<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    let mut dirs = env::split_paths(&path).chain(elsewhere);
    dirs.find_map(|dir| dir.join(program).canonicalize().ok())
}

/// Returns a free port below those that the system gives to clients, so that none takes it while a server restarts.
fn free_port() -> u16 {
    static COUNT: AtomicU16 = AtomicU16::new(0);
    let own = u16::try_from(std::process::id() % 150).expect("it is small") * 100;
    let next = || 15_000 + (own + COUNT.fetch_add(1, Relaxed) % 100);
    let mut ports = std::iter::repeat_with(next).take(100);
    ports
        .find(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok())
        .expect("a free port")
}

fn output_of(mut command: Command) -> Result<String, String> {
    let output = command
        .output()
        .map_err(|error| format!("{command:?}: {error}"))?;
    let [out, errors] =
        [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it).trim().to_owned());
    if output.status.success() {
        Ok(out)
    } else {
        Err(format!("{command:?}: {out}{errors}"))
    }
}

#[expect(clippy::missing_panics_doc, reason = "a panic fails the test")]
impl PostgresServer {
    /// Starts a new server, with these further lines in its configuration. Without the programs, it reports a [`skip`].
    ///
    /// It takes the programs from the `PATH`, or else Debian's newest.
    #[must_use]
    #[track_caller]
    pub fn start(settings: &str) -> Option<Self> {
        let debian = (14..30)
            .rev()
            .map(|major| format!("/usr/lib/postgresql/{major}/bin").into());
        let Some(initdb) = find("initdb", debian) else {
            skip(Need::POSTGRES);
            return None;
        };
        let server = Self::without_data(initdb.parent().unwrap().to_owned());
        server.run(
            "initdb",
            &[
                "--username=postgres",
                "--no-locale",
                "--encoding=UTF8",
                "--no-sync",
                "--auth=trust",
            ],
        );
        server.write("pg_hba.conf", ACCESS);
        server.configure(&format!(
            "listen_addresses = '127.0.0.1'\nunix_socket_directories = '.'\n{settings}"
        ));
        server.resume();
        Some(server)
    }

    fn without_data(programs: PathBuf) -> Self {
        let dir = tempfile::Builder::new()
            .permissions(PermissionsExt::from_mode(0o700))
            .tempdir()
            .unwrap()
            .keep();
        if dir.metadata().unwrap().uid() == 0 {
            chown(&dir, Some(NOBODY), Some(NOBODY)).unwrap();
        }
        let mut server = Self {
            programs,
            dir,
            port: free_port(),
            janitor: None,
        };
        let mut janitor = server.as_owner("sh".as_ref());
        janitor
            .args(["-c", JANITOR])
            .arg(server.programs.join("pg_ctl"))
            .process_group(0);
        let janitor = janitor
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
        server.janitor = Some(janitor.unwrap());
        server
    }

    /// Returns its port on 127.0.0.1.
    #[must_use]
    pub const fn port(&self) -> u16 {
        self.port
    }

    /// Returns its directory, which also has its socket.
    #[must_use]
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    fn as_owner(&self, program: &Path) -> Command {
        let (owner, mut command) = (self.dir.metadata().unwrap(), Command::new(program));
        // The variables of libpq could lead a program to another server.
        command
            .env_clear()
            .envs(env::var_os("PATH").map(|path| ("PATH", path)));
        command
            .env("PGDATA", &self.dir)
            .env("PGHOST", &self.dir)
            .env("PGPORT", self.port.to_string())
            .env("PGUSER", "postgres");
        command
            .current_dir(&self.dir)
            .uid(owner.uid())
            .gid(owner.gid());
        command
    }

    /// Returns a command for one of PostgreSQL's programs, which reaches this server as its superuser.
    #[must_use]
    pub fn command(&self, program: &str) -> Command {
        self.as_owner(&self.programs.join(program))
    }

    /// Runs such a command, and returns its output.
    #[track_caller]
    #[expect(
        clippy::must_use_candidate,
        reason = "most programs are run for their effect"
    )]
    pub fn run(&self, program: &str, arguments: &[&str]) -> String {
        let mut command = self.command(program);
        command.args(arguments);
        let log = || fs::read_to_string(self.dir.join("server.log")).unwrap_or_default();
        output_of(command)
            .unwrap_or_else(|error| panic!("{error}\n{}", log().lines().last().unwrap_or_default()))
    }

    /// Runs statements as the superuser. Returns a line for each row, with `|` between the columns.
    #[track_caller]
    #[expect(
        clippy::must_use_candidate,
        reason = "most statements are run for their effect"
    )]
    pub fn sql(&self, statements: &str) -> String {
        self.run(
            "psql",
            &["-XqAt", "--set=ON_ERROR_STOP=1", "--command", statements],
        )
    }

    /// Writes a file that only the server can read.
    pub fn write(&self, name: &str, content: &str) {
        let (path, owner) = (self.dir.join(name), self.dir.metadata().unwrap());
        fs::write(&path, content).unwrap();
        fs::set_permissions(&path, PermissionsExt::from_mode(0o600)).unwrap();
        chown(&path, Some(owner.uid()), Some(owner.gid())).unwrap();
    }

    /// Adds lines to the configuration. They count after a restart or a reload.
    pub fn configure(&self, settings: &str) {
        let file = File::options()
            .append(true)
            .open(self.dir.join("postgresql.conf"));
        writeln!(file.unwrap(), "{settings}").unwrap();
    }

    /// Starts the server again, and waits until it takes connections.
    pub fn resume(&self) {
        self.run("pg_ctl", &["start", "--log=server.log"]);
    }

    /// Ends the server without a checkpoint, so that its next start is a recovery.
    pub fn crash(&self) {
        self.run("pg_ctl", &["stop", "--mode=immediate"]);
    }

    /// Starts a standby that streams from this server. `name` is for `synchronous_standby_names`.
    #[must_use]
    pub fn standby(&self, name: &str) -> Self {
        let standby = Self::without_data(self.programs.clone());
        let (target, login) = (
            format!("--pgdata={}", standby.dir.display()),
            format!("--dbname=application_name={name}"),
        );
        self.run(
            "pg_basebackup",
            &[
                &target,
                &login,
                "--write-recovery-conf",
                "--checkpoint=fast",
                "--no-sync",
            ],
        );
        standby.configure("synchronous_standby_names = ''");
        standby.resume();
        standby
    }

    /// Promotes a standby, once it has streamed.
    pub fn promote(&self) {
        let has_streamed = |_| self.sql("select pg_last_wal_receive_lsn() is not null") == "t";
        assert!((0..6_000).any(has_streamed), "the standby does not stream");
        self.run("pg_ctl", &["promote"]);
    }

    /// Starts pgbouncer in transaction mode, for a role that has a password, with a pool of this size. Without the program, it reports a [`skip`].
    #[must_use]
    #[track_caller]
    pub fn pooler(&self, role: &str, size: usize) -> Option<Pooler> {
        let Some(program) = find("pgbouncer", ["/usr/sbin".into()]) else {
            skip(Need::PGBOUNCER);
            return None;
        };
        let (port, server) = (free_port(), self.port);
        let [users, settings] = ["users", "ini"].map(|kind| format!("pooler-{port}.{kind}"));
        // It would hash a plain password at each login. On a busy machine, its one thread then falls behind the retries for good.
        let secret = self.sql(&format!(
            "select rolpassword from pg_authid where rolname = '{role}'"
        ));
        self.write(&users, &format!("\"{role}\" \"{secret}\"\n"));
        let text = format!(
            "[databases]\n* = host=127.0.0.1 port={server}\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\n\
             auth_type = scram-sha-256\nauth_file = {users}\npool_mode = transaction\ndefault_pool_size = {size}\nserver_round_robin = 1\n\
             admin_users = {role}\nserver_login_retry = 1\n"
        );
        self.write(&settings, &text);
        let mut command = self.as_owner("sh".as_ref());
        command
            .args([
                "-c",
                r#""$0" --quiet "$1" & read -r _; kill -KILL $!; wait"#,
            ])
            .arg(program)
            .arg(settings);
        let process = command
            .stdin(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let is_up = |_| {
            TcpStream::connect(("127.0.0.1", port))
                .inspect_err(|_| thread::sleep(Duration::from_millis(10)))
                .is_ok()
        };
        assert!((0..6_000).any(is_up), "pgbouncer does not start");
        Some(Pooler { port, process })
    }
}

impl Drop for PostgresServer {
    fn drop(&mut self) {
        // Waiting closes its input first.
        _ = self.janitor.as_mut().map(Child::wait);
    }
}

/// A running pgbouncer. Dropping it ends it.
#[derive(Debug)]
pub struct Pooler {
    /// Its port on 127.0.0.1.
    pub port: u16,
    process: Child,
}

impl Drop for Pooler {
    fn drop(&mut self) {
        _ = self.process.wait();
    }
}
