//! Lets a log filter name the parts of the server as modules of `controlapi`, although they are crates.

/// The modules that contain the handlers of `control-core`, as a filter sees them.
const AROUND_HANDLERS: [&str; 3] = [
    "controlapi",
    "controlapi::services",
    "controlapi::services::control",
];

/// Returns a filter whose targets are those that the crates log with.
///
/// A target matches by its beginning, so `controlapi` covers `controlapi_server` by itself, but not `control_core`.
pub(super) fn with_crate_names(filter: &str) -> String {
    let mut directives = Vec::new();
    for directive in filter.split(',') {
        let mut renamed = directive.to_owned();
        for part in ["manager", "server", "services"] {
            renamed = renamed.replace(
                &format!("controlapi::{part}"),
                &format!("controlapi_{part}"),
            );
        }
        directives.push(renamed);
        let (target, level) = directive.split_once('=').unwrap_or((directive, "trace"));
        if AROUND_HANDLERS.contains(&target) {
            directives.push(format!("control_core={level}"));
        }
    }
    directives.join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn modules_become_crates_and_other_targets_stay() {
        for (given, expected) in [
            ("info,h2=off", "info,h2=off"),
            ("controlapi=warn", "controlapi=warn,control_core=warn"),
            ("controlapi::program=debug", "controlapi::program=debug"),
            (
                "info,controlapi::server::forward=debug",
                "info,controlapi_server::forward=debug",
            ),
            (
                "controlapi::services",
                "controlapi_services,control_core=trace",
            ),
        ] {
            assert_eq!(with_crate_names(given), expected);
        }
    }
}
