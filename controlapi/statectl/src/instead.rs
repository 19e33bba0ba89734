//! Alternatives to Docker's flags that the commands do not have.
//!
//! The commands have the flags of Docker that people use daily. `statectl apply` can set all other fields. These tables
//! contain Docker's other flags and those of earlier releases, for error messages.

use clap::error::{ContextKind, ContextValue};

/// Flags of `service create` and `service update`, each with the equivalent line of a service's spec, or with the flag or command to use
/// instead.
const FLAG_HINTS: &[(&[&str], &str)] = &[
    (&["--file", "-f"], "--file with `statectl apply`"),
    (&["--ports"], "--publish"),
    (&["--bind"], "--volume or --mount"),
    (&["--rollback"], "`statectl service rollback`"),
    (&["--dir"], "--workdir"),
    (&["--cpu-limit"], "--limit-cpu"),
    (&["--cpu-reservation"], "--reserve-cpu"),
    (&["--memory-limit"], "--limit-memory"),
    (&["--memory-reservation"], "--reserve-memory"),
    (&["--update-on-failure"], "--update-failure-action"),
    (&["--tmpfs"], "--mount type=tmpfs,target=PATH"),
    (&["--npipe"], "--mount type=npipe,source=PIPE,target=PIPE"),
    (
        &["--max-concurrent"],
        "replicatedJob: {totalCompletions: 9, maxConcurrent: 2}",
    ),
    (&["--endpoint-mode"], "endpoint: {mode: DNSRR}"),
    (
        &["--update-monitor", "--update-max-failure-ratio"],
        "update: {parallelism: 1, monitor: 30s, maxFailureRatio: 0.25}",
    ),
    (
        &[
            "--rollback-parallelism",
            "--rollback-delay",
            "--rollback-on-failure",
            "--rollback-failure-action",
            "--rollback-monitor",
            "--rollback-max-failure-ratio",
            "--rollback-order",
        ],
        "rollback: {parallelism: 1, delay: 10s, failureAction: PAUSE, monitor: 5s, maxFailureRatio: 0.25, order: STOP_FIRST}",
    ),
    (
        &["--placement-pref", "--placement-pref-add"],
        "task: {placement: {preferences: [{spread: {spreadDescriptor: node.labels.zone}}]}}",
    ),
    (
        &[
            "--generic-resources",
            "--generic-resource",
            "--generic-resource-add",
        ],
        "task: {resources: {reservations: {generic: [{discreteResourceSpec: {kind: gpu, value: 2}}]}}}",
    ),
    (
        &["--add-capability", "--cap-add"],
        "task: {container: {capabilityAdd: [CAP_NET_ADMIN]}}",
    ),
    (
        &["--rm-capability", "--cap-drop"],
        "task: {container: {capabilityDrop: [CAP_CHOWN]}}",
    ),
    (&["--env-file"], "--env for each line of the file"),
    (
        &["--isolation"],
        "task: {container: {isolation: ISOLATION_HYPERV}}",
    ),
    (
        &["--credential-spec"],
        "task: {container: {privileges: {credentialSpec: {file: spec.json}}}}",
    ),
    (&["--open-stdin"], "task: {container: {openStdin: true}}"),
    (&["--oom-score-adj"], "task: {container: {oomScoreAdj: -5}}"),
    (&["--limit-pids"], "task: {container: {pidsLimit: 100}}"),
    (
        &["--ulimit", "--ulimit-add"],
        "task: {container: {ulimits: [{name: nofile, soft: 1024, hard: 4096}]}}",
    ),
    (
        &["--sysctl", "--sysctl-add"],
        "task: {container: {sysctls: {net.core.somaxconn: '1024'}}}",
    ),
    (
        &["--container-label", "--container-label-add"],
        "task: {container: {labels: {tier: front}}}",
    ),
    (
        &["--group", "--group-add"],
        "task: {container: {groups: [audio]}}",
    ),
    (&["--host-add"], "task: {container: {hosts: [10.0.0.5 db]}}"),
    (
        &[
            "--dns",
            "--dns-add",
            "--dns-search",
            "--dns-search-add",
            "--dns-option",
            "--dns-option-add",
        ],
        "task: {container: {dnsConfig: {nameservers: [10.0.0.2], search: [example.com], options: [ndots:1]}}}",
    ),
    (
        &["--stop-signal"],
        "task: {container: {stopSignal: SIGINT}}",
    ),
    (
        &[
            "--health-cmd",
            "--health-interval",
            "--health-timeout",
            "--health-retries",
            "--health-start-period",
            "--health-start-interval",
        ],
        "task: {container: {healthcheck: {test: [CMD-SHELL, curl -f localhost], interval: 30s, timeout: 5s, retries: 3, \
         startPeriod: 10s, startInterval: 2s}}}",
    ),
    (
        &["--no-healthcheck"],
        "task: {container: {healthcheck: {test: [NONE]}}}",
    ),
];

/// Flags of any command, each with its tip.
const TIPS: &[(&[&str], &str)] = &[
    (
        &["--format"],
        "use `-o json` and a program such as jq, or `-o name`",
    ),
    (
        &["--no-resolve"],
        "leave it out; `service ps -o json` has the IDs",
    ),
    (
        &["--no-resolve-image"],
        "leave it out: the name of an image is stored as it is",
    ),
    (
        &["--quiet", "-q"],
        "leave it out: progress goes to stderr, which `2>/dev/null` discards",
    ),
    (
        &["--no-trunc", "--no-task-ids"],
        "leave it out: names are complete, and logs show no IDs",
    ),
    (&["--raw"], "pipe the output to `cut -d ' ' -f 3-`"),
    (
        &["--details", "--verbose", "-v"],
        "use Docker's own client, with the DOCKER_HOST that `stated` prints",
    ),
    (
        &["--force", "-f"],
        "leave it out; an object that does not exist gives exit code 4",
    ),
    (
        &["--template-driver"],
        "write `templating: {name: golang}` into the `spec:` in a file for `statectl apply -f`",
    ),
    (
        &["--aux-address"],
        "write `ipam: {configs: [{subnet: 10.1.0.0/24, reserved: {router: 10.1.0.5}}]}` into the `spec:` in a file for `statectl apply -f`",
    ),
    (
        &["--scope", "--ipv4"],
        "leave it out: every network of the cluster has the scope `swarm`, and IPv4 addresses",
    ),
    (
        &["--ipam-opt"],
        "write `ipam: {driver: {name: default, options: {KEY: VALUE}}}` into the `spec:` in a file for `statectl apply -f`",
    ),
    (
        &["--config-only"],
        "create such a network on each node with `docker network create`, and name it with `--config-from`",
    ),
];

/// Whether an alternative is a line of a spec, not a flag or a command.
fn is_of_spec(instead: &str) -> bool {
    !instead.starts_with(['-', '`'])
}

/// Adds the alternative to the error for an unknown flag.
pub(crate) fn advise(mut error: clap::Error) -> clap::Error {
    let usage = error
        .get(ContextKind::Usage)
        .map_or_default(ToString::to_string);
    let is_service = usage.contains("service create") || usage.contains("service update");
    let Some(ContextValue::String(flag)) = error.get(ContextKind::InvalidArg) else {
        return error;
    };
    let known = FLAG_HINTS
        .iter()
        .find(|(flags, _)| flags.contains(&flag.as_str()));
    let is_removal = |(flags, _): &(&[&str], _)| {
        flag.strip_suffix("-rm")
            .is_some_and(|item| flags.contains(&&*format!("{item}-add")))
    };
    let is_usual = ["--force", "-f", "--quiet", "-q", "-v", "--verbose"].contains(&&**flag);
    let tip = match known.filter(|_| is_service) {
        Some((_, instead)) if is_of_spec(instead) => Some(format!(
            "write this into the `spec:` of the service in a file for `statectl apply -f`:\n\n    {instead}"
        )),
        Some((_, instead)) => Some(format!("use {instead}")),
        None if is_service && FLAG_HINTS.iter().any(is_removal) => Some(
            "remove it from the `spec:` of the service in a file for `statectl apply -f`"
                .to_owned(),
        ),
        None if *flag == "-f" && usage.contains(" inspect") => Some(TIPS[0].1.to_owned()),
        // Only these commands of Docker have them.
        None if is_usual
            && !is_service
            && !["service rollback", "network rm", "network inspect"]
                .iter()
                .any(|verb| usage.contains(verb)) =>
        {
            None
        }
        None => TIPS
            .iter()
            .find(|(flags, _)| flags.contains(&&**flag))
            .map(|(_, tip)| (*tip).to_owned()),
    };
    if let Some(tip) = tip {
        error.remove(ContextKind::SuggestedArg);
        error.insert(
            ContextKind::Suggested,
            ContextValue::StyledStrs(vec![tip.into()]),
        );
    }
    error
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;
    use store_objects::wire::ServiceSpec;

    use super::*;
    use crate::{cli::Cli, files};

    #[test]
    fn every_line_is_valid_in_a_spec() {
        for (flags, line) in FLAG_HINTS.iter().filter(|(_, instead)| is_of_spec(instead)) {
            let spec: ServiceSpec =
                files::yaml(line.as_bytes()).unwrap_or_else(|error| panic!("{flags:?}: {error}"));
            assert_ne!(spec, ServiceSpec::default(), "{flags:?}");
        }
    }

    #[test]
    fn existing_flags_are_not_in_the_table() {
        for verb in ["create", "update"] {
            for flag in FLAG_HINTS.iter().flat_map(|(flags, _)| *flags) {
                let error =
                    advise(Cli::try_parse_from(["statectl", "service", verb, flag]).unwrap_err());
                let text = error.to_string();
                assert!(
                    text.contains("tip: use ") || text.contains("apply -f"),
                    "{verb} {flag}: {text}"
                );
            }
        }
    }

    #[test]
    fn only_commands_for_services_use_the_table() {
        let error = Cli::try_parse_from(["statectl", "network", "ls", "--ulimit"]).unwrap_err();
        assert!(!advise(error).to_string().contains("apply"));
    }
}
