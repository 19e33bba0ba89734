//! Rules for volume specs: what a new one needs, and what an update may change.

use store_objects::wire::VolumeSpec;

use crate::Invalid;
use crate::name::name_of;

/// Validates the spec of a new volume, and returns it. The handler checks whether its secrets exist.
///
/// These are the rules of SwarmKit's `CreateVolume`.
///
/// # Errors
/// For the first rule that the spec breaks.
pub fn volume_spec(spec: Option<&VolumeSpec>) -> Result<&VolumeSpec, Invalid> {
    let spec = spec.ok_or_else(|| Invalid::argument("spec must not be nil").at("spec"))?;
    if spec.driver.is_none() {
        return Err(Invalid::argument("driver must be specified").at("spec.driver"));
    }
    if name_of(spec.annotations.as_ref()).is_empty() {
        return Err(Invalid::argument("meta: name must be provided").at("spec.annotations.name"));
    }
    let Some(access_mode) = &spec.access_mode else {
        return Err(Invalid::argument("AccessMode must not be nil").at("spec.access_mode"));
    };
    if access_mode.access_type.is_none() {
        return Err(Invalid::argument(
            "Volume AccessMode must specify either Mount or Block access type",
        )
        .at("spec.access_mode")
        .advise("one of block, mount"));
    }
    Ok(spec)
}

/// Checks that an update changes only labels and availability.
///
/// These are the rules of SwarmKit's `UpdateVolume`. A missing part and an empty part are different.
///
/// # Errors
/// For the first other part that changes.
pub fn volume_change(stored: &VolumeSpec, wanted: &VolumeSpec) -> Result<(), Invalid> {
    let name = |spec: &VolumeSpec| name_of(spec.annotations.as_ref()).to_owned();
    for (is_changed, part, field) in [
        (name(stored) != name(wanted), "Name", "annotations.name"),
        (stored.group != wanted.group, "Group", "group"),
        (
            stored.accessibility_requirements != wanted.accessibility_requirements,
            "AccessibilityRequirements",
            "accessibility_requirements",
        ),
        (stored.driver != wanted.driver, "Driver", "driver"),
        (
            stored.access_mode != wanted.access_mode,
            "AccessMode",
            "access_mode",
        ),
        (stored.secrets != wanted.secrets, "Secrets", "secrets"),
        (
            stored.capacity_range != wanted.capacity_range,
            "CapacityRange",
            "capacity_range",
        ),
    ] {
        if is_changed {
            return Err(Invalid::argument(format!("{part} cannot be updated"))
                .at(format!("spec.{field}"))
                .advise("only labels and availability can"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use store_objects::wire::volume_access_mode::{AccessType, BlockVolume};
    use store_objects::wire::volume_spec::VolumeAvailability;
    use store_objects::wire::{
        Annotations, CapacityRange, Driver, TopologyRequirement, VolumeAccessMode, VolumeSecret,
    };

    use super::*;

    fn good() -> VolumeSpec {
        VolumeSpec {
            annotations: Some(Annotations {
                name: "any name/!".to_owned(),
                ..Annotations::default()
            }),
            driver: Some(Driver::default()),
            access_mode: Some(VolumeAccessMode {
                access_type: Some(AccessType::Block(BlockVolume {})),
                ..VolumeAccessMode::default()
            }),
            ..VolumeSpec::default()
        }
    }

    #[test]
    fn new_volumes_need_a_driver_a_name_and_an_access_mode() {
        assert_eq!(volume_spec(Some(&good())), Ok(&good()));
        let error = |spec: &VolumeSpec| volume_spec(Some(spec)).unwrap_err().text().to_owned();
        let mut spec = VolumeSpec::default();
        assert_eq!(
            volume_spec(None).unwrap_err().text(),
            "spec must not be nil"
        );
        assert_eq!(error(&spec), "driver must be specified");
        spec.driver = good().driver;
        assert_eq!(error(&spec), "meta: name must be provided");
        spec.annotations = good().annotations;
        assert_eq!(error(&spec), "AccessMode must not be nil");
        spec.access_mode = Some(VolumeAccessMode::default());
        assert_eq!(
            error(&spec),
            "Volume AccessMode must specify either Mount or Block access type"
        );
    }

    #[test]
    fn only_labels_and_availability_can_change() {
        let mut wanted = good();
        wanted.availability = VolumeAvailability::Drain.into();
        wanted.annotations.as_mut().unwrap().labels = [("k".to_owned(), "v".to_owned())].into();
        assert_eq!(volume_change(&good(), &wanted), Ok(()));
        // In reverse order of the rules, so that each change is the first error in turn.
        let mut error = |change: fn(&mut VolumeSpec)| {
            change(&mut wanted);
            volume_change(&good(), &wanted)
                .unwrap_err()
                .text()
                .to_owned()
        };
        for (change, part) in [
            (
                (|spec| spec.capacity_range = Some(CapacityRange::default()))
                    as fn(&mut VolumeSpec),
                "CapacityRange",
            ),
            (|spec| spec.secrets.push(VolumeSecret::default()), "Secrets"),
            (|spec| spec.access_mode = None, "AccessMode"),
            (|spec| spec.driver = None, "Driver"),
            (
                |spec| spec.accessibility_requirements = Some(TopologyRequirement::default()),
                "AccessibilityRequirements",
            ),
            (|spec| spec.group.push('g'), "Group"),
            (|spec| spec.annotations = None, "Name"),
        ] {
            assert_eq!(error(change), format!("{part} cannot be updated"));
        }
    }
}
