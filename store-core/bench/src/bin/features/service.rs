//! Watches, commands, reconcilers, HTTP and the client. Both ends of a connection are in this process, and count together.

use std::collections::HashMap;
use std::sync::Arc;

use crate::meter::{Cost, time, time_each};
use axum::extract::{Path, State};
use axum::http::{HeaderMap, Uri};
use axum::routing::{get, post};
use axum::serve::ListenerExt as _;
use axum::{Json, Router};
use statehouse::client::Client;
use statehouse::inspect::{Feed, command_route};
use statehouse::prelude::*;
use statehouse::service::CommandOptions;
use tokio::net::TcpListener;

use crate::model::{Restart, Tables, Workload};
use crate::reads::touch;
use crate::world::{World, restart};
use crate::{Row, sql};

const CALLS: usize = 2_000;

/// Times a task on the runtime, as in a handler, and returns the cost for each of `count` objects or calls.
fn time_task(world: &World, count: usize, task: impl Future<Output = ()> + Send + 'static) -> Cost {
    let task: std::pin::Pin<Box<dyn Future<Output = ()> + Send>> = Box::pin(task);
    time(|| world.runtime.block_on(world.runtime.spawn(task)).unwrap())
        .0
        .each(count)
}

/// Starts a server for each replica once, and returns the leader's first.
fn servers(world: &World) -> &[(Commands<Restart>, String)] {
    world.store();
    let _runtime = world.runtime.enter();
    let start = |store| {
        // Few receipts, so that each command also deletes one, as in a service that has run for a while.
        let mut options = CommandOptions::default();
        options.receipts_max = 500;
        let commands = Commands::with_options(store, options);
        let listener = world
            .runtime
            .block_on(TcpListener::bind("127.0.0.1:0"))
            .unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let listener = listener.tap_io(|stream| _ = stream.set_nodelay(true));
        let routes = routes(store).merge(command_route(commands.clone()));
        tokio::spawn(async { axum::serve(listener, routes).await });
        (commands, url)
    };
    world
        .servers
        .get_or_init(|| world.replicas.stores.iter().map(start).collect())
}

/// The routes under `/plain` use axum and serde alone, and a store for their data.
fn routes(store: &Store<Tables>) -> Router {
    type Objects = State<Feed<Workload, Tables>>;
    type Plain = State<Store<Tables>>;
    let page = |feed: Objects, uri: Uri| async move { feed.page(Query::all(), &uri).await };
    let stream =
        |feed: Objects, headers: HeaderMap| async move { feed.stream(Query::all(), &headers) };
    let plain_list = |State(store): Plain, Path(count): Path<usize>| async move {
        let view = store.view();
        let objects = view.find(Query::<Workload>::all().limit(count));
        serde_json::to_vec(&objects.map(|it| &**it).collect::<Vec<_>>()).unwrap()
    };
    let plain_restart = |State(store): Plain, Json(command): Json<Restart>| async move {
        Json(restart(&store, &command.id).get())
    };
    let plain = Router::new()
        .route("/plain/{count}", get(plain_list))
        .route("/plain", post(plain_restart));
    let feed = Router::new()
        .route("/page", get(page))
        .route("/stream", get(stream));
    feed.with_state(Feed::new(store))
        .merge(plain.with_state(store.clone()))
}

fn commands(world: &World) -> Commands<Restart> {
    servers(world)[0].0.clone()
}

fn url(world: &World) -> String {
    servers(world)[0].1.clone()
}

fn http() -> reqwest::Client {
    reqwest::Client::builder().no_proxy().build().unwrap()
}

async fn body(request: reqwest::RequestBuilder) -> impl std::ops::Deref<Target = [u8]> {
    request
        .send()
        .await
        .unwrap()
        .error_for_status()
        .unwrap()
        .bytes()
        .await
        .unwrap()
}

fn time_gets(world: &World, path: &str, calls: usize) -> Cost {
    let (http, url) = (http(), url(world) + path);
    time_task(world, calls, async move {
        for _ in 0..calls {
            body(http.get(&url)).await;
        }
    })
}

fn time_posts(world: &World, path: fn() -> String) -> Cost {
    let (http, url, ids) = (http(), url(world), world.ids(world.calls(CALLS)));
    time_task(world, ids.len(), async move {
        for id in ids {
            let request = http
                .post(url.clone() + &path())
                .header("content-type", "application/json");
            body(request.body(serde_json::to_vec(&Restart { id }).unwrap())).await;
        }
    })
}

fn plain_posts(world: &World) -> Cost {
    time_posts(world, || "/plain".to_owned())
}

/// The floor of a copy in another process: one response with all objects, decoded into a map.
fn plain_copy(world: &World) -> Cost {
    let request = http().get(format!("{}/plain/{}", url(world), world.size));
    let (cost, _) = time(|| {
        let objects: Vec<Workload> =
            serde_json::from_slice(&world.runtime.block_on(body(request))).unwrap();
        objects
            .into_iter()
            .map(|it| (it.id.clone(), it))
            .collect::<HashMap<_, _>>()
    });
    cost.each(world.size)
}

fn updates(world: &World) -> Cost {
    let (store, ids) = (world.store(), world.ids(world.calls(CALLS)));
    time_each(ids.len(), |at| restart(&store, &ids[at]))
}

pub(crate) fn watch_snapshot(world: &World) -> Row {
    let store = world.store();
    let (ours, _) = time(
        || match store.follow(Watch::table::<Workload>()).recv().unwrap() {
            Followed::Snapshot(view) => touch(view.find(Query::all())),
            Followed::Changes(_) => unreachable!(),
        },
    );
    world.row(ours.each(world.size), || {
        let objects = world.objects();
        time(|| touch(&objects)).0.each(world.size)
    })
}

/// An update and its event, beside a watch for each other tenant.
pub(crate) fn watch_update(world: &World) -> Row {
    let (store, numbers) = (world.store(), world.numbers(world.calls(CALLS)));
    let watch = |number| {
        store.watch(Watch::query(
            Workload::BY_TENANT.eq(&crate::model::tenant(number)),
        ))
    };
    let (mut watches, ids): (Vec<_>, Vec<_>) = (
        (0..100).map(watch).collect(),
        numbers.iter().map(|it| crate::model::id(*it)).collect(),
    );
    let ours = time_each(ids.len(), |at| {
        (
            restart(&store, &ids[at]),
            watches[numbers[at] % 100].recv().unwrap(),
        )
    });
    drop(watches);
    world.row(ours, || updates(world))
}

pub(crate) fn command(world: &World) -> Row {
    let (commands, ids) = (commands(world), world.ids(world.calls(CALLS)));
    let ours = time_task(world, ids.len(), async move {
        for id in ids {
            commands
                .send(&RequestId::random(), &Restart { id })
                .await
                .unwrap();
        }
    });
    world.row(ours, || sql_commands(world))
}

/// 64 commands are in flight.
pub(crate) fn command_many(world: &World) -> Row {
    let (commands, ids) = (Arc::new(commands(world)), world.ids(64 * 100));
    let ours = time_task(world, ids.len(), async move {
        let send = |ids: &[String]| {
            let (commands, ids) = (Arc::clone(&commands), ids.to_vec());
            async move {
                for id in ids {
                    commands
                        .send(&RequestId::random(), &Restart { id })
                        .await
                        .unwrap();
                }
            }
        };
        ids.chunks(100)
            .map(send)
            .collect::<tokio::task::JoinSet<_>>()
            .join_all()
            .await;
    });
    world.row(ours, || sql_commands(world))
}

fn sql_commands(world: &World) -> Cost {
    let (db, ids) = (world.db(), world.ids(world.calls(CALLS)));
    time_each(ids.len(), |at| {
        sql::transaction(db, || {
            let request = RequestId::random();
            assert!(
                sql::numbers(
                    db,
                    "SELECT reply FROM receipt WHERE id = ?",
                    [request.as_str()]
                )
                .is_empty()
            );
            let reply = sql::restart(db, &ids[at]).to_string();
            sql::run(
                db,
                "INSERT INTO receipt VALUES (?, ?)",
                [request.as_str(), &reply],
            );
            sql::run(
                db,
                "DELETE FROM receipt WHERE rowid <= ?",
                [db.last_insert_rowid() - 500],
            )
        })
    })
}

pub(crate) fn command_http(world: &World) -> Row {
    world.row(
        time_posts(world, || {
            format!("/requests/{}", RequestId::random().as_str())
        }),
        || plain_posts(world),
    )
}

/// The client has the URLs of all replicas, and begins at a random one.
pub(crate) fn command_client(world: &World) -> Row {
    let urls = servers(world).iter().map(|(_, url)| url);
    let (client, ids) = (Client::new(urls).unwrap(), world.ids(world.calls(CALLS)));
    let ours = time_task(world, ids.len(), async move {
        for id in ids {
            client
                .send(&RequestId::random(), &Restart { id })
                .await
                .unwrap();
        }
    });
    world.row(ours, || plain_posts(world))
}

/// Runs a reconciler that does nothing. Returns the cost of its first pass for an object, and of an update with its run.
fn reconcile(world: &World, updates: usize) -> (Cost, Cost) {
    let (store, ids) = (world.store(), world.ids(updates));
    let reconciler = Reconciler::new(&store, Query::<Workload>::all());
    let (status, version) = (reconciler.status(), store.view().version());
    let (first, task) = time(|| {
        let task = world
            .runtime
            .spawn(async { reconciler.run(|_| async { Ok(Next::Done) }).await });
        world.runtime.block_on(status.wait_for(version)).unwrap();
        task
    });
    let steady = time_task(world, updates, async move {
        for id in ids {
            status.wait_for(restart(&store, &id)).await.unwrap();
        }
    });
    task.abort();
    _ = world.runtime.block_on(task);
    (first.each(world.size), steady)
}

pub(crate) fn reconcile_first(world: &World) -> Row {
    world.row(reconcile(world, 0).0, || {
        let (objects, mut runs) = (world.objects(), tokio::task::JoinSet::new());
        time_task(world, world.size, async move {
            let mut keys = HashMap::new();
            for object in objects {
                keys.insert(object.id.clone(), Arc::clone(&object));
                runs.spawn(async move { drop(object) });
                if runs.len() == 16 {
                    runs.join_next().await;
                }
            }
        })
    })
}

pub(crate) fn reconcile_steady(world: &World) -> Row {
    world.row(reconcile(world, world.calls(CALLS)).1, || updates(world))
}

/// A page of 50 objects.
pub(crate) fn http_page(world: &World) -> Row {
    world.row(time_gets(world, "/page?limit=50", 1_000), || {
        time_gets(world, "/plain/50", 1_000)
    })
}

/// Until the event `complete`. The client does not decode the objects.
pub(crate) fn stream_first(world: &World) -> Row {
    let request = http().get(url(world) + "/stream");
    let ours = time_task(world, world.size, async move {
        let (mut response, mut tail) = (request.send().await.unwrap(), Vec::<u8>::new());
        // The end of the result is followed by at most a heartbeat.
        while !tail.windows(10).any(|it| it == br#""complete""#) {
            let chunk = response.chunk().await.unwrap().unwrap();
            tail.drain(..tail.len().saturating_sub(10));
            tail.extend(&chunk[chunk.len().saturating_sub(400)..]);
        }
    });
    world.row(ours, || {
        time_gets(world, &format!("/plain/{}", world.size), 1).each(world.size)
    })
}

pub(crate) fn mirror_sync(world: &World) -> Row {
    let client = Client::new([url(world)]).unwrap();
    let (ours, mirror) = time(|| {
        world
            .runtime
            .block_on(client.mirror::<Workload>("/stream"))
            .unwrap()
    });
    assert_eq!(mirror.view().len(), world.size);
    world.row(ours.each(world.size), || plain_copy(world))
}

/// From an update until the mirror shows it. The floor is an update by a plain request.
pub(crate) fn mirror_update(world: &World) -> Row {
    let (store, client, ids) = (
        world.store(),
        Client::new([url(world)]).unwrap(),
        world.ids(world.calls(CALLS)),
    );
    let mirror = Arc::new(
        world
            .runtime
            .block_on(client.mirror::<Workload>("/stream"))
            .unwrap(),
    );
    let shared = Arc::clone(&mirror);
    let ours = time_task(world, ids.len(), async move {
        for id in ids {
            shared.wait_for(restart(&store, &id)).await.unwrap();
        }
    });
    // The mirror would decode the floor's updates, and its task frees the objects in the background.
    drop(mirror);
    std::thread::sleep(std::time::Duration::from_micros(20 * world.size as u64));
    world.row(ours, || plain_posts(world))
}
