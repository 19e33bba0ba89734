//! `--with-registry-auth`: reads the credentials that `docker login` has stored.

use std::io::{self, Write as _};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::{env, fs};

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use controlapi_rpc::text;
use serde_json::{Value, json};
use store_objects::internal::image::{DEFAULT_REGISTRY, have_same_registry, split_registry};
use store_objects::wire::ServiceSpec;

use super::spec::container;
use crate::error::Error;
use crate::session::Session;
use crate::task::image;

/// The name under which Docker stores the credentials for images without a registry.
const DEFAULT_LOGIN: &str = "https://index.docker.io/v1/";

/// The flag, and the credentials once they are read.
#[derive(Debug, clap::Args)]
pub(super) struct RegistryAuth {
    /// Give the nodes the credentials of `docker login` for the image's registry
    #[arg(long)]
    with_registry_auth: bool,
    #[arg(skip)]
    credentials: Option<Credentials>,
}

#[derive(Debug)]
struct Credentials {
    /// The image for which they were read.
    image: String,
    encoded: String,
}

impl RegistryAuth {
    /// Reads the credentials for the image of a spec, if the flag is given.
    pub(super) fn read(
        &mut self,
        session: &mut Session<'_>,
        spec: &ServiceSpec,
    ) -> Result<(), Error> {
        if !self.with_registry_auth {
            return Ok(());
        }
        let image = image(spec.task.as_deref());
        let registry = registry(&image);
        let own = env::var_os("DOCKER_CONFIG").filter(|path| !path.is_empty());
        let path = own
            .map_or_else(
                || env::home_dir().unwrap_or_default().join(".docker"),
                PathBuf::from,
            )
            .join("config.json");
        let found = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            read => read
                .and_then(|bytes| find(&serde_json::from_str(&text::decode(&bytes)?)?, registry)),
        };
        let found = found.map_err(|source| Error::Unreadable {
            path: path.display().to_string(),
            source,
        })?;
        self.credentials = found.map(|credentials| Credentials {
            image: image.clone(),
            encoded: URL_SAFE.encode(credentials.to_string()),
        });
        if self.credentials.is_none() {
            session.note(&format!("warning: {} has no credentials for {registry}; run `docker login` if the image is private", path.display()))?;
        }
        Ok(())
    }

    /// Puts the credentials into a spec that has its final image. After a conflict, that may be another client's image.
    pub(super) fn apply(&self, spec: &mut ServiceSpec) -> Result<(), Error> {
        if let Some(credentials) = &self.credentials
            && have_same_registry(&credentials.image, &image(spec.task.as_deref()))
        {
            container(spec.task.get_or_insert_default())?
                .pull_options
                .get_or_insert_default()
                .registry_auth
                .clone_from(&credentials.encoded);
        }
        Ok(())
    }
}

fn registry(image: &str) -> &str {
    match split_registry(image).0 {
        DEFAULT_REGISTRY => DEFAULT_LOGIN,
        host => host,
    }
}

/// Returns the credentials for a registry in the form that engines read.
fn find(config: &Value, registry: &str) -> io::Result<Option<Value>> {
    let helper = config["credHelpers"][registry]
        .as_str()
        .or_else(|| config["credsStore"].as_str());
    if let Some(helper) = helper.filter(|name| !name.is_empty()) {
        let program = format!("docker-credential-{helper}");
        return ask(&program, registry)
            .map_err(|error| io::Error::other(format!("{program}: {error}")));
    }
    let mut entries = config["auths"].as_object().into_iter().flatten();
    let Some((_, entry)) =
        entries.find(|(key, entry)| host(key) == host(registry) && entry["auth"].is_string())
    else {
        return Ok(None);
    };
    let pair = STANDARD
        .decode(entry["auth"].as_str().unwrap_or_default())
        .ok()
        .and_then(|pair| String::from_utf8(pair).ok());
    let pair = pair.as_deref().and_then(|pair| pair.split_once(':'));
    let (username, password) = pair.ok_or_else(|| {
        io::Error::other(format!(
            "the entry for {registry} is damaged; run `docker login` again"
        ))
    })?;
    let mut found = json!({"username": username, "password": password, "serveraddress": registry});
    if let Some(token) = entry.get("identitytoken") {
        found["identitytoken"] = token.clone();
    }
    Ok(Some(found))
}

/// Asks a credential helper.
fn ask(program: &str, registry: &str) -> io::Result<Option<Value>> {
    let (input, mut writer) = io::pipe()?;
    writer.write_all(registry.as_bytes())?;
    drop(writer);
    let output = Command::new(program)
        .arg("get")
        .stdin(input)
        .stderr(Stdio::inherit())
        .output()?;
    let text = String::from_utf8_lossy(&output.stdout);
    if !output.status.success() {
        return if text.contains("credentials not found") {
            Ok(None)
        } else {
            Err(io::Error::other(text.trim()))
        };
    }
    let answer: Value = serde_json::from_str(&text)?;
    Ok(Some(if answer["Username"] == "<token>" {
        json!({"identitytoken": answer["Secret"], "serveraddress": registry})
    } else {
        json!({"username": answer["Username"], "password": answer["Secret"], "serveraddress": registry})
    }))
}

fn host(address: &str) -> Option<&str> {
    address.rsplit("://").next()?.split('/').next()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_gets_only_the_credentials_of_its_registry() {
        let entry = |pair| json!({"auth": STANDARD.encode(pair)});
        let config = json!({"auths": {DEFAULT_LOGIN: entry("a:default"), "https://r.example:5000/v2": entry("b:o:wn")}});
        for (image, password) in [
            ("nginx:1.27", Some("default")),
            ("team/app", Some("default")),
            ("r.example:5000/app", Some("o:wn")),
            ("r.example/app", None),
            ("HOST/app", None),
        ] {
            let found = find(&config, registry(image)).unwrap().unwrap_or_default();
            assert_eq!(found["password"].as_str(), password, "{image}");
        }
        let error = find(&json!({"credsStore": "missing"}), "r.example").unwrap_err();
        assert!(
            error.to_string().starts_with("docker-credential-missing: "),
            "{error}"
        );
    }
}
