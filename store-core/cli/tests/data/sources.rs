//! Backups, journals and members, also encrypted, damaged, and after a power loss.

use std::fs;
use std::sync::Arc;

use proposer::Key;
use proposer::internal::power_loss::{Run, simulate};
use proposer::testing::for_each_seed;
use proposer_journal::{Journal, JournalOptions};
use proposer_raft::testing::TestCluster;
use proposer_testing::is_linux_or_skip;
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Store, schema};

use crate::support::*;

/// Returns an export without its header, whose term depends on elections.
fn objects(export: Result<String, String>) -> String {
    export.unwrap().split_once('\n').unwrap().1.to_owned()
}

/// Commits the versions 1 to 6, and compacts at 3. Returns the exports of 3 to 6.
fn history(site: &Site, store: &Store<Tables>, compact: impl FnOnce()) -> Vec<String> {
    fill(store);
    compact();
    let mut exports = vec![objects(site.export(store))];
    for worker in ["fourth", "fifth", "sixth"] {
        add(store, 1, worker);
        exports.push(objects(site.export(store)));
    }
    exports
}

/// Reads each version of a [`history`], then damages the last one and salvages the rest.
fn check_history(site: &Site, dir: &str, exports: &[String]) {
    let run = |command: &str| site.run::<Tables>(&format!("{command} {dir}"));
    let before = files(&site.path(dir));
    assert_has(&run("check").unwrap(), "versions 3 to 6");
    for (at, export) in (3..).zip(exports) {
        assert_eq!(objects(run(&format!("export --at {at}"))), *export);
    }
    assert_has(
        &run("export --at 2").unwrap_err(),
        "the next one that it has is 3",
    );
    assert_has(
        &run("export --at 7").unwrap_err(),
        "the newest one that it has is 6",
    );
    assert!(
        files(&site.path(dir)) == before,
        "reading has changed a file"
    );

    for (path, mut bytes) in before {
        if let Some(at) = bytes.windows(5).position(|it| it == b"sixth") {
            bytes[at] ^= 1;
            fs::write(path, bytes).unwrap();
        }
    }
    for command in ["check", "export", "export --at 6"] {
        assert_has(&run(command).unwrap_err(), "`export --at 5` salvages");
    }
    assert_eq!(objects(run("export --at 5")), exports[2]);
}

#[test]
fn a_journal_shows_each_version_since_its_compaction() {
    let site = Site::new();
    let journal =
        Arc::new(Journal::open_or_create(site.path("data"), JournalOptions::default()).unwrap());
    let store = Store::new(Arc::clone(&journal)).unwrap();
    let exports = history(&site, &store, || _ = journal.compact_now().unwrap());
    assert_has(
        &site.run::<Tables>("check data").unwrap_err(),
        "take a backup",
    );
    store.close();
    check_history(&site, "data", &exports);
    assert_has(&site.run::<Tables>("check .").unwrap_err(), "it has no log");
}

#[test]
fn a_member_shows_each_version_since_its_compaction() {
    for members in [1, 3] {
        let site = Site::new();
        let base = site.path("");
        let cluster = TestCluster::start_with(
            members,
            move |id, it| it.dir(base.join(id.to_string())),
            Store::new,
        );
        let leader = cluster.leader();
        let exports = history(&site, &leader.store, || {
            leader.raft.compact_now().wait().unwrap();
        });
        cluster.stop(leader.id);
        check_history(&site, &leader.id.to_string(), &exports);
    }
}

#[test]
fn a_member_leaves_out_an_entry_until_it_is_committed() {
    let site = Site::new();
    let base = site.path("");
    let cluster = TestCluster::start_with(
        3,
        move |id, it| it.dir(base.join(id.to_string())),
        Store::<Tables>::new,
    );
    let leader = cluster.leader();
    let check = || site.run::<Tables>(&format!("check {}", leader.id)).unwrap();
    fill(&leader.store);
    for other in cluster.members().iter().filter(|it| it.id != leader.id) {
        cluster.cut_off(other.id);
    }
    let mentions = || {
        files(&site.path(&leader.id.to_string()))
            .values()
            .map(|bytes| bytes.windows(3).filter(|it| it == b"cat").count())
            .sum::<usize>()
    };
    let (before, _unknown) = (
        mentions(),
        leader.store.submit(|tx| tx.delete::<Worker>("cat")),
    );
    while mentions() == before && leader.store.stats().in_flight > 0 {
        std::thread::yield_now();
    }
    for member in cluster.members() {
        cluster.stop(member.id);
    }
    // On a slow machine, the lease may have ended before the write.
    assert_has(
        &check(),
        &format!(
            "versions 0 to 3\nleft out:  {} log",
            u8::from(mentions() > before)
        ),
    );

    let report = check();
    let ended = report
        .lines()
        .find_map(|line| line.strip_prefix("cluster:"));
    let ended = ended.unwrap().trim().parse().unwrap();
    let alone = cluster
        .restart_with(leader.id, |it| {
            it.force_new_cluster_from(leader.id, ended).join()
        })
        .unwrap();
    add(&alone.store, 9, "dog");
    cluster.stop(leader.id);
    assert_has(&check(), &alone.store.view().digest().to_string());
}

#[test]
fn an_encrypted_source_needs_its_key_from_a_file() {
    let (site, key) = (Site::new(), Key::from([0xab; 32]));
    let store = Store::new(
        Journal::open_or_create_encrypted(site.path("data"), JournalOptions::default(), &key)
            .unwrap(),
    )
    .unwrap();
    fill(&store);
    store.close();
    for (name, content) in [
        ("raw", key.as_bytes().to_vec()),
        ("hex", format!("{}\r\n", "aB".repeat(32)).into()),
        ("xxd", format!("{}\nabab\n", "ab".repeat(30)).into()),
        ("wrong", vec![0; 32]),
    ] {
        fs::write(site.path(name), content).unwrap();
    }
    let export = site.run::<Tables>("export data --key-file raw").unwrap();
    fs::write(site.path("all"), &export).unwrap();
    site.run::<Tables>("import all sealed --key-file hex")
        .unwrap();
    assert_eq!(
        site.run::<Tables>("export sealed --key-file xxd").unwrap(),
        export
    );
    for source in ["data", "sealed"] {
        for (option, error) in [
            ("", "--key-file"),
            (" --key-file wrong", "another key"),
            (" --key-file all", "a key has 32 bytes"),
        ] {
            assert_has(
                &site
                    .run::<Tables>(&format!("check {source}{option}"))
                    .unwrap_err(),
                error,
            );
        }
    }
}

#[test]
fn a_new_release_lists_what_violates_its_constraints() {
    #[derive(Debug, Serialize, Deserialize, Object)]
    struct Job {
        #[key]
        id: u64,
        meta: Meta,
        worker: String,
        port: u64,
    }
    schema! { struct Before { Job } }

    let site = Site::new();
    let store = site.journal::<Before>();
    let job = |id| Job {
        id,
        meta: Meta::default(),
        worker: "ant".into(),
        port: id % 2,
    };
    store
        .update(|tx| (0..60).try_for_each(|id| tx.create(job(id)).map(drop)))
        .unwrap();
    let export = objects(site.export(&store));
    store.close();
    for source in ["data", "saved"] {
        let error = site.run::<Tables>(&format!("check {source}")).unwrap_err();
        for part in [
            "references: 118\n",
            "job 59 has the same `port` as job 1",
            "job 0 refers to worker ant",
            "and 18 more",
        ] {
            assert_has(&error, part);
        }
        assert_eq!(
            objects(site.run::<Tables>(&format!("export {source}"))),
            export
        );
    }
}

#[test]
fn after_a_power_loss_the_export_of_a_journal_is_what_a_start_reads() {
    let site = Site::new();
    let program = |run: &mut Run<()>| {
        let dir = run.dir.join("data");
        let read = proposer_journal::internal::has_log(&dir)
            .then(|| objects(site.run::<Tables>(&format!("export {}", dir.display()))));
        let journal = Arc::new(
            Journal::open_or_create(
                &dir,
                JournalOptions {
                    file_entries_max: 3,
                    history_entries_kept: 0,
                    ..JournalOptions::default()
                },
            )
            .unwrap(),
        );
        let store = Store::new(Arc::clone(&journal)).unwrap();
        match read {
            Some(read) => assert_eq!(read, objects(site.export(&store))),
            None => assert_eq!(store.view().version().get(), 0),
        }
        for _ in 0..[12, 2, 0][run.crashes] {
            add(
                &store,
                run.random.number() % 5,
                &"w".repeat(run.random.below(900)),
            );
            if run.random.one_in(5) {
                journal.compact_now().unwrap();
            }
        }
        store.close();
    };
    if is_linux_or_skip() {
        for_each_seed("cargo test --workspace --test data power_loss", 1, |seed| {
            simulate(seed, 30, program);
        });
    }
}

/// The other tests share this process, so the figure itself means nothing here.
#[test]
#[cfg(target_os = "linux")]
fn check_compares_the_memory_of_a_large_state_with_its_encoded_size() {
    #[derive(Debug, serde::Serialize, serde::Deserialize, store_core::Object)]
    struct Note {
        #[key]
        id: u64,
        meta: store_core::Meta,
        text: String,
    }
    store_core::schema! { struct Notes { Note } }

    let site = Site::new();
    for (ids, expected) in [
        (
            0..1,
            "memory:    not measured, because the state has less than 8 MiB\n",
        ),
        (1..18, " times the encoded size of 9 MiB\n"),
    ] {
        let store = site.journal::<Notes>();
        for id in ids {
            let note = || Note {
                id,
                meta: store_core::Meta::default(),
                text: "x".repeat(1 << 19),
            };
            store.update(|tx| tx.create(note())).unwrap();
        }
        drop(store);
        assert_has(&site.run::<Notes>("check data").unwrap(), expected);
    }
    let quota = |limit| site.run::<Notes>(&format!("check data --memory-limit-mib {limit}"));
    assert_has(
        &quota(100_000).unwrap(),
        " MiB for a memory limit of 100000 MiB\n",
    );
    assert_has(&quota(100).unwrap(), "quota:     none fits into 100 MiB: ");
}
