//! Reads the user's file, and stores its service through the control API.

use std::fs;
use std::path::Path;

use controlapi::Control;
use controlapi_rules::Steps;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::json;
use store_core::{Read as _, Store};
use store_objects::wire::{CreateServiceRequest, ServiceSpec, UpdateServiceRequest};
use store_objects::{FoldedName, service};

use crate::Result;
use crate::tables::Tables;

/// The file has only what the executor can do. A whole `ServiceSpec` would accept mounts and ports, too.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(deserialize_with = "valid_name")]
    name: String,
    program: String,
    #[serde(default)]
    args: Vec<String>,
    replicas: u8,
}

impl File {
    fn spec(&self) -> ServiceSpec {
        let container = json!({"image": "none", "command": [self.program], "args": self.args});
        let spec = json!({
            "annotations": {"name": self.name},
            "task": {"container": container, "restart": {"condition": "ANY", "delay": "0.3s"}},
            "replicated": {"replicas": self.replicas},
        });
        serde_json::from_value(spec).expect("a spec, because these are its fields")
    }
}

/// Applies the API's rule for names during the parsing, so that the error has the line.
fn valid_name<'de, D: Deserializer<'de>>(from: D) -> std::result::Result<String, D::Error> {
    let file = File {
        name: String::deserialize(from)?,
        ..File::default()
    };
    controlapi_rules::service_spec(&file.spec(), &Steps::unlimited()).map_err(D::Error::custom)?;
    Ok(file.name)
}

/// Returns the spec of the service in a file.
pub(crate) fn read(file: &Path) -> Result<ServiceSpec> {
    let text = fs::read_to_string(file)?;
    // Some editors begin a file with a byte order mark.
    let text = text.trim_start_matches('\u{feff}');
    Ok(serde_json::from_str::<File>(text)?.spec())
}

/// Creates a service, or updates the service with its name.
pub(crate) async fn apply(store: &Store<Tables>, spec: ServiceSpec) -> Result {
    let (control, view) = (Control::new(store.clone()), store.view());
    let name = spec.annotations.as_ref().map_or("", |it| &it.name);
    let stored = view.find(service::BY_NAME.eq(FoldedName::new(name))).next();
    let spec = Some(spec);
    if let Some(stored) = stored {
        let request = UpdateServiceRequest {
            service_id: stored.id.clone(),
            service_version: stored.meta.and_then(|meta| meta.version),
            spec,
            ..UpdateServiceRequest::default()
        };
        control.update_service(request).await?;
    } else {
        control
            .create_service(CreateServiceRequest { spec })
            .await?;
    }
    Ok(())
}
