//! `statectl save`, `restore` and `cluster status`.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use serde_json::json;
use stated_testing::{Need, Stated, skip};

use crate::statectl::{Running, Terminal, statectl};

#[test]
fn a_checkpoint_can_be_restored() {
    let terminal = Terminal::open();
    let file = terminal.directory.path().join("saved");
    let name = file.to_str().unwrap();
    terminal.run_with("config create before -", "1");
    terminal.ok(&format!("save {name}"));

    let saved = terminal.run(&format!("save {name}"));
    assert_eq!((saved.code, &*saved.out), (0, ""), "{}", saved.err);
    assert!(saved.err.starts_with("saved "), "{}", saved.err);
    let mode = fs::metadata(&file).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600, "it contains secrets");
    let beside = fs::read_dir(terminal.directory.path()).unwrap();
    assert_eq!(beside.count(), 3, "the state, the socket and the file");

    terminal.run_with("config create after -", "1");
    let digest = terminal.json("cluster status")["members"][0]["digest"].clone();
    let (code, error) = terminal.fails(&format!("restore {name}"));
    assert_eq!(code, 2, "{error}");
    assert!(error.contains("--yes"), "{error}");
    assert_eq!(
        terminal.json("cluster status")["members"][0]["digest"],
        digest
    );

    let restored = terminal.run(&format!("restore --yes {name}"));
    assert_eq!(restored.code, 0, "{}", restored.err);
    assert_eq!(terminal.ok("config ls -o name"), "before\n");
    assert_ne!(
        terminal.json("cluster status")["members"][0]["digest"],
        digest
    );
}

#[test]
fn a_file_that_is_no_checkpoint_is_not_restored() {
    let terminal = Terminal::open();
    let file = terminal.directory.path().join("other");
    fs::write(&file, vec![b'x'; 5 << 20]).unwrap();
    let (_, error) = terminal.fails(&format!("restore --yes {}", file.display()));
    assert!(error.contains("nothing was restored"), "{error}");
    let (_, error) = terminal.fails("restore --yes /no/such/file");
    assert!(error.contains("cannot read /no/such/file"), "{error}");
    let (_, error) = terminal.fails("save /no/such/directory/file");
    assert!(
        error.contains("cannot write /no/such/directory/file"),
        "{error}"
    );
}

#[test]
fn a_dry_run_refuses_what_a_restore_refuses_and_changes_nothing() {
    let terminal = Terminal::open();
    let file = terminal.directory.path().join("saved");
    let name = file.display();
    let saved = terminal.run(&format!("save {name}")).err;
    let objects = saved.split(' ').nth(1).unwrap();
    terminal.run_with("config create later -", "1");
    let checked = terminal.run(&format!("restore --dry-run --yes {name}"));
    assert!(
        checked.code == 0 && checked.err.contains(&format!("it has {objects} objects")),
        "{checked:?}"
    );

    let whole = fs::read(&file).unwrap();
    let mut damaged = whole.clone();
    damaged[whole.len() / 2] ^= 1;
    for bytes in [&[], &whole[..10], &whole[..whole.len() - 1], &damaged[..]] {
        fs::write(&file, bytes).unwrap();
        assert_eq!(
            terminal.fails(&format!("restore --dry-run {name}")),
            terminal.fails(&format!("restore --yes {name}"))
        );
    }
    assert_eq!(terminal.ok("config ls -o name"), "later\n");
}

/// Scripts rely on these names.
#[test]
fn a_server_is_the_only_member_of_its_cluster() {
    let terminal = Terminal::open();
    let status = terminal.json("cluster status");
    let (version, digest) = (&status["digest_version"], &status["members"][0]["digest"]);
    assert!(version.as_u64() > Some(0), "{status}");
    assert_eq!(digest.as_str().map(str::len), Some(32), "{status}");
    let member = json!({
        "id": "local",
        "address": "",
        "reachable": true,
        "version": version,
        "digest": digest,
    });
    let expected = json!({
        "leader": "local",
        "members": [member],
        "digest_version": version,
    });
    assert_eq!(status, expected);
    assert_eq!(terminal.ok("cluster status -o name"), "local\n");
}

#[test]
#[ignore = "needs age: cargo xtask ci ignored"]
fn autolock_shows_its_key_and_backups_can_be_sealed() {
    let terminal = Terminal::open();
    let dir = terminal.directory.path().display();
    assert!(
        terminal
            .fails("cluster unlock-key")
            .1
            .contains("autolock is off")
    );
    let (_, failed) = terminal.fails("cluster update --autolock true --if-version 999");
    assert!(failed.contains("may get a new unlock key"), "{failed}");
    let announced = terminal.run("cluster update --autolock true").err;
    let key = terminal.ok("cluster unlock-key -q");
    assert!(
        announced.contains(&key) && announced.contains("key is lost"),
        "{announced}"
    );
    assert!(
        !terminal
            .fails(&format!("cluster unlock {key}"))
            .1
            .contains("SWMKEY")
    );
    let (code, refusal) = terminal.fails(&format!("save {dir}/plain"));
    assert!(code == 2 && refusal.contains("--recipient"), "{refusal}");
    assert!(!terminal.directory.path().join("plain").exists());
    terminal.ok(&format!("save --plain {dir}/plain"));

    let Ok(identity) = Command::new("age-keygen").output() else {
        return skip(Need::AGE);
    };
    let identity = String::from_utf8(identity.stdout).unwrap();
    fs::write(format!("{dir}/identity"), &identity).unwrap();
    let public = identity
        .split_whitespace()
        .find(|word| word.starts_with("age1"))
        .unwrap();
    terminal.ok(&format!("save -r {public} {dir}/sealed"));
    // This one must leave the file as it is.
    terminal.fails(&format!("save -r nobody {dir}/sealed"));
    assert!(
        terminal
            .fails(&format!("restore -y {dir}/sealed"))
            .1
            .contains("--identity")
    );
    terminal.ok(&format!("restore --dry-run -i {dir}/identity {dir}/sealed"));

    // Regression: two nights of a new, empty cluster replaced all backups of the lost one.
    let nights = |terminal: &Terminal| {
        for _ in 0..3 {
            terminal.ok(&format!("save -r {public} {dir}/nightly"));
        }
        fs::read(format!("{dir}/nightly")).unwrap()
    };
    let is_kept = |content: &Vec<u8>| {
        let mut files = fs::read_dir(terminal.directory.path()).unwrap();
        files.any(|it| fs::read(it.unwrap().path()).is_ok_and(|it| it == *content))
    };
    let lost = nights(&terminal);
    assert_eq!(files_like(&terminal, "nightly"), 2, "with its position");
    let unknown = nights(&Terminal::open());
    fs::remove_file(format!("{dir}/nightly.position")).unwrap();
    nights(&terminal);
    assert!(is_kept(&lost) && is_kept(&unknown));
    assert_eq!(files_like(&terminal, "nightly"), 4);

    let rotated = terminal.ok("cluster rotate-unlock-key");
    let restore = format!("restore -y -i {dir}/identity {dir}/sealed");
    let restored = terminal.run(&restore);
    assert!(
        restored.code == 0 && !restored.err.contains("warning"),
        "{restored:?}"
    );
    assert_eq!(terminal.ok("cluster unlock-key -q"), rotated);

    let other = Terminal::open();
    let restored = other.run(&restore).err;
    assert!(restored.contains("that of the backup"), "{restored}");
    assert_eq!(other.ok("cluster unlock-key -q"), key);
}

#[test]
fn a_restore_shows_its_dry_run_before_it_asks() {
    let terminal = Terminal::open();
    let file = terminal.directory.path().join("saved");
    terminal.ok(&format!("save {}", file.display()));
    terminal.run_with("config create newer -", "1");
    let mut restore = statectl(terminal.server.socket());
    restore.arg("restore").arg(file);
    Running::on_terminal(restore).wait_for("warning: the restore removes these configs: newer");
    terminal.ok("config inspect newer");
}

fn files_like(terminal: &Terminal, prefix: &str) -> usize {
    let entries = fs::read_dir(terminal.directory.path()).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    names.filter(|name| name.starts_with(prefix)).count()
}

/// Regression: the backup of an outdated or an empty server replaced the only good one.
#[test]
fn a_worse_backup_replaces_no_better_one() {
    let (terminal, empty) = (Terminal::open(), Terminal::open());
    let file = terminal.directory.path().join("saved");
    let save = format!("save {}", file.display());
    fs::write(&file, "notes").unwrap();
    assert!(terminal.fails(&save).1.contains("is no backup"));
    fs::remove_file(&file).unwrap();

    terminal.ok(&save);
    let good = fs::read(&file).unwrap();
    let note = empty.run(&save).err;
    let kept = note
        .lines()
        .find_map(|it| it.strip_prefix("kept the former file as "));
    assert_eq!(fs::read(kept.expect(&note)).unwrap(), good);
    empty.ok(&save);
    assert_eq!(files_like(&terminal, "saved"), 2);
}

#[test]
fn a_redirection_of_keys_is_private() {
    let terminal = Terminal::open();
    let path = terminal.directory.path().join("out");
    for words in ["save -", "cluster certificate ada"] {
        let file = fs::File::create(&path).unwrap();
        file.set_permissions(fs::Permissions::from_mode(0o644))
            .unwrap();
        let mut command = statectl(terminal.server.socket());
        assert!(
            command
                .args(words.split(' '))
                .stdout(file)
                .status()
                .unwrap()
                .success()
        );
        assert_eq!(
            fs::metadata(&path).unwrap().permissions().mode() & 0o777,
            0o600
        );
    }
}

#[test]
fn a_locked_server_takes_its_key_from_standard_input() {
    let mut terminal = Terminal::open();
    terminal.ok("cluster update --autolock true");
    let key = terminal.ok("cluster unlock-key -q");
    terminal.server.kill();
    terminal.server = Stated::start(terminal.directory.path());
    assert!(
        terminal
            .fails("service ls")
            .1
            .contains("statectl cluster unlock")
    );
    assert_ne!(
        terminal.run_with("cluster unlock", "SWMKEY-1-wrong\n").code,
        0
    );
    let unlocked = terminal.run_with("cluster unlock", &key);
    assert_eq!(unlocked.code, 0, "{unlocked:?}");
    terminal.ok("service ls");
}
