//! The HTTP API. `page/page.test.js` tests the page in a browser.

mod indexes;
mod key_texts;
mod mapped_pages;
mod numbers;

use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU128;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::{HeaderMap, Request};
use axum::response::{IntoResponse as _, Response};
use futures_util::StreamExt as _;
use proposer::Loopback;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use store_core::{Meta, Object, Query, Schema, Store, Stowed, WriteTx, schema};
use store_inspect::{Feed, HttpError, Inspector, query_page};
use store_service::{
    CommandError, Commands, ExecuteError, Receipt, Reconciler, RequestId, TestClock, TypedCommand,
};
use tower::ServiceExt as _;

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct User {
    #[key]
    name: String,
    #[index]
    password: String,
    note: String,
    meta: Meta,
}

#[derive(Debug, Serialize, Deserialize, Object)]
struct Port {
    #[key]
    id: (u8, u64),
    meta: Meta,
}

#[derive(Debug)]
struct Tables;
schema! { enum AnyObject for Tables { User, Port, Receipt } }
impl Schema for Tables {
    type Any = AnyObject;
}

fn user(name: &str) -> User {
    User {
        name: name.to_owned(),
        password: "hidden".to_owned(),
        note: String::new(),
        meta: Meta::default(),
    }
}

fn start() -> (Store<Tables>, Router) {
    let store = Store::new(Loopback::new()).unwrap();
    for name in ["1", "a/b", "c"] {
        store.update(|tx| tx.create(user(name))).unwrap();
    }
    let inspector = Inspector::new(&store)
        .table_with(|user: &User| json!({ "letters": user.password.len() }))
        .table::<Port>()
        .reconciler(
            "users",
            Reconciler::new(&store, Query::<User>::all()).status(),
        )
        .token("sesame");
    (
        store,
        Router::new().nest_service("/inspect", inspector.router()),
    )
}

async fn send(router: &Router, method: &str, path: &str, token: &str) -> Response {
    let request = Request::builder()
        .method(method)
        .uri(format!("/inspect{path}"))
        .header("authorization", format!("Bearer {token}"));
    router
        .clone()
        .oneshot(request.body(Body::empty()).unwrap())
        .await
        .unwrap()
}

async fn text(router: &Router, path: &str, status: u16) -> String {
    let response = send(router, "GET", path, "sesame").await;
    assert_eq!(response.status(), status, "{path}");
    String::from_utf8(
        to_bytes(response.into_body(), usize::MAX)
            .await
            .unwrap()
            .into(),
    )
    .unwrap()
}

async fn get(router: &Router, path: &str) -> Value {
    serde_json::from_str(&text(router, path, 200).await).unwrap()
}

#[tokio::test]
async fn rows_come_in_pages_or_by_key_with_the_chosen_fields() {
    let (store, router) = start();
    assert_eq!(
        get(&router, "/api/tables/user?limit=2").await["next"],
        "a/b"
    );
    store.update(|tx| tx.delete::<User>("a/b")).unwrap();
    let last = get(&router, "/api/tables/user?limit=1&after=a%2Fb").await;
    assert_eq!(
        last["rows"],
        json!([{ "key": "c", "version": 3, "object": { "letters": 6 } }])
    );
    assert_eq!(last["next"], Value::Null);
    assert_eq!(
        get(&router, "/api/tables/user?key=1").await["rows"][0]["version"],
        1
    );
    assert_eq!(
        get(&router, "/api/tables/user?key=a").await["rows"],
        json!([])
    );

    store
        .update(|tx| {
            tx.create(Port {
                id: (1, u64::MAX),
                meta: Meta::default(),
            })
        })
        .unwrap();
    let key = format!("[1,{}]", u64::MAX);
    assert_eq!(
        get(&router, &format!("/api/tables/port?key={key}")).await["rows"][0]["key"],
        key
    );
}

#[tokio::test]
async fn bad_requests_are_explained() {
    let (_store, router) = start();
    for (path, status, expected) in [
        ("command_receipt", 404, r#"there are ["port", "user"]"#),
        ("command_receipt/changes", 404, "no such table"),
        ("user?limit=1001", 400, "between 1 and 1000"),
        ("user?limt=1", 400, "unknown field `limt`"),
        ("user?key=a&after=b", 400, "either"),
        ("port?key=x", 400, "not a key of the table port"),
        ("user/changes?after=x", 400, "VERSION@EPOCH"),
    ] {
        let text = text(&router, &format!("/api/tables/{path}"), status).await;
        assert!(text.contains(expected), "{text}");
    }
}

#[tokio::test]
async fn all_data_needs_the_token_and_nothing_writes() {
    let (_store, router) = start();
    for path in [
        "/api/overview",
        "/api/tables/user",
        "/api/tables/user/changes",
        "/metrics",
    ] {
        for (method, token, status) in [
            ("GET", "", 401),
            ("GET", "sesam", 401),
            ("DELETE", "sesame", 405),
        ] {
            assert_eq!(send(&router, method, path, token).await.status(), status);
        }
    }
    assert_eq!(send(&router, "GET", "/", "").await.status(), 200);
    let page = send(&router, "GET", "", "").await;
    assert!(
        page.headers()["content-security-policy"]
            .as_bytes()
            .starts_with(b"default-src 'none'")
    );
}

#[tokio::test]
async fn the_scheme_of_the_token_follows_rfc_9110() {
    let (_store, router) = start();
    for (header, status) in [
        ("bearer sesame", 200),
        ("BEARER   sesame", 200),
        ("Bearer Sesame", 401),
        ("Bearersesame", 401),
        ("Basic sesame", 401),
        ("Bearer ", 401),
    ] {
        let request = Request::get("/inspect/api/overview").header("authorization", header);
        let response = router.clone().oneshot(request.body(Body::empty()).unwrap());
        let response = response.await.unwrap();
        assert_eq!(response.status(), status, "{header}");
        assert_eq!(
            response.headers().contains_key("www-authenticate"),
            status == 401
        );
    }
}

#[tokio::test]
async fn changes_continue_a_page_and_streams_are_limited() {
    let (store, router) = start();
    let page = get(&router, "/api/tables/user").await;
    store.update(|tx| tx.delete::<User>("c")).unwrap();
    let path = format!(
        "/api/tables/user/changes?after={}",
        page["position"].as_str().unwrap()
    );
    let mut lines = send(&router, "GET", &path, "sesame")
        .await
        .into_body()
        .into_data_stream();
    let mut next =
        async || serde_json::from_slice::<Value>(&lines.next().await.unwrap().unwrap()).unwrap();
    assert_eq!(
        next().await["changes"],
        json!([{ "change": "deleted", "key": "c", "version": 3, "object": { "letters": 6 } }])
    );
    store
        .update(|tx| (0..1_001).try_for_each(|name| tx.upsert(user(&name.to_string())).map(drop)))
        .unwrap();
    assert_eq!(next().await["reset"], true);

    let mut others = Vec::new();
    for _ in 1..64 {
        others.push(send(&router, "GET", &path, "sesame").await);
    }
    text(&router, &path, 429).await;
    others.pop();
    assert_eq!(send(&router, "GET", &path, "sesame").await.status(), 200);
}

#[tokio::test]
async fn statistics_cover_tables_watches_and_reconcilers() {
    let (store, router) = start();
    let _watch = store.watch(store_core::Watch::everything());
    let metrics = text(&router, "/metrics", 200).await;
    for expected in [
        "store_transactions_total 3",
        "store_watches 1",
        r#"store_objects{table="user"} 3"#,
        r#"reconciler_runs_total{reconciler="users"} 0"#,
        r#"reconciler_oldest_run_age_seconds{reconciler="users"} 0"#,
    ] {
        assert!(metrics.lines().any(|line| line == expected), "{metrics}");
    }
    assert_eq!(
        get(&router, "/api/overview").await["tables"],
        json!([{ "name": "user", "objects": 3, "indexes": [] }, { "name": "port", "objects": 0, "indexes": [] }])
    );
}

#[tokio::test]
async fn statistics_cover_the_size_and_the_quota() {
    let (store, router) = start();
    assert!(
        !text(&router, "/metrics", 200)
            .await
            .contains("store_quota_bytes")
    );
    store.set_quota(Some(5_000));
    let (size, metrics) = (
        store.stats().state_bytes.unwrap(),
        text(&router, "/metrics", 200).await,
    );
    for expected in [
        &format!("store_state_bytes {size}"),
        "store_quota_bytes 5000",
        "store_unread_bytes 0",
    ] {
        assert!(metrics.lines().any(|line| line == expected), "{metrics}");
    }
    let overview = get(&router, "/api/overview").await;
    assert_eq!(
        [&overview["state_bytes"], &overview["quota"]],
        [size, 5_000]
    );
    store.set_quota(Some(1));
    let problem = &get(&router, "/api/overview").await["problems"][0];
    assert_eq!(problem["text"], "the state is above its quota");
    assert!(
        problem["advice"]
            .as_str()
            .unwrap()
            .contains("raise the quota")
    );
}

#[derive(Serialize, Deserialize)]
struct Refuse;

impl TypedCommand for Refuse {
    type Schema = Tables;
    type Reply = ();
    type Error = String;

    fn execute(&self, _: &mut WriteTx<'_, Tables>) -> Result<(), ExecuteError<String>> {
        Err("no".to_owned().into())
    }
}

#[tokio::test(start_paused = true)]
async fn metrics_cover_commands() {
    let clock = TestClock::new();
    let store = Store::with_options(Loopback::new(), clock.store_options()).unwrap();
    let commands = Commands::new(&store);
    let inspector = Inspector::new(&store).commands(&commands);
    let router = Router::new().nest_service("/inspect", inspector.without_token().router());
    for _ in 0..2 {
        commands
            .send(&RequestId::random(), &Refuse)
            .await
            .unwrap_err();
        clock.set(clock.now() + Duration::from_secs(30));
    }
    let metrics = text(&router, "/metrics", 200).await;
    for expected in [
        r#"command_calls_total{command="Refuse",outcome="refused"} 2"#,
        r#"command_calls_total{command="Refuse",outcome="applied"} 0"#,
        "command_calls_running 0",
        "command_oldest_receipt_age_seconds 60",
        r#"command_duration_seconds_count{command="Refuse"} 2"#,
        r#"command_duration_seconds_bucket{le="0.00025",command="Refuse"} 2"#,
        r#"command_duration_seconds_bucket{le="+Inf",command="Refuse"} 2"#,
    ] {
        assert!(metrics.lines().any(|line| line == expected), "{metrics}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_metrics_and_the_page_name_the_tasks_of_a_service() {
    let (store, _) = start();
    let mut service = store_service::Service::new(&store, &store_service::Shutdown::default());
    let inspector = Inspector::new(&store).service(&service);
    let router = Router::new().nest_service("/inspect", inspector.without_token().router());
    let users = store_service::Reconciler::new(&store, store_core::Query::<User>::all());
    service.reconcile("greeter", users, async |_, _| Ok(store_service::Next::Done));
    service.leader_task("reporter", async |_, _| Err("no mail server".into()));
    service.settle().await.unwrap();
    let metrics = text(&router, "/metrics", 200).await;
    for expected in [
        r#"reconciler_run_duration_seconds_count{reconciler="greeter"} 3"#,
        r#"task_active{task="reporter"} 1"#,
        r#"task_failures_total{task="reporter"} 1"#,
    ] {
        assert!(metrics.lines().any(|line| line == expected), "{metrics}");
    }
    let overview = get(&router, "/api/overview").await;
    assert_eq!(overview["reconcilers"][0]["name"], "greeter");
    assert_eq!(overview["reconcilers"][0]["oldest_failures"], json!([]));
    assert_eq!(
        overview["tasks"],
        json!([{ "name": "reporter", "is_active": true, "failures": 1, "error": "no mail server" }])
    );
}

#[tokio::test]
async fn addresses_characters_and_wide_numbers_are_keys_of_pages() {
    macro_rules! tables {
        ($($table:ident: $key:ty = $keys:expr;)+) => {{
            $(#[derive(Debug, Serialize, Deserialize, Object)]
            #[object(readable)]
            struct $table { #[key] id: $key, meta: Meta })+
            schema! { struct Keyed { $($table),+ } }
            let store = Store::<Keyed>::new(Loopback::new()).unwrap();
            $(for key in $keys {
                let (id, meta) = (serde_json::from_str(key).unwrap(), Meta::default());
                store.update(|tx| tx.create($table { id, meta })).unwrap();
            })+
            (Inspector::new(&store)$(.table::<$table>())+, [$(($table::TABLE, $keys)),+])
        }};
    }
    let (inspector, tables) = tables! {
        Peer: SocketAddr = [r#""10.0.0.9:80""#, r#""[fe80::1%3]:80""#];
        Slot: (IpAddr, usize) = [r#"["9.0.0.1",7]"#, r#"["10.0.0.1",1]"#];
        Letter: char = [r#""1""#, r#""a""#];
        Serial: NonZeroU128 = ["18446744073709551616", "18446744073709551617"];
    };
    let router = Router::new().nest_service("/inspect", inspector.without_token().router());
    for (table, keys) in tables {
        let [first, second] = keys.map(|key| key.trim_matches('"'));
        for (selection, key) in [("after", first), ("key", second)] {
            let key = key.replace('%', "%25").replace('"', "%22");
            let page = get(&router, &format!("/api/tables/{table}?{selection}={key}")).await;
            assert_eq!(page["rows"][0]["key"], second, "{page}");
        }
    }
}

async fn page(store: &Store<Tables>, query: Query<User>, parameters: &str) -> (u16, Value) {
    let uri = format!("/?{parameters}").parse().unwrap();
    let response = query_page(store, query, &uri).await.into_response();
    let status = response.status().as_u16();
    let body = to_bytes(response.into_body(), usize::MAX).await.unwrap();
    (status, serde_json::from_slice(&body).unwrap_or_default())
}

/// Writes users whose notes have 3 MiB, in one transaction.
fn write_large(store: &Store<Tables>) {
    let large = |name| User {
        note: "x".repeat(3 << 20),
        ..user(name)
    };
    let write = |tx: &mut WriteTx<'_, Tables>| {
        ["x", "y", "z"]
            .map(large)
            .into_iter()
            .try_for_each(|user| tx.create(user).map(drop))
    };
    store.update(write).unwrap();
}

#[tokio::test]
async fn a_query_comes_in_pages_of_limited_size() {
    let (store, _) = start();
    for query in [
        User::BY_PASSWORD.eq("hidden"),
        User::BY_PASSWORD.prefix("h"),
    ] {
        let (_, first) = page(&store, query.clone(), "limit=2&other=1").await;
        assert_eq!(first["objects"][1]["name"], "a/b");
        let after = format!("after={}", first["next"].as_str().unwrap());
        let (_, last) = page(&store, query, &after).await;
        assert_eq!(last["objects"][0]["name"], "c");
        assert_eq!(last["next"], Value::Null);
        assert_eq!(page(&store, Query::all(), &after).await.0, 400);
    }
    for parameters in ["after=x", "limit=0", "limit=1001", "limit=x"] {
        assert_eq!(page(&store, Query::all(), parameters).await.0, 400);
    }
    write_large(&store);
    let (_, first) = page(&store, Query::all(), "").await;
    assert_eq!(first["objects"].as_array().unwrap().len(), 5);
    assert!(first["next"].is_string());
    store.close();
    assert_eq!(page(&store, Query::all(), "").await.0, 503);
}

#[tokio::test(start_paused = true)]
async fn the_signal_ends_a_stream_of_the_page() {
    let minute = Duration::from_mins(1);
    let inspector = Inspector::new(&start().0)
        .table::<User>()
        .stop_on(tokio::time::sleep(minute));
    let router = Router::new().nest_service("/inspect", inspector.without_token().router());
    let lines = tokio::time::timeout(2 * minute, text(&router, "/api/tables/user/changes", 200));
    assert!(lines.await.unwrap().contains("reset"));
}

#[test]
fn status_503_leaves_out_its_cause() {
    let (store, cause) = (start().0, "/var/lib/data");
    store.close();
    let mut unread = store.view_latest().wait().unwrap_err();
    unread.reason = store_core::AbortReason::NotCaughtUp(cause.into());
    for error in [
        HttpError::from(unread),
        CommandError::<String>::Unavailable(cause.into()).into(),
        CommandError::<String>::Unknown(cause.into()).into(),
    ] {
        let text = error.to_string();
        assert!(text.starts_with("503") && !text.contains(cause), "{text}");
    }
}

#[tokio::test]
async fn the_page_and_a_feed_show_the_value_of_a_stowed_field() {
    #[derive(Clone, Debug, Serialize, Deserialize, Object)]
    struct Pod {
        #[key]
        id: u64,
        meta: Meta,
        hosts: Stowed<Vec<IpAddr>>,
    }
    schema! { struct Pods { Pod } }

    let store = Store::<Pods>::new(Loopback::new()).unwrap();
    let hosts = Stowed::new(&vec![IpAddr::from([10, 0, 0, 1])]).unwrap();
    let (id, meta, expected) = (1, Meta::default(), r#""hosts":["10.0.0.1"]"#);
    let pod = Pod { id, meta, hosts };
    store.update(|tx| tx.create(pod.clone())).unwrap();

    let inspector = Inspector::new(&store)
        .table::<Pod>()
        .without_token()
        .router();
    let router = Router::new().nest_service("/inspect", inspector);
    let rows = get(&router, "/api/tables/pod").await.to_string();
    assert!(rows.contains(expected), "{rows}");

    let stream = Feed::new(&store).stream(Query::<Pod>::all(), &HeaderMap::new());
    let portion = stream.into_body().into_data_stream().skip(2).next().await;
    let portion = String::from_utf8(portion.unwrap().unwrap().into()).unwrap();
    assert!(portion.contains(expected), "{portion}");
}

#[tokio::test]
async fn the_routes_for_monitoring_show_no_objects_and_need_no_token() {
    let (store, _) = start();
    let status = Reconciler::new(&store, Query::<User>::all()).status();
    let inspector = Inspector::new(&store).table::<User>().token("another");
    let monitoring = inspector.reconciler("users", status).monitoring();
    let router = Router::new().nest_service("/inspect", monitoring);
    assert_eq!(text(&router, "/readyz", 200).await, "ok\n");
    let metrics = text(&router, "/metrics", 200).await;
    assert!(metrics.contains("reconciler=\"users\""), "{metrics}");
    for path in ["/", "/api/overview", "/api/tables/user"] {
        text(&router, path, 404).await;
    }
}
