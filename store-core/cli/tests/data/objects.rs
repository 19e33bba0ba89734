//! `get`, `list`, `history`, `put` and `delete`, on each log and through a follower.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use clap::Parser as _;
use proposer_journal::{Journal, JournalOptions};
use proposer_postgres::Database;
use proposer_raft::testing::TestCluster;
use proposer_testing::PostgresServer;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use store_cli::{AdminSocket, ObjectCommand};
use store_core::{Meta, Object, Read as _, Schema, Store, StoreOptions, WriteTx, schema};
use store_service::{
    CommandContext, Commands, ContextCommand, ExecuteError, Receipt, TypedCommand,
};

use crate::admin::assert_fails;
use crate::support::{Job, Site, Worker, assert_has, wait_until};

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
struct Gauge {
    #[key]
    at: (String, i16),
    #[serde(rename = "about")]
    meta: Meta,
    level: Option<f64>,
}

schema! { struct Tables { Worker, Job, Gauge, Receipt } }

/// The leader takes forwarded changes through its commands.
#[derive(Serialize, Deserialize)]
struct Nothing;

impl TypedCommand for Nothing {
    type Schema = Tables;
    type Reply = ();
    type Error = String;

    fn execute(&self, _: &mut WriteTx<'_, Tables>) -> Result<(), ExecuteError<String>> {
        Ok(())
    }
}

/// Returns the output, with the error after it.
pub(crate) fn run(socket: &Path, line: &str) -> Result<String, String> {
    let mut out = Vec::new();
    let ended = ObjectCommand::parse_from(["jobs"].into_iter().chain(line.split(' ')))
        .run(socket, &mut out);
    let out = String::from_utf8(out).unwrap();
    ended
        .map(|()| out.clone())
        .map_err(|error| format!("{out}{error}"))
}

fn get(socket: &Path, what: &str) -> Value {
    serde_json::from_str(&run(socket, &format!("get {what}")).unwrap()).unwrap()
}

pub(crate) fn put_text(
    socket: &Path,
    table: &str,
    text: impl AsRef<[u8]>,
    flags: &str,
) -> Result<String, String> {
    let file = socket.with_file_name("object.json");
    fs::write(&file, text).unwrap();
    run(socket, &format!("put {table} {}{flags}", file.display()))
}

fn put(socket: &Path, table: &str, object: &Value) -> Result<String, String> {
    put_text(socket, table, object.to_string(), " --yes")
}

fn new(mut fields: Value) -> Value {
    fields["meta"] = json!(Meta::default());
    fields
}

/// An operator finds and corrects an object through this store.
fn correct<S: Schema>(store: &Store<S>) {
    let site = Site::new();
    let socket = &site.path("admin.sock");
    let _server = AdminSocket::new(store).listen(socket).unwrap();
    put(socket, "worker", &new(json!({ "name": "ant" }))).unwrap();
    for id in [1, 2] {
        put(
            socket,
            "job",
            &new(json!({ "id": id, "worker": "ant", "port": 80 + id })),
        )
        .unwrap();
    }
    assert_eq!(run(socket, "list job").unwrap().lines().count(), 2);

    let mut job = get(socket, "job 1");
    job["port"] = 82.into();
    assert_fails(
        put(socket, "job", &job),
        "nothing was changed: port conflicts",
    );
    (job["port"], job["worker"]) = (90.into(), "bee".into());
    assert_fails(put(socket, "job", &job), "nothing was changed: ");
    job["worker"] = "ant".into();
    let shown = "  ~ port: 81 -> 90\nnothing was changed: to make this change, add `--yes`";
    assert_eq!(
        put_text(socket, "job", job.to_string(), ""),
        Err(shown.to_owned())
    );
    assert_eq!(get(socket, "job 1")["port"], 81);
    assert_has(
        &put(socket, "job", &job).unwrap(),
        "  ~ port: 81 -> 90\ncommitted as version ",
    );
    assert_fails(put(socket, "job", &job), "the object has changed meanwhile");
    assert_eq!(
        get(socket, "job 1")["meta"]["created"],
        job["meta"]["created"]
    );

    let version = &get(socket, "worker ant")["meta"]["version"];
    let shown = run(socket, "delete worker ant").unwrap_err();
    assert_has(
        &shown,
        "  - name: \"ant\"\n  - and with it, objects of table `job`: 2\n",
    );
    assert_has(
        &shown,
        &format!("add `--yes --if-version {version} --if-cascade 2`"),
    );
    for flag in ["", " --if-cascade 1", " --if-cascade 3"] {
        let line = format!("delete worker ant --yes --if-version {version}{flag}");
        assert_fails(
            run(socket, &line),
            "objects, but it has 2; to make this change",
        );
    }
    assert_fails(
        run(socket, "delete worker ant --yes --if-version 0"),
        "has changed meanwhile",
    );
    run(
        socket,
        &format!("delete worker ant --yes --if-version {version} --if-cascade 2"),
    )
    .unwrap();
    assert_fails(put(socket, "job", &job), "was deleted meanwhile");

    let history = run(socket, "history job 1").unwrap();
    let parts = [
        "the history begins after version ",
        ": created at 20",
        "  + port: 81\n",
        ": updated at 20",
        "Z\n  ~ port: 81 -> 90\n\n",
        ": deleted\n",
    ];
    let mut rest = &*history;
    for part in parts {
        rest = rest
            .split_once(part)
            .unwrap_or_else(|| panic!("`{part}` is not in: {history}"))
            .1;
    }
}

/// The history then comes from the log alone.
fn forgetful() -> StoreOptions {
    StoreOptions {
        history_changes_max: 0,
        ..StoreOptions::default()
    }
}

#[test]
fn on_a_journal() {
    let site = Site::new();
    let journal = Journal::open_or_create(site.path("data"), JournalOptions::default()).unwrap();
    correct(&Store::<Tables>::with_options(journal, forgetful()).unwrap());
}

#[test]
fn through_a_follower_of_three_members() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let (cluster, _inside) = (
        TestCluster::start(|log| Store::<Tables>::with_options(log, forgetful())),
        runtime.enter(),
    );
    let _commands = Vec::from_iter(
        cluster
            .members()
            .iter()
            .map(|it| Commands::<Nothing>::new(&it.store)),
    );
    correct(&cluster.follower().store);
}

#[test]
fn through_a_follower_on_postgres() {
    let Some(server) = PostgresServer::start("") else {
        return;
    };
    server.sql("create role jobs login password 'x'; create schema jobs authorization jobs");
    let url = format!("postgres://jobs:x@127.0.0.1:{}/postgres", server.port());
    let database = || Database::new(&url, "jobs").unwrap();
    let stores = [database().create(), database().open()]
        .map(|log| Store::<Tables>::with_options(log, forgetful()).unwrap());
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let _commands = runtime.block_on(async { stores.each_ref().map(Commands::<Nothing>::new) });
    wait_until(|| stores.iter().any(|it| it.leading_term().is_some()));
    correct(
        stores
            .iter()
            .find(|it| it.leading_term().is_none())
            .unwrap(),
    );
}

#[test]
fn a_member_that_is_cut_off_changes_nothing_and_reads_only_on_request() {
    let (cluster, site) = (TestCluster::start(Store::<Tables>::new), Site::new());
    let (leader, socket) = (cluster.leader(), &site.path("admin.sock"));
    let _server = AdminSocket::new(&leader.store).listen(socket).unwrap();
    put(socket, "worker", &new(json!({ "name": "ant" }))).unwrap();
    cluster.cut_off(leader.id);
    assert_fails(run(socket, "get worker ant"), "`--allow-stale`");
    assert_has(
        &run(socket, "get worker ant --allow-stale").unwrap(),
        "\"name\": \"ant\"",
    );
    assert_fails(
        put(socket, "worker", &new(json!({ "name": "bee" }))),
        "cannot read the newest state",
    );
}

#[test]
fn the_history_says_how_far_back_it_reaches_and_shows_a_restore() {
    let site = Site::new();
    let options = JournalOptions {
        history_entries_kept: 0,
        memory_entries_max: 1,
        file_entries_max: 1,
        ..JournalOptions::default()
    };
    let journal = Arc::new(Journal::open_or_create(site.path("data"), options).unwrap());
    let (store, socket) = (
        Store::<Tables>::with_options(Arc::clone(&journal), forgetful()).unwrap(),
        &site.path("admin.sock"),
    );
    let _server = AdminSocket::new(&store).listen(socket).unwrap();
    let set = |name: &str, level| {
        let (at, level) = ((name.to_owned(), -1), Some(level));
        store
            .update(|tx| {
                tx.upsert(Gauge {
                    at: at.clone(),
                    level,
                    ..Gauge::default()
                })
            })
            .unwrap();
    };
    let history = || run(socket, r#"history gauge ["a",-1]"#).unwrap();
    for (name, level) in [("a", 1.0), ("b", 1.0), ("b", 2.0), ("b", 3.0)] {
        set(name, level);
    }
    journal.compact_now().unwrap();
    assert!(!history().contains("after version 0\n"), "{}", history());
    assert_has(
        &history(),
        "unchanged since version 1; its last update was at 20",
    );
    let mut backup = Vec::new();
    store.save(&mut backup).unwrap();
    // The newest transaction may still be in memory, with its old object.
    for name in ["a", "b"] {
        set(name, 2.0);
    }
    assert_has(&history(), "Z\n  + at: [\"a\",-1]\n  + level: 2.0\n");
    assert_has(&history(), "written from a state before the history");
    store.restore(&*backup).unwrap();
    assert_has(&history(), "version 7: restored to its version of 20");
    assert_has(
        &run(socket, r#"history gauge ["c",1]"#).unwrap(),
        "no object has had this key",
    );
}

#[test]
fn each_mistake_gets_advice_and_changes_nothing() {
    let (site, store) = (Site::new(), Store::<Tables>::in_memory().unwrap());
    let socket = &site.path("admin.sock");
    let _server = AdminSocket::new(&store).listen(socket).unwrap();
    let ant = new(json!({ "name": "ant" }));
    put_text(
        socket,
        "worker",
        format!("\u{feff}{ant:#}\n").replace('\n', "\r\n"),
        " --yes",
    )
    .unwrap();
    let version = store.view().version();
    for (result, expected) in [
        (
            run(socket, "list jobs"),
            "this program has worker, job, gauge",
        ),
        (run(socket, "get job one"), "`one` is no key of table `job`"),
        (
            run(socket, "get worker bee"),
            "has no object with the key `bee`",
        ),
        (
            run(socket, "put job missing.json"),
            "cannot read missing.json",
        ),
        (
            put(socket, "worker", &ant),
            "an object with this key exists",
        ),
        (
            put(socket, "worker", &new(json!({ "name": "bee", "nmae": 1 }))),
            "nmae",
        ),
        (put_text(socket, "worker", "{\n\"name\": 7}", ""), "line 2"),
        (
            put_text(socket, "worker", b"\xff\xfe{\0", ""),
            "is not in UTF-8",
        ),
    ] {
        assert_fails(result, expected);
    }
    assert_has(
        &put(socket, "worker", &get(socket, "worker ant")).unwrap(),
        "has these values already",
    );
    assert_eq!(store.view().version(), version);
}

#[test]
fn a_value_that_json_cannot_show_is_replaced_only_with_a_notice() {
    let (site, store) = (Site::new(), Store::<Tables>::in_memory().unwrap());
    let socket = &site.path("admin.sock");
    let _server = AdminSocket::new(&store).listen(socket).unwrap();
    let level = Some(f64::NAN);
    store
        .update(|tx| {
            tx.create(Gauge {
                level,
                ..Gauge::default()
            })
        })
        .unwrap();
    let mut shown = get(socket, r#"gauge ["",0]"#);
    assert_has(shown["$debug"].as_str().unwrap(), "level: Some(NaN)");
    shown["level"] = 1.into();
    assert_fails(put(socket, "gauge", &shown), "remove `base64`");
    shown = json!({ "$base64": shown["$base64"], "$debug": "Gauge { level: None }" });
    assert_fails(put(socket, "gauge", &shown), "write all its fields as JSON");
    let whole = json!({ "at": ["", 0], "about": { "version": 1 }, "level": null });
    assert_has(
        &put(socket, "gauge", &whole).unwrap(),
        "JSON cannot show all values",
    );
    assert_eq!(
        store
            .view()
            .get::<Gauge>(&(String::new(), 0))
            .unwrap()
            .level,
        None
    );
}

/// The leader would drop the value of a field that only the follower knows.
#[test]
fn a_leader_of_another_build_refuses_what_it_would_lose() {
    use store_core::internal::correction::{answer, read_answer, request};

    #[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
    #[object(table = "worker")]
    struct Later {
        #[key]
        name: String,
        meta: Meta,
        zone: Option<String>,
    }
    schema! { struct Next { Later } }

    let leader = Store::<Tables>::in_memory().unwrap();
    let sender = Store::<Next>::in_memory().unwrap();
    let create = |zone: Option<&str>| {
        let zone = zone.map(str::to_owned);
        let new = store_core::DynObject::new::<Next, _>(Arc::new(Later {
            zone,
            ..Later::default()
        }));
        read_answer(&pollster::block_on(answer(
            &leader,
            &request(&sender, None, Some(&new), Some(0)).unwrap(),
        )))
    };
    assert_fails(create(Some("z1")), "the leader runs another build");
    create(None).unwrap();
    assert_fails(create(None), "has changed meanwhile");
    assert_fails(read_answer(b"\x81\xabUnavailable\xa0"), "upgrade it first");
}

#[tokio::test]
async fn the_history_names_the_caller_and_shows_only_true_times() {
    #[derive(Serialize, Deserialize)]
    struct Set(Option<f64>);

    impl ContextCommand for Set {
        type Schema = Tables;
        type State = ();
        type Reply = ();
        type Error = store_service::StoreRefusal;

        fn execute_with(
            &self,
            tx: &mut WriteTx<'_, Tables>,
            _: &CommandContext<'_, ()>,
        ) -> Result<(), ExecuteError<Self::Error>> {
            let at = ("a".to_owned(), 1);
            match self.0 {
                None => drop(tx.delete::<Gauge>(&at)?),
                level => drop(tx.upsert(Gauge {
                    at,
                    level,
                    ..Gauge::default()
                })?),
            }
            Ok(())
        }
    }

    let site = Site::new();
    let options = JournalOptions {
        history_entries_kept: 0,
        memory_entries_max: 1,
        file_entries_max: 1,
        ..JournalOptions::default()
    };
    let journal = Arc::new(Journal::open_or_create(site.path("data"), options).unwrap());
    let (store, socket) = (
        Store::<Tables>::with_options(Arc::clone(&journal), forgetful()).unwrap(),
        &site.path("admin.sock"),
    );
    let (_server, commands) = (
        AdminSocket::new(&store).listen(socket).unwrap(),
        Commands::<Set>::with_state(&store, ()),
    );
    let send = async |caller: &str, id: &str, level| {
        commands
            .for_caller(caller)
            .send(&id.parse().unwrap(), &Set(level))
            .await
            .unwrap();
    };
    send("ant", "r1", Some(1.0)).await;
    for name in ["a", "b", "c"] {
        put(socket, "worker", &new(json!({ "name": name }))).unwrap();
    }
    journal.compact_now().unwrap();
    // The key as the log shows it.
    let history = || {
        let mut out = Vec::new();
        ObjectCommand::parse_from(["jobs", "history", "gauge", r#"("a", 1)"#])
            .run(socket, &mut out)
            .unwrap();
        String::from_utf8(out).unwrap()
    };
    assert_has(
        &history(),
        "since version 1, by the request r1 of the caller \"ant\"; ",
    );
    send("b\"e\u{9b}", "r\"2", Some(2.0)).await;
    send("cat", "r3", None).await;
    for part in [
        "Z, by the request r\"2 of the caller \"b\\\"e\\u{9b}\"\n",
        ": deleted at 20",
        "r3 of the caller \"cat\"",
    ] {
        assert_has(&history(), part);
    }
}

/// It had the time of the previous update.
#[test]
fn a_rewrite_has_no_time() {
    #[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
    #[object(table = "gauge")]
    struct Earlier {
        #[key]
        at: (String, i16),
        #[serde(rename = "about")]
        meta: Meta,
    }
    schema! { struct Before { Earlier } }

    let site = Site::new();
    let journal = || Journal::open_or_create(site.path("data"), JournalOptions::default()).unwrap();
    let before = Store::<Before>::new(journal()).unwrap();
    before.update(|tx| tx.create(Earlier::default())).unwrap();
    before.close();
    let (store, socket) = (
        Store::<Tables>::new(journal()).unwrap(),
        &site.path("admin.sock"),
    );
    let _server = AdminSocket::new(&store).listen(socket).unwrap();
    store.rewrite::<Gauge>().unwrap();
    assert_has(
        &run(socket, r#"history gauge ["",0]"#).unwrap(),
        ": rewritten\n",
    );
}
