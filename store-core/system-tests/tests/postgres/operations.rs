//! An administrator's ordinary work, and faults that stop only a part of an instance. The service is idle when they begin.

use std::sync::{Arc, Mutex, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use proposer_postgres::Database;
use proposer_testing::Flow;
use serde::{Deserialize, Serialize};
use statehouse::prelude::*;
use statehouse::service::CommandOptions;
use tokio::runtime::Runtime;

use crate::ledger::{Append, Ledger, Tables, Written, add_line, texts, try_write, write};
use crate::service::get;
use crate::support::{
    PATIENCE, STANDBYS, await_lead, await_problem, calm, hasty, latest, problems, site, until,
};

/// After this time, a leader doubts its connection.
const QUIET_TIME: Duration = Duration::from_millis(200);

/// A leader and a follower that take commands.
struct Pair {
    commands: [Commands<Append>; 2],
    runtime: Runtime,
    stores: [Ledger; 2],
}

impl Pair {
    fn new(database: &Database) -> Self {
        let stores = [database.create(), database.open()].map(|log| Ledger::new(log).unwrap());
        let runtime = Runtime::new().unwrap();
        let mut options = CommandOptions::default();
        options.command_bytes_max = 2 << 20;
        let start = |store| Commands::with_options(store, options.clone());
        let commands = runtime.block_on(async { stores.each_ref().map(start) });
        let pair = Self {
            commands,
            runtime,
            stores,
        };
        pair.await_commands("first");
        pair
    }

    fn send(&self, through: usize, id: &str) -> bool {
        let id = format!("{id}-{through}");
        let sent = self
            .runtime
            .block_on(self.commands[through].send(&id.parse().unwrap(), &Append(id.clone())));
        sent.is_ok()
    }

    /// Repeats a command that takes two rows through each instance, while a fault lasts. Each must apply once.
    fn send_large_during(&self, fault: impl FnOnce()) {
        let ids = ["large-0", "large-1"];
        thread::scope(|scope| {
            for (commands, id) in self.commands.iter().zip(ids) {
                let command = Append(format!("{id}{}", " ".repeat(1_200_000)));
                let id = id.parse().unwrap();
                scope.spawn(move || {
                    until("a large command", || {
                        self.runtime.block_on(commands.send(&id, &command)).ok()
                    })
                });
            }
            fault();
        });
        for store in &self.stores {
            let lines = latest(store);
            let count = |id| lines.iter().filter(|it| it.trim_end() == id).count();
            assert_eq!(ids.map(count), [1, 1]);
        }
    }

    /// Waits until each instance takes a command, has both, and shows no problem.
    #[track_caller]
    fn await_commands(&self, id: &str) {
        for through in 0..2 {
            until("a command", || self.send(through, id).then_some(()));
        }
        for store in &self.stores {
            assert!(latest(store).ends_with(&[format!("{id}-0"), format!("{id}-1")]));
            until("the end of all problems", || {
                problems(store).is_empty().then_some(())
            });
        }
    }
}

#[test]
fn all_instances_leave_a_primary_that_has_become_read_only() {
    let site = site!(own_server);
    let standby = site.synchronous_standby();
    let url = site.url_of([site.server.port(), standby.port()]);
    let pair = Pair::new(&site.database_at(&url).options(hasty()));
    site.set("default_transaction_read_only", "on");
    for store in &pair.stores {
        await_problem(store, "does not allow writes");
        assert!(store.view_latest().wait().is_err());
    }
    standby.run("pg_ctl", &["promote"]);
    pair.await_commands("second");
    until("the end of all connections", || {
        (site.connections("true") == 0).then_some(())
    });
}

/// The heartbeat, which would notice it later, waits for a lock.
#[test]
fn a_read_notices_by_itself_that_its_server_is_read_only() {
    let site = site!(own_server);
    let _leader = site.create();
    let mut options = calm();
    options.timeout = 10 * PATIENCE;
    let follower = Ledger::new(site.database().options(options).open()).unwrap();
    let _lock = site.begin("lock statehouse_instance");
    until("both heartbeats", || {
        (site.connections("wait_event_type = 'Lock'") == 2).then_some(())
    });
    site.set("default_transaction_read_only", "on");
    await_problem(&follower, "does not allow writes");
    site.set("default_transaction_read_only", "off");
}

/// The pooler keeps the connections of its clients, and then leads them to a standby.
#[test]
fn all_instances_follow_a_switchover_behind_a_paused_pooler() {
    let site = site!(own_server);
    let Some(pooler) = site.server.pooler(&site.name, 3) else {
        return;
    };
    let standby = site.synchronous_standby();
    let url = site.url_of([pooler.port, standby.port()]) + "?pgbouncer=true";
    let pair = Pair::new(&site.database_at(&url).options(hasty()));
    let console = site.url_at(pooler.port).replace("/postgres", "/pgbouncer");
    site.server
        .run("psql", &["-Xq", &console, "--command=PAUSE"]);
    pair.send_large_during(|| {
        site.server.crash();
        site.server.write("standby.signal", "");
        site.server.resume();
        standby.run("pg_ctl", &["promote"]);
        site.server
            .run("psql", &["-Xq", &console, "--command=RESUME"]);
    });
    pair.await_commands("second");
}

#[test]
fn all_instances_leave_an_old_primary_that_answers_but_cannot_commit() {
    let site = site!(own_server);
    let standby = site.synchronous_standby();
    let url = site.url_of([site.server.port(), standby.port()]);
    let pair = Pair::new(&site.database_at(&url).options(hasty()));
    standby.run("pg_ctl", &["promote"]);
    pair.send_large_during(|| ());
    pair.await_commands("second");
}

/// Regression: the start waited for a pause in the notifications. Each of its reads here takes longer than that pause.
#[test]
fn an_instance_starts_beside_a_busy_leader() {
    let site = site!();
    let (leader, _listener) = (site.create(), site.open());
    site.sql(
        "do $$ begin execute replace(
            pg_get_functiondef('statehouse_read'::regproc), 'return query', 'perform pg_sleep(0.5); return query'); end $$",
    );
    let start = thread::spawn(move || site.open());
    let began = Instant::now();
    while !start.is_finished() {
        write(&leader, "a");
        assert!(began.elapsed() < PATIENCE, "the start does not end");
    }
    assert_eq!(latest(&start.join().unwrap()), latest(&leader));
}

#[test]
fn only_a_write_ends_a_problem_with_writes() {
    let site = site!(own_server);
    let pair = Pair::new(&site.database().options(hasty()));
    let assert_metric = |store, count| {
        let metrics = get(store, "/metrics").1;
        assert!(
            metrics.contains(&format!("store_instance_problems {count}\n")),
            "{metrics}"
        );
    };
    assert_metric(&pair.stores[0], 0);
    // It fails as with a full disk.
    site.sql("alter table statehouse_log add constraint full_disk check (false) not valid");
    assert!(!pair.send(1, "refused"));
    for store in &pair.stores {
        await_problem(store, "full_disk");
        for _ in 0..20 {
            latest(store);
            assert_metric(store, 1);
        }
        assert_eq!(get(store, "/readyz").0, 200);
    }
    site.sql("alter table statehouse_log drop constraint full_disk");
    // No client has to write for that.
    for store in &pair.stores {
        until("the end of the problem", || {
            problems(store).is_empty().then_some(())
        });
    }
    site.set(STANDBYS, "gone");
    let mut ids = (0..).map(|number| format!("stalled{number}"));
    until("a stall", || (!pair.send(1, &ids.next()?)).then_some(()));
    for store in &pair.stores {
        await_problem(store, "synchronous standby");
    }
}

#[test]
fn the_first_write_after_a_gateway_has_forgotten_the_connections_succeeds() {
    let site = site!();
    let (proxy, database) = site.proxied();
    let mut options = calm();
    options.timeout = Duration::from_secs(15);
    let store = Ledger::new(database.options(options).create()).unwrap();
    write(&store, "a");
    let has_logged_in = || site.connections("query like '%statehouse_mail%'") > 0;
    until("the last login", || has_logged_in().then_some(()));
    proxy.forget();
    thread::sleep(QUIET_TIME);
    write(&store, "b");
    assert_eq!(latest(&store), ["a", "b"]);
}

/// Only a silent connection is given up early. A repetition would need as long again.
#[test]
fn a_slow_commit_gets_the_whole_timeout() {
    let site = site!();
    let mut options = calm();
    options.timeout = Duration::from_secs(15);
    let store = Ledger::new(site.database().options(options).create()).unwrap();
    write(&store, "a");
    site.sql(
        "create function slow() returns trigger language plpgsql as 'begin perform pg_sleep(10); return new; end';
        create trigger slow before insert on statehouse_log for each row execute function slow()",
    );
    thread::sleep(QUIET_TIME);
    write(&store, "b");
}

#[test]
fn a_leader_whose_callback_is_blocked_says_so_and_is_replaced() {
    let site = site!();
    let pair = Pair::new(&site.database().options(hasty()));
    let leader = until("a leader", || {
        pair.stores
            .iter()
            .position(|it| it.leading_term().is_some())
    });
    let (release, released) = mpsc::channel::<()>();
    let released = Mutex::new(released);
    let _watch = pair.stores[leader]
        .watch(Watch::everything().filter(move |_| released.lock().unwrap().recv().is_ok()));
    thread::scope(|scope| {
        let _release = release;
        scope.spawn(|| pair.send(1 - leader, "blocked"));
        await_problem(&pair.stores[leader], "a callback blocks");
        await_lead(&pair.stores[1 - leader]);
    });
    until("the command", || {
        pair.send(1 - leader, "blocked").then_some(())
    });
    pair.await_commands("second");
}

/// Regression: the leader read on from the middle of the entry, and reported damage.
#[test]
fn a_large_write_whose_last_row_commits_late_is_no_damage() {
    let site = site!(own_server);
    site.sql(&format!(
        "alter role {} set synchronous_commit = local",
        site.name
    ));
    let store = Ledger::new(site.database().options(hasty()).create()).unwrap();
    site.sql(
        "create function wait() returns trigger language plpgsql as 'begin set local synchronous_commit = on; return new; end';
        create trigger wait before insert on statehouse_log for each row when (new.part = 1) execute function wait()",
    );
    site.set(STANDBYS, "gone");
    let large = "x".repeat(1_200_000);
    until("a stall", || {
        (try_write(&store, &large) == Written::Unknown).then_some(())
    });
    site.set(STANDBYS, "");
    until("a write", || {
        assert_eq!(store.failure(), None);
        matches!(try_write(&store, "last"), Written::At(_)).then_some(())
    });
    assert!(latest(&site.open()).ends_with(&[large, "last".to_owned()]));
}

/// Regression: each watch began its timeout only after the one before it had ended.
#[test]
fn watches_that_resume_during_an_outage_share_one_timeout() {
    let site = site!();
    let log = Arc::new(site.database().create());
    let leader = Ledger::new(Arc::clone(&log)).unwrap();
    write(&leader, "a");
    let position = leader.view().position();
    write(&leader, "b");
    log.compact_now().unwrap();
    let (proxy, database) = site.proxied();
    let follower = Ledger::new(database.options(hasty()).open()).unwrap();
    proxy.set(Flow::Silent);
    let began = Instant::now();
    thread::scope(|scope| {
        for _ in 0..16 {
            scope.spawn(|| {
                follower
                    .follow(Watch::everything())
                    .after(position)
                    .recv()
                    .unwrap()
            });
        }
    });
    assert!(
        began.elapsed() < PATIENCE,
        "they have waited one after the other"
    );
    assert_eq!(texts(&follower.view()), ["a", "b"]);
}

/// Appends a line, and has a reply near the limit.
#[derive(Serialize, Deserialize)]
struct Fetch;

impl TypedCommand for Fetch {
    type Schema = Tables;
    type Reply = String;
    type Error = String;

    fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<String, ExecuteError<String>> {
        add_line(tx, "fetched")?;
        Ok("x".repeat(60_000))
    }
}

/// Regression: the leader dropped the replies beyond 32 MiB.
#[test]
fn each_forwarded_command_that_has_run_gets_its_reply() {
    let (site, mut patient) = (site!(), calm());
    // The last call waits for all others.
    patient.timeout = 10 * PATIENCE;
    let mut options = CommandOptions::default();
    options.timeout = patient.timeout;
    let database = site.database().options(patient);
    let stores = [database.create(), database.open()].map(|it| Ledger::new(it).unwrap());
    Runtime::new().unwrap().block_on(async {
        let [_leader, follower] = stores
            .each_ref()
            .map(|it| Commands::<Fetch>::with_options(it, options.clone()));
        let calls: Vec<_> = (0..1_500)
            .map(|_| follower.clone())
            .map(|it| {
                tokio::spawn(
                    async move { it.send_without_id(&Fetch).await.map(|it| it.value.len()) },
                )
            })
            .collect();
        for call in calls {
            assert_eq!(call.await.unwrap().unwrap(), 60_000);
        }
    });
}
