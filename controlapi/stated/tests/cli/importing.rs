//! `stated import`, with directories that Docker has written. `takeover.rs` has the tests with running engines.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::fs::{FlockOperation, fcntl_lock};
use serde_json::json;
use stated_testing::docker::fake_engine;
use stated_testing::{Stated, command, socket_in, spawn, stated, until_blocking};
use tempfile::TempDir;

use crate::statectl::{Ended, Running, Terminal};

const LOG: &str = "raft/wal-v3-encrypted/0000000000000000-0000000000000000.wal";

/// A copy of the directories of one release of Docker.
struct Recorded(TempDir);

impl Recorded {
    fn of(release: &str) -> Self {
        let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("../import/tests/fixtures");
        let directory = tempfile::tempdir().unwrap();
        let mut copy = Command::new("cp");
        copy.arg("-r").arg(fixtures.join(release).join("."));
        assert!(spawn(copy.arg(directory.path())).wait().unwrap().success());
        Self(directory)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn import(&self, words: &str) -> Ended {
        let mut import = Command::new(stated());
        import.current_dir(&self.0).env("STATED_STATE_DIR", "state");
        Ended::of(import.arg("import").args(words.split(' ')), "")
    }

    /// Checks that an import fails with this text, and changes no file.
    #[track_caller]
    fn refuses(&self, words: &str, text: &str) {
        let (before, ended) = (files(self.0.path()), self.import(words));
        assert!(ended.code == 6 && ended.err.contains(text), "{ended:?}");
        assert!(files(self.0.path()) == before, "{words} has changed files");
    }

    fn serve(self) -> Terminal {
        let server = Stated::start_with(self.0.path(), &[("STATED_LISTEN_REMOTE", "127.0.0.1:0")]);
        let directory = self.0;
        Terminal { server, directory }
    }
}

/// Returns the paths below a directory, each with its content.
fn files(dir: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let mut all = Vec::new();
    for entry in fs::read_dir(dir).into_iter().flatten() {
        let path = entry.unwrap().path();
        all.push((
            path.strip_prefix(dir).unwrap().to_owned(),
            fs::read(&path).unwrap_or_default(),
        ));
        all.extend(files(&path));
    }
    all.sort();
    all
}

/// Checks that the server has everything that Docker's client has listed.
fn assert_serves(terminal: &Terminal, list: &str) {
    let list = fs::read_to_string(terminal.directory.path().join(list)).unwrap();
    for line in list.lines() {
        let [kind, id, name] = line.split(' ').collect::<Vec<_>>()[..] else {
            panic!("{line}")
        };
        let shown = match kind {
            "token" => terminal.ok(&format!("cluster join-token {name} -q")),
            _ => terminal.json(&format!("{kind} inspect {id}"))["id"].to_string(),
        };
        assert!(shown.contains(id), "{line}: {shown}");
    }
}

#[test]
fn an_imported_swarm_is_the_same_cluster_and_its_manager_keeps_its_tasks() {
    for release in ["docker-20.10", "docker-28.5"] {
        let swarm = Recorded::of(release);
        let (all, original) = (files(swarm.0.path()), files(&swarm.path("plain")));
        let dry = swarm.import("plain --dry-run");
        let found = "found: 1 config, 4 networks, 2 nodes, 1 secret, 2 services, 3 tasks\nrestarts: admin.1 on manager, because";
        assert!(dry.code == 0 && dry.out.contains(found), "{dry:?}");
        assert!(files(swarm.0.path()) == all);

        let real = swarm.import("plain --engine");
        assert!(
            real.code == 0
                && real.out.contains(
                    "--listen-remote 10.77.0.1:2377 --engine unix:///var/run/docker.sock"
                ),
            "{real:?}"
        );
        assert!(files(&swarm.path("plain.before-import")) == original);
        swarm.refuses("plain", "was imported already");

        // The engine does not answer, as before Docker's start.
        let engine = format!("unix://{}", swarm.path("engine.sock").display());
        let settings = [
            ("STATED_LISTEN_REMOTE", "127.0.0.1:0"),
            ("STATED_ENGINE", &engine),
        ];
        let server = Stated::start_with(swarm.0.path(), &settings);
        let terminal = Terminal {
            server,
            directory: swarm.0,
        };
        assert_serves(&terminal, "plain.txt");
        terminal.ok("service scale web=3 --detach");
        until_blocking("the control loops work", || {
            terminal.ok("service ps web").contains("web.3")
        });
        let nodes = terminal.ok("node ls");
        assert!(
            nodes.contains("PAIRED") && !nodes.contains("PENDING"),
            "{nodes}"
        );
        let tasks = terminal.ok("service ps admin");
        assert!(!tasks.contains("REJECTED"), "{tasks}");
    }
}

/// Regression: the server took the engine for one of another swarm, and advised to let it leave.
#[test]
fn the_first_start_after_a_restore_pairs_with_an_engine_of_that_cluster() {
    let swarm = Recorded::of("docker-28.5");
    assert_eq!(swarm.import("plain").code, 0);
    let old = swarm.serve();
    let backup = old.directory.path().join("backup");
    old.ok(&format!("save {}", backup.display()));
    let worker = old.json("node inspect worker")["id"].clone();

    let mut new = Terminal::open();
    new.ok(&format!("restore -y {}", backup.display()));
    new.server.kill();
    new.server.ended();
    let dir = new.directory.path();
    let engine = |name, id| {
        fake_engine(
            &dir.join(name),
            &json!({"LocalNodeState": "active", "NodeID": id}),
        )
    };
    let mut stranger = command(&dir.join("state"), &socket_in(dir));
    let stranger = stranger.args([
        "--listen-remote=127.0.0.1:0",
        "--engine",
        &engine("a", json!("stranger")),
    ]);
    let refused = Ended::of(stranger, "");
    assert!(
        refused.code == 5 && refused.err.contains("stated import"),
        "{refused:?}"
    );
    let settings = [
        ("STATED_LISTEN_REMOTE", "127.0.0.1:0"),
        ("STATED_ENGINE", &engine("b", worker)),
    ];
    new.server = Stated::start_with(dir, &settings);
    until_blocking("the engine is paired", || {
        new.ok("node ls").contains("PAIRED")
    });
}

#[test]
fn a_locked_swarm_stays_locked_with_the_same_key() {
    let swarm = Recorded::of("docker-28.5");
    let other = Recorded::of("docker-20.10");
    swarm.refuses("locked", "add --unlock-key-file");
    let wrong = format!(
        "locked --unlock-key-file {}",
        other.path("unlock-key").display()
    );
    swarm.refuses(&wrong, "does not unlock this swarm");
    let imported = swarm.import("locked --unlock-key-file unlock-key");
    assert!(
        imported.code == 0 && imported.out.contains("statectl cluster unlock"),
        "{imported:?}"
    );
    for (path, content) in files(&swarm.path("state")) {
        let text = String::from_utf8_lossy(&content);
        assert!(
            !text.contains("open sesame") && !text.contains("PRIVATE KEY"),
            "{}",
            path.display()
        );
    }
    let key = fs::read_to_string(swarm.path("unlock-key")).unwrap();
    let terminal = swarm.serve();
    assert!(terminal.fails("service ls").1.contains("locked"));
    assert_eq!(terminal.run_with("cluster unlock", &key).code, 0);
    assert_serves(&terminal, "locked.txt");
    assert_eq!(terminal.ok("cluster unlock-key -q"), key);
}

#[test]
fn an_import_that_was_killed_between_its_renames_can_be_repeated() {
    let renames = [
        ("plain", "plain.before-import"),
        ("plain.importing", "plain"),
        ("state.importing", "state"),
    ];
    for done in 0..renames.len() {
        let swarm = Recorded::of("docker-28.5");
        let original = files(&swarm.path("plain"));
        assert_eq!(swarm.import("plain --engine").code, 0);
        for (from, to) in renames[done..].iter().rev() {
            fs::rename(swarm.path(to), swarm.path(from)).unwrap();
        }
        if done > 0 {
            let refused = swarm.import("plain --engine").err;
            let (_, cure) = refused.split_once("import again: ").expect(&refused);
            assert_eq!(Ended::of(Command::new("sh").args(["-c", cure]), "").code, 0);
        }
        let again = swarm.import("plain --engine");
        assert_eq!(again.code, 0, "after {done} renames: {again:?}");
        assert!(files(&swarm.path("plain.before-import")) == original);
    }
}

#[test]
fn only_a_terminal_shows_progress() {
    let swarm = Recorded::of("docker-28.5");
    assert_eq!(swarm.import("plain --dry-run").err, "");
    let mut import = Command::new(stated());
    import
        .current_dir(&swarm.0)
        .env("STATED_STATE_DIR", "state");
    import.args(["import", "plain"]);
    let shown = Running::on_terminal(import)
        .wait_for("start the server")
        .concat();
    for text in ["reading the swarm: 100 %", "writing the state"] {
        assert!(shown.contains(text), "{shown:?}");
    }
}

#[test]
fn an_import_that_fails_changes_nothing() {
    let swarm = Recorded::of("docker-28.5");
    swarm.refuses("worker", "is the directory of a worker");
    swarm.refuses("absent", "cannot read absent");
    swarm.refuses("plain --state-dir locked", "is not empty");
    swarm.refuses(
        "plain --state-dir plain/state",
        "lies in the swarm's directory",
    );
    // This fails after the state was written.
    fs::create_dir(swarm.path("plain.before-import")).unwrap();
    swarm.refuses("plain --engine", "is left from an earlier import");

    let log = swarm.path("plain").join(LOG);
    let file = File::options().write(true).open(&log).unwrap();
    fcntl_lock(&file, FlockOperation::LockExclusive).unwrap();
    assert_eq!(swarm.import("plain --dry-run").code, 0);
    assert!(swarm.import("plain").err.contains("Docker is running"));
    drop(file);

    let mut bytes = fs::read(&log).unwrap();
    bytes[5_000] ^= 1;
    fs::write(&log, bytes).unwrap();
    swarm.refuses("plain", "is damaged at byte");
}

#[test]
fn an_import_keeps_former_states_and_records_the_address_for_a_waiting_server() {
    let swarm = Recorded::of("docker-28.5");
    fs::create_dir_all(swarm.path("state/left-1/log")).unwrap();
    let ended = swarm.import("plain");
    assert!(
        ended.code == 0 && ended.out.contains("state.left-1"),
        "{ended:?}"
    );
    assert!(swarm.path("state.left-1/log").exists());
    let enrollment = fs::read_to_string(swarm.path("state/enrollment.json")).unwrap();
    assert!(
        enrollment.contains(r#""listen":"0.0.0.0:2377","advertise":"10.77.0.1:2377""#),
        "{enrollment}"
    );
}
