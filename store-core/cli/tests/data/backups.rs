//! The files that `backup` writes, keeps and removes.

use std::fs::{self, File};
use std::io::Write as _;
use std::num::NonZeroUsize;
use std::os::unix::fs::symlink;
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::thread;

use clap::{CommandFactory as _, Parser};
use proposer::internal::backup;
use proposer::testing::{Random, for_each_seed};
use proposer::{Epoch, Loopback, Version};
use store_cli::{AdminCommand, AdminSocket};
use store_core::{Store, check_backup};

use crate::admin::{assert_fails, run};
use crate::support::*;

fn names(dir: &Path) -> Vec<String> {
    let name = |path: PathBuf| path.file_name().unwrap().to_str().unwrap().to_owned();
    files(dir).into_keys().map(name).collect()
}

/// A store that had begun empty replaced the good backups, one by one.
#[test]
fn a_schedule_keeps_the_backups_of_another_epoch() {
    let (site, two) = (Site::new(), NonZeroUsize::new(2).unwrap());
    let (dir, socket) = (site.path("backups"), site.path("admin.sock"));
    let good = site.journal::<Tables>();
    for id in 1..=3 {
        add(&good, id, "ant");
        good.backup().to_dir(&dir, two).wait().unwrap();
    }
    let empty = Store::new(Loopback::new()).unwrap();
    let _server = AdminSocket::new(&empty).listen(&socket).unwrap();
    for (id, form) in (1..).zip(["--dir ", "", "--dir="]) {
        add(&empty, id, "bee");
        let printed = run(&socket, &format!("backup {form}{} --keep 1", dir.display())).unwrap();
        let (_, file) = printed.trim_end().split_once("\nfile ").unwrap();
        assert!(Path::new(file).is_file(), "{printed}");
    }
    let reports = files(&dir).into_values();
    let kept = reports.map(|it| check_backup::<Tables>(&*it, None).unwrap());
    let kept: Vec<_> = kept.map(|it| (it.epoch, it.version.get())).collect();
    let (good, empty) = (good.view().epoch(), empty.view().epoch());
    assert_eq!(kept, [(good, 2), (good, 3), (empty, 3)]);

    assert_fails(run(&socket, "backup - --keep 1"), "needs a directory");
    for wrong in [
        "--dir x",
        "--dir=x",
        "x --keep 0",
        "--keep 1",
        "--dir --keep 1",
        "x --dir=y --keep 1",
    ] {
        let words = ["jobs", "backup"].into_iter().chain(wrong.split(' '));
        AdminCommand::try_parse_from(words).unwrap_err();
    }
}

/// The rule: pruning removes only backups of the same epoch, and neither the new one nor one of the greatest version.
#[test]
fn no_order_of_backups_loses_the_latest_state_of_an_epoch() {
    for_each_seed("cargo test --workspace --test data no_order", 4, |seed| {
        let (site, mut random) = (Site::new(), Random::new(seed));
        let (dir, mut latest) = (site.path("backups"), [None; 2]);
        let strangers = ["1-notes-v1.backup", "1.backup", "notes"].map(|it| dir.join(it));
        fs::create_dir(&dir).unwrap();
        for stranger in &strangers {
            fs::write(stranger, "").unwrap();
        }
        for _ in 0..20 {
            let (epoch, version, keep) = (random.below(2), random.below(12), 1 + random.below(3));
            let position = (Epoch::new(epoch as u64), Version::new(version as u64), ());
            let write = |out: &mut dyn std::io::Write| out.write_all(b"STATE").map(|()| position);
            let (new, ()) = backup::save_in(&dir, keep.try_into().unwrap(), write).unwrap();
            latest[epoch] = latest[epoch].max(Some(version));
            let of = |epoch| {
                let mut all = names(&dir);
                all.retain(|it| it.starts_with(&format!("{epoch}-2")));
                all
            };
            assert!(new.exists() && strangers.iter().all(|it| it.exists()));
            assert!(of(epoch).len() <= keep + 1);
            for (epoch, version) in latest.iter().enumerate() {
                let has = |version| {
                    of(epoch)
                        .iter()
                        .any(|it| it.ends_with(&format!("-v{version}.backup")))
                };
                assert!(version.is_none_or(has), "{:?}", names(&dir));
            }
        }
    });
}

#[test]
fn a_global_flag_of_the_program_keeps_its_meaning() {
    #[derive(Parser)]
    struct Args {
        #[arg(long, default_value = "data", global = true)]
        dir: String,
        #[command(subcommand)]
        command: AdminCommand,
    }
    Args::command().debug_assert();
    for (line, kept) in [
        ("jobs backup to --dir own", 0),
        ("jobs --dir own backup to --keep 3", 3),
    ] {
        let Args { dir, command } = Args::parse_from(line.split(' '));
        let AdminCommand::Backup { file, keep, .. } = command else {
            panic!("{command:?}");
        };
        assert_eq!(
            (&*dir, file, keep),
            ("own", Some("to".into()), NonZeroUsize::new(kept))
        );
    }
}

/// With such a flag, a debug build panicked in every `backup`.
#[test]
fn a_global_keep_of_the_program_keeps_its_meaning() {
    #[derive(Parser)]
    struct Args {
        #[arg(long, default_value = "7", global = true)]
        keep: u32,
        #[arg(long, global = true, alias = "backup-dir")]
        dir: Option<String>,
        #[command(subcommand)]
        command: AdminCommand,
    }
    Args::command().debug_assert();
    for (line, own, kept) in [
        ("jobs backup to --keep 30", 30, 0),
        ("jobs backup to --backup-keep 3 --backup-dir own", 7, 3),
    ] {
        let args = Args::parse_from(line.split(' '));
        let AdminCommand::Backup { file, keep, .. } = args.command else {
            panic!("{line}");
        };
        assert_eq!(
            (args.keep, file, keep),
            (own, Some("to".into()), NonZeroUsize::new(kept))
        );
    }
}

#[test]
fn a_backup_of_an_unknown_epoch_is_not_kept() {
    let site = Site::new();
    let (socket, dir) = (site.path("admin.sock"), site.path("backups"));
    let listener = UnixListener::bind(&socket).unwrap();
    thread::scope(|scope| {
        let service = scope.spawn(|| {
            let (mut stream, _) = listener.accept().unwrap();
            let answers = b"{\"piece\":5}\nSTATE{\"done\":\"version 1\"}\n";
            stream.write_all(answers).map(|()| stream)
        });
        let line = format!("backup --dir {} --keep 1", dir.display());
        assert_fails(run(&socket, &line), "has sent no position");
        drop(service);
    });
    assert_eq!(names(&dir), [""; 0]);
}

/// The backup replaced the link, and its target stayed old.
#[test]
fn a_link_or_a_device_is_not_replaced() {
    let site = Site::new();
    let (store, socket) = (site.journal::<Tables>(), site.path("admin.sock"));
    let _server = AdminSocket::new(&store).listen(&socket).unwrap();
    fs::write(site.path("target"), "old").unwrap();
    for (link, target) in [("link", "target"), ("dangling", "missing")] {
        let link = site.path(link);
        symlink(target, &link).unwrap();
        assert_fails(
            run(&socket, &format!("backup {}", link.display())),
            "symbolic link",
        );
        assert_fails(store.backup().to_file(&link).wait(), "symbolic link");
        assert!(link.is_symlink());
    }
    assert_fails(store.backup().to_file(&socket).wait(), "not a regular file");
}

#[test]
fn a_backup_removes_the_partial_files_of_dead_backups_only() {
    let site = Site::new();
    let (store, dir) = (site.journal::<Tables>(), site.path("backups"));
    fs::create_dir(&dir).unwrap();
    for (name, content) in [
        ("12.backup.7-0.part", "STATEHSE"),
        ("backup.1-3.part", ""),
        ("film.720-1.part", "not ours"),
        ("state.part", "STATEHSE"),
    ] {
        File::create(dir.join(name))
            .unwrap()
            .write_all(content.as_bytes())
            .unwrap();
    }
    let ((began, has_begun), (end, may_end)) = (mpsc::channel(), mpsc::channel());
    thread::scope(|scope| {
        let path = dir.join("slow");
        let slow = scope.spawn(move || {
            backup::save_as(&path, &|_| None, |_| {
                began.send(()).unwrap();
                may_end.recv().map_err(std::io::Error::other)?;
                Ok((Epoch::ZERO, Version::ZERO, ()))
            })
        });
        has_begun.recv().unwrap();
        let saved = store.backup().to_file(dir.join("13.backup")).wait();
        end.send(()).unwrap();
        slow.join().unwrap().unwrap();
        saved.unwrap();
    });
    assert_eq!(
        names(&dir),
        ["13.backup", "film.720-1.part", "slow", "state.part"]
    );
}
