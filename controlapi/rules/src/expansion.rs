//! Checks that the templates in a container's fields can be expanded.
//!
//! A node expands them when it runs a task, with the values of the node, the service and the task. This module expands them
//! with sample values, to find errors before anything is scheduled. It discards the results, except for mount targets.

use std::collections::BTreeMap;

use store_objects::wire::{ContainerSpec, Mount};

use crate::go::quoted;
use crate::template::Expander;
use crate::{Invalid, Steps};

/// Expands all templates of a container, and returns the targets of its mounts.
pub(crate) fn dry_run(container: &ContainerSpec, steps: &Steps) -> Result<Vec<String>, Invalid> {
    let expander = Expander::new(steps);
    for (index, entry) in container.env.iter().enumerate() {
        // Entries without a value are not expanded, even if they look like templates.
        if let Some((_, value)) = entry.split_once('=') {
            expander.expand(value).map_err(|error| {
                refused(
                    &format!("expanding env failed: expanding env {}", quoted(entry)),
                    &error,
                    &format!("env[{index}]"),
                )
            })?;
        }
    }
    let targets = container
        .mounts
        .iter()
        .enumerate()
        .map(|(index, mount)| expand_mount(&expander, index, mount))
        .collect::<Result<_, _>>()?;
    expander
        .expand(&container.hostname)
        .map_err(|error| refused("expanding hostname failed", &error, "hostname"))?;
    Ok(targets)
}

fn expand_mount(expander: &Expander<'_>, index: usize, mount: &Mount) -> Result<String, Invalid> {
    let refused = |what: &str, error: &str, field: &str| {
        refused(
            &format!("expanding mounts failed: expanding {what}"),
            error,
            &format!("mounts[{index}].{field}"),
        )
    };
    expander.expand(&mount.source).map_err(|error| {
        let what = format!("mount source {}", quoted(&mount.source));
        refused(&what, &error, "source")
    })?;
    let target = expander.expand(&mount.target).map_err(|error| {
        let what = format!("mount target {}", quoted(&mount.target));
        refused(&what, &error, "target")
    })?;
    if let Some(volume) = &mount.volume_options {
        expand_values(expander, &volume.labels)
            .map_err(|error| refused("volume labels", &error, "volume_options.labels"))?;
        if let Some(driver) = &volume.driver_config {
            expand_values(expander, &driver.options).map_err(|error| {
                let field = "volume_options.driver_config.options";
                refused("volume driver config", &error, field)
            })?;
        }
    }
    Ok(target)
}

/// Expands the values of a map. The error names the first invalid entry.
fn expand_values(expander: &Expander<'_>, map: &BTreeMap<String, String>) -> Result<(), String> {
    for (key, value) in map {
        expander.expand(value).map_err(|error| {
            format!(
                "expanding map entry {}={}: {error}",
                quoted(key),
                quoted(value)
            )
        })?;
    }
    Ok(())
}

fn refused(what: &str, error: &str, field: &str) -> Invalid {
    Invalid::argument(format!("{what}: {error}")).at(format!("spec.task.container.{field}"))
}

#[cfg(test)]
mod tests {
    use store_objects::wire::Driver;
    use store_objects::wire::mount::VolumeOptions;

    use super::*;

    fn error(container: &ContainerSpec) -> String {
        dry_run(container, &Steps::unlimited())
            .unwrap_err()
            .text()
            .to_owned()
    }

    fn map(value: &str) -> BTreeMap<String, String> {
        [("k".to_owned(), value.to_owned())].into()
    }

    fn with_volume(labels: &str, options: &str) -> ContainerSpec {
        ContainerSpec {
            mounts: vec![Mount {
                volume_options: Some(VolumeOptions {
                    labels: map(labels),
                    driver_config: Some(Driver {
                        options: map(options),
                        ..Driver::default()
                    }),
                    ..VolumeOptions::default()
                }),
                ..Mount::default()
            }],
            ..ContainerSpec::default()
        }
    }

    #[test]
    fn errors_name_the_field() {
        let env = ContainerSpec {
            env: vec!["{{bad".to_owned(), "A={{bad".to_owned()],
            ..ContainerSpec::default()
        };
        assert!(error(&env).starts_with(
            "expanding env failed: expanding env \"A={{bad\": template: expansion:1:"
        ));
        let hostname = ContainerSpec {
            hostname: "{{.X}}".to_owned(),
            ..ContainerSpec::default()
        };
        assert!(
            error(&hostname).starts_with("expanding hostname failed: template: expansion:1:2: ")
        );
        let mounts = ContainerSpec {
            mounts: vec![Mount {
                target: "{{.X}}".to_owned(),
                ..Mount::default()
            }],
            ..ContainerSpec::default()
        };
        assert!(
            error(&mounts).starts_with(
                "expanding mounts failed: expanding mount target \"{{.X}}\": template: "
            )
        );
        assert!(error(&with_volume("{{.X}}", "")).starts_with(
            "expanding mounts failed: expanding volume labels: expanding map entry \"k\"=\"{{.X}}\": template: "
        ));
        assert!(error(&with_volume("", "{{.X}}")).starts_with(
            "expanding mounts failed: expanding volume driver config: expanding map entry \"k\"=\"{{.X}}\": template: "
        ));
    }

    #[test]
    fn mount_targets_are_those_of_the_first_task() {
        let container = ContainerSpec {
            mounts: vec![Mount {
                target: "/{{.Task.Slot}}/{{.Service.Name}}".to_owned(),
                ..Mount::default()
            }],
            ..with_volume("{{.Node.ID}}", "plain")
        };
        assert_eq!(
            dry_run(&container, &Steps::unlimited()),
            Ok(vec!["/1/servicename".to_owned()])
        );
    }
}
