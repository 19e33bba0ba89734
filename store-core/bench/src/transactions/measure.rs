//! The objects and the measurements: the same work with each database.

use std::hint::black_box;
use std::sync::{Barrier, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};

use super::{Database, Field, Fields, VALID};
use crate::clock::{Clock, TURN, float, microseconds};
use crate::worker::{self, resident_bytes};

pub(crate) const INSERTS_IN_A_TRANSACTION: usize = 1_000;
const ID_LEN: usize = 25;
const GROUPS: usize = 1_000;
const NODES: usize = 499;
/// Number of updates between two reads of the clock.
const UPDATES_IN_A_BATCH: usize = 20;
/// Number of updates that are prepared for a turn. A writer that has made its share begins again.
const UPDATES_PREPARED: usize = 64_000;
/// Number of gets of each thread between two reads of the clock: enough to outweigh the start of a thread.
const GETS_IN_A_BATCH: usize = 10_000;

struct Measurements<D> {
    database: D,
    clock: Clock,
    objects: usize,
    /// How many random numbers have been drawn.
    drawn: u64,
}

/// Answers requests with a database of type `D`.
pub(super) fn serve<D: Database>(clock: Clock) -> Result<()> {
    let mut all = Measurements {
        database: D::new(),
        clock,
        objects: 0,
        drawn: 0,
    };
    worker::serve(|measurement, number| {
        Ok(match measurement {
            "memory" => resident_bytes()?,
            "insert" => all.insert(number),
            "get" => all.get(number),
            "scan" => all.scan(),
            "update" => all.update(number, note),
            "move" => all.update(number, |number| Field::Node(node(number))),
            "tail" => all.tail(number),
            _ => bail!("unknown measurement `{measurement}`"),
        })
    })
}

impl<D: Database> Measurements<D> {
    fn insert(&mut self, count: usize) -> f64 {
        let mut took = Duration::ZERO;
        for _ in 0..count / INSERTS_IN_A_TRANSACTION {
            let numbers = self.objects..self.objects + INSERTS_IN_A_TRANSACTION;
            self.objects = numbers.end;
            let objects = numbers.map(object).collect();
            took += self.clock.time(|| self.database.insert(objects)).1;
        }
        microseconds(took) / float(count)
    }

    fn get(&mut self, threads: usize) -> f64 {
        let (database, drawn) = (&self.database, &mut self.drawn);
        let mut ids = || -> Vec<_> {
            let numbers = (0..GETS_IN_A_BATCH).map(|_| draw(drawn) % self.objects);
            numbers.map(id).collect()
        };
        let get_all = |ids: &Vec<String>| {
            for id in ids {
                assert!(black_box(database.get(id)) > 0);
            }
        };
        let prepare = || (0..threads).map(|_| ids()).collect::<Vec<_>>();
        let each = self.clock.turn(prepare, |lists| {
            thread::scope(|scope| {
                for ids in &lists[1..] {
                    scope.spawn(|| get_all(ids));
                }
                get_all(&lists[0]);
            });
            threads * GETS_IN_A_BATCH
        });
        match self.clock {
            Clock::Wall => each,
            Clock::Processor => each / float(threads),
        }
    }

    fn scan(&mut self) -> f64 {
        let prepare = || [(); 10].map(|()| group(draw(&mut self.drawn)));
        self.clock.turn(prepare, |groups| {
            let expected = groups.len() * self.objects / GROUPS;
            let rows = groups.each_ref().map(|group| self.database.scan(group));
            assert_eq!(rows.iter().sum::<usize>(), expected);
            expected
        })
    }

    /// Returns the time of a turn, divided by the updates of all writers.
    fn update(&mut self, writers: usize, field: fn(usize) -> Field) -> f64 {
        let (updates, took) = self.write(writers, field, |update| update());
        microseconds(took) / float(updates.len())
    }

    /// Returns the 99.9th percentile of the times of updates, including their waits for other writers.
    fn tail(&mut self, writers: usize) -> f64 {
        let clock = self.clock;
        let (mut times, _) = self.write(writers, note, |update| clock.time(update).1);
        let place = times.len() * 999 / 1_000;
        microseconds(*times.select_nth_unstable(place).1)
    }

    /// Lets each writer update objects of its own for one turn. Returns the results of `measure`, which makes each update, and the time.
    fn write<T: Send>(
        &mut self,
        writers: usize,
        field: fn(usize) -> Field,
        measure: impl Fn(&dyn Fn()) -> T + Sync,
    ) -> (Vec<T>, Duration) {
        // Few allocations, so that the preparation leaves the database's heap as it is.
        let mut lists = vec![String::new(); writers];
        for _ in 0..UPDATES_PREPARED {
            let number = draw(&mut self.drawn) % self.objects;
            lists[number % writers].push_str(&id(number));
        }
        let fields: Vec<_> = (0..NODES).map(|_| field(draw(&mut self.drawn))).collect();
        let (start, end) = (Barrier::new(writers), OnceLock::new());
        let write_all = |list: &String| {
            let ids = (0..list.len())
                .step_by(ID_LEN)
                .map(|at| &list[at..][..ID_LEN]);
            let mut updates = ids.cycle().zip(fields.iter().cycle());
            let (mut id, mut results) = (String::new(), Vec::new());
            let end = *end.get_or_init(|| Instant::now() + TURN);
            while Instant::now() < end {
                for (next, field) in updates.by_ref().take(UPDATES_IN_A_BATCH) {
                    next.clone_into(&mut id);
                    results.push(measure(&|| self.database.update(&id, field)));
                }
            }
            results
        };
        thread::scope(|scope| {
            let (start, write_all) = (&start, &write_all);
            let writer = |list| {
                scope.spawn(move || {
                    start.wait();
                    write_all(list)
                })
            };
            let others: Vec<_> = lists[1..].iter().map(writer).collect();
            self.clock.time(|| {
                start.wait();
                let mut all = write_all(&lists[0]);
                all.extend(
                    others
                        .into_iter()
                        .flat_map(|other| other.join().expect(VALID)),
                );
                all
            })
        })
    }
}

pub(crate) fn object(number: usize) -> Fields {
    Fields {
        id: id(number),
        name: format!("object-{number}"),
        group: group(number),
        node: node(number),
        note: "as it was created".to_owned(),
    }
}

/// Returns 25 characters in base 36 that look random.
pub(crate) fn id(number: usize) -> String {
    let digit = |place| (mix(number as u64 * 25 + place) % 36) as u32;
    let digits = (0..25).filter_map(|place| char::from_digit(digit(place), 36));
    let mut id = String::with_capacity(ID_LEN);
    id.extend(digits);
    id
}

fn group(number: usize) -> String {
    format!("group-{}", number % GROUPS)
}

fn node(number: usize) -> String {
    format!("node-{}", number % NODES)
}

fn note(number: usize) -> Field {
    Field::Note(format!("changed {number}"))
}

/// Returns the next random number.
fn draw(drawn: &mut u64) -> usize {
    *drawn += 1;
    (mix(!*drawn) >> 33) as usize
}

/// The function of `SplitMix64`.
const fn mix(number: u64) -> u64 {
    let z = number.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let z = (z ^ z >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let z = (z ^ z >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ z >> 31
}
