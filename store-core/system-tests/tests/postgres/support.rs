//! Servers, schemas and waiting.

use std::assert_matches;
use std::fmt::Debug;
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, Stdio};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use proposer::testing::report_progress;
use proposer::{DatabaseProblem, StartError, Version};
use proposer_postgres::{Database, PostgresOptions, Resume, probe};
use proposer_testing::{PostgresServer, Proxy};

use crate::ledger::{Ledger, texts};

pub(crate) use crate::site::{PASSWORD, PATIENCE, SETTINGS, Site, calm, hasty, site};

pub(crate) const STANDBYS: &str = "synchronous_standby_names";

/// For tests that wait for a lease, but in which no instance may be taken for dead.
pub(crate) fn steady() -> PostgresOptions {
    let mut options = calm();
    options.lease = Duration::from_secs(10);
    options
}

impl Site {
    pub(crate) fn own_server() -> Option<Self> {
        PostgresServer::start(SETTINGS).map(Arc::new).map(Self::on)
    }

    pub(crate) fn url_of(&self, [first, second]: [u16; 2]) -> String {
        self.url_at(first)
            .replace("/postgres", &format!(",127.0.0.1:{second}/postgres"))
    }

    /// Returns a proxy, and the database behind it.
    pub(crate) fn proxied(&self) -> (Proxy, Database) {
        let proxy = Proxy::new(self.server.port(), Duration::ZERO);
        let database = self.database_at(&self.url_at(proxy.port()));
        (proxy, database)
    }

    #[track_caller]
    pub(crate) fn create(&self) -> Ledger {
        Ledger::new(self.database().create()).unwrap()
    }

    #[track_caller]
    pub(crate) fn open(&self) -> Ledger {
        Ledger::new(self.database().open()).unwrap()
    }

    #[track_caller]
    pub(crate) fn number(&self, query: &str) -> u64 {
        self.sql(query).parse().unwrap()
    }

    /// Counts the connections of the role that meet a condition.
    pub(crate) fn connections(&self, condition: &str) -> u64 {
        self.number(&format!(
            "select count(*) from pg_stat_activity where usename = '{}' and {condition}",
            self.name
        ))
    }

    /// Changes a setting of the server, also for the open connections.
    pub(crate) fn set(&self, setting: &str, value: &str) {
        self.server
            .sql(&format!("alter system set {setting} = '{value}'"));
        self.server.sql("select pg_reload_conf()");
    }

    /// Lets a port stand for the name under which the last leader has reached a server.
    pub(crate) fn add_host(&self, server: &PostgresServer, port: u16) {
        let schema = &self.name;
        server.sql(&format!(
            "update {schema}.statehouse_home set hosts = hosts || '127.0.0.1:{port}'::text"
        ));
    }

    /// Returns a promoted standby, which lacks all later writes.
    pub(crate) fn promoted_standby(&self) -> PostgresServer {
        let standby = self.server.standby("outdated");
        standby.promote();
        standby
    }

    /// Like [`promoted_standby`](Self::promoted_standby), but it looks like a recovery from a backup, so no repair writes there.
    pub(crate) fn recovered_copy(&self) -> PostgresServer {
        let copy = self.promoted_standby();
        copy.crash();
        copy.resume();
        copy
    }

    /// Returns another server with a dump of the site. `part` is an option of `pg_dump`.
    pub(crate) fn restored_dump(&self, part: &str) -> PostgresServer {
        let other = PostgresServer::start(SETTINGS).unwrap();
        other.sql(&format!(
            "create role {} login password '{PASSWORD}'",
            self.name
        ));
        other.write(
            "dump.sql",
            &self.server.run("pg_dump", &[part, "--schema", &self.name]),
        );
        other.run("psql", &["-Xq", "--set=ON_ERROR_STOP=1", "--file=dump.sql"]);
        other
    }

    /// Starts a standby for which each commit waits.
    pub(crate) fn synchronous_standby(&self) -> PostgresServer {
        let standby = self.server.standby("next");
        self.set(STANDBYS, "next");
        let state = "select sync_state from pg_stat_replication where application_name = 'next'";
        until("the standby", || (self.sql(state) == "sync").then_some(()));
        standby
    }

    /// Runs statements in a transaction of another client, which stays open.
    pub(crate) fn begin(&self, statements: &str) -> Transaction {
        let mut psql = self.server.command("psql");
        psql.args(["-XqAt", "--set=ON_ERROR_STOP=1"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        let mut psql = psql.spawn().unwrap();
        let (input, name) = (psql.stdin.as_mut().unwrap(), &self.name);
        writeln!(
            input,
            "set search_path = {name}; begin; {statements}; select 'begun';"
        )
        .unwrap();
        let mut lines = BufReader::new(psql.stdout.as_mut().unwrap()).lines();
        assert!(lines.any(|line| line.unwrap() == "begun"));
        Transaction(psql)
    }
}

/// Dropping it commits.
pub(crate) struct Transaction(Child);

impl Transaction {
    pub(crate) fn roll_back(mut self) {
        writeln!(self.0.stdin.as_mut().unwrap(), "rollback; begin;").unwrap();
    }
}

impl Drop for Transaction {
    fn drop(&mut self) {
        _ = writeln!(self.0.stdin.as_mut().unwrap(), "commit;");
        _ = self.0.wait();
    }
}

#[track_caller]
pub(crate) fn until<T>(what: &str, attempt: impl FnMut() -> Option<T>) -> T {
    until_within(PATIENCE, what, attempt)
}

#[track_caller]
pub(crate) fn until_within<T>(
    limit: Duration,
    what: &str,
    mut attempt: impl FnMut() -> Option<T>,
) -> T {
    let began = Instant::now();
    loop {
        if let Some(result) = attempt() {
            report_progress();
            return result;
        }
        assert!(began.elapsed() < limit, "timeout while waiting for {what}");
        thread::sleep(Duration::from_millis(5));
    }
}

#[track_caller]
pub(crate) fn await_lead<S: statehouse::store::Schema>(
    store: &statehouse::Store<S>,
) -> proposer::Term {
    until("the leadership", || store.leading_term())
}

pub(crate) fn problems(store: &Ledger) -> Vec<String> {
    store.cluster().unwrap().as_instances().unwrap().problems()
}

#[track_caller]
pub(crate) fn await_problem(store: &Ledger, cause: &str) {
    until(cause, || {
        problems(store)
            .iter()
            .any(|it| it.contains(cause))
            .then_some(())
    });
}

/// Waits until an instance shows the halt, and refuses a linearizable read for it.
#[track_caller]
pub(crate) fn await_halt(store: &Ledger, cause: &str) {
    await_problem(store, cause);
    let error = store.view_latest().wait().unwrap_err().to_string();
    assert!(
        error.contains("the log is halted") && error.contains("`resume`"),
        "{error}"
    );
    assert!(store.log_stats().unwrap().is_halted && store.leading_term().is_none());
}

/// Waits until an instance hears of a rescued state with this version.
#[track_caller]
pub(crate) fn await_rescue(store: &Ledger, version: Version) {
    let versions = || store.log_stats().unwrap().rescued_versions;
    until("the rescue", || versions().contains(&version).then_some(()));
}

/// Ends a halt, as the subcommand does.
#[track_caller]
pub(crate) fn resume(database: &Database, choice: Resume) {
    Ledger::new(database.resume(choice)).unwrap().close();
}

/// Returns the texts of a rescued state.
#[track_caller]
pub(crate) fn rescued_texts(database: &Database, version: Version) -> Vec<String> {
    texts(
        &Ledger::new(probe::preview(database, Some(version)))
            .unwrap()
            .view(),
    )
}

/// Returns the texts after a linearizable read.
#[track_caller]
pub(crate) fn latest(store: &Ledger) -> Vec<String> {
    let mut last_error = String::new();
    let view = until("a read", || {
        let read = store.view_latest().wait();
        if let Err(error) = &read
            && last_error != error.to_string()
        {
            last_error = error.to_string();
            eprintln!("a read has failed: {error}; {:?}", store.health());
        }
        read.ok()
    });
    texts(&view)
}

#[track_caller]
pub(crate) fn assert_refused(
    result: Result<impl Debug, StartError>,
    expected: DatabaseProblem,
    text: &str,
) {
    let error = result.unwrap_err();
    let shown = format!("{error} {error:?}");
    assert!(shown.contains(text) && !shown.contains(PASSWORD), "{error}");
    assert_matches!(error, StartError::Database { problem, .. } if problem == expected);
}

/// Resumes the log without its original, which the epoch must then show.
#[track_caller]
pub(crate) fn give_up(database: &Database, choice: Resume) {
    assert_refused(
        Ledger::new(database.resume(choice)),
        DatabaseProblem::Settings,
        "`--give-up`",
    );
    let store = Ledger::new(database.resume_giving_up(choice)).unwrap();
    until("the mark", || {
        store.log_stats().unwrap().last_unwitnessed_epoch
    });
    store.close();
}
