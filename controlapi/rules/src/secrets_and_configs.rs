//! Rules for the specs of secrets and configs: name and size.

use store_objects::wire::{ConfigSpec, SecretSpec};

use crate::{Code, Invalid, name, request};

/// Size limit of a secret's data in bytes, exclusive.
const SECRET_BYTES_END: usize = 512_000;

/// Size limit of a config's data in bytes, exclusive.
const CONFIG_BYTES_END: usize = 1_024_000;

/// Validates the spec of a new secret, and returns it.
///
/// The server has no secret drivers, so a secret with a driver is an error.
///
/// # Errors
/// For the first rule that the spec breaks.
pub fn secret_spec(spec: Option<&SecretSpec>) -> Result<&SecretSpec, Invalid> {
    let spec = request::part(spec, "spec")?;
    name::data_name(spec.annotations.as_ref())?;
    match &spec.driver {
        None => size("secret", &spec.data, SECRET_BYTES_END)?,
        Some(driver) if driver.name.is_empty() => {
            return Err(Invalid::argument("secret driver must have a name").at("spec.driver.name"));
        }
        Some(_) => {
            return Err(Invalid::new(Code::Unimplemented, "plugin getter is nil")
                .at("spec.driver")
                .advise("this server has no secret drivers; leave it out and give data"));
        }
    }
    Ok(spec)
}

/// Validates the spec of a new config, and returns it.
///
/// # Errors
/// For the first rule that the spec breaks.
pub fn config_spec(spec: Option<&ConfigSpec>) -> Result<&ConfigSpec, Invalid> {
    let spec = request::part(spec, "spec")?;
    name::data_name(spec.annotations.as_ref())?;
    size("config", &spec.data, CONFIG_BYTES_END)?;
    Ok(spec)
}

fn size(kind: &str, data: &[u8], end: usize) -> Result<(), Invalid> {
    if (1..end).contains(&data.len()) {
        return Ok(());
    }
    Err(Invalid::argument(format!(
        "{kind} data must be larger than 0 and less than {end} bytes"
    ))
    .at("spec.data")
    .advise(format!("has {}", data.len())))
}

#[cfg(test)]
mod tests {
    use store_objects::wire::{Annotations, Driver};

    use super::*;

    fn secret(data: usize, driver: Option<&str>) -> SecretSpec {
        SecretSpec {
            annotations: Some(Annotations {
                name: "x".to_owned(),
                ..Annotations::default()
            }),
            data: vec![b'x'; data],
            driver: driver.map(|name| Driver {
                name: name.to_owned(),
                ..Driver::default()
            }),
            ..SecretSpec::default()
        }
    }

    #[test]
    fn secrets_need_a_name_and_data() {
        assert!(secret_spec(Some(&secret(511_999, None))).is_ok());
        for (spec, text) in [
            (SecretSpec::default(), "name must be provided"),
            (
                secret(0, None),
                "secret data must be larger than 0 and less than 512000 bytes",
            ),
            (
                secret(512_000, None),
                "secret data must be larger than 0 and less than 512000 bytes",
            ),
            (secret(0, Some("")), "secret driver must have a name"),
            (secret(0, Some("d")), "plugin getter is nil"),
            (
                SecretSpec {
                    annotations: None,
                    ..secret(0, Some("d"))
                },
                "name must be provided",
            ),
        ] {
            assert_eq!(secret_spec(Some(&spec)).unwrap_err().text(), text);
        }
        assert_eq!(secret_spec(None).unwrap_err().text(), "invalid argument");
    }

    #[test]
    fn configs_may_be_larger() {
        let config = |data| ConfigSpec {
            annotations: secret(0, None).annotations,
            data: vec![b'x'; data],
            ..ConfigSpec::default()
        };
        assert!(config_spec(Some(&config(1_023_999))).is_ok());
        for data in [0, 1_024_000] {
            assert_eq!(
                config_spec(Some(&config(data))).unwrap_err().text(),
                "config data must be larger than 0 and less than 1024000 bytes"
            );
        }
        assert_eq!(
            config_spec(Some(&ConfigSpec::default()))
                .unwrap_err()
                .text(),
            "name must be provided"
        );
    }
}
