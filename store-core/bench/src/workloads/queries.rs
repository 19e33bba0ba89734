//! Everyday queries in memory. `SQLite` has the same indexes, has run `ANALYZE`, and returns only counts.

use std::collections::BTreeMap;
use std::hint::black_box;
use std::time::Instant;

use anyhow::{Result, ensure};
use proposer::Loopback;
use rusqlite::Connection;
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Query, Read as _, Snapshot, Store, schema};

use crate::table::{print_columns, print_row};
use crate::worker::median;

const SIZES: [u64; 2] = [100_000, 1_000_000];
/// The length of a list of keys, and the number of groups.
const KEYS: u64 = 1_000;
const TURNS: usize = 7;

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
#[index(tenant, created)]
struct Job {
    #[key]
    id: u64,
    meta: Meta,
    tenant: String,
    #[index]
    worker: String,
    #[index]
    state: u8,
    #[index]
    queue: String,
    #[index]
    created: u64,
    #[index]
    labels: BTreeMap<String, String>,
}

schema! { struct Tables { Job } }

/// How a query is read.
#[derive(Clone, Copy)]
enum Reading {
    Count,
    Find,
    First(usize),
    /// The first page of 50.
    Page,
}

/// There are ten workers, a tenant with half of the jobs, and 100 jobs for each app. The newest 100 jobs wait (0); the others are done (1).
fn job(id: u64, jobs: u64) -> Job {
    let mixed = id.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 20;
    let env = if mixed.is_multiple_of(7) {
        "test"
    } else {
        "prod"
    };
    let labels = [
        ("env", env.to_owned()),
        ("app", format!("a{}", id % (jobs / 100))),
        ("zone", format!("z{}", mixed % 11)),
        ("team", format!("t{}", mixed % 13)),
    ];
    Job {
        id,
        meta: Meta::default(),
        tenant: format!("t{}", (mixed % 200).saturating_sub(100)),
        worker: format!("w{}", id % 10),
        state: (id + 100 < jobs).into(),
        queue: format!("q{}", id % KEYS),
        created: id,
        labels: labels.map(|(key, value)| (key.to_owned(), value)).into(),
    }
}

/// The name of a case, its query, and the rows that SQL counts for it.
type Case = (&'static str, Reading, Query<Job>, String);

fn cases(jobs: u64) -> [Case; 8] {
    use Reading::{Count, Find, First, Page};
    let labels = |[first, second]: [(&str, &str); 2]| {
        let label = |(key, value)| Job::BY_LABELS.with(key).with(value).all();
        let sql = format!(
            "label a JOIN label b USING (job) WHERE (a.key, a.value) = ('{}', '{}') AND (b.key, b.value) = ('{}', '{}')",
            first.0, first.1, second.0, second.1
        );
        (label(first).and(label(second)), sql)
    };
    let (app, app_sql) = labels([("env", "prod"), ("app", "a7")]);
    let (dense, dense_sql) = labels([("zone", "z1"), ("team", "t1")]);
    let waiting = Job::BY_WORKER.eq("w3").and(Job::BY_STATE.eq(&0));
    let waiting_sql = "job WHERE worker = 'w3' AND state = 0";
    let newest = Job::BY_STATE
        .eq(&1)
        .and(Job::BY_CREATED.range(&(jobs - 200)..));
    let tenant = Job::BY_TENANT_AND_CREATED.with("t0").all();
    let first = |rows: &str, order: &str, limit: usize| {
        format!("(SELECT * FROM {rows} ORDER BY {order} LIMIT {limit})")
    };
    [
        (
            "count a worker's waiting jobs",
            Count,
            waiting.clone(),
            waiting_sql.to_owned(),
        ),
        (
            "find the first of them",
            First(1),
            waiting,
            first(waiting_sql, "id", 1),
        ),
        (
            "find by a common and a rare label",
            Find,
            app.clone(),
            app_sql.clone(),
        ),
        (
            "a page of 50 of them",
            Page,
            app,
            first(&app_sql, "job", 50),
        ),
        (
            "find by two labels with 8 % of the jobs each",
            Find,
            dense,
            dense_sql,
        ),
        (
            "find the done jobs among the newest 200",
            Find,
            newest,
            format!("job WHERE state = 1 AND created >= {}", jobs - 200),
        ),
        (
            "count a tenant's jobs",
            Count,
            tenant.clone(),
            "job WHERE tenant = 't0'".to_owned(),
        ),
        (
            "find its newest 50",
            First(50),
            tenant.rev(),
            first("job WHERE tenant = 't0'", "created DESC", 50),
        ),
    ]
}

/// Returns a list of keys and two bounds, each in both orders. The keys are scattered, and not sorted.
fn lists_and_bounds(jobs: u64) -> [Case; 4] {
    let times: Vec<_> = (0..KEYS).map(|at| at * 618_033 % jobs).collect();
    let texts: Vec<_> = times.iter().map(u64::to_string).collect();
    let (first, end) = (jobs / 2, jobs / 2 + 20);
    let list = (
        Job::BY_CREATED.any_of(&times),
        format!("created IN ({})", texts.join(",")),
    );
    let done = (Job::BY_STATE.eq(&1), "state = 1".to_owned());
    let since = (
        Job::BY_CREATED.range(&first..),
        format!("created >= {first}"),
    );
    let until = (Job::BY_CREATED.range(..&end), format!("created < {end}"));
    [
        ("find by a list of 1 000 keys and a state", &list, &done),
        ("the same, with the state first", &done, &list),
        ("find 20 jobs by two bounds", &since, &until),
        ("the same, with the upper bound first", &until, &since),
    ]
    .map(|(name, (a, a_sql), (b, b_sql))| {
        (
            name,
            Reading::Find,
            a.clone().and(b.clone()),
            format!("job WHERE {a_sql} AND {b_sql}"),
        )
    })
}

pub(super) fn compare() -> Result<()> {
    for jobs in SIZES {
        let (view, db) = (load_store(jobs)?, load_sqlite(jobs)?);
        print_columns(&format!("{jobs} jobs, us"), &["Statehouse", "SQLite"]);
        compare_cases(jobs, &view, &db)?;
        compare_groups(&view, &db)?;
        compare_streams(&view)?;
    }
    Ok(())
}

fn compare_groups(view: &Snapshot<Tables>, db: &Connection) -> Result<()> {
    let weight = |(queue, count): (String, usize)| queue.len() * count;
    let ours = || Ok(view.groups(&Job::BY_QUEUE, ..).map(weight).sum());
    let theirs = || {
        let mut groups = db.prepare_cached("SELECT queue, count(*) FROM job GROUP BY queue")?;
        let weights = groups.query_map((), |row| row.try_into().map(weight))?;
        Ok(weights.sum::<Result<_, _>>()?)
    };
    measure("count by 1 000 groups", [&ours, &theirs])
}

fn compare_streams(view: &Snapshot<Tables>) -> Result<()> {
    let field: fn(&Job) -> usize = |job| job.state.into();
    let json: fn(&Job) -> usize = |job| serde_json::to_vec(job).map_or(0, |text| text.len());
    print_columns("all jobs, us", &["find_owned", "find"]);
    for (name, read) in [
        ("read one number of each", field),
        ("encode each as JSON", json),
    ] {
        let owned = || {
            Ok(view
                .find_owned(Query::<Job>::all())
                .map(|job| read(&job))
                .sum())
        };
        let borrowed = || Ok(view.find(Query::<Job>::all()).map(|job| read(job)).sum());
        measure(name, [&owned, &borrowed])?;
    }
    Ok(())
}

fn compare_cases(jobs: u64, view: &Snapshot<Tables>, db: &Connection) -> Result<()> {
    for (name, reading, query, rows) in cases(jobs).into_iter().chain(lists_and_bounds(jobs)) {
        let ours = || {
            Ok(match reading {
                Reading::Count => view.count(query.clone()),
                Reading::Find => view.find(query.clone()).map(black_box).count(),
                Reading::First(limit) => {
                    view.find(query.clone().limit(limit)).map(black_box).count()
                }
                Reading::Page => view.page_after(query.clone(), 50, None)?.objects.len(),
            })
        };
        let sql = format!("SELECT count(*) FROM {rows}");
        let theirs = || Ok(db.prepare_cached(&sql)?.query_row((), |row| row.get(0))?);
        measure(name, [&ours, &theirs])?;
    }
    Ok(())
}

/// Prints the median times of two queries with the same result, in microseconds.
///
/// They take turns, because the speed of a shared machine changes within seconds. The first run of each turn only warms the caches.
fn measure(name: &str, queries: [&dyn Fn() -> Result<usize>; 2]) -> Result<()> {
    let (mut times, mut results) = ([Vec::new(), Vec::new()], [0; 2]);
    for side in (0..2 * TURNS).map(|turn| turn % 2) {
        results[side] = queries[side]()?;
        let start = Instant::now();
        black_box(queries[side]()?);
        times[side].push(start.elapsed().as_secs_f64() * 1e6);
    }
    ensure!(
        results[0] == results[1],
        "{name}: the results differ: {results:?}"
    );
    print_row(name, &times.map(median));
    Ok(())
}

fn load_store(jobs: u64) -> Result<Snapshot<Tables>> {
    let store = Store::<Tables>::new(Loopback::new())?;
    for first in (0..jobs).step_by(1_000) {
        store.update(|tx| {
            (first..first + 1_000).try_for_each(|id| tx.create(job(id, jobs)).map(drop))
        })?;
    }
    Ok(store.view())
}

fn load_sqlite(jobs: u64) -> Result<Connection> {
    let db = Connection::open_in_memory()?;
    db.execute_batch(
        "CREATE TABLE job (id INTEGER PRIMARY KEY, tenant, worker, state, created, queue);
         CREATE TABLE label (job INTEGER, key, value, PRIMARY KEY (job, key)) WITHOUT ROWID;
         BEGIN",
    )?;
    for job in (0..jobs).map(|id| job(id, jobs)) {
        let row = (
            job.id,
            job.tenant,
            job.worker,
            job.state,
            job.created,
            job.queue,
        );
        db.prepare_cached("INSERT INTO job VALUES (?, ?, ?, ?, ?, ?)")?
            .execute(row)?;
        for (key, value) in job.labels {
            db.prepare_cached("INSERT INTO label VALUES (?, ?, ?)")?
                .execute((job.id, key, value))?;
        }
    }
    db.execute_batch(
        "COMMIT;
         CREATE INDEX by_tenant ON job (tenant, created);
         CREATE INDEX by_worker ON job (worker);
         CREATE INDEX by_state ON job (state);
         CREATE INDEX by_created ON job (created);
         CREATE INDEX by_queue ON job (queue);
         CREATE INDEX by_label ON label (key, value);
         ANALYZE",
    )?;
    Ok(db)
}
