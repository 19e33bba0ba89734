//! Measures whole clusters, beside Docker's own manager and etcd where they are installed. `cargo xtask bench cluster` runs it.
//!
//! One client drives both kinds of managers, through the remote port. Docker's managers need root, because each gets a network
//! namespace; ours then get one, too.

mod against;
mod churn;
mod delays;
mod dockerd;
mod etcd;
mod faults;
mod fleet;
mod joins;
mod latency;
mod members;
mod probes;
mod report;
mod services;
mod single;
mod socket;
mod swarm;
mod tasks;
mod updates;
mod writes;

use std::path::PathBuf;
use std::time::Duration;

use clap::error::ErrorKind;
use clap::{CommandFactory as _, Parser, ValueEnum};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use self::report::Report;
use self::swarm::Site;

/// The client shares the processors with the servers, so it should take little of them.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Measure whole clusters, beside Docker's own manager and etcd
#[derive(Parser)]
#[command(override_usage = "cargo xtask bench cluster [OPTIONS] [PART]...")]
struct Options {
    /// What to measure. Default: everything
    #[arg(value_name = "PART")]
    parts: Vec<Part>,
    /// Leave out Docker's manager, which takes most of the time
    #[arg(long)]
    no_docker: bool,
    /// Instead of the parts, compare this build with another `stated`, such as the last release
    #[arg(long, value_name = "PROGRAM", conflicts_with_all = ["parts", "no_docker", "minutes", "tasks"], value_parser = program)]
    against: Option<PathBuf>,
    /// Numbers of tasks to start
    #[arg(long, value_delimiter = ',', default_values_t = [1_000, 10_000, 50_000, 100_000])]
    tasks: Vec<usize>,
    /// Duration of the rolling updates
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=10_000))]
    minutes: u64,
    /// Additional time of each flush, for the part `latency` alone. It needs strace
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u64).range(..=100))]
    flush_ms: u64,
    /// Additional time of a round trip between members, for the part `latency` alone
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u64).range(..=300))]
    round_trip_ms: u64,
    /// Passed by `cargo xtask`.
    #[arg(long, hide = true, default_value = concat!(env!("CARGO_TARGET_TMPDIR"), "/../bench/cluster.json"))]
    results: PathBuf,
    /// Passed by cargo.
    #[arg(long, hide = true)]
    bench: bool,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum Part {
    /// Memory and writes of one manager
    Single,
    /// Writes of three managers, beside etcd
    Writes,
    /// Latency of writes and reads on three members of the library, beside etcd
    Latency,
    /// From a new service to its running tasks
    Tasks,
    /// Up to 10 000 workers join
    Joins,
    /// 5 000 workers lose their leader, then a fifth of them fall silent
    Faults,
    /// Memory and disk during rolling updates
    Updates,
    /// Memory of a small cluster in which services and workers come and go
    Churn,
}

/// Cargo runs a benchmark in the directory of its package, where a relative path would mean something else.
fn program(path: &str) -> Result<PathBuf, &'static str> {
    let path = PathBuf::from(path);
    let is_program = path.is_absolute() && path.is_file();
    (is_program.then_some(path)).ok_or("give the absolute path of a `stated`")
}

fn main() {
    let options = Options::parse();
    if options.flush_ms + options.round_trip_ms > 0 && options.parts != [Part::Latency] {
        let what = "only the part `latency` has delays; name it, and no other part";
        Options::command()
            .error(ErrorKind::ArgumentConflict, what)
            .exit();
    }
    delays::delay_flushes(Duration::from_millis(options.flush_ms));
    // Each worker has a connection, and many systems allow 1024 open files by default.
    let maximum = getrlimit(Resource::Nofile).maximum;
    let files = Rlimit {
        current: maximum,
        maximum,
    };
    setrlimit(Resource::Nofile, files).unwrap();
    // By default, each simulated worker would also compute a key on P-384, which no manager uses.
    let provider = stated_manager::tls::provider();
    provider.install_default().unwrap();
    // Before the runtime, whose threads must be in the site's network.
    let site = match options.against {
        Some(_) => Site::default(),
        None => Site::enter(!options.no_docker),
    };
    let mut report = Report::new(options.results);
    let measuring = async {
        if let Some(other) = &options.against {
            return against::run(&site, other, &mut report).await;
        }
        let is_wanted = |part: &&Part| options.parts.is_empty() || options.parts.contains(part);
        for part in Part::value_variants().iter().filter(is_wanted) {
            match part {
                Part::Single => single::run(&site, &mut report).await,
                Part::Writes => writes::run(&mut report).await,
                Part::Latency => {
                    latency::run(Duration::from_millis(options.round_trip_ms), &mut report).await;
                }
                Part::Tasks => tasks::run(&site, &options.tasks, &mut report).await,
                Part::Joins => joins::run(&site, &mut report).await,
                Part::Faults => faults::run(&site, &mut report).await,
                Part::Churn => churn::run(&site, &mut report).await,
                Part::Updates => {
                    updates::run(&site, Duration::from_mins(options.minutes), &mut report).await;
                }
            }
        }
    };
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        // Dropping the measurement ends its servers.
        tokio::select! {
            () = measuring => {}
            _ = tokio::signal::ctrl_c() => eprintln!("interrupted"),
        }
    });
}
