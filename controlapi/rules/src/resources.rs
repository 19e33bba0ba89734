//! Rules for the resources of a task.
//!
//! Of generic resources, only the sign is checked: SwarmKit detects errors in them, but does not report them.

use store_objects::wire::generic_resource::Resource;
use store_objects::wire::{ResourceRequirements, Resources};

use crate::Invalid;
use crate::go;

/// A thousandth of a CPU, the smallest share that the kernel's scheduler supports.
const NANO_CPUS_MIN: i64 = 1_000_000;

/// Container engines do not start containers with less memory.
const MEMORY_BYTES_MIN: i64 = 4 << 20;

/// Validates the limits, then the reservations.
pub(crate) fn requirements(requirements: &ResourceRequirements) -> Result<(), Invalid> {
    for (resources, field) in [
        (&requirements.limits, "limits"),
        (&requirements.reservations, "reservations"),
    ] {
        if let Some(resources) = resources {
            one_side(resources, &format!("spec.task.resources.{field}"))?;
        }
    }
    Ok(())
}

fn one_side(resources: &Resources, field: &str) -> Result<(), Invalid> {
    let Resources {
        nano_cpus,
        memory_bytes,
        generic,
    } = resources;
    if *nano_cpus != 0 && *nano_cpus < NANO_CPUS_MIN {
        #[expect(
            clippy::cast_precision_loss,
            reason = "SwarmKit's text has the value as a float of this precision"
        )]
        let cpus = *nano_cpus as f64 / 1e9;
        return Err(Invalid::argument(format!(
            "invalid cpu value {}: Must be at least 0.001",
            go::shortest(cpus)
        ))
        .at(format!("{field}.nano_cpus"))
        .advise("1000000 or more, or 0 for no limit"));
    }
    if *memory_bytes != 0 && *memory_bytes < MEMORY_BYTES_MIN {
        return Err(Invalid::argument(format!(
            "invalid memory value {memory_bytes}: Must be at least 4MiB"
        ))
        .at(format!("{field}.memory_bytes"))
        .advise("4194304 or more, or 0 for no limit"));
    }
    for resource in generic.iter().filter_map(|one| one.resource.as_ref()) {
        if let Resource::DiscreteResourceSpec(wanted) = resource
            && wanted.value < 0
        {
            return Err(
                Invalid::argument("the number of a generic resource must not be negative")
                    .at(format!("{field}.generic"))
                    .advise(format!("{} is {}", wanted.kind, wanted.value)),
            );
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use store_objects::wire::{DiscreteGenericResource, GenericResource};

    use super::*;

    fn limits(nano_cpus: i64, memory_bytes: i64) -> ResourceRequirements {
        ResourceRequirements {
            limits: Some(Resources {
                nano_cpus,
                memory_bytes,
                ..Resources::default()
            }),
            ..ResourceRequirements::default()
        }
    }

    #[test]
    fn the_minimum_or_more_and_zero_are_valid() {
        for (cpus, memory) in [(0, 0), (1_000_000, 4_194_304), (i64::MAX, i64::MAX)] {
            assert_eq!(requirements(&limits(cpus, memory)), Ok(()));
        }
    }

    #[test]
    fn less_than_the_minimum_is_an_error() {
        for (cpus, memory, text) in [
            (42, 0, "invalid cpu value 4.2e-08: Must be at least 0.001"),
            (-1, 1, "invalid cpu value -1e-09: Must be at least 0.001"),
            (
                -5_000_000_000,
                0,
                "invalid cpu value -5: Must be at least 0.001",
            ),
            (
                0,
                4_194_303,
                "invalid memory value 4194303: Must be at least 4MiB",
            ),
            (0, -1, "invalid memory value -1: Must be at least 4MiB"),
        ] {
            assert_eq!(
                requirements(&limits(cpus, memory)).unwrap_err().text(),
                text
            );
        }
    }

    /// Otherwise a task would give its node more units than it has.
    #[test]
    fn generic_resources_are_not_negative() {
        let gpus = |value| DiscreteGenericResource {
            kind: "gpu".to_owned(),
            value,
        };
        let reserve = |value| {
            let resource = Some(Resource::DiscreteResourceSpec(gpus(value)));
            let mut both = limits(0, 0);
            both.reservations.get_or_insert_default().generic = vec![GenericResource { resource }];
            requirements(&both)
        };
        assert_eq!(reserve(0), Ok(()));
        let error = reserve(-1).unwrap_err();
        assert_eq!(
            error.field(),
            Some("spec.task.resources.reservations.generic")
        );
    }

    #[test]
    fn limits_are_checked_before_reservations() {
        let mut both = limits(0, 1);
        both.reservations = limits(1, 0).limits;
        let refusal = requirements(&both).unwrap_err();
        assert_eq!(
            refusal.field(),
            Some("spec.task.resources.limits.memory_bytes")
        );
    }
}
