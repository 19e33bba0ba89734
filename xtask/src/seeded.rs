//! The integration tests that read a seed. The gate repeats only these and the unit tests, and `tidy` keeps the lists complete.

/// Test programs that the gate repeats whole.
pub(crate) const PROGRAMS: [&str; 11] = [
    "data",
    "evolution",
    "feed",
    "handlers",
    "import",
    "log",
    "loops",
    "objects",
    "queue",
    "service",
    "store",
];

/// Modules of the programs whose other tests mostly wait for timeouts.
pub(crate) const MODULES: [(&str, &str); 8] = [
    ("client", "recovery"),
    ("postgres", "stops"),
    ("raft", "damage"),
    ("raft", "disk_use"),
    ("raft", "power_loss"),
    ("raft", "schema_histories"),
    ("rig", "main"),
    ("server", "kill"),
];

/// The directories whose modules `simulation` have a row in the gate. The gate skips a module of that name anywhere else.
pub(crate) const SIMULATED: [&str; 3] = [
    "proposer/raft/src/",
    "store-core/tests/store/",
    "store-objects/orchestrator/tests/loops/",
];
