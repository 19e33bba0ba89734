//! Times each feature of Statehouse through its public interface, beside `SQLite` or a floor. `cargo xtask bench features` runs it.
//!
//! Each round measures the store and then its peer. Any failure is a panic.

mod data;
mod logs;
mod meter;
mod model;
mod reads;
mod service;
mod sql;
mod world;
mod writes;

use clap::error::ErrorKind;
use clap::{CommandFactory as _, Parser};

use crate::logs::Log;
use crate::meter::Cost;
use crate::world::World;

/// Prints a table for each log and size. Times are microseconds for each unit.
///
/// In memory, the ratio compares processor times. On a durable log, it compares wall times, and `SQLite` flushes each commit.
#[derive(Parser)]
struct Args {
    /// The cases to run. Default: all
    cases: Vec<String>,
    /// Numbers of objects
    #[arg(long, value_delimiter = ',', default_value = "1000,200000")]
    sizes: Vec<usize>,
    /// The logs. A durable one gets only the cases that depend on the log
    #[arg(long, value_delimiter = ',', default_value = "memory,members,postgres")]
    logs: Vec<Log>,
    /// Each figure is the median of this many rounds
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// Skips the peers and the floors
    #[arg(long)]
    no_peers: bool,
    /// Lists the cases
    #[arg(long)]
    list: bool,
    #[arg(long, hide = true, num_args = 1..)]
    child: Vec<String>,
}

/// The cost of one unit.
pub(crate) struct Row {
    ours: Cost,
    peer: Option<Cost>,
}

struct Case {
    name: &'static str,
    unit: &'static str,
    peer: &'static str,
    run: fn(&World) -> Row,
}

macro_rules! cases {
    ($($module:ident::$name:ident $unit:literal $peer:literal;)+) => {
        &[$(Case { name: stringify!($name), unit: $unit, peer: $peer, run: $module::$name }),+]
    };
}

/// These do not depend on the log, or make their own.
const IN_MEMORY: &[Case] = cases! {
    writes::load "object" "SQLite";
    reads::get "call" "SQLite";
    reads::query_unique "call" "SQLite";
    reads::query_labels "object" "SQLite";
    reads::query_top "call" "SQLite";
    reads::query_filter "object" "SQLite";
    reads::page_by_key "object" "SQLite";
    reads::page_sorted "object" "SQLite";
    reads::page_filtered "object" "SQLite";
    reads::count "call" "SQLite";
    reads::count_and "call" "SQLite";
    reads::group "call" "SQLite";
    data::add_index "object" "SQLite";
    data::digest "object" "encode and hash";
    data::backup "object" "SQLite";
    data::restore "object" "decode";
    data::check "object" "SQLite";
    data::export "object" "decode, write JSON";
    data::import "object" "parse JSON, encode";
    data::start_checkpoint "object" "decode";
    data::start_new_index "object" "SQLite";
    data::start_migration "object" "SQLite";
    data::start_log "object" "decode";
    data::resume_log "event" "decode";
    data::resume_first "call" "decode 5 000";
    data::resume_query "call" "decode 5 000";
    writes::load_journal "object" "SQLite on disk";
    service::watch_snapshot "object" "scan of a Vec";
    service::reconcile_first "object" "map and JoinSet";
    service::stream_first "object" "axum";
    service::mirror_sync "object" "axum and serde";
};

const ON_EACH_LOG: &[Case] = cases! {
    writes::update "call" "SQLite";
    writes::modify "call" "SQLite";
    writes::update_indexed "call" "SQLite";
    writes::grow_list "call" "SQLite";
    writes::delete_where "object" "SQLite";
    writes::cascade "object" "SQLite";
    writes::expiry "object" "SQLite";
    data::restore_live "object" "SQLite";
    service::watch_update "call" "update alone";
    service::reconcile_steady "call" "update alone";
    service::command "call" "SQLite";
    service::command_many "call" "SQLite";
    service::command_http "call" "axum and update";
    service::command_client "call" "axum and update";
    service::http_page "call" "axum";
    service::mirror_update "call" "axum and update";
};

fn median(costs: &[Cost]) -> Cost {
    let of = |figure: fn(&Cost) -> f64| {
        let mut figures: Vec<_> = costs.iter().map(figure).collect();
        figures.sort_by(f64::total_cmp);
        figures.get(figures.len() / 2).copied().unwrap_or(f64::NAN)
    };
    Cost {
        wall: of(|it| it.wall),
        cpu: of(|it| it.cpu),
        kept: of(|it| it.kept),
    }
}

fn main() {
    let args = Args::parse();
    if !args.child.is_empty() {
        return data::child(&args.child);
    }
    let names = || IN_MEMORY.iter().chain(ON_EACH_LOG).map(|case| case.name);
    if args.list {
        return names().for_each(|name| println!("{name}"));
    }
    if let Some(unknown) = args
        .cases
        .iter()
        .find(|given| names().all(|it| it != *given))
    {
        let text = format!("there is no case `{unknown}`; see --list");
        Args::command().error(ErrorKind::InvalidValue, text).exit();
    }
    for &log in &args.logs {
        let own = if log == Log::Memory { IN_MEMORY } else { &[] };
        let mut cases: Vec<_> = own.iter().chain(ON_EACH_LOG).collect();
        cases.retain(|case| args.cases.is_empty() || args.cases.iter().any(|it| it == case.name));
        for &size in args.sizes.iter().filter(|_| !cases.is_empty()) {
            if let Some(world) = World::new(log, size, !args.no_peers) {
                print_table(&world, &cases, args.rounds);
            }
        }
    }
}

fn print_table(world: &World, cases: &[&Case], rounds: usize) {
    println!(
        "\n| {:?}, {} objects | per | wall | processor | bytes kept | peer | its wall | its processor | ratio |",
        world.log, world.size
    );
    println!("{}|", "|---".repeat(9));
    for Case {
        name,
        unit,
        peer,
        run,
    } in cases
    {
        let rows: Vec<_> = (0..rounds).map(|_| run(world)).collect();
        let Cost { wall, cpu, kept } = median(&rows.iter().map(|row| row.ours).collect::<Vec<_>>());
        let other = median(&rows.iter().filter_map(|row| row.peer).collect::<Vec<_>>());
        let ratio = if world.log == Log::Memory {
            cpu / other.cpu
        } else {
            wall / other.wall
        };
        println!(
            "| {name} | {unit} | {wall:.2} | {cpu:.2} | {kept:.0} | {peer} | {:.2} | {:.2} | {ratio:.2} |",
            other.wall, other.cpu
        );
    }
}
