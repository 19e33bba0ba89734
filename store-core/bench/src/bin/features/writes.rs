//! Loading, updating and deleting.

use std::time::{Duration, SystemTime};

use crate::meter::{Cost, time, time_each};
use rusqlite::params;
use statehouse::prelude::*;

use crate::model::{Lease, Rollout, Tables, Workload, id, step, tenant, workload};
use crate::world::{World, insert, prepared, restart};
use crate::{Row, sql};

const CALLS: usize = 10_000;

pub(crate) fn load(world: &World) -> Row {
    let store = prepared(Store::new(Loopback::new()).unwrap());
    let ours = world.load(|objects| insert(&store, objects));
    drop(store);
    world.row(ours, || world.load_db().0)
}

pub(crate) fn load_journal(world: &World) -> Row {
    let journal = Journal::open_or_create(world.fresh("load"), JournalOptions::default()).unwrap();
    let store = prepared(Store::new(journal).unwrap());
    let ours = world.load(|objects| insert(&store, objects));
    drop(store);
    world.row(ours, || {
        let dir = world.fresh("load");
        std::fs::create_dir(&dir).unwrap();
        let db = sql::create(Some(&dir.join("db")));
        world.load(|objects| sql::insert(&db, objects))
    })
}

pub(crate) fn update(world: &World) -> Row {
    let (store, ids) = (world.store(), world.ids(world.calls(CALLS)));
    let ours = time_each(ids.len(), |at| restart(&store, &ids[at]));
    world.row(ours, || sql_updates(world, &ids))
}

/// The same update, prepared before the writer lock.
pub(crate) fn modify(world: &World) -> Row {
    let (store, ids) = (world.store(), world.ids(world.calls(CALLS)));
    let ours = time_each(ids.len(), |at| {
        store
            .modify::<Workload>(&ids[at], |it| it.restarts += 1)
            .unwrap()
    });
    world.row(ours, || sql_updates(world, &ids))
}

fn sql_updates(world: &World, ids: &[String]) -> Cost {
    let db = world.db();
    time_each(ids.len(), |at| {
        sql::transaction(db, || sql::restart(db, &ids[at]))
    })
}

pub(crate) fn update_indexed(world: &World) -> Row {
    let (store, ids) = (world.store(), world.ids(world.calls(CALLS)));
    let change = |it: &mut Workload| it.priority = (it.priority + 7) % 200;
    let ours = time_each(ids.len(), |at| {
        store.update(|tx| tx.modify(&*ids[at], change)).unwrap()
    });
    world.row(ours, || {
        let db = world.db();
        time_each(ids.len(), |at| {
            sql::transaction(db, || {
                let mut it = sql::get(db, &ids[at]);
                change(&mut it);
                let values = params![it.priority, sql::json(&it), it.id];
                sql::run(
                    db,
                    "UPDATE workload SET priority = ?, body = ? WHERE id = ?",
                    values,
                )
            })
        })
    })
}

/// Appends to the list of one object, which grows to 500 small structs.
pub(crate) fn grow_list(world: &World) -> Row {
    const STEPS: usize = 500;
    let store = world.store();
    store.update(|tx| tx.upsert(Rollout::default())).unwrap();
    let ours = time_each(STEPS, |at| {
        store
            .modify::<Rollout>(&0, |it| it.steps.push(step(at)))
            .unwrap()
    });
    store.update(|tx| tx.delete::<Rollout>(&0)).unwrap();
    world.row(ours, || {
        let (db, write) = (world.db(), "REPLACE INTO rollout VALUES (0, ?)");
        let json = |it: &Rollout| [serde_json::to_string(it).unwrap()];
        sql::run(db, write, json(&Rollout::default()));
        time_each(STEPS, |at| {
            sql::transaction(db, || {
                let mut it: Rollout = sql::decode(db, "SELECT body FROM rollout", []).remove(0);
                it.steps.push(step(at));
                sql::run(db, write, json(&it))
            })
        })
    })
}

pub(crate) fn delete_where(world: &World) -> Row {
    let store = world.store();
    let query = Workload::BY_LABELS.with("zone").with("zone-3").all();
    let gone: Vec<_> = store
        .view()
        .find(query.clone())
        .map(|it| Workload::clone(it))
        .collect();
    let (ours, deleted) = time(|| store.delete_where(query).unwrap());
    assert_eq!(deleted.count, gone.len());
    insert(&store, &gone);
    world.row(ours.each(gone.len()), || {
        let db = world.db();
        let delete = "DELETE FROM workload WHERE row IN (SELECT row FROM label WHERE key = 'zone' AND value = 'zone-3')";
        let (cost, count) = time(|| sql::run(db, delete, []));
        assert_eq!(count, gone.len());
        sql::insert(db, &gone);
        cost.each(count)
    })
}

/// Deletes a tenth of the tenants.
pub(crate) fn cascade(world: &World) -> Row {
    let store = world.store();
    let gone: Vec<_> = (0..world.size)
        .filter(|number| number % 100 < 10)
        .map(workload)
        .collect();
    let delete = |number| {
        store
            .delete_cascade::<crate::model::Tenant>(&tenant(number))
            .unwrap()
            .count
    };
    let (ours, count) = time(|| (0..10).map(delete).sum::<usize>());
    assert_eq!(count, gone.len() + 10);
    insert(&prepared(store), &gone);
    world.row(ours.each(count), || {
        let db = world.db();
        let cost = time_each(10, |number| {
            sql::run(db, "DELETE FROM tenant WHERE name = ?", [tenant(number)])
        });
        sql::add_tenants(db);
        sql::insert(db, &gone);
        cost.each(count / 10)
    })
}

/// Half as many leases as workloads are due at once.
pub(crate) fn expiry(world: &World) -> Row {
    let (store, count) = (world.store(), world.size / 2);
    let lease = |number| Lease {
        id: id(number),
        meta: Meta::default(),
        holder: tenant(number),
        until: SystemTime::UNIX_EPOCH + Duration::from_secs(number as u64),
    };
    let leases: Vec<_> = (0..count).map(lease).collect();
    store
        .batch_each(&leases, |tx, it| tx.create(it.clone()).map(drop))
        .unwrap();
    let mut last = store.watch(Watch::object::<Lease>(&id(count - 1)));
    let (ours, ()) = time(|| {
        let task = world
            .runtime
            .spawn(statehouse::service::expire::<Lease, Tables>(&store));
        last.recv().unwrap();
        task.abort();
    });
    assert!(store.view().is_empty::<Lease>());
    world.row(ours.each(count), || {
        let db = world.db();
        sql::transaction(db, || {
            for (number, it) in leases.iter().enumerate() {
                sql::run(
                    db,
                    "INSERT INTO lease VALUES (?, ?, ?)",
                    params![it.id, it.holder, number],
                );
            }
        });
        let portion =
            "DELETE FROM lease WHERE rowid IN (SELECT rowid FROM lease WHERE until <= ? LIMIT 200)";
        time(|| while sql::run(db, portion, [count]) > 0 {})
            .0
            .each(count)
    })
}
