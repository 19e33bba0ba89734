//! Compares this build with another `stated`, such as that of the last release.
//!
//! The managers of both run all the time, and take many short turns, because the speed of a shared machine changes within seconds.

use std::path::Path;
use std::time::{Duration, Instant};

use store_objects::wire::ListServicesRequest;

use crate::fleet::Fleet;
use crate::report::{Report, Row, float, median};
use crate::services::{create, spec, until_running};
use crate::single::create_many;
use crate::swarm::Site;
use crate::writes;

const TURNS: usize = 61;
const WRITING: Duration = Duration::from_millis(150);
/// Workers that join in a turn.
const WORKERS: usize = 16;

pub(crate) async fn run(site: &Site, other: &Path, report: &mut Report) {
    one_manager(site, other, report).await;
    writes(site, other, report).await;
    tasks(site, other, report).await;
}

async fn one_manager(site: &Site, other: &Path, report: &mut Report) {
    let swarms = [site.ours(1).await, site.running(other, 1).await];
    let mut controls = [
        swarms[0].access.control(0).await,
        swarms[1].access.control(0).await,
    ];
    for (case, clients, each) in [("one writer", 1, 25), ("56 writers", 56, 4)] {
        let case = format!("one manager, {case}");
        let write =
            async |side: usize, turn| create_many(&controls[side], turn, clients, each).await;
        compare(report, &case, "writes/s", write).await;
    }

    let list = async |side: usize, _| {
        let began = Instant::now();
        let listed = controls[side].list_services(ListServicesRequest::default());
        let _services = listed.await.unwrap();
        began.elapsed().as_secs_f64() * 1e3
    };
    compare(report, "a list of 15 000 services", "ms", list).await;

    let mut fleets = swarms.each_ref().map(|swarm| Fleet::new(&swarm.access));
    let join = async |side: usize, turn| {
        let began = Instant::now();
        fleets[side].grow_to((turn + 1) * WORKERS).await;
        float(WORKERS) / began.elapsed().as_secs_f64()
    };
    compare(report, "workers that join", "joins/s", join).await;
}

async fn writes(site: &Site, other: &Path, report: &mut Report) {
    let clusters = [site.ours(3).await, site.running(other, 3).await]
        .map(|swarm| <[_; 3]>::try_from(swarm.managers).expect("three"));
    for load in writes::LOADS {
        let write = async |side: usize, _| writes::round(&clusters[side], load, WRITING).await[0];
        compare(report, &load.case(), "writes/s", write).await;
    }
}

async fn tasks(site: &Site, other: &Path, report: &mut Report) {
    let swarms = [site.ours(3).await, site.running(other, 3).await];
    let mut fleets = swarms.each_ref().map(|swarm| Fleet::new(&swarm.access));
    for fleet in &mut fleets {
        fleet.grow_to(100).await;
    }
    let deploy = async |side: usize, turn| {
        let mut control = swarms[side].access.control(0).await;
        let began = Instant::now();
        let service = create(&mut control, spec(&format!("s{turn}"), 2_000)).await;
        until_running(&mut control, &[service], 2_000).await;
        began.elapsed().as_secs_f64() * 1e3
    };
    let case = "time until 2 000 more tasks run on 100 workers";
    compare(report, case, "ms", deploy).await;
}

/// Reports the median of each side, and that of their ratios in each turn, which varies less.
///
/// `measure` gets the side, which is 0 for this build, and the number of the turn.
async fn compare(
    report: &mut Report,
    case: &str,
    unit: &'static str,
    mut measure: impl AsyncFnMut(usize, usize) -> f64,
) {
    let mut figures = [Vec::new(), Vec::new()];
    for turn in 0..TURNS {
        for side in [turn % 2, 1 - turn % 2] {
            figures[side].push(measure(side, turn).await);
        }
    }
    let [own, other] = &figures;
    let ratio = median(own.iter().zip(other).map(|(own, other)| own / other));
    let [own, other] = figures.map(median);
    report.add(Row::new(case, unit, own).beside("the other", other));
    report.add(Row::new(
        format!("{case}, against the other"),
        "times",
        ratio,
    ));
}
