//! The spec of a container. Registry credentials arrive in a header, and are never shown.

use store_objects::wire::container_spec::{DnsConfig, Ulimit};
use store_objects::wire::{ContainerSpec, HealthConfig};

use super::words::ISOLATION;
use crate::json::json_both_ways;

json_both_ways! {
    ContainerSpec {
        "Image" => image,
        "Labels" => labels,
        "Command" => command,
        "Args" => args,
        "Hostname" => hostname,
        "Env" => env,
        "Dir" => dir,
        "User" => user,
        "Groups" => groups,
        "Privileges" => privileges,
        "Init" => init,
        "StopSignal" => stop_signal,
        "TTY" => tty,
        "OpenStdin" => open_stdin,
        "ReadOnly" => read_only,
        "Mounts" => mounts,
        "StopGracePeriod" => stop_grace_period,
        "Healthcheck" => healthcheck,
        "Hosts" => hosts,
        "DNSConfig" => dns_config,
        "Secrets" => secrets,
        "Configs" => configs,
        "Isolation" => isolation in ISOLATION,
        "Sysctls" => sysctls,
        "CapabilityAdd" => capability_add,
        "CapabilityDrop" => capability_drop,
        "Ulimits" => ulimits,
        "OomScoreAdj" => oom_score_adj,
    }
    HealthConfig {
        "Test" => test,
        "Interval" => interval as NonZero,
        "Timeout" => timeout as NonZero,
        "StartPeriod" => start_period as NonZero,
        "StartInterval" => start_interval as NonZero,
        "Retries" => retries,
    }
    DnsConfig { "Nameservers" => nameservers as Address, "Search" => search, "Options" => options }
    Ulimit { "Name" => name as Always, "Hard" => hard as Always, "Soft" => soft as Always }
}
