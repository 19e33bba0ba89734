//! `StoreSettings` and `init`. The example `kubernetes` of `statehouse` runs a whole service with them on each log.

use std::fs;
use std::future::pending;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use clap::{CommandFactory as _, Parser};
use proposer::{Key, MemberId, Proposer as _, StartError};
use proposer_journal::JournalOptions;
use proposer_raft::{InProcess, Raft};
use proposer_testing::in_own_process;
use store_cli::{InitCommand, OpenStore, ServiceCommand, StoreCommand, StoreSettings};
use store_core::{Read as _, Store, StoreOptions};

use crate::members::{self, FIRST, site};
use crate::support::{Job, Site, Tables, add, assert_has, files, fill};

/// Runs jobs
#[derive(Debug, Parser)]
struct Program {
    #[command(flatten)]
    store: StoreSettings,
    #[command(subcommand)]
    command: Option<StoreCommand>,
}

/// A word that begins with `./` is a path in the site.
pub(crate) fn words(site: &Site, line: &str) -> Vec<String> {
    let word = |word: &str| {
        word.strip_prefix("./").map_or(word.to_owned(), |name| {
            site.path(name).display().to_string()
        })
    };
    ["jobs"]
        .into_iter()
        .chain(line.split_whitespace())
        .map(word)
        .collect()
}

pub(crate) fn settings(site: &Site, flags: &str) -> StoreSettings {
    Program::parse_from(words(site, flags)).store
}

pub(crate) fn init(site: &Site, settings: &StoreSettings, flags: &str) -> Result<String, String> {
    let mut out = Vec::new();
    let result = InitCommand::parse_from(words(site, flags)).run::<Tables>(settings, &mut out);
    result
        .map(|()| String::from_utf8(out).unwrap())
        .map_err(|error| error.to_string())
}

pub(crate) fn refusal(settings: &StoreSettings) -> String {
    settings.open::<Tables>().unwrap_err().to_string()
}

/// Opens a lone member in `data`.
pub(crate) fn member(site: &Site, flags: &str) -> (StoreSettings, OpenStore<Tables>) {
    members::start(site, &format!("{FIRST} {flags}")).unwrap()
}

/// The rule covers future flags, too: a flag under the heading of one log is refused with each other log.
#[test]
fn no_setting_of_another_log_is_ignored() {
    let (site, program) = (Site::new(), Program::command());
    let logs = [
        ("Store", "--data-dir ./data"),
        (
            "A log in PostgreSQL",
            "--database-url postgres://%2Fnone/app",
        ),
        ("A log on several members", "--members 1=a:1"),
    ];
    // No log takes a password from a flag.
    for flag in program
        .get_arguments()
        .filter(|it| it.get_id() != "database_password")
    {
        let (name, heading) = (flag.get_long().unwrap(), flag.get_help_heading().unwrap());
        // Members have a directory, too.
        let fits =
            |log: &str| heading == "Store" || log == heading || (name, log) == ("members", "Store");
        for (_, log) in logs.iter().filter(|(log, _)| !fits(log)) {
            let settings = settings(&site, &format!("{log} --{name} 1=a:1"));
            assert_has(
                &refusal(&settings),
                &format!("`--{name}` ({})", flag.get_env().unwrap().display()),
            );
            assert_eq!(init(&site, &settings, ""), Err(refusal(&settings)));
        }
    }
    assert!(!site.path("data").exists());
}

#[test]
fn incomplete_or_ambiguous_settings_are_refused() {
    let (site, url) = (Site::new(), "--database-url postgres://me@%2Fnone/app");
    for (flags, expected) in [
        (String::new(), "no log is chosen"),
        ("--members 1=a:1".to_owned(), "set `--address`"),
        (url.to_owned(), "set `--database-schema`"),
    ] {
        assert_has(&refusal(&settings(&site, &flags)), expected);
    }
    assert_has(
        &init(&site, &settings(&site, url), "--from ./").unwrap_err(),
        "only a journal",
    );
    for flags in ["--quota-mib 0", "--create", "--from-backup a"] {
        Program::try_parse_from(words(&site, flags)).unwrap_err();
    }
}

#[test]
fn no_text_shows_a_password() {
    let variables = [
        ("DATABASE_URL", "postgres://me:sesame@%2Fnone/app"),
        ("DATABASE_PASSWORD", "sesame"),
        ("DATABASE_SCHEMA", "jobs"),
    ];
    if !in_own_process(
        "settings::no_text_shows_a_password",
        &variables.map(|(name, value)| (name, value.as_ref())),
    ) {
        return;
    }
    let help = |words: &[&str]| Program::try_parse_from(words).unwrap_err().to_string();
    let program = Program::parse_from(["jobs"]);
    let shown = format!(
        "{} {} {program:?} {}",
        help(&["jobs", "--help"]),
        help(&["jobs", "init", "-h"]),
        refusal(&program.store)
    );
    assert!(
        shown.starts_with("Runs jobs") && shown.contains("=jobs]") && !shown.contains("sesame"),
        "{shown}"
    );
}

#[test]
fn a_released_program_keeps_its_own_init() {
    #[derive(Parser)]
    enum Released {
        #[command(flatten)]
        Ours(ServiceCommand),
        Init {
            name: String,
        },
    }
    assert!(
        matches!(Released::parse_from(["jobs", "init", "a"]), Released::Init { name } if name == "a")
    );
}

#[test]
fn the_key_the_options_and_the_quota_apply() {
    let (site, now) = (Site::new(), UNIX_EPOCH + Duration::from_secs(7));
    let plain = settings(
        &site,
        "--data-dir ./data --quota-mib 3 --admin-socket ./socket",
    );
    let settings = plain
        .clone()
        .key(Key::from([1; 32]))
        .store_options(StoreOptions {
            clock: Arc::new(move || now),
            ..StoreOptions::default()
        })
        .journal_options(JournalOptions {
            payload_bytes_max: 7_777,
            ..JournalOptions::default()
        });
    assert_has(&refusal(&settings), "check the path");
    assert!(!site.path("data").exists());
    init(&site, &settings, "").unwrap();
    assert_has(&refusal(&plain), "encrypted");
    let open = pollster::block_on(settings.open_until::<Tables>(pending()))
        .unwrap()
        .unwrap();
    assert_eq!(open.store().stats().quota, Some(3 << 20));
    assert_eq!(
        open.store()
            .update(|tx| Ok::<_, StartError>(tx.now()))
            .unwrap()
            .value,
        now
    );
    assert_eq!(
        open.journal().unwrap().limits().payload_bytes_max,
        Some(7_777)
    );
    assert!(open.raft().is_none() && open.postgres().is_none() && site.path("socket").exists());
    drop(open);
    assert!(!site.path("socket").exists());
}

#[test]
fn a_stop_interrupts_a_start_that_hangs() {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let flags = format!(
        "--database-url postgres://{}/app --database-schema jobs",
        silent.local_addr().unwrap()
    );
    let mut options = proposer_postgres::PostgresOptions::default();
    options.timeout = Duration::from_mins(1);
    let (settings, (sender, connected)) = (
        settings(&Site::new(), &flags).postgres_options(options),
        futures_channel::oneshot::channel(),
    );
    std::thread::spawn(move || sender.send(silent.accept()));
    let opened = pollster::block_on(settings.open_until::<Tables>(async { drop(connected.await) }));
    assert!(opened.unwrap().is_none());
}

#[test]
fn any_remnant_of_a_journal_stops_init_and_can_be_salvaged() {
    let site = Site::new();
    let (store, settings) = (site.journal(), settings(&site, "--data-dir ./data"));
    fill(&store);
    store.backup().to_file(site.path("saved")).wait().unwrap();
    let digest = store.view().digest();
    add(&store, 4, "lost");
    store.close();
    fs::remove_dir_all(site.path("data/log")).unwrap();
    assert_has(&refusal(&settings), "`init --from DIRECTORY`");
    let before = files(&site.path("data"));
    for flags in ["", "--from ./saved", "--from ./data"] {
        assert_has(
            &init(&site, &settings, flags).unwrap_err(),
            "exists already",
        );
    }
    assert_eq!(files(&site.path("data")), before);

    fs::rename(site.path("data"), site.path("damaged")).unwrap();
    fs::copy(site.path("saved"), site.path("damaged/backup")).unwrap();
    assert_has(
        &init(&site, &settings, "--from ./damaged").unwrap(),
        "up to version 3; the later ones, up to version 4, are lost",
    );
    assert_eq!(
        settings.open::<Tables>().unwrap().store().view().digest(),
        digest
    );
}

#[test]
fn a_killed_init_founds_nothing_and_can_be_repeated() {
    let (site, source) = (site(), Site::new());
    let (store, (settings, open)) = (source.journal(), member(&site, ""));
    fill(&store);
    store
        .backup()
        .key(&Key::from([7; 32]))
        .to_file(site.path("saved"))
        .wait()
        .unwrap();
    let backup = fs::read(site.path("saved")).unwrap();
    for len in [0, backup.len() / 2, backup.len()] {
        let mut command = UnixStream::connect(settings.socket().unwrap()).unwrap();
        command
            .write_all(b"{\"init\":{\"has_backup\":true}}\n")
            .unwrap();
        assert_eq!(
            BufReader::new(&command).lines().next().unwrap().unwrap(),
            "\"ready\""
        );
        command.write_all(&backup[..len]).unwrap();
        command.shutdown(Shutdown::Both).unwrap();
    }
    assert_has(
        &init(&site, &settings, "--from ./saved").unwrap(),
        "with 6 objects",
    );
    assert_eq!(open.store().view().digest(), store.view().digest());
    assert_eq!(open.raft().unwrap().limits().payload_bytes_max, Some(7_777));
}

#[test]
fn the_directory_of_a_member_from_a_builder_opens_and_can_be_forced() {
    let site = site();
    let raft = Raft::builder_at("a:1")
        .members(&[(MemberId::new(7), "a:1".to_owned())])
        .transport(InProcess::default().member("a:1"))
        .dir(site.path("data"))
        .key(&Key::from([7; 32]));
    let store = Store::new(raft.open_or_create().unwrap()).unwrap();
    fill(&store);
    let cluster = store.cluster().unwrap().stats().cluster_id.unwrap();
    store.close();
    let journal = settings(&site, "--data-dir ./data");
    assert_has(&refusal(&journal), "belongs to a member");
    assert_eq!(init(&site, &journal, ""), Err(refusal(&journal)));
    let other = settings(&site, "--data-dir ./other");
    assert_has(
        &init(&site, &other, "--from ./data").unwrap_err(),
        "belongs to a member",
    );
    let (_, open) = member(&site, &format!("--force 7@{cluster}"));
    assert_eq!(open.store().view().len::<Job>(), 3);
    assert_ne!(
        open.raft().unwrap().cluster_id().unwrap().to_string(),
        cluster
    );
}

#[test]
fn members_take_no_journal_over_but_continue_an_earlier_takeover() {
    let site = site();
    let store = site.journal();
    fill(&store);
    store.close();
    assert_has(
        &refusal(&settings(&site, &format!("{FIRST} --data-dir ./data"))),
        "it has a journal",
    );
    let raft = Raft::builder(MemberId::new(7))
        .transport(InProcess::default().member("a:1"))
        .dir(site.path("data"));
    Store::<Tables>::new(raft.take_over_from(MemberId::new(7)).bootstrap().unwrap())
        .unwrap()
        .close();
    assert_eq!(member(&site, "").1.store().view().len::<Job>(), 3);
}
