//! Parts that several kinds of objects have.

use store_objects::wire::generic_resource::Resource;
use store_objects::wire::{
    Annotations, DiscreteGenericResource, Driver, GenericResource, Meta, NamedGenericResource,
    Platform, PortConfig, Resources, Version,
};

use super::words::{PROTOCOL, PUBLISH_MODE};
use crate::error::{Error, Result};
use crate::json::{FromJson, Members, Object, Value, json_both_ways, to_json};

to_json! {
    Meta { "Version" => version as Present, "CreatedAt" => created_at, "UpdatedAt" => updated_at }
    Version { "Index" => index }
}

json_both_ways! {
    Annotations { "Name" => name, "Labels" => labels as Always }
    Driver { "Name" => name, "Options" => options }
    Platform { "Architecture" => architecture, "OS" => os }
    PortConfig {
        "Name" => name,
        "Protocol" => protocol in PROTOCOL,
        "TargetPort" => target_port,
        "PublishedPort" => published_port,
        "PublishMode" => publish_mode in PUBLISH_MODE,
    }
    Resources { "NanoCPUs" => nano_cpus, "MemoryBytes" => memory_bytes, "GenericResources" => generic }
    GenericResource + resource {}
    NamedGenericResource { "Kind" => kind, "Value" => value }
    DiscreteGenericResource { "Kind" => kind, "Value" => value }
}

impl Members for Resource {
    fn members(&self, out: &mut Object<'_>) {
        match self {
            Self::NamedResourceSpec(named) => out.put("NamedResourceSpec", named),
            Self::DiscreteResourceSpec(discrete) => out.put("DiscreteResourceSpec", discrete),
        }
    }
}

impl FromJson for Resource {
    fn read(json: &Value) -> Result<Self> {
        match (
            json.get("NamedResourceSpec")?,
            json.get("DiscreteResourceSpec")?,
        ) {
            (Some(named), None) => Ok(Self::NamedResourceSpec(named)),
            (None, Some(discrete)) => Ok(Self::DiscreteResourceSpec(discrete)),
            _ => Err(Error::invalid(
                "give either NamedResourceSpec or DiscreteResourceSpec",
            )),
        }
    }
}
