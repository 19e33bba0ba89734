//! An import and a restore on a disk that loses power.

use std::fs;
use std::path::{Path, PathBuf};

use proposer::Loopback;
use proposer::internal::files::{create_dir, flush_dir, write_file};
use proposer::internal::power_loss::Run;
use proposer_journal::{Journal, JournalOptions};
use store_core::{Read as _, Store};
use store_objects::wire::Cluster;
use store_objects::{IdSource, Orchestration};

use crate::program::import_options::Import;
use crate::program::swarm::power_loss::{check, of_manager, serve};

/// Returns the files below a directory, with their relative paths.
fn files(dir: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let (mut found, mut left) = (Vec::new(), vec![dir.to_owned()]);
    while let Some(path) = left.pop() {
        match path.read_dir() {
            Ok(entries) => left.extend(entries.map(|entry| entry.unwrap().path())),
            Err(_) => found.push((
                path.strip_prefix(dir).unwrap().to_owned(),
                fs::read(path).unwrap(),
            )),
        }
    }
    found.sort();
    found
}

#[test]
fn an_import_is_complete_or_can_be_repeated() {
    check(8, |run: &mut Run<bool>| {
        let swarm = files(
            &Path::new(env!("CARGO_MANIFEST_DIR"))
                .join("../import/tests/fixtures/docker-20.10/plain"),
        );
        let [source, kept, dir] = ["docker/swarm", "docker/swarm.before-import", "var/state"]
            .map(|name| run.dir.join(name));
        let options = Import {
            source: source.clone(),
            dry_run: false,
            engine: Some("unix:///engine".parse().unwrap()),
        };
        let import = || super::run(&of_manager(&dir), &options);
        let is_imported = *run.promised();
        if run.crashes == 0 {
            for (name, content) in &swarm {
                create_dir(source.join(name).parent().unwrap()).unwrap();
                write_file(&source.join(name), content).unwrap();
            }
            run.skip_to_here();
        }
        if !is_imported && !dir.exists() {
            if kept.exists() {
                // Docker may be running by now, so only its operator moves its directory back.
                let error = import().unwrap_err().to_string();
                assert!(
                    error.contains("put the manager's directory back"),
                    "{error}"
                );
                let _absent = fs::rename(&source, source.with_extension("importing"));
                fs::rename(&kept, &source).unwrap();
            }
            import().unwrap();
            run.promise(|it| *it = true);
        }
        assert!(files(&kept) == swarm, "the way back is lost");
        let is_text = |(_, content): &&(_, Vec<u8>)| !content.is_empty() && !content.contains(&0);
        assert_eq!(
            files(&source).iter().filter(is_text).count(),
            5,
            "the worker lacks a file"
        );
        assert!(dir.join("enrollment.json").exists());
        if run.crashes > 0 {
            serve(&dir);
        }
    });
}

#[test]
fn a_restore_into_a_mount_point_is_complete_or_lets_no_server_start() {
    check(20, |run: &mut Run<bool>| {
        let [backup, dir] = ["backup", "state"].map(|name| run.dir.join(name));
        let lost_and_found = dir.join("lost+found");
        if run.crashes == 0 {
            let (store, mut saved) = (Store::new(Loopback::new()).unwrap(), Vec::new());
            super::bootstrap(&store, &IdSource::new()).unwrap();
            store.save(&mut saved).unwrap();
            write_file(&backup, &saved).unwrap();
            create_dir(&lost_and_found).unwrap();
            run.skip_to_here();
        }
        let entries = || {
            let paths = dir.read_dir().unwrap().map(|entry| entry.unwrap().path());
            paths.filter(|path| *path != lost_and_found)
        };
        if super::check_no_restore(&dir).is_err() || entries().count() == 0 {
            assert!(!run.promised(), "a restore that has ended is undone");
            let restore = || super::restore::write(&of_manager(&dir), &backup);
            if restore().is_err() {
                // As the manual says.
                entries().for_each(|path| {
                    fs::remove_dir_all(&path)
                        .or_else(|_| fs::remove_file(&path))
                        .unwrap();
                });
                // Not simulated: it stands for the operator's `sync`.
                flush_dir(&dir).unwrap();
                run.skip_to_here();
                restore().unwrap();
            }
            run.promise(|it| *it = true);
        }
        let journal = Journal::open(&dir, JournalOptions::default()).unwrap();
        let store = Store::<Orchestration>::new(journal).unwrap();
        assert_eq!(store.view().len::<Cluster>(), 1, "the state is lost");
        store.close();
    });
}
