//! The mounts of a container. `Consistency` has no effect on any engine, and is ignored as in Docker.

use store_objects::wire::Mount;
use store_objects::wire::mount::{BindOptions, TmpfsOptions, VolumeOptions};

use super::words::{MOUNT_TYPE, PROPAGATION};
use crate::error::{Error, Result};
use crate::json::{FromJson, Members, Object, ToJson as _, Value, json_both_ways, to_json};

to_json! {
    Mount {
        "Type" => r#type in MOUNT_TYPE,
        "Source" => source,
        "Target" => target,
        "ReadOnly" => readonly,
        "BindOptions" => bind_options,
        "VolumeOptions" => volume_options,
        "TmpfsOptions" => tmpfs_options,
    }
}

json_both_ways! {
    BindOptions {
        "Propagation" => propagation in PROPAGATION,
        "NonRecursive" => nonrecursive,
        "CreateMountpoint" => createmountpoint,
        "ReadOnlyNonRecursive" => readonlynonrecursive,
        "ReadOnlyForceRecursive" => readonlyforcerecursive,
    }
    VolumeOptions { "NoCopy" => nocopy, "Labels" => labels, "Subpath" => subpath, "DriverConfig" => driver_config }
}

impl FromJson for Mount {
    fn read(json: &Value) -> Result<Self> {
        // Without options, the engine chooses the propagation. Empty ones would mean `rprivate`, which it refuses for `/`.
        let propagation: String = json.get_with("BindOptions", |json| json.get("Propagation"))?;
        let bind: BindOptions = json.get("BindOptions")?;
        Ok(Self {
            r#type: MOUNT_TYPE.read(json, "Type")?,
            source: json.get("Source")?,
            target: json.get("Target")?,
            readonly: json.get("ReadOnly")?,
            bind_options: (bind != BindOptions::default() || !propagation.is_empty())
                .then_some(bind),
            volume_options: json.get("VolumeOptions")?,
            tmpfs_options: json.get("TmpfsOptions")?,
            ..Self::default()
        })
    }
}

/// Names, each with an optional value. SwarmKit stores them as a text in JSON.
type Options = Vec<Vec<String>>;

impl Members for TmpfsOptions {
    fn members(&self, out: &mut Object<'_>) {
        out.put("SizeBytes", &self.size_bytes);
        out.put("Mode", &self.mode);
        let options = Value::parse(self.options.as_bytes()).and_then(|json| Options::read(&json));
        out.put("Options", &options.unwrap_or_default());
    }
}

impl FromJson for TmpfsOptions {
    fn read(json: &Value) -> Result<Self> {
        let options: Options = json.get("Options")?;
        let options = if options.is_empty() {
            Vec::new()
        } else {
            options.to_json()
        };
        Ok(Self {
            size_bytes: json.get("SizeBytes")?,
            mode: json.get("Mode")?,
            options: String::from_utf8_lossy(&options).into_owned(),
        })
    }
}

/// Returns the error for a request that needs a cluster volume.
pub(crate) fn no_cluster_volumes() -> Error {
    Error::unsupported(
        "cluster volumes are not supported; use a volume of each engine, with a mount of the type volume",
    )
}
