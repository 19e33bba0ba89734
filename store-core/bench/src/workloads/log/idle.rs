//! What an idle leader and its follower exchange with the server, with notifications and with `pgbouncer=true`.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::thread;
use std::time::Duration;

use anyhow::Result;
use proposer_postgres::Database;
use store_core::Store;
use store_service::{Commands, RequestId};
use tokio::runtime::Runtime;

use super::{Run, Tables, await_each_other, job, timed, url};
use crate::clock::float;
use crate::table::{print_columns, print_row};
use crate::transactions::VALID;
use crate::worker::median;
use crate::workloads::ROUNDS;

/// The rounds are the second half of a quiet minute.
const QUIET_TIME: Duration = Duration::from_secs(30);
const ROUND_TIME: Duration = Duration::from_secs(10);
/// The message with which the server ends each statement.
const READY: &[u8] = b"Z\0\0\0\x05I";
const FIGURES: [&str; 3] = [
    "statements a second",
    "bytes a second to the server",
    "bytes a second from the server",
];

/// One for each of the [`FIGURES`].
type Counters = Arc<[AtomicUsize; 3]>;

pub(super) fn measure(port: u16) -> Result<()> {
    let services = thread::scope(|scope| {
        let modes = [false, true].map(|is_pooled| scope.spawn(move || service(port, is_pooled)));
        modes.map(|it| it.join().expect(VALID))
    });
    let columns = services.into_iter().collect::<Result<Vec<_>>>()?.concat();
    let names = ["leader", "follower", "leader, pooled", "follower, pooled"];
    print_columns("an idle instance", &names);
    let times = [
        "a command before, ms",
        "the first command after a minute, ms",
    ];
    for (row, label) in FIGURES.iter().chain(&times).enumerate() {
        print_row(label, &columns.iter().map(|it| it[row]).collect::<Vec<_>>());
    }
    Ok(())
}

/// Returns the figures of a leader and of its follower.
fn service(port: u16, is_pooled: bool) -> Result<[Vec<f64>; 2]> {
    let counters: [Counters; 2] = Default::default();
    let database = |at: usize| -> Result<Database> {
        let url = url(relay(port, &counters[at])?) + &format!("?pgbouncer={is_pooled}");
        Ok(Database::new(&url, &format!("idle_{is_pooled}"))?)
    };
    let leader = Store::<Tables>::new(database(0)?.create())?;
    let follower = Store::<Tables>::new(database(1)?.open())?;
    leader.update(|tx| tx.create(job(0)))?;
    await_each_other(&leader);
    let runtime = Runtime::new()?;
    let commands = runtime.block_on(async { [&leader, &follower].map(Commands::<Run>::new) });
    let send =
        |at: usize| timed(|| runtime.block_on(commands[at].send(&RequestId::random(), &Run(0))));
    let usual = |at| {
        (0..100)
            .map(|_| send(at))
            .collect::<Result<_, _>>()
            .map(median)
    };
    let before = [usual(0)?, usual(1)?];

    let take = || {
        counters
            .each_ref()
            .map(|all| all.each_ref().map(|it| it.swap(0, Relaxed)))
    };
    thread::sleep(QUIET_TIME);
    take();
    let round = |_| {
        thread::sleep(ROUND_TIME);
        take()
    };
    let rounds: Vec<_> = (0..ROUNDS).map(round).collect();
    // The follower's command comes first, because it needs both instances.
    let through_follower = send(1)?;
    let after = [send(0)?, through_follower];
    Ok([0, 1].map(|at| {
        let rate = |figure: usize| median(rounds.iter().map(|it| float(it[at][figure])).collect());
        let rates = (0..FIGURES.len()).map(|figure| rate(figure) / ROUND_TIME.as_secs_f64());
        rates.chain([before[at], after[at]]).collect()
    }))
}

/// Returns a port that leads to the server, and counts what passes.
fn relay(server: u16, counters: &Counters) -> Result<u16> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let (port, counters) = (listener.local_addr()?.port(), Arc::clone(counters));
    thread::spawn(move || -> io::Result<()> {
        loop {
            let ends = [
                listener.accept()?.0,
                TcpStream::connect(("127.0.0.1", server))?,
            ];
            for direction in 0..2 {
                let (from, to) = (
                    ends[direction].try_clone()?,
                    ends[1 - direction].try_clone()?,
                );
                let counters = Arc::clone(&counters);
                thread::spawn(move || pass(from, to, &counters, direction));
            }
        }
    });
    Ok(port)
}

fn pass(
    mut from: TcpStream,
    mut to: TcpStream,
    counters: &Counters,
    direction: usize,
) -> io::Result<()> {
    to.set_nodelay(true)?;
    let mut buffer = vec![0; 1 << 16];
    while let Ok(len @ 1..) = from.read(&mut buffer) {
        let ends = buffer[..len].windows(READY.len()).filter(|it| *it == READY);
        counters[0].fetch_add(ends.count(), Relaxed);
        counters[1 + direction].fetch_add(len, Relaxed);
        to.write_all(&buffer[..len])?;
    }
    to.shutdown(Shutdown::Write)
}
