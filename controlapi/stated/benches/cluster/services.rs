//! Creates services, and waits for their tasks.

use std::time::{Duration, Instant};

use stated_testing::{replicated, service};
use store_objects::wire::{CreateServiceRequest, ListServiceStatusesRequest, ServiceSpec};
use tokio::time::sleep;

use crate::swarm::Control;

/// Time after which a measurement is given up.
pub(crate) const TIME_MAX: Duration = Duration::from_secs(150);

/// Returns the spec of a service with two labels.
pub(crate) fn spec(name: &str, replicas: usize) -> ServiceSpec {
    let mut spec = service(name);
    spec.mode = Some(replicated(replicas as u64));
    let labels = [("team", "storage"), ("tier", "backend")];
    spec.annotations.get_or_insert_default().labels = labels
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .into();
    spec
}

/// Creates a service, and returns its id.
pub(crate) async fn create(control: &mut Control, spec: ServiceSpec) -> String {
    let created = control
        .create_service(CreateServiceRequest { spec: Some(spec) })
        .await;
    created.unwrap().into_inner().service.unwrap().id
}

/// Creates ten services that share the tasks, and returns their ids once all tasks run.
pub(crate) async fn run_ten(control: &mut Control, tasks: usize) -> Vec<String> {
    let mut ids = Vec::new();
    for number in 0..10 {
        ids.push(create(control, spec(&format!("s{number}"), tasks / 10)).await);
    }
    until_running(control, &ids, tasks).await;
    ids
}

/// Waits until this many tasks of the services run. Counting reads every task, so the pauses grow: by 4 % of the time so far.
pub(crate) async fn until_running(control: &mut Control, services: &[String], tasks: usize) {
    let began = Instant::now();
    let request = ListServiceStatusesRequest {
        services: services.to_vec(),
    };
    loop {
        if let Ok(response) = control.list_service_statuses(request.clone()).await {
            let statuses = response.into_inner().statuses.into_iter();
            if statuses.map(|status| status.running_tasks).sum::<u64>() == tasks as u64 {
                return;
            }
        }
        sleep(Duration::from_millis(20).max(began.elapsed() / 25)).await;
    }
}
