//! Names of fields and of enums' values in JSON, for `docker.swarmkit.v1`.
//!
//! Made by `cargo xtask codegen` from the `.proto` files of `store-objects`; do not edit.

use crate::wire::json::{enumerations, message};
use crate::wire::*;

enumerations! {
    raft_member_status::Reachability,
    node_status::State,
    mount::bind_options::Propagation,
    mount::Type,
    mount::Consistency,
    restart_policy::RestartCondition,
    update_config::FailureAction,
    update_config::UpdateOrder,
    update_status::UpdateState,
    ipam_config::AddressFamily,
    port_config::Protocol,
    port_config::PublishMode,
    issuance_status::State,
    external_ca::CaProtocol,
    encryption_key::Algorithm,
    maybe_encrypted_record::Algorithm,
    privileges::seccomp_opts::SeccompMode,
    privileges::app_armor_opts::AppArmorMode,
    volume_access_mode::Scope,
    volume_access_mode::Sharing,
    volume_publish_status::State,
    volume_capability::access_mode::Mode,
    ResourceType,
    TaskState,
    NodeRole,
    node_spec::Membership,
    node_spec::Availability,
    container_spec::Isolation,
    endpoint_spec::ResolutionMode,
    volume_spec::VolumeAvailability,
    update_service_request::Rollback,
    assignment_change::AssignmentAction,
    assignments_message::Type,
    health_check_response::ServingStatus,
    LogStream,
    StoreActionKind,
    snapshot::Version,
    WatchActionKind,
}

message! { "docker.swarmkit.v1.Version": Version;
    0 "index" "index" index;
}

message! { "docker.swarmkit.v1.IndexEntry": IndexEntry;
    0 "key" "key" key;
    1 "val" "val" val;
}

message! { "docker.swarmkit.v1.Annotations": Annotations;
    0 "name" "name" name;
    1 "labels" "labels" labels;
    2 "indices" "indices" indices;
}

message! { "docker.swarmkit.v1.NamedGenericResource": NamedGenericResource;
    0 "kind" "kind" kind;
    1 "value" "value" value;
}

message! { "docker.swarmkit.v1.DiscreteGenericResource": DiscreteGenericResource;
    0 "kind" "kind" kind;
    1 "value" "value" value;
}

message! { "docker.swarmkit.v1.GenericResource": GenericResource;
    0 "namedResourceSpec" "named_resource_spec" resource (generic_resource::Resource::NamedResourceSpec);
    1 "discreteResourceSpec" "discrete_resource_spec" resource (generic_resource::Resource::DiscreteResourceSpec);
}

message! { "docker.swarmkit.v1.Resources": Resources;
    0 "nanoCpus" "nano_cpus" nano_cpus;
    1 "memoryBytes" "memory_bytes" memory_bytes;
    2 "generic" "generic" generic;
}

message! { "docker.swarmkit.v1.ResourceRequirements": ResourceRequirements;
    0 "limits" "limits" limits;
    1 "reservations" "reservations" reservations;
    2 "swapBytes" "swap_bytes" swap_bytes;
    3 "memorySwappiness" "memory_swappiness" memory_swappiness;
}

message! { "docker.swarmkit.v1.Platform": Platform;
    0 "architecture" "architecture" architecture;
    1 "os" "os" os;
}

message! { "docker.swarmkit.v1.PluginDescription": PluginDescription;
    0 "type" "type" r#type;
    1 "name" "name" name;
}

message! { "docker.swarmkit.v1.EngineDescription": EngineDescription;
    0 "engineVersion" "engine_version" engine_version;
    1 "labels" "labels" labels;
    2 "plugins" "plugins" plugins;
}

message! { "docker.swarmkit.v1.NodeDescription": NodeDescription;
    0 "hostname" "hostname" hostname;
    1 "platform" "platform" platform;
    2 "resources" "resources" resources;
    3 "engine" "engine" engine;
    4 "tlsInfo" "tls_info" tls_info;
    5 "fips" "fips" fips;
    6 "csiInfo" "csi_info" csi_info;
}

message! { "docker.swarmkit.v1.NodeTLSInfo": NodeTlsInfo;
    0 "trustRoot" "trust_root" trust_root;
    1 "certIssuerSubject" "cert_issuer_subject" cert_issuer_subject;
    2 "certIssuerPublicKey" "cert_issuer_public_key" cert_issuer_public_key;
}

message! { "docker.swarmkit.v1.NodeCSIInfo": NodeCsiInfo;
    0 "pluginName" "plugin_name" plugin_name;
    1 "nodeId" "node_id" node_id;
    2 "maxVolumesPerNode" "max_volumes_per_node" max_volumes_per_node;
    3 "accessibleTopology" "accessible_topology" accessible_topology;
}

message! { "docker.swarmkit.v1.RaftMemberStatus": RaftMemberStatus;
    0 "leader" "leader" leader;
    1 "reachability" "reachability" reachability as raft_member_status::Reachability;
    2 "message" "message" message;
}

message! { "docker.swarmkit.v1.NodeStatus": NodeStatus;
    0 "state" "state" state as node_status::State;
    1 "message" "message" message;
    2 "addr" "addr" addr;
}

message! { "docker.swarmkit.v1.Image": Image;
    0 "reference" "reference" reference;
}

message! { "docker.swarmkit.v1.Mount": Mount;
    0 "type" "type" r#type as mount::Type;
    1 "source" "source" source;
    2 "target" "target" target;
    3 "readonly" "readonly" readonly;
    4 "consistency" "consistency" consistency as mount::Consistency;
    5 "bindOptions" "bind_options" bind_options;
    6 "volumeOptions" "volume_options" volume_options;
    7 "tmpfsOptions" "tmpfs_options" tmpfs_options;
}

message! { "docker.swarmkit.v1.Mount.BindOptions": mount::BindOptions;
    0 "propagation" "propagation" propagation as mount::bind_options::Propagation;
    1 "nonrecursive" "nonrecursive" nonrecursive;
    2 "createmountpoint" "createmountpoint" createmountpoint;
    3 "readonlynonrecursive" "readonlynonrecursive" readonlynonrecursive;
    4 "readonlyforcerecursive" "readonlyforcerecursive" readonlyforcerecursive;
}

message! { "docker.swarmkit.v1.Mount.VolumeOptions": mount::VolumeOptions;
    0 "nocopy" "nocopy" nocopy;
    1 "labels" "labels" labels;
    2 "driverConfig" "driver_config" driver_config;
    3 "subpath" "subpath" subpath;
}

message! { "docker.swarmkit.v1.Mount.TmpfsOptions": mount::TmpfsOptions;
    0 "sizeBytes" "size_bytes" size_bytes;
    1 "mode" "mode" mode;
    2 "options" "options" options;
}

message! { "docker.swarmkit.v1.RestartPolicy": RestartPolicy;
    0 "condition" "condition" condition as restart_policy::RestartCondition;
    1 "delay" "delay" delay;
    2 "maxAttempts" "max_attempts" max_attempts;
    3 "window" "window" window;
}

message! { "docker.swarmkit.v1.UpdateConfig": UpdateConfig;
    0 "parallelism" "parallelism" parallelism;
    1 "delay" "delay" delay;
    2 "failureAction" "failure_action" failure_action as update_config::FailureAction;
    3 "monitor" "monitor" monitor;
    4 "maxFailureRatio" "max_failure_ratio" max_failure_ratio;
    5 "order" "order" order as update_config::UpdateOrder;
}

message! { "docker.swarmkit.v1.UpdateStatus": UpdateStatus;
    0 "state" "state" state as update_status::UpdateState;
    1 "startedAt" "started_at" started_at;
    2 "completedAt" "completed_at" completed_at;
    3 "message" "message" message;
}

message! { "docker.swarmkit.v1.ContainerStatus": ContainerStatus;
    0 "containerId" "container_id" container_id;
    1 "pid" "pid" pid;
    2 "exitCode" "exit_code" exit_code;
}

message! { "docker.swarmkit.v1.PortStatus": PortStatus;
    0 "ports" "ports" ports;
}

message! { "docker.swarmkit.v1.TaskStatus": TaskStatus;
    0 "timestamp" "timestamp" timestamp;
    1 "state" "state" state as TaskState;
    2 "message" "message" message;
    3 "err" "err" err;
    4 "container" "container" runtime_status (task_status::RuntimeStatus::Container);
    5 "portStatus" "port_status" port_status;
    6 "appliedBy" "applied_by" applied_by;
    7 "appliedAt" "applied_at" applied_at;
}

message! { "docker.swarmkit.v1.NetworkAttachmentConfig": NetworkAttachmentConfig;
    0 "target" "target" target;
    1 "aliases" "aliases" aliases;
    2 "addresses" "addresses" addresses;
    3 "driverAttachmentOpts" "driver_attachment_opts" driver_attachment_opts;
}

message! { "docker.swarmkit.v1.IPAMConfig": IpamConfig;
    0 "family" "family" family as ipam_config::AddressFamily;
    1 "subnet" "subnet" subnet;
    2 "range" "range" range;
    3 "gateway" "gateway" gateway;
    4 "reserved" "reserved" reserved;
}

message! { "docker.swarmkit.v1.PortConfig": PortConfig;
    0 "name" "name" name;
    1 "protocol" "protocol" protocol as port_config::Protocol;
    2 "targetPort" "target_port" target_port;
    3 "publishedPort" "published_port" published_port;
    4 "publishMode" "publish_mode" publish_mode as port_config::PublishMode;
}

message! { "docker.swarmkit.v1.Driver": Driver;
    0 "name" "name" name;
    1 "options" "options" options;
}

message! { "docker.swarmkit.v1.IPAMOptions": IpamOptions;
    0 "driver" "driver" driver;
    1 "configs" "configs" configs;
}

message! { "docker.swarmkit.v1.Peer": Peer;
    0 "nodeId" "node_id" node_id;
    1 "addr" "addr" addr;
}

message! { "docker.swarmkit.v1.WeightedPeer": WeightedPeer;
    0 "peer" "peer" peer;
    1 "weight" "weight" weight;
}

message! { "docker.swarmkit.v1.IssuanceStatus": IssuanceStatus;
    0 "state" "state" state as issuance_status::State;
    1 "err" "err" err;
}

message! { "docker.swarmkit.v1.AcceptancePolicy": AcceptancePolicy;
    0 "policies" "policies" policies;
}

message! { "docker.swarmkit.v1.AcceptancePolicy.RoleAdmissionPolicy": acceptance_policy::RoleAdmissionPolicy;
    0 "role" "role" role as NodeRole;
    1 "autoaccept" "autoaccept" autoaccept;
    2 "secret" "secret" secret;
}

message! { "docker.swarmkit.v1.AcceptancePolicy.RoleAdmissionPolicy.Secret": acceptance_policy::role_admission_policy::Secret;
    0 "data" "data" data;
    1 "alg" "alg" alg;
}

message! { "docker.swarmkit.v1.ExternalCA": ExternalCa;
    0 "protocol" "protocol" protocol as external_ca::CaProtocol;
    1 "url" "url" url;
    2 "options" "options" options;
    3 "caCert" "ca_cert" ca_cert;
}

message! { "docker.swarmkit.v1.CAConfig": CaConfig;
    0 "nodeCertExpiry" "node_cert_expiry" node_cert_expiry;
    1 "externalCas" "external_cas" external_cas;
    2 "signingCaCert" "signing_ca_cert" signing_ca_cert;
    3 "signingCaKey" "signing_ca_key" signing_ca_key;
    4 "forceRotate" "force_rotate" force_rotate;
}

message! { "docker.swarmkit.v1.OrchestrationConfig": OrchestrationConfig;
    0 "taskHistoryRetentionLimit" "task_history_retention_limit" task_history_retention_limit;
}

message! { "docker.swarmkit.v1.TaskDefaults": TaskDefaults;
    0 "logDriver" "log_driver" log_driver;
}

message! { "docker.swarmkit.v1.DispatcherConfig": DispatcherConfig;
    0 "heartbeatPeriod" "heartbeat_period" heartbeat_period;
}

message! { "docker.swarmkit.v1.RaftConfig": RaftConfig;
    0 "snapshotInterval" "snapshot_interval" snapshot_interval;
    1 "keepOldSnapshots" "keep_old_snapshots" keep_old_snapshots;
    2 "logEntriesForSlowFollowers" "log_entries_for_slow_followers" log_entries_for_slow_followers;
    3 "heartbeatTick" "heartbeat_tick" heartbeat_tick;
    4 "electionTick" "election_tick" election_tick;
}

message! { "docker.swarmkit.v1.EncryptionConfig": EncryptionConfig;
    0 "autoLockManagers" "auto_lock_managers" auto_lock_managers;
}

message! { "docker.swarmkit.v1.SpreadOver": SpreadOver;
    0 "spreadDescriptor" "spread_descriptor" spread_descriptor;
}

message! { "docker.swarmkit.v1.PlacementPreference": PlacementPreference;
    0 "spread" "spread" preference (placement_preference::Preference::Spread);
}

message! { "docker.swarmkit.v1.Placement": Placement;
    0 "constraints" "constraints" constraints;
    1 "preferences" "preferences" preferences;
    2 "platforms" "platforms" platforms;
    3 "maxReplicas" "max_replicas" max_replicas;
}

message! { "docker.swarmkit.v1.JoinTokens": JoinTokens;
    0 "worker" "worker" worker;
    1 "manager" "manager" manager;
}

message! { "docker.swarmkit.v1.RootCA": RootCa;
    0 "caKey" "ca_key" ca_key;
    1 "caCert" "ca_cert" ca_cert;
    2 "caCertHash" "ca_cert_hash" ca_cert_hash;
    3 "joinTokens" "join_tokens" join_tokens;
    4 "rootRotation" "root_rotation" root_rotation;
    5 "lastForcedRotation" "last_forced_rotation" last_forced_rotation;
}

message! { "docker.swarmkit.v1.Certificate": Certificate;
    0 "role" "role" role as NodeRole;
    1 "csr" "csr" csr;
    2 "status" "status" status;
    3 "certificate" "certificate" certificate;
    4 "cn" "cn" cn;
}

message! { "docker.swarmkit.v1.EncryptionKey": EncryptionKey;
    0 "subsystem" "subsystem" subsystem;
    1 "algorithm" "algorithm" algorithm as encryption_key::Algorithm;
    2 "key" "key" key;
    3 "lamportTime" "lamport_time" lamport_time;
}

message! { "docker.swarmkit.v1.ManagerStatus": ManagerStatus;
    0 "raftId" "raft_id" raft_id;
    1 "addr" "addr" addr;
    2 "leader" "leader" leader;
    3 "reachability" "reachability" reachability as raft_member_status::Reachability;
}

message! { "docker.swarmkit.v1.FileTarget": FileTarget;
    0 "name" "name" name;
    1 "uid" "uid" uid;
    2 "gid" "gid" gid;
    3 "mode" "mode" mode;
}

message! { "docker.swarmkit.v1.RuntimeTarget": RuntimeTarget;
}

message! { "docker.swarmkit.v1.SecretReference": SecretReference;
    0 "secretId" "secret_id" secret_id;
    1 "secretName" "secret_name" secret_name;
    2 "file" "file" target (secret_reference::Target::File);
}

message! { "docker.swarmkit.v1.ConfigReference": ConfigReference;
    0 "configId" "config_id" config_id;
    1 "configName" "config_name" config_name;
    2 "file" "file" target (config_reference::Target::File);
    3 "runtime" "runtime" target (config_reference::Target::Runtime);
}

message! { "docker.swarmkit.v1.BlacklistedCertificate": BlacklistedCertificate;
    0 "expiry" "expiry" expiry;
}

message! { "docker.swarmkit.v1.HealthConfig": HealthConfig;
    0 "test" "test" test;
    1 "interval" "interval" interval;
    2 "timeout" "timeout" timeout;
    3 "retries" "retries" retries;
    4 "startPeriod" "start_period" start_period;
    5 "startInterval" "start_interval" start_interval;
}

message! { "docker.swarmkit.v1.MaybeEncryptedRecord": MaybeEncryptedRecord;
    0 "algorithm" "algorithm" algorithm as maybe_encrypted_record::Algorithm;
    1 "data" "data" data;
    2 "nonce" "nonce" nonce;
}

message! { "docker.swarmkit.v1.RootRotation": RootRotation;
    0 "caCert" "ca_cert" ca_cert;
    1 "caKey" "ca_key" ca_key;
    2 "crossSignedCaCert" "cross_signed_ca_cert" cross_signed_ca_cert;
}

message! { "docker.swarmkit.v1.Privileges": Privileges;
    0 "credentialSpec" "credential_spec" credential_spec;
    1 "selinuxContext" "selinux_context" selinux_context;
    2 "seccomp" "seccomp" seccomp;
    3 "apparmor" "apparmor" apparmor;
    4 "noNewPrivileges" "no_new_privileges" no_new_privileges;
}

message! { "docker.swarmkit.v1.Privileges.CredentialSpec": privileges::CredentialSpec;
    0 "file" "file" source (privileges::credential_spec::Source::File);
    1 "registry" "registry" source (privileges::credential_spec::Source::Registry);
    2 "config" "config" source (privileges::credential_spec::Source::Config);
}

message! { "docker.swarmkit.v1.Privileges.SELinuxContext": privileges::SeLinuxContext;
    0 "disable" "disable" disable;
    1 "user" "user" user;
    2 "role" "role" role;
    3 "type" "type" r#type;
    4 "level" "level" level;
}

message! { "docker.swarmkit.v1.Privileges.SeccompOpts": privileges::SeccompOpts;
    0 "mode" "mode" mode as privileges::seccomp_opts::SeccompMode;
    1 "profile" "profile" profile;
}

message! { "docker.swarmkit.v1.Privileges.AppArmorOpts": privileges::AppArmorOpts;
    0 "mode" "mode" mode as privileges::app_armor_opts::AppArmorMode;
}

message! { "docker.swarmkit.v1.JobStatus": JobStatus;
    0 "jobIteration" "job_iteration" job_iteration;
    1 "lastExecution" "last_execution" last_execution;
}

message! { "docker.swarmkit.v1.VolumeAccessMode": VolumeAccessMode;
    0 "scope" "scope" scope as volume_access_mode::Scope;
    1 "sharing" "sharing" sharing as volume_access_mode::Sharing;
    2 "block" "block" access_type (volume_access_mode::AccessType::Block);
    3 "mount" "mount" access_type (volume_access_mode::AccessType::Mount);
}

message! { "docker.swarmkit.v1.VolumeAccessMode.BlockVolume": volume_access_mode::BlockVolume;
}

message! { "docker.swarmkit.v1.VolumeAccessMode.MountVolume": volume_access_mode::MountVolume;
    0 "fsType" "fs_type" fs_type;
    1 "mountFlags" "mount_flags" mount_flags;
}

message! { "docker.swarmkit.v1.VolumeSecret": VolumeSecret;
    0 "key" "key" key;
    1 "secret" "secret" secret;
}

message! { "docker.swarmkit.v1.VolumePublishStatus": VolumePublishStatus;
    0 "nodeId" "node_id" node_id;
    1 "state" "state" state as volume_publish_status::State;
    2 "publishContext" "publish_context" publish_context;
    3 "message" "message" message;
}

message! { "docker.swarmkit.v1.VolumeInfo": VolumeInfo;
    0 "capacityBytes" "capacity_bytes" capacity_bytes;
    1 "volumeContext" "volume_context" volume_context;
    2 "volumeId" "volume_id" volume_id;
    3 "accessibleTopology" "accessible_topology" accessible_topology;
}

message! { "docker.swarmkit.v1.CapacityRange": CapacityRange;
    0 "requiredBytes" "required_bytes" required_bytes;
    1 "limitBytes" "limit_bytes" limit_bytes;
}

message! { "docker.swarmkit.v1.VolumeAssignment": VolumeAssignment;
    0 "id" "id" id;
    1 "volumeId" "volume_id" volume_id;
    2 "driver" "driver" driver;
    3 "volumeContext" "volume_context" volume_context;
    4 "publishContext" "publish_context" publish_context;
    5 "accessMode" "access_mode" access_mode;
    6 "secrets" "secrets" secrets;
}

message! { "docker.swarmkit.v1.VolumeAttachment": VolumeAttachment;
    0 "id" "id" id;
    1 "source" "source" source;
    2 "target" "target" target;
}

message! { "docker.swarmkit.v1.TopologyRequirement": TopologyRequirement;
    0 "requisite" "requisite" requisite;
    1 "preferred" "preferred" preferred;
}

message! { "docker.swarmkit.v1.Topology": Topology;
    0 "segments" "segments" segments;
}

message! { "docker.swarmkit.v1.VolumeCapability": VolumeCapability;
    0 "block" "block" access_type (volume_capability::AccessType::Block);
    1 "mount" "mount" access_type (volume_capability::AccessType::Mount);
    2 "accessMode" "access_mode" access_mode;
}

message! { "docker.swarmkit.v1.VolumeCapability.BlockVolume": volume_capability::BlockVolume;
}

message! { "docker.swarmkit.v1.VolumeCapability.MountVolume": volume_capability::MountVolume;
    0 "fsType" "fs_type" fs_type;
    1 "mountFlags" "mount_flags" mount_flags;
}

message! { "docker.swarmkit.v1.VolumeCapability.AccessMode": volume_capability::AccessMode;
    0 "mode" "mode" mode as volume_capability::access_mode::Mode;
}

message! { "docker.swarmkit.v1.NodeSpec": NodeSpec;
    0 "annotations" "annotations" annotations;
    1 "desiredRole" "desired_role" desired_role as NodeRole;
    2 "membership" "membership" membership as node_spec::Membership;
    3 "availability" "availability" availability as node_spec::Availability;
}

message! { "docker.swarmkit.v1.ServiceSpec": ServiceSpec;
    0 "annotations" "annotations" annotations;
    1 "task" "task" task;
    2 "replicated" "replicated" mode (service_spec::Mode::Replicated);
    3 "global" "global" mode (service_spec::Mode::Global);
    4 "replicatedJob" "replicated_job" mode (service_spec::Mode::ReplicatedJob);
    5 "globalJob" "global_job" mode (service_spec::Mode::GlobalJob);
    6 "update" "update" update;
    7 "rollback" "rollback" rollback;
    8 "networks" "networks" networks;
    9 "endpoint" "endpoint" endpoint;
}

message! { "docker.swarmkit.v1.ReplicatedService": ReplicatedService;
    0 "replicas" "replicas" replicas;
}

message! { "docker.swarmkit.v1.GlobalService": GlobalService;
}

message! { "docker.swarmkit.v1.ReplicatedJob": ReplicatedJob;
    0 "maxConcurrent" "max_concurrent" max_concurrent;
    1 "totalCompletions" "total_completions" total_completions;
}

message! { "docker.swarmkit.v1.GlobalJob": GlobalJob;
}

message! { "docker.swarmkit.v1.TaskSpec": TaskSpec;
    0 "attachment" "attachment" runtime (task_spec::Runtime::Attachment);
    1 "container" "container" runtime (task_spec::Runtime::Container);
    2 "generic" "generic" runtime (task_spec::Runtime::Generic);
    3 "resources" "resources" resources;
    4 "restart" "restart" restart;
    5 "placement" "placement" placement;
    6 "logDriver" "log_driver" log_driver;
    7 "networks" "networks" networks;
    8 "forceUpdate" "force_update" force_update;
    9 "resourceReferences" "resource_references" resource_references;
}

message! { "docker.swarmkit.v1.ResourceReference": ResourceReference;
    0 "resourceId" "resource_id" resource_id;
    1 "resourceType" "resource_type" resource_type as ResourceType;
}

message! { "docker.swarmkit.v1.GenericRuntimeSpec": GenericRuntimeSpec;
    0 "kind" "kind" kind;
    1 "payload" "payload" payload;
}

message! { "docker.swarmkit.v1.NetworkAttachmentSpec": NetworkAttachmentSpec;
    0 "containerId" "container_id" container_id;
}

message! { "docker.swarmkit.v1.ContainerSpec": ContainerSpec;
    0 "image" "image" image;
    1 "labels" "labels" labels;
    2 "command" "command" command;
    3 "args" "args" args;
    4 "hostname" "hostname" hostname;
    5 "env" "env" env;
    6 "dir" "dir" dir;
    7 "user" "user" user;
    8 "groups" "groups" groups;
    9 "privileges" "privileges" privileges;
    10 "init" "init" init;
    11 "tty" "tty" tty;
    12 "openStdin" "open_stdin" open_stdin;
    13 "readOnly" "read_only" read_only;
    14 "stopSignal" "stop_signal" stop_signal;
    15 "mounts" "mounts" mounts;
    16 "stopGracePeriod" "stop_grace_period" stop_grace_period;
    17 "pullOptions" "pull_options" pull_options;
    18 "secrets" "secrets" secrets;
    19 "configs" "configs" configs;
    20 "hosts" "hosts" hosts;
    21 "dnsConfig" "dns_config" dns_config;
    22 "healthcheck" "healthcheck" healthcheck;
    23 "isolation" "isolation" isolation as container_spec::Isolation;
    24 "pidsLimit" "pidsLimit" pids_limit;
    25 "sysctls" "sysctls" sysctls;
    26 "capabilityAdd" "capability_add" capability_add;
    27 "capabilityDrop" "capability_drop" capability_drop;
    28 "ulimits" "ulimits" ulimits;
    29 "oomScoreAdj" "oom_score_adj" oom_score_adj;
}

message! { "docker.swarmkit.v1.ContainerSpec.PullOptions": container_spec::PullOptions;
    0 "registryAuth" "registry_auth" registry_auth;
}

message! { "docker.swarmkit.v1.ContainerSpec.DNSConfig": container_spec::DnsConfig;
    0 "nameservers" "nameservers" nameservers;
    1 "search" "search" search;
    2 "options" "options" options;
}

message! { "docker.swarmkit.v1.ContainerSpec.Ulimit": container_spec::Ulimit;
    0 "name" "name" name;
    1 "soft" "soft" soft;
    2 "hard" "hard" hard;
}

message! { "docker.swarmkit.v1.EndpointSpec": EndpointSpec;
    0 "mode" "mode" mode as endpoint_spec::ResolutionMode;
    1 "ports" "ports" ports;
}

message! { "docker.swarmkit.v1.NetworkSpec": NetworkSpec;
    0 "annotations" "annotations" annotations;
    1 "driverConfig" "driver_config" driver_config;
    2 "ipv6Enabled" "ipv6_enabled" ipv6_enabled;
    3 "internal" "internal" internal;
    4 "ipam" "ipam" ipam;
    5 "attachable" "attachable" attachable;
    6 "ingress" "ingress" ingress;
    7 "network" "network" config_from (network_spec::ConfigFrom::Network);
}

message! { "docker.swarmkit.v1.ClusterSpec": ClusterSpec;
    0 "annotations" "annotations" annotations;
    1 "acceptancePolicy" "acceptance_policy" acceptance_policy;
    2 "orchestration" "orchestration" orchestration;
    3 "raft" "raft" raft;
    4 "dispatcher" "dispatcher" dispatcher;
    5 "caConfig" "ca_config" ca_config;
    6 "taskDefaults" "task_defaults" task_defaults;
    7 "encryptionConfig" "encryption_config" encryption_config;
}

message! { "docker.swarmkit.v1.SecretSpec": SecretSpec;
    0 "annotations" "annotations" annotations;
    1 "data" "data" data;
    2 "templating" "templating" templating;
    3 "driver" "driver" driver;
}

message! { "docker.swarmkit.v1.ConfigSpec": ConfigSpec;
    0 "annotations" "annotations" annotations;
    1 "data" "data" data;
    2 "templating" "templating" templating;
}

message! { "docker.swarmkit.v1.VolumeSpec": VolumeSpec;
    0 "annotations" "annotations" annotations;
    1 "group" "group" group;
    2 "driver" "driver" driver;
    3 "accessMode" "access_mode" access_mode;
    4 "secrets" "secrets" secrets;
    5 "AccessibilityRequirements" "AccessibilityRequirements" accessibility_requirements;
    6 "capacityRange" "capacity_range" capacity_range;
    7 "availability" "availability" availability as volume_spec::VolumeAvailability;
}

message! { "docker.swarmkit.v1.IssueNodeCertificateRequest": IssueNodeCertificateRequest;
    0 "role" "role" role as NodeRole;
    1 "csr" "csr" csr;
    2 "token" "token" token;
    3 "availability" "availability" availability as node_spec::Availability;
}

message! { "docker.swarmkit.v1.IssueNodeCertificateResponse": IssueNodeCertificateResponse;
    0 "nodeId" "node_id" node_id;
    1 "nodeMembership" "node_membership" node_membership as node_spec::Membership;
}

message! { "docker.swarmkit.v1.NodeCertificateStatusRequest": NodeCertificateStatusRequest;
    0 "nodeId" "node_id" node_id;
}

message! { "docker.swarmkit.v1.NodeCertificateStatusResponse": NodeCertificateStatusResponse;
    0 "status" "status" status;
    1 "certificate" "certificate" certificate;
}

message! { "docker.swarmkit.v1.GetRootCACertificateRequest": GetRootCaCertificateRequest;
}

message! { "docker.swarmkit.v1.GetRootCACertificateResponse": GetRootCaCertificateResponse;
    0 "certificate" "certificate" certificate;
}

message! { "docker.swarmkit.v1.GetUnlockKeyRequest": GetUnlockKeyRequest;
}

message! { "docker.swarmkit.v1.GetUnlockKeyResponse": GetUnlockKeyResponse;
    0 "unlockKey" "unlock_key" unlock_key;
    1 "version" "version" version;
}

message! { "docker.swarmkit.v1.Meta": Meta;
    0 "version" "version" version;
    1 "createdAt" "created_at" created_at;
    2 "updatedAt" "updated_at" updated_at;
}

message! { "docker.swarmkit.v1.Node": Node;
    0 "id" "id" id;
    1 "meta" "meta" meta;
    2 "spec" "spec" spec;
    3 "description" "description" description;
    4 "status" "status" status;
    5 "managerStatus" "manager_status" manager_status;
    6 "attachment" "attachment" attachment;
    7 "certificate" "certificate" certificate;
    8 "role" "role" role as NodeRole;
    9 "attachments" "attachments" attachments;
    10 "VXLANUDPPort" "VXLANUDPPort" vxlanudp_port;
}

message! { "docker.swarmkit.v1.Service": Service;
    0 "id" "id" id;
    1 "meta" "meta" meta;
    2 "spec" "spec" spec;
    3 "specVersion" "spec_version" spec_version;
    4 "previousSpec" "previous_spec" previous_spec;
    5 "previousSpecVersion" "previous_spec_version" previous_spec_version;
    6 "endpoint" "endpoint" endpoint;
    7 "updateStatus" "update_status" update_status;
    8 "jobStatus" "job_status" job_status;
    9 "pendingDelete" "pending_delete" pending_delete;
}

message! { "docker.swarmkit.v1.Endpoint": Endpoint;
    0 "spec" "spec" spec;
    1 "ports" "ports" ports;
    2 "virtualIps" "virtual_ips" virtual_ips;
}

message! { "docker.swarmkit.v1.Endpoint.VirtualIP": endpoint::VirtualIp;
    0 "networkId" "network_id" network_id;
    1 "addr" "addr" addr;
}

message! { "docker.swarmkit.v1.Task": Task;
    0 "id" "id" id;
    1 "meta" "meta" meta;
    2 "spec" "spec" spec;
    3 "specVersion" "spec_version" spec_version;
    4 "serviceId" "service_id" service_id;
    5 "slot" "slot" slot;
    6 "nodeId" "node_id" node_id;
    7 "annotations" "annotations" annotations;
    8 "serviceAnnotations" "service_annotations" service_annotations;
    9 "status" "status" status;
    10 "desiredState" "desired_state" desired_state as TaskState;
    11 "networks" "networks" networks;
    12 "endpoint" "endpoint" endpoint;
    13 "logDriver" "log_driver" log_driver;
    14 "assignedGenericResources" "assigned_generic_resources" assigned_generic_resources;
    15 "jobIteration" "job_iteration" job_iteration;
    16 "volumes" "volumes" volumes;
}

message! { "docker.swarmkit.v1.NetworkAttachment": NetworkAttachment;
    0 "network" "network" network;
    1 "addresses" "addresses" addresses;
    2 "aliases" "aliases" aliases;
    3 "driverAttachmentOpts" "driver_attachment_opts" driver_attachment_opts;
}

message! { "docker.swarmkit.v1.Network": Network;
    0 "id" "id" id;
    1 "meta" "meta" meta;
    2 "spec" "spec" spec;
    3 "driverState" "driver_state" driver_state;
    4 "ipam" "ipam" ipam;
    5 "pendingDelete" "pending_delete" pending_delete;
    6 "extra" "extra" extra;
}

message! { "docker.swarmkit.v1.Cluster": Cluster;
    0 "id" "id" id;
    1 "meta" "meta" meta;
    2 "spec" "spec" spec;
    3 "rootCa" "root_ca" root_ca;
    4 "networkBootstrapKeys" "network_bootstrap_keys" network_bootstrap_keys;
    5 "encryptionKeyLamportClock" "encryption_key_lamport_clock" encryption_key_lamport_clock;
    6 "blacklistedCertificates" "blacklisted_certificates" blacklisted_certificates;
    7 "unlockKeys" "unlock_keys" unlock_keys;
    8 "fips" "fips" fips;
    9 "defaultAddressPool" "defaultAddressPool" default_address_pool;
    10 "subnetSize" "subnetSize" subnet_size;
    11 "VXLANUDPPort" "VXLANUDPPort" vxlanudp_port;
}

message! { "docker.swarmkit.v1.Secret": Secret;
    0 "id" "id" id;
    1 "meta" "meta" meta;
    2 "spec" "spec" spec;
    3 "internal" "internal" internal;
}

message! { "docker.swarmkit.v1.Config": Config;
    0 "id" "id" id;
    1 "meta" "meta" meta;
    2 "spec" "spec" spec;
}

message! { "docker.swarmkit.v1.Resource": Resource;
    0 "id" "id" id;
    1 "meta" "meta" meta;
    2 "annotations" "annotations" annotations;
    3 "kind" "kind" kind;
    4 "payload" "payload" payload;
}

message! { "docker.swarmkit.v1.Extension": Extension;
    0 "id" "id" id;
    1 "meta" "meta" meta;
    2 "annotations" "annotations" annotations;
    3 "description" "description" description;
}

message! { "docker.swarmkit.v1.Volume": Volume;
    0 "id" "id" id;
    1 "meta" "meta" meta;
    2 "spec" "spec" spec;
    3 "publishStatus" "publish_status" publish_status;
    4 "volumeInfo" "volume_info" volume_info;
    5 "pendingDelete" "pending_delete" pending_delete;
}

message! { "docker.swarmkit.v1.GetNodeRequest": GetNodeRequest;
    0 "nodeId" "node_id" node_id;
}

message! { "docker.swarmkit.v1.GetNodeResponse": GetNodeResponse;
    0 "node" "node" node;
}

message! { "docker.swarmkit.v1.ListNodesRequest": ListNodesRequest;
    0 "filters" "filters" filters;
}

message! { "docker.swarmkit.v1.ListNodesRequest.Filters": list_nodes_request::Filters;
    0 "names" "names" names;
    1 "idPrefixes" "id_prefixes" id_prefixes;
    2 "labels" "labels" labels;
    3 "nodeLabels" "node_labels" node_labels;
    4 "memberships" "memberships" memberships as node_spec::Membership;
    5 "roles" "roles" roles as NodeRole;
    6 "namePrefixes" "name_prefixes" name_prefixes;
}

message! { "docker.swarmkit.v1.ListNodesResponse": ListNodesResponse;
    0 "nodes" "nodes" nodes;
}

message! { "docker.swarmkit.v1.UpdateNodeRequest": UpdateNodeRequest;
    0 "nodeId" "node_id" node_id;
    1 "nodeVersion" "node_version" node_version;
    2 "spec" "spec" spec;
}

message! { "docker.swarmkit.v1.UpdateNodeResponse": UpdateNodeResponse;
    0 "node" "node" node;
}

message! { "docker.swarmkit.v1.RemoveNodeRequest": RemoveNodeRequest;
    0 "nodeId" "node_id" node_id;
    1 "force" "force" force;
}

message! { "docker.swarmkit.v1.RemoveNodeResponse": RemoveNodeResponse;
}

message! { "docker.swarmkit.v1.GetTaskRequest": GetTaskRequest;
    0 "taskId" "task_id" task_id;
}

message! { "docker.swarmkit.v1.GetTaskResponse": GetTaskResponse;
    0 "task" "task" task;
}

message! { "docker.swarmkit.v1.RemoveTaskRequest": RemoveTaskRequest;
    0 "taskId" "task_id" task_id;
}

message! { "docker.swarmkit.v1.RemoveTaskResponse": RemoveTaskResponse;
}

message! { "docker.swarmkit.v1.ListTasksRequest": ListTasksRequest;
    0 "filters" "filters" filters;
}

message! { "docker.swarmkit.v1.ListTasksRequest.Filters": list_tasks_request::Filters;
    0 "names" "names" names;
    1 "idPrefixes" "id_prefixes" id_prefixes;
    2 "labels" "labels" labels;
    3 "serviceIds" "service_ids" service_ids;
    4 "nodeIds" "node_ids" node_ids;
    5 "desiredStates" "desired_states" desired_states as TaskState;
    6 "namePrefixes" "name_prefixes" name_prefixes;
    7 "runtimes" "runtimes" runtimes;
    8 "upToDate" "up_to_date" up_to_date;
}

message! { "docker.swarmkit.v1.ListTasksResponse": ListTasksResponse;
    0 "tasks" "tasks" tasks;
}

message! { "docker.swarmkit.v1.CreateServiceRequest": CreateServiceRequest;
    0 "spec" "spec" spec;
}

message! { "docker.swarmkit.v1.CreateServiceResponse": CreateServiceResponse;
    0 "service" "service" service;
}

message! { "docker.swarmkit.v1.GetServiceRequest": GetServiceRequest;
    0 "serviceId" "service_id" service_id;
    1 "insertDefaults" "insert_defaults" insert_defaults;
}

message! { "docker.swarmkit.v1.GetServiceResponse": GetServiceResponse;
    0 "service" "service" service;
}

message! { "docker.swarmkit.v1.UpdateServiceRequest": UpdateServiceRequest;
    0 "serviceId" "service_id" service_id;
    1 "serviceVersion" "service_version" service_version;
    2 "spec" "spec" spec;
    3 "rollback" "rollback" rollback as update_service_request::Rollback;
}

message! { "docker.swarmkit.v1.UpdateServiceResponse": UpdateServiceResponse;
    0 "service" "service" service;
}

message! { "docker.swarmkit.v1.RemoveServiceRequest": RemoveServiceRequest;
    0 "serviceId" "service_id" service_id;
}

message! { "docker.swarmkit.v1.RemoveServiceResponse": RemoveServiceResponse;
}

message! { "docker.swarmkit.v1.ListServicesRequest": ListServicesRequest;
    0 "filters" "filters" filters;
}

message! { "docker.swarmkit.v1.ListServicesRequest.Filters": list_services_request::Filters;
    0 "names" "names" names;
    1 "idPrefixes" "id_prefixes" id_prefixes;
    2 "labels" "labels" labels;
    3 "namePrefixes" "name_prefixes" name_prefixes;
    4 "runtimes" "runtimes" runtimes;
}

message! { "docker.swarmkit.v1.ListServicesResponse": ListServicesResponse;
    0 "services" "services" services;
}

message! { "docker.swarmkit.v1.ListServiceStatusesRequest": ListServiceStatusesRequest;
    0 "services" "services" services;
}

message! { "docker.swarmkit.v1.ListServiceStatusesResponse": ListServiceStatusesResponse;
    0 "statuses" "statuses" statuses;
}

message! { "docker.swarmkit.v1.ListServiceStatusesResponse.ServiceStatus": list_service_statuses_response::ServiceStatus;
    0 "serviceId" "service_id" service_id;
    1 "desiredTasks" "desired_tasks" desired_tasks;
    2 "runningTasks" "running_tasks" running_tasks;
    3 "completedTasks" "completed_tasks" completed_tasks;
}

message! { "docker.swarmkit.v1.CreateNetworkRequest": CreateNetworkRequest;
    0 "spec" "spec" spec;
}

message! { "docker.swarmkit.v1.CreateNetworkResponse": CreateNetworkResponse;
    0 "network" "network" network;
}

message! { "docker.swarmkit.v1.GetNetworkRequest": GetNetworkRequest;
    0 "name" "name" name;
    1 "networkId" "network_id" network_id;
    2 "appdata" "appdata" appdata;
}

message! { "docker.swarmkit.v1.GetNetworkResponse": GetNetworkResponse;
    0 "network" "network" network;
}

message! { "docker.swarmkit.v1.RemoveNetworkRequest": RemoveNetworkRequest;
    0 "name" "name" name;
    1 "networkId" "network_id" network_id;
}

message! { "docker.swarmkit.v1.RemoveNetworkResponse": RemoveNetworkResponse;
}

message! { "docker.swarmkit.v1.ListNetworksRequest": ListNetworksRequest;
    0 "filters" "filters" filters;
    1 "appdata" "appdata" appdata;
}

message! { "docker.swarmkit.v1.ListNetworksRequest.Filters": list_networks_request::Filters;
    0 "names" "names" names;
    1 "idPrefixes" "id_prefixes" id_prefixes;
    2 "labels" "labels" labels;
    3 "namePrefixes" "name_prefixes" name_prefixes;
}

message! { "docker.swarmkit.v1.ListNetworksResponse": ListNetworksResponse;
    0 "networks" "networks" networks;
}

message! { "docker.swarmkit.v1.GetClusterRequest": GetClusterRequest;
    0 "clusterId" "cluster_id" cluster_id;
}

message! { "docker.swarmkit.v1.GetClusterResponse": GetClusterResponse;
    0 "cluster" "cluster" cluster;
}

message! { "docker.swarmkit.v1.ListClustersRequest": ListClustersRequest;
    0 "filters" "filters" filters;
}

message! { "docker.swarmkit.v1.ListClustersRequest.Filters": list_clusters_request::Filters;
    0 "names" "names" names;
    1 "idPrefixes" "id_prefixes" id_prefixes;
    2 "labels" "labels" labels;
    3 "namePrefixes" "name_prefixes" name_prefixes;
}

message! { "docker.swarmkit.v1.ListClustersResponse": ListClustersResponse;
    0 "clusters" "clusters" clusters;
}

message! { "docker.swarmkit.v1.KeyRotation": KeyRotation;
    0 "workerJoinToken" "worker_join_token" worker_join_token;
    1 "managerJoinToken" "manager_join_token" manager_join_token;
    2 "managerUnlockKey" "manager_unlock_key" manager_unlock_key;
}

message! { "docker.swarmkit.v1.UpdateClusterRequest": UpdateClusterRequest;
    0 "clusterId" "cluster_id" cluster_id;
    1 "clusterVersion" "cluster_version" cluster_version;
    2 "spec" "spec" spec;
    3 "rotation" "rotation" rotation;
}

message! { "docker.swarmkit.v1.UpdateClusterResponse": UpdateClusterResponse;
    0 "cluster" "cluster" cluster;
}

message! { "docker.swarmkit.v1.GetSecretRequest": GetSecretRequest;
    0 "secretId" "secret_id" secret_id;
}

message! { "docker.swarmkit.v1.GetSecretResponse": GetSecretResponse;
    0 "secret" "secret" secret;
}

message! { "docker.swarmkit.v1.UpdateSecretRequest": UpdateSecretRequest;
    0 "secretId" "secret_id" secret_id;
    1 "secretVersion" "secret_version" secret_version;
    2 "spec" "spec" spec;
}

message! { "docker.swarmkit.v1.UpdateSecretResponse": UpdateSecretResponse;
    0 "secret" "secret" secret;
}

message! { "docker.swarmkit.v1.ListSecretsRequest": ListSecretsRequest;
    0 "filters" "filters" filters;
}

message! { "docker.swarmkit.v1.ListSecretsRequest.Filters": list_secrets_request::Filters;
    0 "names" "names" names;
    1 "idPrefixes" "id_prefixes" id_prefixes;
    2 "labels" "labels" labels;
    3 "namePrefixes" "name_prefixes" name_prefixes;
}

message! { "docker.swarmkit.v1.ListSecretsResponse": ListSecretsResponse;
    0 "secrets" "secrets" secrets;
}

message! { "docker.swarmkit.v1.CreateSecretRequest": CreateSecretRequest;
    0 "spec" "spec" spec;
}

message! { "docker.swarmkit.v1.CreateSecretResponse": CreateSecretResponse;
    0 "secret" "secret" secret;
}

message! { "docker.swarmkit.v1.RemoveSecretRequest": RemoveSecretRequest;
    0 "secretId" "secret_id" secret_id;
}

message! { "docker.swarmkit.v1.RemoveSecretResponse": RemoveSecretResponse;
}

message! { "docker.swarmkit.v1.GetConfigRequest": GetConfigRequest;
    0 "configId" "config_id" config_id;
}

message! { "docker.swarmkit.v1.GetConfigResponse": GetConfigResponse;
    0 "config" "config" config;
}

message! { "docker.swarmkit.v1.UpdateConfigRequest": UpdateConfigRequest;
    0 "configId" "config_id" config_id;
    1 "configVersion" "config_version" config_version;
    2 "spec" "spec" spec;
}

message! { "docker.swarmkit.v1.UpdateConfigResponse": UpdateConfigResponse;
    0 "config" "config" config;
}

message! { "docker.swarmkit.v1.ListConfigsRequest": ListConfigsRequest;
    0 "filters" "filters" filters;
}

message! { "docker.swarmkit.v1.ListConfigsRequest.Filters": list_configs_request::Filters;
    0 "names" "names" names;
    1 "idPrefixes" "id_prefixes" id_prefixes;
    2 "labels" "labels" labels;
    3 "namePrefixes" "name_prefixes" name_prefixes;
}

message! { "docker.swarmkit.v1.ListConfigsResponse": ListConfigsResponse;
    0 "configs" "configs" configs;
}

message! { "docker.swarmkit.v1.CreateConfigRequest": CreateConfigRequest;
    0 "spec" "spec" spec;
}

message! { "docker.swarmkit.v1.CreateConfigResponse": CreateConfigResponse;
    0 "config" "config" config;
}

message! { "docker.swarmkit.v1.RemoveConfigRequest": RemoveConfigRequest;
    0 "configId" "config_id" config_id;
}

message! { "docker.swarmkit.v1.RemoveConfigResponse": RemoveConfigResponse;
}

message! { "docker.swarmkit.v1.CreateExtensionRequest": CreateExtensionRequest;
    0 "annotations" "annotations" annotations;
    1 "description" "description" description;
}

message! { "docker.swarmkit.v1.CreateExtensionResponse": CreateExtensionResponse;
    0 "extension" "extension" extension;
}

message! { "docker.swarmkit.v1.RemoveExtensionRequest": RemoveExtensionRequest;
    0 "extensionId" "extension_id" extension_id;
}

message! { "docker.swarmkit.v1.RemoveExtensionResponse": RemoveExtensionResponse;
}

message! { "docker.swarmkit.v1.GetExtensionRequest": GetExtensionRequest;
    0 "extensionId" "extension_id" extension_id;
}

message! { "docker.swarmkit.v1.GetExtensionResponse": GetExtensionResponse;
    0 "extension" "extension" extension;
}

message! { "docker.swarmkit.v1.CreateResourceRequest": CreateResourceRequest;
    0 "annotations" "annotations" annotations;
    1 "kind" "kind" kind;
    2 "payload" "payload" payload;
}

message! { "docker.swarmkit.v1.CreateResourceResponse": CreateResourceResponse;
    0 "resource" "resource" resource;
}

message! { "docker.swarmkit.v1.RemoveResourceRequest": RemoveResourceRequest;
    0 "resourceId" "resource_id" resource_id;
}

message! { "docker.swarmkit.v1.RemoveResourceResponse": RemoveResourceResponse;
}

message! { "docker.swarmkit.v1.UpdateResourceRequest": UpdateResourceRequest;
    0 "resourceId" "resource_id" resource_id;
    1 "resourceVersion" "resource_version" resource_version;
    2 "annotations" "annotations" annotations;
    3 "payload" "payload" payload;
}

message! { "docker.swarmkit.v1.UpdateResourceResponse": UpdateResourceResponse;
    0 "resource" "resource" resource;
}

message! { "docker.swarmkit.v1.GetResourceRequest": GetResourceRequest;
    0 "resourceId" "resource_id" resource_id;
}

message! { "docker.swarmkit.v1.GetResourceResponse": GetResourceResponse;
    0 "resource" "resource" resource;
}

message! { "docker.swarmkit.v1.ListResourcesRequest": ListResourcesRequest;
    0 "filters" "filters" filters;
}

message! { "docker.swarmkit.v1.ListResourcesRequest.Filters": list_resources_request::Filters;
    0 "names" "names" names;
    1 "idPrefixes" "id_prefixes" id_prefixes;
    2 "labels" "labels" labels;
    3 "namePrefixes" "name_prefixes" name_prefixes;
    4 "kind" "kind" kind;
}

message! { "docker.swarmkit.v1.ListResourcesResponse": ListResourcesResponse;
    0 "resources" "resources" resources;
}

message! { "docker.swarmkit.v1.CreateVolumeRequest": CreateVolumeRequest;
    0 "spec" "spec" spec;
}

message! { "docker.swarmkit.v1.CreateVolumeResponse": CreateVolumeResponse;
    0 "volume" "volume" volume;
}

message! { "docker.swarmkit.v1.GetVolumeRequest": GetVolumeRequest;
    0 "volumeId" "volume_id" volume_id;
}

message! { "docker.swarmkit.v1.GetVolumeResponse": GetVolumeResponse;
    0 "volume" "volume" volume;
}

message! { "docker.swarmkit.v1.UpdateVolumeRequest": UpdateVolumeRequest;
    0 "volumeId" "volume_id" volume_id;
    1 "volumeVersion" "volume_version" volume_version;
    2 "spec" "spec" spec;
}

message! { "docker.swarmkit.v1.UpdateVolumeResponse": UpdateVolumeResponse;
    0 "volume" "volume" volume;
}

message! { "docker.swarmkit.v1.ListVolumesRequest": ListVolumesRequest;
    0 "filters" "filters" filters;
}

message! { "docker.swarmkit.v1.ListVolumesRequest.Filters": list_volumes_request::Filters;
    0 "names" "names" names;
    1 "idPrefixes" "id_prefixes" id_prefixes;
    2 "labels" "labels" labels;
    3 "namePrefixes" "name_prefixes" name_prefixes;
    4 "groups" "groups" groups;
    5 "drivers" "drivers" drivers;
}

message! { "docker.swarmkit.v1.ListVolumesResponse": ListVolumesResponse;
    0 "volumes" "volumes" volumes;
}

message! { "docker.swarmkit.v1.RemoveVolumeRequest": RemoveVolumeRequest;
    0 "volumeId" "volume_id" volume_id;
    1 "force" "force" force;
}

message! { "docker.swarmkit.v1.RemoveVolumeResponse": RemoveVolumeResponse;
}

message! { "docker.swarmkit.v1.SessionRequest": SessionRequest;
    0 "description" "description" description;
    1 "sessionId" "session_id" session_id;
}

message! { "docker.swarmkit.v1.SessionMessage": SessionMessage;
    0 "sessionId" "session_id" session_id;
    1 "node" "node" node;
    2 "managers" "managers" managers;
    3 "networkBootstrapKeys" "network_bootstrap_keys" network_bootstrap_keys;
    4 "RootCA" "RootCA" root_ca;
}

message! { "docker.swarmkit.v1.HeartbeatRequest": HeartbeatRequest;
    0 "sessionId" "session_id" session_id;
}

message! { "docker.swarmkit.v1.HeartbeatResponse": HeartbeatResponse;
    0 "period" "period" period;
}

message! { "docker.swarmkit.v1.UpdateTaskStatusRequest": UpdateTaskStatusRequest;
    0 "sessionId" "session_id" session_id;
    1 "updates" "updates" updates;
}

message! { "docker.swarmkit.v1.UpdateTaskStatusRequest.TaskStatusUpdate": update_task_status_request::TaskStatusUpdate;
    0 "taskId" "task_id" task_id;
    1 "status" "status" status;
}

message! { "docker.swarmkit.v1.UpdateTaskStatusResponse": UpdateTaskStatusResponse;
}

message! { "docker.swarmkit.v1.UpdateVolumeStatusRequest": UpdateVolumeStatusRequest;
    0 "sessionId" "session_id" session_id;
    1 "updates" "updates" updates;
}

message! { "docker.swarmkit.v1.UpdateVolumeStatusRequest.VolumeStatusUpdate": update_volume_status_request::VolumeStatusUpdate;
    0 "id" "id" id;
    1 "unpublished" "unpublished" unpublished;
}

message! { "docker.swarmkit.v1.UpdateVolumeStatusResponse": UpdateVolumeStatusResponse;
}

message! { "docker.swarmkit.v1.TasksRequest": TasksRequest;
    0 "sessionId" "session_id" session_id;
}

message! { "docker.swarmkit.v1.TasksMessage": TasksMessage;
    0 "tasks" "tasks" tasks;
}

message! { "docker.swarmkit.v1.AssignmentsRequest": AssignmentsRequest;
    0 "sessionId" "session_id" session_id;
}

message! { "docker.swarmkit.v1.Assignment": Assignment;
    0 "task" "task" item (assignment::Item::Task);
    1 "secret" "secret" item (assignment::Item::Secret);
    2 "config" "config" item (assignment::Item::Config);
    3 "volume" "volume" item (assignment::Item::Volume);
}

message! { "docker.swarmkit.v1.AssignmentChange": AssignmentChange;
    0 "assignment" "assignment" assignment;
    1 "action" "action" action as assignment_change::AssignmentAction;
}

message! { "docker.swarmkit.v1.AssignmentsMessage": AssignmentsMessage;
    0 "type" "type" r#type as assignments_message::Type;
    1 "appliesTo" "applies_to" applies_to;
    2 "resultsIn" "results_in" results_in;
    3 "changes" "changes" changes;
}

message! { "docker.swarmkit.v1.HealthCheckRequest": HealthCheckRequest;
    0 "service" "service" service;
}

message! { "docker.swarmkit.v1.HealthCheckResponse": HealthCheckResponse;
    0 "status" "status" status as health_check_response::ServingStatus;
}

message! { "docker.swarmkit.v1.LogSubscriptionOptions": LogSubscriptionOptions;
    0 "streams" "streams" streams as LogStream;
    1 "follow" "follow" follow;
    2 "tail" "tail" tail;
    3 "since" "since" since;
}

message! { "docker.swarmkit.v1.LogSelector": LogSelector;
    0 "serviceIds" "service_ids" service_ids;
    1 "nodeIds" "node_ids" node_ids;
    2 "taskIds" "task_ids" task_ids;
}

message! { "docker.swarmkit.v1.LogContext": LogContext;
    0 "serviceId" "service_id" service_id;
    1 "nodeId" "node_id" node_id;
    2 "taskId" "task_id" task_id;
}

message! { "docker.swarmkit.v1.LogAttr": LogAttr;
    0 "key" "key" key;
    1 "value" "value" value;
}

message! { "docker.swarmkit.v1.LogMessage": LogMessage;
    0 "context" "context" context;
    1 "timestamp" "timestamp" timestamp;
    2 "stream" "stream" stream as LogStream;
    3 "data" "data" data;
    4 "attrs" "attrs" attrs;
}

message! { "docker.swarmkit.v1.SubscribeLogsRequest": SubscribeLogsRequest;
    0 "selector" "selector" selector;
    1 "options" "options" options;
}

message! { "docker.swarmkit.v1.SubscribeLogsMessage": SubscribeLogsMessage;
    0 "messages" "messages" messages;
}

message! { "docker.swarmkit.v1.ListenSubscriptionsRequest": ListenSubscriptionsRequest;
}

message! { "docker.swarmkit.v1.SubscriptionMessage": SubscriptionMessage;
    0 "id" "id" id;
    1 "selector" "selector" selector;
    2 "options" "options" options;
    3 "close" "close" close;
}

message! { "docker.swarmkit.v1.PublishLogsMessage": PublishLogsMessage;
    0 "subscriptionId" "subscription_id" subscription_id;
    1 "messages" "messages" messages;
    2 "close" "close" close;
}

message! { "docker.swarmkit.v1.PublishLogsResponse": PublishLogsResponse;
}

message! { "docker.swarmkit.v1.RaftMember": RaftMember;
    0 "raftId" "raft_id" raft_id;
    1 "nodeId" "node_id" node_id;
    2 "addr" "addr" addr;
    3 "status" "status" status;
}

message! { "docker.swarmkit.v1.JoinRequest": JoinRequest;
    0 "addr" "addr" addr;
    1 "description" "description" description;
}

message! { "docker.swarmkit.v1.JoinResponse": JoinResponse;
    0 "raftId" "raft_id" raft_id;
    1 "members" "members" members;
    2 "removedMembers" "removed_members" removed_members;
}

message! { "docker.swarmkit.v1.LeaveRequest": LeaveRequest;
    0 "node" "node" node;
}

message! { "docker.swarmkit.v1.LeaveResponse": LeaveResponse;
}

message! { "docker.swarmkit.v1.ProcessRaftMessageRequest": ProcessRaftMessageRequest;
    0 "message" "message" message;
}

message! { "docker.swarmkit.v1.ProcessRaftMessageResponse": ProcessRaftMessageResponse;
}

message! { "docker.swarmkit.v1.StreamRaftMessageRequest": StreamRaftMessageRequest;
    0 "message" "message" message;
}

message! { "docker.swarmkit.v1.StreamRaftMessageResponse": StreamRaftMessageResponse;
}

message! { "docker.swarmkit.v1.ResolveAddressRequest": ResolveAddressRequest;
    0 "raftId" "raft_id" raft_id;
}

message! { "docker.swarmkit.v1.ResolveAddressResponse": ResolveAddressResponse;
    0 "addr" "addr" addr;
}

message! { "docker.swarmkit.v1.InternalRaftRequest": InternalRaftRequest;
    0 "id" "id" id;
    1 "action" "action" action;
}

message! { "docker.swarmkit.v1.StoreAction": StoreAction;
    0 "action" "action" action as StoreActionKind;
    1 "node" "node" target (store_action::Target::Node);
    2 "service" "service" target (store_action::Target::Service);
    3 "task" "task" target (store_action::Target::Task);
    4 "network" "network" target (store_action::Target::Network);
    5 "cluster" "cluster" target (store_action::Target::Cluster);
    6 "secret" "secret" target (store_action::Target::Secret);
    7 "resource" "resource" target (store_action::Target::Resource);
    8 "extension" "extension" target (store_action::Target::Extension);
    9 "config" "config" target (store_action::Target::Config);
    10 "volume" "volume" target (store_action::Target::Volume);
}

message! { "docker.swarmkit.v1.AttachNetworkRequest": AttachNetworkRequest;
    0 "config" "config" config;
    1 "containerId" "container_id" container_id;
}

message! { "docker.swarmkit.v1.AttachNetworkResponse": AttachNetworkResponse;
    0 "attachmentId" "attachment_id" attachment_id;
}

message! { "docker.swarmkit.v1.DetachNetworkRequest": DetachNetworkRequest;
    0 "attachmentId" "attachment_id" attachment_id;
}

message! { "docker.swarmkit.v1.DetachNetworkResponse": DetachNetworkResponse;
}

message! { "docker.swarmkit.v1.StoreSnapshot": StoreSnapshot;
    0 "nodes" "nodes" nodes;
    1 "services" "services" services;
    2 "networks" "networks" networks;
    3 "tasks" "tasks" tasks;
    4 "clusters" "clusters" clusters;
    5 "secrets" "secrets" secrets;
    6 "resources" "resources" resources;
    7 "extensions" "extensions" extensions;
    8 "configs" "configs" configs;
    9 "volumes" "volumes" volumes;
}

message! { "docker.swarmkit.v1.ClusterSnapshot": ClusterSnapshot;
    0 "members" "members" members;
    1 "removed" "removed" removed;
}

message! { "docker.swarmkit.v1.Snapshot": Snapshot;
    0 "version" "version" version as snapshot::Version;
    1 "membership" "membership" membership;
    2 "store" "store" store;
}

message! { "docker.swarmkit.v1.Object": Object;
    0 "node" "node" object (object::Object::Node);
    1 "service" "service" object (object::Object::Service);
    2 "network" "network" object (object::Object::Network);
    3 "task" "task" object (object::Object::Task);
    4 "cluster" "cluster" object (object::Object::Cluster);
    5 "secret" "secret" object (object::Object::Secret);
    6 "resource" "resource" object (object::Object::Resource);
    7 "extension" "extension" object (object::Object::Extension);
    8 "config" "config" object (object::Object::Config);
    9 "volume" "volume" object (object::Object::Volume);
}

message! { "docker.swarmkit.v1.SelectBySlot": SelectBySlot;
    0 "serviceId" "service_id" service_id;
    1 "slot" "slot" slot;
}

message! { "docker.swarmkit.v1.SelectByCustom": SelectByCustom;
    0 "kind" "kind" kind;
    1 "index" "index" index;
    2 "value" "value" value;
}

message! { "docker.swarmkit.v1.SelectBy": SelectBy;
    0 "id" "id" by (select_by::By::Id);
    1 "idPrefix" "id_prefix" by (select_by::By::IdPrefix);
    2 "name" "name" by (select_by::By::Name);
    3 "namePrefix" "name_prefix" by (select_by::By::NamePrefix);
    4 "custom" "custom" by (select_by::By::Custom);
    5 "customPrefix" "custom_prefix" by (select_by::By::CustomPrefix);
    6 "serviceId" "service_id" by (select_by::By::ServiceId);
    7 "nodeId" "node_id" by (select_by::By::NodeId);
    8 "slot" "slot" by (select_by::By::Slot);
    9 "desiredState" "desired_state" by (select_by::By::DesiredState) as TaskState;
    10 "role" "role" by (select_by::By::Role) as NodeRole;
    11 "membership" "membership" by (select_by::By::Membership) as node_spec::Membership;
    12 "referencedNetworkId" "referenced_network_id" by (select_by::By::ReferencedNetworkId);
    13 "referencedSecretId" "referenced_secret_id" by (select_by::By::ReferencedSecretId);
    14 "referencedConfigId" "referenced_config_id" by (select_by::By::ReferencedConfigId);
    15 "kind" "kind" by (select_by::By::Kind);
}

message! { "docker.swarmkit.v1.WatchRequest": WatchRequest;
    0 "entries" "entries" entries;
    1 "resumeFrom" "resume_from" resume_from;
    2 "includeOldObject" "include_old_object" include_old_object;
}

message! { "docker.swarmkit.v1.WatchRequest.WatchEntry": watch_request::WatchEntry;
    0 "kind" "kind" kind;
    1 "action" "action" action as WatchActionKind;
    2 "filters" "filters" filters;
}

message! { "docker.swarmkit.v1.WatchMessage": WatchMessage;
    0 "events" "events" events;
    1 "version" "version" version;
}

message! { "docker.swarmkit.v1.WatchMessage.Event": watch_message::Event;
    0 "action" "action" action as WatchActionKind;
    1 "object" "object" object;
    2 "oldObject" "old_object" old_object;
}
