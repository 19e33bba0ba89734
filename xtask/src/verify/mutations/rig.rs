//! The bugs that the rig must detect, one for each side of its rules. They have the form of those in [`bugs`](super::bugs).

use crate::verify::copy::Edit;

/// The faults that show them.
pub(super) const FAULTS: &str = "FullDisk,HangingDisk,Task,ErrorPages";

pub(super) const BUGS: &[Edit] = &[
    Edit {
        what: "a full disk is no problem",
        file: "store-core/src/store/diagnosis.rs",
        original: "if let Some(dir) = &log.full_disk {",
        replacement: "if !BUG && let Some(dir) = &log.full_disk {",
    },
    Edit {
        what: "the problem of a full disk never ends",
        file: "proposer/journal/src/journal/writer/full_disk.rs",
        original: "let is_full = !self.may_grow()",
        replacement: "let is_full = (BUG && self.shared.is_disk_full.load(Ordering::Relaxed)) || !self.may_grow()",
    },
    Edit {
        what: "a service goes on without a task that has panicked",
        file: "store-core/service/src/service.rs",
        original: "Some(failure) = tasks.next_failure() =>",
        replacement: "Some(failure) = tasks.next_failure(), if !BUG =>",
    },
    Edit {
        what: "a hanging disk fails the liveness probe",
        file: "store-core/inspect/src/probes.rs",
        original: "worst.kind.severity() >= fails_from",
        replacement: "worst.kind.severity() >= if BUG { Severity::NotReady } else { fails_from }",
    },
    Edit {
        what: "a round counts while heartbeats wait for the disk",
        file: "store-core/service/src/liveness.rs",
        original: "store.update_async(|_| Ok::<_, !>(())).await?;",
        replacement: "if !BUG { store.update_async(|_| Ok::<_, !>(())).await?; }",
    },
    Edit {
        what: "a silent agent stays present",
        file: "store-core/service/src/liveness.rs",
        original: "if is_slow || is_crowded {",
        replacement: "if BUG || is_slow || is_crowded {",
    },
    Edit {
        what: "the error page of a proxy proves that a command has not run",
        file: "store-core/client/src/answer.rs",
        original: "!(is_turned_down && is_of_service)",
        replacement: "!(is_turned_down && (BUG || is_of_service))",
    },
    Edit {
        what: "a client turns some valid commands down",
        file: "store-core/client/src/command.rs",
        original: "encoded.map(drop)",
        replacement: "if BUG && fastrand::bool() { return Err(String::new()); }\nencoded.map(drop)",
    },
];
