//! `--mount` and `--volume`, in Docker's formats.

use std::str::FromStr;

use store_objects::wire::mount::{BindOptions, Type, bind_options::Propagation};
use store_objects::wire::{Mount, TaskSpec};

use super::{container, options, put};
use crate::error::Error;
use crate::quantity::parse_bytes;

/// Flags for mounts.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Mounts")]
pub(super) struct MountFlags {
    /// Add a mount: type=bind,source=/a,target=/b,readonly
    ///
    /// The type is volume (the default), bind, tmpfs, npipe or cluster. Other keys: bind-propagation, volume-driver,
    /// volume-opt, volume-label, volume-nocopy, tmpfs-size, tmpfs-mode.
    #[arg(
        long = "mount",
        visible_alias = "mount-add",
        value_name = "KEY=VALUE,..."
    )]
    mounts: Vec<LongMount>,
    /// Mount a path of the node, or a volume: SOURCE:TARGET[:ro]
    #[arg(short, long = "volume", value_name = "[/PATH:|NAME:]TARGET[:ro]")]
    volumes: Vec<ShortMount>,
}

impl MountFlags {
    pub(super) fn apply(&self, task: &mut TaskSpec) -> Result<(), Error> {
        let long = self.mounts.iter().map(|LongMount(mount)| mount);
        let mounts: Vec<_> = long
            .chain(self.volumes.iter().map(|ShortMount(mount)| mount))
            .collect();
        if mounts.is_empty() {
            return Ok(());
        }
        let stored = &mut container(task)?.mounts;
        for mount in mounts {
            put(stored, mount, |one, other| one.target == other.target);
        }
        Ok(())
    }
}

/// `/a:/b:ro`, as in `docker run --volume`.
#[derive(Clone, Debug)]
struct ShortMount(Mount);

impl FromStr for ShortMount {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parts: Vec<_> = text.split(':').collect();
        let (source, target, modes) = match parts[..] {
            [target] => ("", target, ""),
            [source, target] => (source, target, ""),
            [source, target, modes] => (source, target, modes),
            _ => return Err(format!("{text:?} has more than three parts")),
        };
        if !target.starts_with('/') {
            return Err(format!(
                "the target {target:?} is not an absolute path in the container"
            ));
        }
        if source.is_empty() && parts.len() > 1 {
            return Err(format!("{text:?} has an empty source"));
        }
        let source = if source.contains('/') || source.starts_with(['.', '~']) {
            absolute(source)?
        } else {
            source.to_owned()
        };
        let kind = if source.starts_with('/') {
            Type::Bind
        } else {
            Type::Volume
        };
        let mut mount = Mount {
            r#type: kind.into(),
            source,
            target: target.into(),
            ..Default::default()
        };
        for mode in modes.split(',').filter(|mode| !mode.is_empty()) {
            match mode {
                "ro" => mount.readonly = true,
                "rw" => mount.readonly = false,
                _ => {
                    return Err(format!(
                        "{mode:?} is neither ro nor rw; use --mount for other options"
                    ));
                }
            }
        }
        Ok(Self(mount))
    }
}

/// `type=bind,source=/a,target=/b,readonly`.
#[derive(Clone, Debug)]
struct LongMount(Mount);

impl FromStr for LongMount {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut mount = Mount {
            r#type: Type::Volume.into(),
            ..Default::default()
        };
        for (key, value) in options::read(text)? {
            match key.as_str() {
                "readonly" | "ro" => mount.readonly = options::truth(&key, value.as_deref())?,
                "volume-nocopy" => {
                    let nocopy = options::truth(&key, value.as_deref())?;
                    mount.volume_options.get_or_insert_default().nocopy = nocopy;
                }
                _ => part(&mut mount, &key, options::value(&key, value)?)?,
            }
        }
        if mount.target.is_empty() {
            return Err(format!(
                "{text:?} lacks target=PATH, the path in the container"
            ));
        }
        if mount.r#type() == Type::Bind && !mount.source.is_empty() {
            mount.source = absolute(&mount.source)?;
        }
        let kind = mount.r#type().as_str_name().to_lowercase();
        let foreign = [
            (mount.bind_options.is_some(), "bind"),
            (mount.volume_options.is_some(), "volume"),
            (mount.tmpfs_options.is_some(), "tmpfs"),
        ];
        if let Some((_, other)) = foreign.iter().find(|(is, name)| *is && *name != kind) {
            return Err(format!(
                "{text:?} is of type {kind} and has options of type {other}"
            ));
        }
        Ok(Self(mount))
    }
}

/// Makes the source of a bind mount absolute. Templates and the paths of Windows nodes stay as they are.
fn absolute(source: &str) -> Result<String, String> {
    if source.starts_with(['/', '\\', '{']) || source.get(1..2) == Some(":") {
        return Ok(source.to_owned());
    }
    if source.starts_with('~') {
        return Err(format!(
            "{source:?} names a home directory; give the absolute path on the nodes"
        ));
    }
    let mut path = std::env::current_dir()
        .map_err(|error| format!("cannot make {source:?} absolute: {error}"))?;
    for part in source.split('/') {
        match part {
            "" | "." => {}
            ".." => _ = path.pop(),
            name => path.push(name),
        }
    }
    Ok(path.display().to_string())
}

/// Sets an option that needs a value.
fn part(mount: &mut Mount, key: &str, value: String) -> Result<(), String> {
    match key {
        "type" => {
            mount.r#type = Type::from_str_name(&value.to_uppercase())
                .ok_or_else(|| {
                    format!("invalid type {value:?}; use volume, bind, tmpfs, npipe or cluster")
                })?
                .into();
        }
        "source" | "src" => mount.source = value,
        "target" | "destination" | "dst" => mount.target = value,
        "bind-propagation" => {
            let propagation =
                Propagation::from_str_name(&value.to_uppercase()).ok_or_else(|| {
                    format!(
                        "invalid {key} {value:?}; use rprivate, private, rshared, shared, rslave or slave"
                    )
                })?;
            mount.bind_options = Some(BindOptions {
                propagation: propagation.into(),
                ..Default::default()
            });
        }
        "volume-driver" => {
            let options = mount.volume_options.get_or_insert_default();
            options.driver_config.get_or_insert_default().name = value;
        }
        "volume-opt" | "volume-label" => {
            let (name, value) = value.split_once('=').unwrap_or((&value, ""));
            let options = mount.volume_options.get_or_insert_default();
            let map = if key == "volume-opt" {
                &mut options.driver_config.get_or_insert_default().options
            } else {
                &mut options.labels
            };
            map.insert(name.into(), value.into());
        }
        "tmpfs-size" => {
            mount.tmpfs_options.get_or_insert_default().size_bytes = parse_bytes(&value)?;
        }
        "tmpfs-mode" => {
            mount.tmpfs_options.get_or_insert_default().mode = options::permissions(&value)?;
        }
        _ => {
            return Err(format!(
                "unknown key {key:?}; use type, source, target, readonly, or another key in --help"
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::sample::assert_json;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        flags: MountFlags,
    }

    fn apply(flags: &str, task: &mut TaskSpec) -> Result<(), String> {
        let line = Line::try_parse_from(std::iter::once("create").chain(flags.split_whitespace()));
        let flags = line.map_err(|error| error.to_string())?.flags;
        flags.apply(task).map_err(|error| error.to_string())
    }

    /// `:ro` used to become a part of the target, and the mount was writable.
    #[test]
    fn a_short_mount_is_a_path_or_a_volume() {
        let mut task = TaskSpec::default();
        apply("-v /a:/b:ro --volume data:/data -v /scratch", &mut task).unwrap();
        assert_json(
            &task,
            r#"{"container": {"mounts": [
                {"source": "/a", "target": "/b", "readonly": true},
                {"type": "VOLUME", "source": "data", "target": "/data"},
                {"type": "VOLUME", "target": "/scratch"}
            ]}}"#,
        );
        // A mount with the same target is replaced in place. It used to move to the end, which restarted all tasks.
        apply("--volume data:/data:ro", &mut task).unwrap();
        let mounts = container(&mut task).unwrap().mounts.clone();
        assert_eq!((mounts.len(), mounts[1].readonly), (3, true));
    }

    #[test]
    fn a_long_mount_has_all_options() {
        let mut task = TaskSpec::default();
        apply(
            "--mount type=bind,source=/a,target=/b,readonly,bind-propagation=rslave \
             --mount source=data,dst=/data,ro=false,volume-driver=nfs,\"volume-opt=o=addr=a,rw\",volume-label=a=b \
             --mount type=tmpfs,target=/run,tmpfs-size=64m,tmpfs-mode=1777",
            &mut task,
        )
        .unwrap();
        assert_json(
            &task,
            r#"{"container": {"mounts": [
                {"source": "/a", "target": "/b", "readonly": true, "bindOptions": {"propagation": "RSLAVE"}},
                {"type": "VOLUME", "source": "data", "target": "/data", "volumeOptions":
                    {"labels": {"a": "b"}, "driverConfig": {"name": "nfs", "options": {"o": "addr=a,rw"}}}},
                {"type": "TMPFS", "target": "/run", "tmpfsOptions": {"sizeBytes": "67108864", "mode": 1023}}
            ]}}"#,
        );
    }

    #[test]
    fn invalid_mounts_are_errors() {
        for flags in [
            "-v /a:b",
            "-v :/a",
            "-v /a:/b:z",
            "-v ~/a:/b",
            "-v /a:/b:ro:x",
            "--mount target=",
            "--mount type=bind,source=/a",
            "--mount type=nfs,target=/a",
            "--mount target=/a,size=1",
            "--mount type=bind,source=/a,target=/b,tmpfs-size=1m",
            "--mount target=/a,readonly=maybe",
        ] {
            assert!(apply(flags, &mut TaskSpec::default()).is_err(), "{flags}");
        }
    }
}
