//! Docker's words for the numbers of SwarmKit's enums.

use crate::json::Words;

pub(crate) const PROTOCOL: Words =
    Words::new("invalid Protocol:", &[(0, "tcp"), (1, "udp"), (2, "sctp")]);
pub(crate) const PUBLISH_MODE: Words =
    Words::new("invalid PublishMode:", &[(0, "ingress"), (1, "host")]);
pub(crate) const RESOLUTION: Words =
    Words::new("invalid resolution mode:", &[(0, "vip"), (1, "dnsrr")]);

pub(crate) const MOUNT_TYPE: Words = Words::new(
    "invalid MountType:",
    &[
        (0, "bind"),
        (1, "volume"),
        (2, "tmpfs"),
        (3, "npipe"),
        (4, "cluster"),
    ],
);
pub(crate) const PROPAGATION: Words = Words::new(
    "invalid MountPropagation:",
    &[
        (0, "rprivate"),
        (1, "private"),
        (2, "rshared"),
        (3, "shared"),
        (4, "rslave"),
        (5, "slave"),
    ],
);
pub(crate) const ISOLATION: Words = Words::new(
    "invalid Isolation:",
    &[(0, "default"), (1, "process"), (2, "hyperv")],
);
pub(crate) const SECCOMP: Words = Words::new(
    "invalid seccomp mode:",
    &[(0, "default"), (1, "unconfined"), (2, "custom")],
);
pub(crate) const APPARMOR: Words =
    Words::new("invalid AppArmor mode:", &[(0, "default"), (1, "disabled")]);

pub(crate) const RESTART: Words = Words::new(
    "invalid RestartCondition:",
    &[
        (0, "none"),
        (1, "on-failure"),
        (2, "any"),
        (1, "on_failure"),
        (2, ""),
    ],
);
pub(crate) const FAILURE_ACTION: Words = Words::new(
    "unrecognized update failure action",
    &[(0, "pause"), (1, "continue"), (2, "rollback")],
);
pub(crate) const ORDER: Words = Words::new(
    "unrecognized update order",
    &[(0, "stop-first"), (1, "start-first")],
);
pub(crate) const UPDATE_STATE: Words = Words::shown(&[
    (1, "updating"),
    (2, "paused"),
    (3, "completed"),
    (4, "rollback_started"),
    (5, "rollback_paused"),
    (6, "rollback_completed"),
]);
pub(crate) const TASK_STATE: Words = Words::new(
    "invalid desired-state:",
    &[
        (0, "new"),
        (64, "pending"),
        (192, "assigned"),
        (256, "accepted"),
        (320, "preparing"),
        (384, "ready"),
        (448, "starting"),
        (512, "running"),
        (576, "complete"),
        (640, "shutdown"),
        (704, "failed"),
        (768, "rejected"),
        (800, "remove"),
        (832, "orphaned"),
    ],
);

pub(crate) const ROLE: Words = Words::new("invalid Role:", &[(0, "worker"), (1, "manager")]);
pub(crate) const AVAILABILITY: Words = Words::new(
    "invalid Availability:",
    &[(0, "active"), (1, "pause"), (2, "drain")],
);
pub(crate) const MEMBERSHIP: Words =
    Words::new("invalid membership:", &[(0, "pending"), (1, "accepted")]);
pub(crate) const NODE_STATE: Words = Words::shown(&[
    (0, "unknown"),
    (1, "down"),
    (2, "ready"),
    (3, "disconnected"),
]);
pub(crate) const REACHABILITY: Words =
    Words::shown(&[(0, "unknown"), (1, "unreachable"), (2, "reachable")]);
pub(crate) const CA_PROTOCOL: Words = Words::new("invalid protocol:", &[(0, "cfssl")]);
