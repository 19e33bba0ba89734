//! Edits of an export, on purpose and by mistake.

use std::assert_matches;
use std::fs;
use std::process::Command;

use clap::Parser as _;
use proposer::internal::power_loss::{Run, simulate};
use proposer::testing::for_each_seed;
use proposer_testing::is_linux_or_skip;
use store_cli::DataCommand;
use store_core::{Query, Read as _, TransactionError, UpdateError, Watch};

use crate::support::*;

/// An export of [`fill`]: the header, three workers, three jobs, and the end.
const EXPORT: &str = include_str!("../fixtures/export-1.jsonl");

#[test]
fn the_list_of_builds_in_a_header_keeps_its_format_and_guards_the_backup() {
    #[derive(Clone, Debug, serde::Serialize, serde::Deserialize, store_core::Object)]
    struct Worker {
        name: String,
        #[key]
        #[serde(default)]
        number: u8,
        meta: store_core::Meta,
    }
    store_core::schema! { struct Moved { Worker } const RETIRED_TABLES: &[&str] = &["job"]; }

    let (site, export) = (
        Site::new(),
        include_str!("../fixtures/export-1-builds.jsonl"),
    );
    site.import::<Tables>(export).unwrap();
    assert_has(
        &site.run::<Moved>("check new.backup").unwrap_err(),
        "table `worker` has the primary key `name`",
    );
    assert_has(
        &site
            .import::<Tables>(export.replace(r#""builds":"01"#, r#""builds":"7f"#))
            .unwrap_err(),
        "a wrong list of `builds`",
    );
}

#[test]
fn an_export_keeps_its_format_however_it_is_saved() {
    let site = Site::new();
    let indented = EXPORT
        .lines()
        .map(|line| format!("{:#}", line.parse::<serde_json::Value>().unwrap()));
    for text in [
        EXPORT.to_owned(),
        EXPORT.trim_end().to_owned(),
        format!("\u{feff}\r\n{}", EXPORT.replace('\n', "\r\n \r\n")),
        indented.collect::<Vec<_>>().join("\n"),
    ] {
        site.import::<Tables>(text).unwrap();
        assert_eq!(
            without_builds(&site.run::<Tables>("export new.backup").unwrap()),
            EXPORT
        );
    }
    assert_has(
        &site.run::<Tables>("import in.jsonl in.jsonl").unwrap_err(),
        "exists already",
    );
    let one = site.run::<Tables>("export new.backup --table job").unwrap();
    assert!(one.lines().eq(EXPORT.lines().skip(4).take(3)));
    assert_has(
        &site.import::<Tables>(one).unwrap_err(),
        "line 1: this is not the header",
    );
}

#[test]
fn a_file_that_is_cut_anywhere_is_refused() {
    let site = Site::new();
    for len in 0..EXPORT.trim_end().len() {
        site.import::<Tables>(&EXPORT[..len]).unwrap_err();
    }
}

#[test]
fn a_mistake_is_refused_with_its_line() {
    let site = Site::new();
    let deep = format!(
        r#""port":82,"x":{}{}"#,
        "[".repeat(100_000),
        "]".repeat(100_000)
    );
    for (old, new, error) in [
        (
            r#""table":"job""#,
            r#""table":"jbo""#,
            "line 5: there is no table `jbo`; this program has worker, job",
        ),
        (
            r#""port":82"#,
            r#""port":82,"prot":1"#,
            "line 6: the field `prot` is unknown",
        ),
        (
            r#""version":2,"created""#,
            r#""version":2,"craeted""#,
            "line 3: the field `meta.craeted` is unknown",
        ),
        (
            r#""port":82"#,
            "\n\n\"port\":true",
            "line 8: invalid type: boolean `true`, expected u64",
        ),
        (
            r#""id":3"#,
            r#""id":1"#,
            "line 7: this job has the same key as that in line 5",
        ),
        (
            r#""port":83"#,
            r#""port":81"#,
            "line 7: job 3 has the same `port` as job 1",
        ),
        (
            r#""name":"bee""#,
            r#""name":"wasp""#,
            "line 6: job 2 refers to worker bee, which does not exist",
        ),
        (
            r#""port":82}"#,
            r#""port":82},"guard":9007199254740992"#,
            "line 6: a tool has rounded",
        ),
        (r#""port":82"#, &deep, "line 6: recursion limit"),
        (
            r#""format":1"#,
            r#""format":2"#,
            "line 1: table `job` has format 2",
        ),
        (
            r#""export":1"#,
            r#""export":2"#,
            "line 1: the export has format 2",
        ),
        (
            EXPORT,
            &EXPORT.repeat(2),
            "line 9: the export has already ended",
        ),
    ] {
        assert_has(
            &site.import::<Tables>(EXPORT.replace(old, new)).unwrap_err(),
            error,
        );
    }
    assert_has(
        &site.import::<Tables>(b"\xff\xfe{\0").unwrap_err(),
        "UTF-16",
    );
    assert_has(
        &site
            .run::<Tables>("import /dev/zero new.backup")
            .unwrap_err(),
        "line 1: this is no JSON object",
    );
    let unclosed = format!("{{{}", " ".repeat(64 << 20));
    assert_has(
        &site.import::<Tables>(unclosed).unwrap_err(),
        "exceeds 64 MiB",
    );
}

#[test]
fn an_edit_reaches_watchers_and_conflicts_with_each_earlier_version() {
    let site = Site::new();
    let store = site.journal();
    fill(&store);
    let job = |id| Job::clone(store.view().get(&id).unwrap());
    let (export, exported, untouched) = (site.export(&store).unwrap(), job(1), job(2));
    add(&store, 1, "ant");
    let later = job(1);
    let kept: String = export
        .split_inclusive('\n')
        .filter(|line| !line.contains(r#""id":3"#))
        .collect();
    let summary = site
        .import::<Tables>(kept.replace(r#""worker":"ant""#, r#""worker":"bee""#))
        .unwrap();
    assert_has(
        &summary,
        "3          2          1  job\nline 5: job 1 is edited",
    );

    let mut watch = store.watch(Watch::query(Query::<Job>::all()));
    let version = store
        .restore(&*fs::read(site.path("new.backup")).unwrap())
        .unwrap();
    assert_eq!(watch.try_recv().unwrap().iter().count(), 2);
    assert_eq!(
        (&*job(1).worker, job(1).meta.created, job(2).meta),
        ("bee", exported.meta.created, untouched.meta)
    );
    assert!(job(1).meta.version < version);
    for stale in [exported, later] {
        let refused = store.update(|tx| tx.update(stale.clone()));
        assert_matches!(
            refused,
            Err(TransactionError::Rejected(
                UpdateError::OutOfSequence { .. }
            ))
        );
    }
}

#[test]
fn two_corrections_of_one_export_get_different_versions() {
    let (site, ahead_of_the_clock) = (
        Site::new(),
        EXPORT.replace(r#""3""#, r#""8000000000000000""#),
    );
    let [one, other] = [r#""port":1"#, r#""port":2"#].map(|port| {
        site.import::<Tables>(ahead_of_the_clock.replace(r#""port":81"#, port))
            .unwrap();
        site.restored::<Tables>("new.backup")
            .view()
            .get::<Job>(&1)
            .unwrap()
            .meta
            .version
    });
    assert_ne!(one, other);
}

#[test]
fn a_power_loss_leaves_a_whole_backup_or_none() {
    let site = Site::new();
    fs::write(site.path("all"), EXPORT).unwrap();
    let program = |run: &mut Run<bool>| {
        let backup = run.dir.join("backup");
        if !backup.exists() {
            assert!(!run.promised(), "the backup is gone");
            site.run::<Tables>(&format!("import all {}", backup.display()))
                .unwrap();
            run.promise(|exists| *exists = true);
        }
        assert_eq!(
            without_builds(
                &site
                    .run::<Tables>(&format!("export {}", backup.display()))
                    .unwrap()
            ),
            EXPORT
        );
    };
    if is_linux_or_skip() {
        for_each_seed("cargo test --workspace --test data power_loss", 1, |seed| {
            simulate(seed, 10, program);
        });
    }
}

#[test]
fn another_kind_of_file_is_named() {
    let site = Site::new();
    site.import::<Tables>(EXPORT).unwrap();
    let backup = fs::read(site.path("new.backup")).unwrap();
    assert_has(
        &site.run::<Tables>("check in.jsonl").unwrap_err(),
        "not a backup: it is an export",
    );
    assert_has(
        &site.import::<Tables>(backup).unwrap_err(),
        "it is a backup",
    );
    for (file, what) in [
        (&b"\x1f\x8b\x08\0"[..], "compressed with gzip"),
        (b"age-encryption.org/v1\n", "encrypted with age"),
        (b"-----BEGIN AGE ENCRYPTED FILE-----\n", "`age --armor`"),
    ] {
        assert_has(&site.import::<Tables>(file).unwrap_err(), what);
        assert_has(&site.run::<Tables>("export in.jsonl").unwrap_err(), what);
    }
}

/// Its object is as it was at its version, so it keeps that version.
#[test]
fn a_line_from_an_older_export_is_noticed() {
    let site = Site::new();
    let store = site.journal();
    fill(&store);
    let job = |export: &str| export.lines().nth(4).unwrap().to_owned();
    let old = job(&site.export(&store).unwrap());
    add(&store, 1, "bee");
    let new = site.export(&store).unwrap();
    let summary = site.import::<Tables>(new.replace(&job(&new), &old));
    assert_has(&summary.unwrap(), "some lines come from another export");
}

#[test]
fn a_dash_means_standard_input() {
    const NAME: &str = "import::a_dash_means_standard_input";
    if let Ok(line) = std::env::var("DATA_COMMAND") {
        DataCommand::parse_from(line.split(' ')).run_and_exit::<Tables>();
    }
    let site = Site::new();
    fs::write(site.path("all"), EXPORT).unwrap();
    let run = |line: &str, input: &str| {
        let mut program = Command::new(std::env::current_exe().unwrap());
        program
            .args(["--exact", NAME, "--nocapture"])
            .env("DATA_COMMAND", line);
        let input = fs::File::open(site.path(input)).unwrap();
        let output = program
            .current_dir(site.path(""))
            .stdin(input)
            .output()
            .unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    assert_has(&run("jobs import - backup", "all"), "wrote backup");
    assert_has(&without_builds(&run("jobs export -", "backup")), EXPORT);
    assert_has(
        &run("jobs check -", "all"),
        "error: standard input: this is not a backup",
    );
    assert_has(
        &run("jobs import all -", "all"),
        "name a file for the backup",
    );
    assert_has(
        &run("jobs check - --key-file -", "all"),
        "both the data and the key",
    );
}
