//! Checks for required fields.
//!
//! SwarmKit answers all of these errors with only `invalid argument`; here the error
//! names the field.

use store_objects::wire::Version;

use crate::Invalid;

/// Checks that the id is not empty.
///
/// # Errors
/// If it is empty.
pub fn id(id: &str, field: &str) -> Result<(), Invalid> {
    if id.is_empty() {
        return Err(missing(field));
    }
    Ok(())
}

/// Returns the version that an update is based on. Version 0 is valid.
///
/// # Errors
/// If it is missing.
pub fn version(version: Option<Version>, field: &str) -> Result<Version, Invalid> {
    version.ok_or_else(|| missing(field))
}

/// Returns a required part of the request.
///
/// # Errors
/// If it is missing.
pub fn part<'a, T>(part: Option<&'a T>, field: &str) -> Result<&'a T, Invalid> {
    part.ok_or_else(|| missing(field))
}

fn missing(field: &str) -> Invalid {
    Invalid::argument("invalid argument")
        .at(field)
        .advise("must be given")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_names_the_missing_field() {
        assert_eq!(
            id("", "service_id").unwrap_err().to_string(),
            "invalid argument; service_id: must be given"
        );
        assert_eq!(id("x", "service_id"), Ok(()));
        let zero = Version { index: 0 };
        assert_eq!(version(Some(zero), "service_version"), Ok(zero));
        assert!(version(None, "service_version").is_err());
        assert_eq!(part(Some(&1), "spec"), Ok(&1));
    }
}
