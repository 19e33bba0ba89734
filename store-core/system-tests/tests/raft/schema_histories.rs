//! Seeded histories of three releases, in which members upgrade, go back, compact, are replaced and change leaders, while a client writes.
//!
//! The rule: if the operator follows the guide "Changing a table", every member catches up, members of the same release have equal objects
//! at equal versions, and `compare_members` reports no difference. The members run in real time, so a seed fixes only the operator's steps.

mod member;
mod world;

use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::http::Request;
use proposer::testing::{Random, for_each_seed};
use tower::ServiceExt as _;

use self::member::{Flag2, Order};
use self::world::World;
use crate::support::until;

const FLAGS: u64 = 8;
/// The client in the background writes only the flags from here on. A write would hide a lost field.
const FIRST_BUSY: u64 = 5;

struct Operator<'a> {
    world: &'a World,
    random: Random,
    release: u8,
}

impl Operator<'_> {
    fn any_member(&mut self) -> u64 {
        let ids: Vec<_> = self.world.members().into_keys().collect();
        self.random.pick(&ids).unwrap()
    }

    /// Writes flags. Those of release 1 often have the same alias.
    fn write(&mut self) {
        for _ in 0..3 {
            let id = self.random.number() % FIRST_BUSY;
            let alias = if self.release == 1 { id % 2 } else { id };
            self.world.commit(id, alias, Some(self.random.number()));
        }
    }

    fn maybe_compact(&mut self, id: u64) {
        if self.random.one_in(2) {
            self.world.order(Some(id), Order::CatchUp);
            self.world.order(Some(id), Order::Compact);
        }
    }

    fn step(&mut self) {
        let (world, id) = (self.world, self.any_member());
        match (self.random.below(10), self.release) {
            (0, _) => self.maybe_compact(id),
            (1, _) => world.leader().iter().for_each(|it| it.hand_over()),
            (2 | 3, release) => world.replace(id, release),
            (4..8, 1) => self.add_index_and_field(id),
            (4 | 5, 2) => self.take_one_back(id),
            (6, 2) => self.restart_all(1),
            (7, 2) => self.raise_format(id),
            // A member misses writes, and perhaps a compaction.
            (_, release) => {
                world.stop(id);
                self.write();
                world
                    .members()
                    .into_keys()
                    .for_each(|id| self.maybe_compact(id));
                world.start(id, release);
            }
        }
        world.order_all(Order::CatchUp);
        world.check();
        self.write();
    }

    fn restart_all(&mut self, release: u8) {
        self.world
            .members()
            .into_keys()
            .for_each(|id| self.world.start(id, release));
        self.release = release;
    }

    /// One member may miss the repair of the duplicates.
    fn add_index_and_field(&mut self, first: u64) {
        if self.random.one_in(3) {
            self.world.stop(first);
        }
        (0..FIRST_BUSY).for_each(|id| self.world.commit(id, id, None));
        self.world.start(first, 2);
        self.maybe_compact(first);
        self.restart_all(2);
    }

    fn take_one_back(&mut self, id: u64) {
        self.world.start(id, 1);
        self.write();
        self.maybe_compact(id);
        self.world.start(id, 2);
    }

    /// Tries release 3 on one member. Then goes back, or upgrades the other two, which may stop at the new format.
    fn raise_format(&mut self, first: u64) {
        let world = self.world;
        world.start(first, 3);
        self.write();
        self.maybe_compact(first);
        if self.random.one_in(2) {
            return world.start(first, 2);
        }
        let others: Vec<_> = world
            .members()
            .into_keys()
            .filter(|id| *id != first)
            .collect();
        for id in &others {
            world.stop(*id);
        }
        for id in others {
            world.start(id, 3);
        }
        self.release = 3;
    }
}

fn simulate(seed: u64) {
    let world = &World::new(1);
    thread::scope(|scope| {
        let (_running, ended) = mpsc::channel::<()>();
        scope.spawn(move || {
            let mut random = Random::new(!seed);
            while ended.recv_timeout(Duration::from_millis(20)) == Err(RecvTimeoutError::Timeout) {
                let id = FIRST_BUSY + random.number() % (FLAGS - FIRST_BUSY);
                if let Some(leader) = world.leader() {
                    leader.write(
                        Flag2 {
                            id,
                            alias: id,
                            ..Flag2::default()
                        },
                        random.one_in(4),
                    );
                }
                world.check();
            }
        });
        let mut operator = Operator {
            world,
            random: Random::new(seed),
            release: 1,
        };
        operator.write();
        (0..8).for_each(|_| operator.step());
    });
    world.order_all(Order::CatchUp);
    world.check();
    await_report(world, &[Some(""); 3]);
}

/// Waits until all members report the same.
fn await_report(world: &World, expected: &[Option<&str>]) {
    let is_expected = |report: &Vec<Option<String>>| {
        report
            .iter()
            .map(Option::as_deref)
            .eq(expected.iter().copied())
    };
    until(&format!("the report {expected:?}"), || {
        world.reports().iter().all(is_expected).then_some(())
    });
}

#[test]
fn members_agree_if_the_operator_follows_the_guide() {
    for_each_seed(
        "cargo test --workspace --test raft schema_histories::members",
        2,
        simulate,
    );
}

#[test]
fn a_member_that_differs_is_reported_until_it_is_replaced() {
    let (world, same, differs) = (World::new(1), Some(""), Some("flag"));
    world.commit(0, 0, None);
    world.start(1, 3);
    world.start(2, 3);
    let without_third = [same, same, None].map(|it| it.map(str::to_owned));
    until("a comparison of one release", || {
        (world.reports()[0] == without_third).then_some(())
    });

    world.start(3, member::ODD_THREE);
    await_report(&world, &[same, same, differs]);
    for (path, expected) in [
        (
            "/metrics",
            r#"raft_member_differs{member="3",table="flag"} 1"#,
        ),
        ("/api/overview", r#""differing_tables":["flag"]"#),
    ] {
        let get = async || {
            let request = Request::get(path).body(Body::empty()).unwrap();
            let response = world.members()[&1]
                .1
                .routes()
                .oneshot(request)
                .await
                .unwrap();
            String::from_utf8(
                to_bytes(response.into_body(), usize::MAX)
                    .await
                    .unwrap()
                    .into(),
            )
            .unwrap()
        };
        until(expected, || {
            world
                .runtime
                .block_on(get())
                .contains(expected)
                .then_some(())
        });
    }

    // Two members have no majority. They need no quorum, either.
    world.stop(2);
    await_report(&world, &[differs, None, differs]);
    // The alarm outlasts its member.
    world.stop(3);
    world.start(2, 3);
    until("a comparison without it", || {
        (world.reports()[0][1].as_deref() == same).then_some(())
    });
    assert_eq!(world.reports()[0][2].as_deref(), differs);
    world.replace(3, 3);
    await_report(&world, &[same; 3]);
}

/// Sends member 1 the requests of a fixture, and compares its answers.
fn replay(world: &World, recorded: &[u8]) {
    let asker = &world.members()[&2].1;
    let ask = |request: &[u8]| {
        let answer = asker.cluster().ask_comparer(1, request.to_vec());
        world.runtime.block_on(answer)
    };
    let recorded: Vec<_> = recorded.split(|byte| *byte == b'\n').collect();
    for pair in recorded.chunks(2) {
        assert_eq!(until("an answer", || ask(pair[0])), pair[1]);
    }
}

/// Member 1 has an empty table at version 0.
#[test]
fn the_messages_of_a_comparison_keep_their_format() {
    let world = World::new(2);
    let other_format = b"\x02\x81\xa5Begin\x83\xa5asker\x09\xa7release\xa12\xacopens_stowed\xc3";
    let other_release = b"\x01\x81\xa5Begin\x83\xa5asker\x09\xa7release\xa11\xacopens_stowed\xc3";
    let refusals = [
        &other_format[..],
        b"",
        other_release,
        b"\x01\xacOtherRelease",
    ];
    replay(&world, &refusals.join(&b'\n'));
    replay(&world, include_bytes!("../fixtures/comparison-1-stowed"));
}
