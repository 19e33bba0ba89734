//! Gets, queries, pages and counts. Each reads a string of every object that it finds.

use std::sync::Arc;

use crate::meter::{Cost, time, time_each};
use statehouse::prelude::*;

use crate::model::{Phase, Workload, name, tenant};
use crate::world::World;
use crate::{Row, sql};

const CALLS: usize = 20_000;
const PAGE: usize = 100;

pub(crate) fn touch<'a>(objects: impl IntoIterator<Item = &'a Arc<Workload>>) -> usize {
    objects
        .into_iter()
        .map(|it| usize::from(it.message.as_bytes()[0]))
        .sum()
}

fn label(key: &str, value: &str) -> Query<Workload> {
    Workload::BY_LABELS.with(key).with(value).all()
}

pub(crate) fn get(world: &World) -> Row {
    let (store, ids) = (world.store(), world.ids(CALLS));
    let ours = time_each(CALLS, |at| touch(store.view().get::<Workload>(&ids[at])));
    world.row(ours, || {
        let db = world.db();
        time_each(CALLS, |at| sql::get(db, &ids[at]))
    })
}

pub(crate) fn query_unique(world: &World) -> Row {
    let (store, names) = (
        world.store(),
        world
            .numbers(CALLS)
            .into_iter()
            .map(name)
            .collect::<Vec<_>>(),
    );
    let ours = time_each(CALLS, |at| {
        touch(store.view().find(Workload::BY_NAME.eq(&names[at])))
    });
    world.row(ours, || {
        let db = world.db();
        time_each(CALLS, |at| {
            sql::find(db, "SELECT body FROM workload WHERE name = ?", [&names[at]])
        })
    })
}

/// A common and a rare label, which a four-hundredth of the objects have.
pub(crate) fn query_labels(world: &World) -> Row {
    let (store, app) = (world.store(), |at| format!("app-{at}"));
    let (ours, _) = time(|| {
        (0..100)
            .map(|at| {
                touch(
                    store
                        .view()
                        .find(label("env", "prod").and(label("app", &app(at)))),
                )
            })
            .sum::<usize>()
    });
    let found = store.view().count(label("env", "prod"));
    world.row(ours.each(found), || {
        let db = world.db();
        let query = "SELECT body FROM label a CROSS JOIN label b USING (row) CROSS JOIN workload USING (row)
            WHERE a.key = 'app' AND a.value = ? AND b.key = 'env' AND b.value = 'prod'";
        time(|| (0..100).map(|at| sql::find(db, query, [app(at)]).len()).sum::<usize>()).0.each(found)
    })
}

/// The first 20 of a sorted queue.
pub(crate) fn query_top(world: &World) -> Row {
    let store = world.store();
    let ours = time_each(1_000, |_| {
        touch(
            store
                .view()
                .find(Workload::QUEUE.with(Phase::Pending).all().limit(20)),
        )
    });
    world.row(ours, || {
        let db = world.db();
        time_each(1_000, |_| {
            sql::find(
                db,
                "SELECT body FROM workload WHERE phase = 0 ORDER BY priority DESC LIMIT 20",
                [],
            )
        })
    })
}

/// A field without an index.
pub(crate) fn query_filter(world: &World) -> Row {
    let store = world.store();
    let (ours, _) = time(|| {
        touch(
            store
                .view()
                .find(Query::<Workload>::all().filter(|it| it.node == "node-0007")),
        )
    });
    world.row(ours.each(world.size), || {
        let db = world.db();
        time(|| {
            sql::find(
                db,
                "SELECT body FROM workload WHERE body ->> 'node' = 'node-0007'",
                [],
            )
        })
        .0
        .each(world.size)
    })
}

/// Reads pages until the last one, and returns the cost of an object.
fn all_pages(page: impl Fn(Option<&str>) -> statehouse::store::KeyPage<Workload>) -> Cost {
    let (cost, count) = time(|| {
        let (mut token, mut count) = (None, 0);
        loop {
            let page = page(token.as_deref());
            std::hint::black_box(touch(&page.objects));
            (token, count) = (page.next, count + page.objects.len());
            if token.is_none() {
                return count;
            }
        }
    });
    cost.each(count)
}

/// Reads the pages of a query that takes the last value of `key` as its parameter.
fn all_sql_pages(world: &World, query: &str, key: fn(&Workload) -> &String) -> Cost {
    let db = world.db();
    let (cost, count) = time(|| {
        let (mut after, mut count) = (String::new(), 0);
        loop {
            let page = sql::find(db, query, [&after]);
            let Some(last) = page.last() else {
                return count;
            };
            (after, count) = (key(last).clone(), count + page.len());
        }
    });
    cost.each(count)
}

pub(crate) fn page_by_key(world: &World) -> Row {
    let store = world.store();
    let ours = all_pages(|token| store.view().page_after(Query::all(), PAGE, token).unwrap());
    world.row(ours, || {
        all_sql_pages(
            world,
            "SELECT body FROM workload WHERE id > ? ORDER BY id LIMIT 100",
            |it| &it.id,
        )
    })
}

pub(crate) fn page_sorted(world: &World) -> Row {
    let store = world.store();
    let ours = all_pages(|token| {
        store
            .view()
            .page_by_index(Workload::BY_NAME.all(), PAGE, token)
            .unwrap()
    });
    world.row(ours, || {
        all_sql_pages(
            world,
            "SELECT body FROM workload WHERE name > ? ORDER BY name LIMIT 100",
            |it| &it.name,
        )
    })
}

/// The workloads with one label, sorted by their name.
pub(crate) fn page_filtered(world: &World) -> Row {
    let (store, query) = (
        world.store(),
        Workload::BY_NAME.all().and(label("zone", "zone-3")),
    );
    let ours = all_pages(|token| {
        store
            .view()
            .page_by_index(query.clone(), PAGE, token)
            .unwrap()
    });
    let query = "SELECT body FROM workload CROSS JOIN label USING (row) WHERE name > ? AND key = 'zone' AND value = 'zone-3'
        ORDER BY name LIMIT 100";
    world.row(ours, || all_sql_pages(world, query, |it| &it.name))
}

pub(crate) fn count(world: &World) -> Row {
    let store = world.store();
    let ours = time_each(1_000, |at| {
        store.view().count(Workload::BY_TENANT.eq(&tenant(at)))
    });
    world.row(ours, || {
        let db = world.db();
        time_each(1_000, |at| {
            sql::numbers(
                db,
                "SELECT count(*) FROM workload WHERE tenant = ?",
                [tenant(at)],
            )
        })
    })
}

/// A tenant's running workloads, by two indexes.
pub(crate) fn count_and(world: &World) -> Row {
    let store = world.store();
    let query = |at| {
        Workload::BY_TENANT
            .eq(&tenant(at))
            .and(Workload::QUEUE.with(Phase::Running).all())
    };
    let ours = time_each(100, |at| store.view().count(query(at)));
    world.row(ours, || {
        let db = world.db();
        time_each(100, |at| {
            sql::numbers(
                db,
                "SELECT count(*) FROM workload WHERE tenant = ? AND phase = 2",
                [tenant(at)],
            )
        })
    })
}

pub(crate) fn group(world: &World) -> Row {
    let store = world.store();
    let ours = time_each(100, |_| {
        store
            .view()
            .groups(&Workload::BY_TENANT, ..)
            .map(|(_, count)| count)
            .sum::<usize>()
    });
    world.row(ours, || {
        let db = world.db();
        time_each(5, |_| {
            sql::numbers(
                db,
                "SELECT count(*), tenant FROM workload GROUP BY tenant",
                [],
            )
        })
    })
}
