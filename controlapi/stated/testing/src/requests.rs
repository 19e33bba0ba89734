//! Small specs and requests, for tests that do not care about their contents.

use store_objects::wire::service_spec::Mode;
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{
    Annotations, ConfigSpec, ContainerSpec, CreateConfigRequest, CreateServiceRequest,
    ReplicatedService, ServiceSpec, Shared, TaskSpec,
};

/// Returns the spec of a small service.
pub fn service(name: &str) -> ServiceSpec {
    ServiceSpec {
        annotations: Some(Annotations {
            name: name.to_owned(),
            ..Annotations::default()
        }),
        task: Some(Shared::new(TaskSpec {
            runtime: Some(Runtime::Container(ContainerSpec {
                image: "nginx:1.25".to_owned(),
                ..ContainerSpec::default()
            })),
            ..TaskSpec::default()
        })),
        mode: Some(replicated(1)),
        ..ServiceSpec::default()
    }
}

/// Returns a request that creates a config with this name and size.
pub fn create_config(name: &str, bytes: usize) -> CreateConfigRequest {
    CreateConfigRequest {
        spec: Some(ConfigSpec {
            annotations: Some(Annotations {
                name: name.to_owned(),
                ..Annotations::default()
            }),
            data: vec![b'x'; bytes],
            ..ConfigSpec::default()
        }),
    }
}

/// Returns the mode of a service with this number of replicas.
pub fn replicated(replicas: u64) -> Mode {
    Mode::Replicated(ReplicatedService { replicas })
}

/// Returns a request that creates a small service.
pub fn create(name: &str) -> CreateServiceRequest {
    CreateServiceRequest {
        spec: Some(service(name)),
    }
}
