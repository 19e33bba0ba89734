//! The objects and the measurements: the same work with each database.

use std::hint::black_box;
use std::thread;
use std::time::Duration;

use anyhow::{Result, bail};

use super::{Database, Field, Fields};
use crate::clock::{Clock, float, microseconds};
use crate::worker::{self, resident_bytes};

const INSERTS_IN_A_TRANSACTION: usize = 1_000;
const GROUPS: usize = 1_000;
const NODES: usize = 499;
/// Number of updates between two reads of the clock.
const UPDATES_IN_A_BATCH: usize = 200;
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
            "update" => all.update(note),
            "move" => all.update(|number| Field::Node(node(number))),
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

    fn update(&mut self, field: fn(usize) -> Field) -> f64 {
        let drawn = &mut self.drawn;
        let mut update = || (id(draw(drawn) % self.objects), field(draw(drawn)));
        let prepare = || {
            (0..UPDATES_IN_A_BATCH)
                .map(|_| update())
                .collect::<Vec<_>>()
        };
        self.clock.turn(prepare, |updates| {
            for (id, field) in updates.drain(..) {
                self.database.update(&id, field);
            }
            UPDATES_IN_A_BATCH
        })
    }

    /// Returns the 99.9th percentile of the times of `count` updates.
    fn tail(&mut self, count: usize) -> f64 {
        let update = |_| {
            let number = draw(&mut self.drawn);
            let (id, note) = (id(number % self.objects), note(number));
            self.clock.time(|| self.database.update(&id, note)).1
        };
        let mut times: Vec<_> = (0..count).map(update).collect();
        microseconds(*times.select_nth_unstable(count * 999 / 1_000).1)
    }
}

fn object(number: usize) -> Fields {
    Fields {
        id: id(number),
        name: format!("object-{number}"),
        group: group(number),
        node: node(number),
        note: "as it was created".to_owned(),
    }
}

/// Returns 25 characters in base 36 that look random.
fn id(number: usize) -> String {
    let digit = |place| (mix(number as u64 * 25 + place) % 36) as u32;
    let digits = (0..25).filter_map(|place| char::from_digit(digit(place), 36));
    let mut id = String::with_capacity(25);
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
