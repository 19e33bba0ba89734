//! Secrets and configs, and the references of containers to them. The control API never returns the data of a secret.

use store_objects::wire::{
    Config, ConfigReference, ConfigSpec, FileTarget, RuntimeTarget, Secret, SecretReference,
    SecretSpec, config_reference, secret_reference,
};

use crate::error::{Error, Result};
use crate::json::{FromJson, Members, Object, Value, json_both_ways, to_json};

to_json! {
    Secret(id) + meta { "Spec" => spec as Present }
    Config(id) + meta { "Spec" => spec as Present }
}

json_both_ways! {
    SecretSpec + annotations { "Data" => data as Base64, "Driver" => driver, "Templating" => templating }
    ConfigSpec + annotations { "Data" => data as Base64, "Templating" => templating }
    SecretReference + target { "SecretID" => secret_id as Always, "SecretName" => secret_name as Always }
    ConfigReference + target { "ConfigID" => config_id as Always, "ConfigName" => config_name as Always }
    FileTarget { "Name" => name as Always, "UID" => uid as Always, "GID" => gid as Always, "Mode" => mode as Always }
}

impl Members for secret_reference::Target {
    fn members(&self, out: &mut Object<'_>) {
        let Self::File(file) = self;
        out.put("File", file);
    }
}

impl FromJson for secret_reference::Target {
    fn read(json: &Value) -> Result<Self> {
        json.get("File").map(Self::File)
    }
}

impl Members for config_reference::Target {
    fn members(&self, out: &mut Object<'_>) {
        match self {
            Self::File(file) => out.put("File", file),
            Self::Runtime(_) => out.put("Runtime", &()),
        }
    }
}

impl FromJson for config_reference::Target {
    fn read(json: &Value) -> Result<Self> {
        match (json.get("File")?, json.get("Runtime")?) {
            (Some(file), None) => Ok(Self::File(file)),
            (None, Some(())) => Ok(Self::Runtime(RuntimeTarget {})),
            _ => Err(Error::invalid(
                "invalid Config; give either File or Runtime",
            )),
        }
    }
}
