//! Three managers with 5 000 workers and 50 000 tasks: one of the ten services is updated again and again, 200 tasks at a time.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::{Duration, Instant};

use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{GetServiceRequest, ServiceSpec, UpdateConfig, UpdateServiceRequest};
use tokio::time::sleep;

use crate::faults::{TASKS, WORKERS};
use crate::fleet::Fleet;
use crate::report::{Report, Row, float, megabytes};
use crate::services::run_ten;
use crate::swarm::{Control, Site};

/// Number of periods for which the largest values are reported.
const PERIODS: u32 = 6;

pub(crate) async fn run(site: &Site, duration: Duration, report: &mut Report) {
    let swarm = site.ours(3).await;
    let mut fleet = Fleet::new(&swarm.access);
    fleet.grow_to(WORKERS).await;
    let mut control = swarm.access.control(0).await;
    let services = run_ten(&mut control, TASKS).await;
    let (began, sessions, mut updates) = (Instant::now(), fleet.sessions(), 0);
    for period in 1..=PERIODS {
        let end = duration * period / PERIODS;
        let (mut memory, mut disk) = (0, 0);
        while began.elapsed() < end {
            updates += usize::from(update(&mut control, &services[0]).await);
            memory = memory.max(swarm.first.memory_now());
            disk = disk.max(disk_usage(swarm.managers[0].directory.path()));
            sleep(Duration::from_millis(500)).await;
        }
        let seconds = usize::try_from(end.as_secs()).unwrap();
        for (title, bytes) in [
            ("leader's memory during rolling updates", memory),
            ("leader's disk during rolling updates", disk),
        ] {
            report.add(Row::point(
                title,
                seconds,
                "seconds",
                "MB",
                Some(megabytes(bytes)),
            ));
        }
    }
    report.add(Row::new(
        "rolling updates of 5 000 tasks each",
        "updates",
        Some(float(updates)),
    ));
    report.add(Row::new(
        "sessions lost meanwhile",
        "sessions",
        Some(float(fleet.sessions() - sessions)),
    ));
}

/// Begins the next update, unless one is under way. Returns whether it did.
async fn update(control: &mut Control, id: &str) -> bool {
    let request = GetServiceRequest {
        service_id: id.to_owned(),
        ..GetServiceRequest::default()
    };
    let service = control
        .get_service(request)
        .await
        .unwrap()
        .into_inner()
        .service
        .unwrap();
    let is_complete = service
        .update_status
        .as_ref()
        .is_some_and(|status| status.state() == UpdateState::Completed);
    if service.previous_spec.is_some() && !is_complete {
        return false;
    }
    let mut spec = ServiceSpec::clone(service.spec.as_ref().unwrap());
    spec.task.as_mut().unwrap().force_update += 1;
    let second = Duration::from_secs(1).try_into().unwrap();
    spec.update = Some(UpdateConfig {
        parallelism: 200,
        delay: Some(second),
        monitor: Some(second),
        ..UpdateConfig::default()
    });
    let request = UpdateServiceRequest {
        service_id: service.id,
        service_version: service.meta.unwrap().version,
        spec: Some(spec),
        ..UpdateServiceRequest::default()
    };
    control.update_service(request).await.unwrap();
    true
}

/// Returns the bytes that the files of a directory take. Files may disappear meanwhile.
fn disk_usage(directory: &Path) -> usize {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let size = |entry: fs::DirEntry| match entry.metadata() {
        Ok(data) if data.is_dir() => disk_usage(&entry.path()),
        Ok(data) => usize::try_from(data.blocks() * 512).unwrap(),
        Err(_) => 0,
    };
    entries.map(size).sum()
}
