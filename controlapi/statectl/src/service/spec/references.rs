//! Flags that refer to other objects by name: networks, secrets and configs.
//!
//! The names are looked up once, before the flags change the spec.

use std::str::FromStr;

use store_objects::wire::{
    Config, ConfigReference, FileTarget, Network, NetworkAttachmentConfig, Secret, SecretReference,
    TaskSpec, config_reference, secret_reference,
};

use super::{container, options, put};
use crate::connect::Client;
use crate::error::Error;
use crate::kind::Kind as _;
use crate::resolve::resolve;
use crate::session::Session;

/// Default permissions of a file with a secret or config: everybody can read it.
const FILE_MODE: u32 = 0o444;

/// Flags for networks, secrets and configs.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Networks, secrets, configs")]
pub(super) struct ReferenceFlags {
    /// Attach tasks to a network: NETWORK, or name=NETWORK,alias=NAME
    #[arg(
        long = "network",
        visible_alias = "network-add",
        value_name = "NETWORK"
    )]
    networks: Vec<Attachment>,
    /// Add a secret, as the file /run/secrets/NAME
    ///
    /// The long format is source=NAME,target=FILE,uid=0,gid=0,mode=0444. The mode is octal.
    #[arg(long = "secret", visible_alias = "secret-add", value_name = "SECRET")]
    secrets: Vec<File>,
    /// Add a config, as the file /NAME. The long format is the same as for --secret
    #[arg(long = "config", visible_alias = "config-add", value_name = "CONFIG")]
    configs: Vec<File>,
}

impl ReferenceFlags {
    /// Warns of modes that mean something else to Docker.
    pub(super) fn warn(&self, session: &mut Session<'_>) -> Result<(), Error> {
        for file in self
            .secrets
            .iter()
            .chain(&self.configs)
            .filter(|file| file.has_bare_mode)
        {
            session.note(&format!(
                "warning: mode={0:o} is octal here, but decimal in Docker; write mode=0{0:o}",
                file.target.mode
            ))?;
        }
        Ok(())
    }

    pub(super) async fn resolve(&self, client: &mut Client) -> Result<References, Error> {
        let mut references = References::default();
        for Attachment(attachment) in &self.networks {
            let network: Network = resolve(client, &attachment.target).await?;
            references.networks.push(NetworkAttachmentConfig {
                target: network.id,
                ..attachment.clone()
            });
        }
        for File { source, target, .. } in &self.secrets {
            let secret: Secret = resolve(client, source).await?;
            references.secrets.push(SecretReference {
                secret_name: secret.display_name(),
                target: Some(secret_reference::Target::File(completed(
                    target,
                    &secret.display_name(),
                ))),
                secret_id: secret.id,
            });
        }
        for File { source, target, .. } in &self.configs {
            let config: Config = resolve(client, source).await?;
            references.configs.push(ConfigReference {
                config_name: config.display_name(),
                target: Some(config_reference::Target::File(completed(
                    target,
                    &config.display_name(),
                ))),
                config_id: config.id,
            });
        }
        Ok(references)
    }
}

/// Fills in missing properties of a file: the name of the object, root as owner, and permission for everybody to read it.
pub(crate) fn file_defaults(file: &mut FileTarget, name: &str) {
    let set = |field: &mut String, value: &str| {
        if field.is_empty() {
            value.clone_into(field);
        }
    };
    set(&mut file.name, name);
    // A container with a file without an owner does not start.
    set(&mut file.uid, "0");
    set(&mut file.gid, "0");
    if file.mode == 0 {
        file.mode = FILE_MODE;
    }
}

/// Returns a file with its defaults.
fn completed(file: &FileTarget, name: &str) -> FileTarget {
    let mut file = file.clone();
    file_defaults(&mut file, name);
    file
}

/// The objects that the flags refer to, with IDs.
#[derive(Debug, Default)]
pub(in crate::service) struct References {
    networks: Vec<NetworkAttachmentConfig>,
    secrets: Vec<SecretReference>,
    configs: Vec<ConfigReference>,
}

impl References {
    /// Adds the references to a task. Replaces those with the same network or file.
    pub(super) fn apply(&self, task: &mut TaskSpec) -> Result<(), Error> {
        for network in &self.networks {
            put(&mut task.networks, network, |one, other| {
                one.target == other.target
            });
        }
        for secret in &self.secrets {
            let stored = &mut container(task)?.secrets;
            put(stored, secret, |one, other| {
                secret_file(one) == secret_file(other)
            });
        }
        for config in &self.configs {
            let stored = &mut container(task)?.configs;
            put(stored, config, |one, other| {
                config_file(one) == config_file(other)
            });
        }
        Ok(())
    }
}

fn secret_file(secret: &SecretReference) -> Option<&str> {
    secret.target.as_ref().map(|target| match target {
        secret_reference::Target::File(file) => file.name.as_str(),
    })
}

fn config_file(config: &ConfigReference) -> Option<&str> {
    match &config.target {
        Some(config_reference::Target::File(file)) => Some(&file.name),
        Some(config_reference::Target::Runtime(_)) | None => None,
    }
}

/// A network with options: `back`, or `name=back,alias=db`.
#[derive(Clone, Debug)]
struct Attachment(NetworkAttachmentConfig);

impl FromStr for Attachment {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut attachment = NetworkAttachmentConfig::default();
        if text.contains('=') {
            for (key, value) in options::read(text)? {
                let value = options::value(&key, value)?;
                match key.as_str() {
                    "name" => attachment.target = value,
                    "alias" => attachment.aliases.push(value),
                    _ => {
                        return Err(format!("unknown key {key:?}; use name or alias"));
                    }
                }
            }
        } else {
            attachment.target = text.into();
        }
        if attachment.target.is_empty() {
            return Err("the name of the network is missing".into());
        }
        Ok(Self(attachment))
    }
}

/// A secret or config with options for its file: `password`, or `source=password,target=db/password,mode=0400`.
#[derive(Clone, Debug, Default, PartialEq)]
struct File {
    source: String,
    target: FileTarget,
    /// Whether the mode was written without a leading zero.
    has_bare_mode: bool,
}

impl FromStr for File {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut file = Self::default();
        if text.contains('=') {
            for (key, value) in options::read(text)? {
                let value = options::value(&key, value)?;
                match key.as_str() {
                    "source" | "src" => file.source = value,
                    "target" => file.target.name = value,
                    "uid" => file.target.uid = value,
                    "gid" => file.target.gid = value,
                    "mode" => {
                        file.target.mode = options::permissions(&value)?;
                        file.has_bare_mode = !value.starts_with('0');
                    }
                    _ => {
                        return Err(format!(
                            "unknown key {key:?}; use source, target, uid, gid or mode"
                        ));
                    }
                }
            }
        } else if let Some((source, target)) = text.split_once(':') {
            return Err(format!(
                "{text:?} is not a name; write source={source},target={target}"
            ));
        } else {
            file.source = text.into();
        }
        if file.source.is_empty() {
            return Err(format!("{text:?} lacks a name; write source=NAME"));
        }
        Ok(file)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Files used to have no owner, and the containers did not start.
    #[test]
    fn the_default_owner_of_a_file_is_root() {
        let file = |text: &str| {
            let File { source, target, .. } = text.parse().unwrap();
            let target = completed(&target, &source);
            (source, target.name, target.uid, target.gid, target.mode)
        };
        let expected = |source: &str, name: &str, uid: &str, gid: &str, mode| {
            (
                source.to_owned(),
                name.to_owned(),
                uid.to_owned(),
                gid.to_owned(),
                mode,
            )
        };
        assert_eq!(
            file("password"),
            expected("password", "password", "0", "0", 0o444)
        );
        assert_eq!(
            file("source=password,target=db/password,uid=5,gid=6,mode=0400"),
            expected("password", "db/password", "5", "6", 0o400)
        );
        for text in ["", "a:b", "target=b", "source=a,size=1", "source=a,mode=9"] {
            assert!(text.parse::<File>().is_err(), "{text}");
        }
    }

    #[test]
    fn tasks_can_have_aliases_in_a_network() {
        let Attachment(network) = "name=back,alias=db,alias=sql".parse().unwrap();
        assert_eq!(
            (network.target.as_str(), network.aliases.len()),
            ("back", 2)
        );
        for text in ["", "alias=db", "name=back,ip=1"] {
            assert!(text.parse::<Attachment>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_reference_is_added_once() {
        let network = |aliases: &[&str]| NetworkAttachmentConfig {
            target: "w1".into(),
            aliases: aliases.iter().map(ToString::to_string).collect(),
            ..Default::default()
        };
        let mut task = TaskSpec::default();
        for aliases in [&[][..], &["db"]] {
            let networks = vec![network(aliases)];
            References {
                networks,
                ..Default::default()
            }
            .apply(&mut task)
            .unwrap();
        }
        assert_eq!(task.networks, [network(&["db"])]);
    }
}
