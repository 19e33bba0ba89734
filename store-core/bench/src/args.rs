//! The command line: what to compare, and what a child process measures.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use clap::{Args, Parser, Subcommand};

use crate::dataset;
use crate::effort::Effort;
use crate::engine::Name;
use crate::swarmkit::Reference;
use crate::{objects, watch};

/// Default sizes, in objects.
const SIZES: &str = "10k,100k,1m";

/// Sizes of a quick run, in objects.
const QUICK_SIZES: &[usize] = &[10_000];

/// Additional size of `--plot`, for our engine only: the others would need too much time and memory.
const PLOT_SIZES: &[usize] = &[4_000_000];

#[derive(Debug, Parser)]
#[command(about = "Compares the engine of store-core, and its watches, with similar libraries")]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Compare our engine with others, and print a table; same as `cargo xtask bench engine`.
    #[command(override_usage = "cargo xtask bench engine [OPTIONS]")]
    Compare(Compare),
    /// Compare the orchestration tables with SwarmKit's; same as `cargo xtask bench objects`.
    #[command(override_usage = "cargo xtask bench objects [OPTIONS]")]
    Objects(objects::Options),
    /// Measure the commit pipeline of a store; same as `cargo xtask bench pipeline`.
    #[command(override_usage = "cargo xtask bench pipeline [OPTIONS]")]
    Pipeline(Pipeline),
    /// Draw the plots of `cargo xtask bench cluster`.
    PlotCluster {
        /// The file `cluster.json`
        results: PathBuf,
    },
    /// Measure one engine at one size, and print one line of JSON.
    Run(Run),
    /// Compare our watches with others, and print a table; same as `cargo xtask bench watch`.
    #[command(override_usage = "cargo xtask bench watch [OPTIONS]")]
    Watch(watch::args::Compare),
    /// Measure the watches of one library, and print one line of JSON.
    WatchRun(watch::args::Run),
}

/// What to compare.
#[derive(Debug, Args)]
pub(crate) struct Compare {
    /// Numbers of objects, with `k` for thousands and `m` for millions
    #[arg(long, value_delimiter = ',', value_parser = size, default_value = SIZES)]
    sizes: Vec<usize>,
    /// Engines to compare with
    #[arg(
        long,
        value_enum,
        value_delimiter = ',',
        default_value = "btreemap,imbl,go-memdb",
        conflicts_with = "no_peers"
    )]
    peers: Vec<Name>,
    /// Measure only our engine
    #[arg(long)]
    no_peers: bool,
    /// Few rounds with 10k objects: shows that everything works, but the times mean little
    #[arg(long, conflicts_with = "sizes")]
    quick: bool,
    /// Also measure our engine with 4m objects, for a longer plot
    #[arg(long)]
    plot: bool,
    /// How often to measure each engine at each size, taking turns; the median counts
    #[arg(long, value_name = "NUMBER", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    passes: u32,
    /// Directory for `engine.json` and `engine.html`
    #[arg(long, value_name = "DIR", default_value = "target/bench")]
    pub(crate) out: PathBuf,
}

impl Compare {
    /// Returns the engines to compare with, without duplicates, in the order of the table's columns.
    pub(crate) fn peers(&self) -> Vec<Name> {
        let wanted = |name: &Name| !self.no_peers && self.peers.contains(name);
        Name::PEERS.into_iter().filter(wanted).collect()
    }

    /// Returns the sizes for all engines, in ascending order, without duplicates.
    pub(crate) fn sizes(&self) -> Vec<usize> {
        ascending(if self.quick { QUICK_SIZES } else { &self.sizes })
    }

    /// Returns the sizes for our engine: [`Compare::sizes`], and the additional one for the plot.
    pub(crate) fn our_sizes(&self) -> Vec<usize> {
        let more = if self.plot { PLOT_SIZES } else { &[] };
        ascending(&[&self.sizes(), more].concat())
    }

    /// Returns how often to measure each engine at each size.
    pub(crate) fn passes(&self) -> u32 {
        if self.quick { 1 } else { self.passes }
    }

    /// Returns how much one process measures.
    pub(crate) fn effort(&self) -> Effort {
        if self.quick {
            Effort::QUICK
        } else {
            Effort::FULL
        }
    }
}

/// Options of the pipeline benchmark.
#[derive(Debug, Args)]
pub(crate) struct Pipeline {
    /// Directory on the disk to measure
    #[arg(long, value_name = "DIR")]
    disk: Option<PathBuf>,
    /// How long to write transactions to the disk, in seconds
    #[arg(long, value_name = "SECONDS", default_value_t = 9.0)]
    seconds: f64,
    /// How long the log does not respond, in seconds
    #[arg(long, value_name = "SECONDS", default_value_t = 60.0)]
    stall: f64,
    #[command(flatten)]
    pub(crate) swarmkit: Reference,
    /// Only show that everything works; the times mean little
    #[arg(long, conflicts_with_all = ["seconds", "stall"])]
    quick: bool,
    /// Directory for `pipeline.json`
    #[arg(long, value_name = "DIR", default_value = "target/bench")]
    pub(crate) out: PathBuf,
}

impl Pipeline {
    /// Returns the directory for the log. Default: the output directory, because the system's temporary directory may be
    /// in memory.
    pub(crate) fn disk(&self) -> PathBuf {
        self.disk.clone().unwrap_or_else(|| self.out.clone())
    }

    pub(crate) fn seconds(&self) -> f64 {
        if self.quick { 0.3 } else { self.seconds }
    }

    pub(crate) fn stall(&self) -> Duration {
        Duration::from_secs_f64(if self.quick { 0.2 } else { self.stall })
    }

    pub(crate) fn effort(&self) -> Effort {
        if self.quick {
            Effort::QUICK
        } else {
            Effort::FULL
        }
    }
}

/// What a child process measures.
#[derive(Debug, Args)]
pub(crate) struct Run {
    /// The engine
    #[arg(long, value_enum)]
    pub(crate) engine: Name,
    /// Number of objects
    #[arg(long, value_parser = size)]
    pub(crate) objects: usize,
    #[command(flatten)]
    pub(crate) effort: Effort,
}

/// Parses a size such as `250000`, `250k` or `4m`.
fn size(text: &str) -> Result<usize> {
    let (digits, unit) = match text.strip_suffix(['k', 'K']) {
        Some(digits) => (digits, 1_000),
        None => match text.strip_suffix(['m', 'M']) {
            Some(digits) => (digits, 1_000_000),
            None => (text, 1),
        },
    };
    let number: usize = digits.parse().context("expected a number such as 10k")?;
    let size = number
        .checked_mul(unit)
        .context("the number is too large")?;
    ensure!(
        size >= dataset::OBJECTS_MIN,
        "the benchmark needs at least {} objects",
        dataset::OBJECTS_MIN
    );
    Ok(size)
}

fn ascending(sizes: &[usize]) -> Vec<usize> {
    let mut sizes = sizes.to_vec();
    sizes.sort_unstable();
    sizes.dedup();
    sizes
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    fn compare(args: &[&str]) -> Compare {
        let words = ["store-bench", "compare"].iter().chain(args);
        match Cli::try_parse_from(words).unwrap().command {
            Command::Compare(options) => options,
            _ => panic!("another command"),
        }
    }

    #[test]
    fn the_command_line_definition_is_valid() {
        Cli::command().debug_assert();
    }

    #[test]
    fn sizes_may_be_in_thousands_and_millions() {
        assert_eq!(size("10k").unwrap(), 10_000);
        assert_eq!(size("4M").unwrap(), 4_000_000);
        assert_eq!(size("12345").unwrap(), 12_345);
        for wrong in ["", "k", "1g", "-5k", "99", "99999999999999999m"] {
            assert!(size(wrong).is_err(), "{wrong:?}");
        }
    }

    #[test]
    fn everything_is_compared_by_default() {
        let options = compare(&[]);
        assert_eq!(options.sizes(), [10_000, 100_000, 1_000_000]);
        assert_eq!(options.our_sizes(), options.sizes());
        assert_eq!(options.peers(), Name::PEERS);
    }

    #[test]
    fn sizes_are_sorted_and_the_plot_adds_one_for_our_engine() {
        let options = compare(&["--sizes", "1m,20k,20k", "--plot"]);
        assert_eq!(options.sizes(), [20_000, 1_000_000]);
        assert_eq!(options.our_sizes(), [20_000, 1_000_000, 4_000_000]);
    }

    #[test]
    fn the_engines_can_be_selected() {
        let some = compare(&["--peers", "go-memdb,btreemap"]);
        assert_eq!(some.peers(), [Name::BTreeMap, Name::GoMemdb]);
        assert!(compare(&["--no-peers"]).peers().is_empty());
        assert!(Cli::try_parse_from(["store-bench", "compare", "--peers", "redis"]).is_err());
    }

    #[test]
    fn a_quick_run_is_small() {
        let options = compare(&["--quick"]);
        assert_eq!(options.sizes(), [10_000]);
        assert_eq!(options.passes(), 1);
        assert_eq!(options.effort(), Effort::QUICK);
    }

    #[test]
    fn a_child_process_understands_its_arguments() {
        let words = ["store-bench", "run", "--engine", "imbl", "--objects", "10k"];
        let words = words.map(str::to_owned).into_iter();
        let cli = Cli::try_parse_from(words.chain(Effort::QUICK.args())).unwrap();
        let Command::Run(options) = cli.command else {
            panic!("another command");
        };
        assert_eq!((options.engine, options.objects), (Name::Imbl, 10_000));
        assert_eq!(options.effort, Effort::QUICK);
    }
}
