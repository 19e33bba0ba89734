//! Starts members from their flags and variables.
#![expect(deprecated, reason = "`MemberSettings` must keep working")]

use std::assert_matches;
use std::fs;
use std::io::ErrorKind;
use std::net::{SocketAddr, TcpListener};

use clap::{CommandFactory as _, Parser};
use proposer::{Key, Loopback, StartError};
use proposer_raft::Authority;
use proposer_testing::in_own_process;
use store_cli::{AdminServer, MemberSettings, ServiceCommand};
use store_core::{Read as _, Store};
use tracing_subscriber::filter::LevelFilter;

use crate::admin::{assert_fails, run};
use crate::support::{Job, Site, Tables, add, assert_has, fill, wait_until};

pub(crate) const FIRST: &str = "--members 7=a:1 --address a:1";

/// Runs jobs
#[derive(Parser)]
struct Program {
    #[command(flatten)]
    member: MemberSettings,
    #[command(subcommand)]
    command: Option<ServiceCommand>,
}

pub(crate) fn site() -> Site {
    let site = Site::new();
    let (authority, tls) = (Authority::open(site.path("key")).unwrap(), site.path("tls"));
    authority.certify(&tls).unwrap();
    let names = [
        ("member.pem", "tls.crt"),
        ("member.key", "tls.key"),
        ("authority.pem", "ca.crt"),
    ];
    for (written, mounted) in names {
        fs::rename(tls.join(written), tls.join(mounted)).unwrap();
    }
    site
}

pub(crate) type Started = (Store<Tables>, AdminServer);

pub(crate) fn free_address() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.local_addr().unwrap()
}

/// Starts an encrypted member, whose log cannot be read before the program has added the key to the builder. Returns `None` if another
/// test has taken the port.
fn start_at(
    site: &Site,
    dir: &str,
    listen: SocketAddr,
    flags: &str,
) -> Option<Result<Started, String>> {
    let line = format!("jobs --listen-members {listen} {flags}");
    let dirs = [("data", dir), ("tls", "tls")]
        .map(|(flag, dir)| format!("--{flag}-dir={}", site.path(dir).display()));
    let member = Program::parse_from(line.split_whitespace().map(str::to_owned).chain(dirs)).member;
    let builder = member.builder().map(|it| it.key(&Key::from([7; 32])));
    match builder.and_then(|builder| member.start(builder)) {
        Err(error) if matches!(error.downcast_ref(), Some(StartError::Io { source, .. }) if source.kind() == ErrorKind::AddrInUse) => {
            None
        }
        started => Some(started.map_err(|error| error.to_string())),
    }
}

pub(crate) fn start(site: &Site, flags: &str) -> Result<Started, String> {
    loop {
        if let Some(started) = start_at(site, "data", free_address(), flags) {
            return started;
        }
    }
}

/// Starts the members 1 and 2 with `--create`, each with its own further flags.
fn start_two(site: &Site, flags: [&str; 2]) -> [Started; 2] {
    loop {
        let at = [free_address(), free_address()];
        let start = |n: usize| {
            let (own, more) = (at[n], flags[n]);
            let flags = format!(
                "--members 1={},2={} --address {own} --create {more}",
                at[0], at[1]
            );
            let dir = format!("{}-{}-{n}", at[0].port(), at[1].port());
            start_at(site, &dir, own, &flags).map(Result::unwrap)
        };
        if at[0] != at[1]
            && let (Some(first), Some(second)) = (start(0), start(1))
        {
            return [first, second];
        }
    }
}

/// Saves a backup with one job, and returns the flag that names it.
fn backup_flag(site: &Site, name: &str) -> String {
    let store = Store::new(Loopback::new()).unwrap();
    add(&store, 1, name);
    store.backup().to_file(site.path(name)).wait().unwrap();
    format!("--from-backup {}", site.path(name).display())
}

/// Collects the warnings of the whole process, and returns a function that reads them.
fn warnings(site: &Site) -> impl Fn() -> String {
    let path = site.path("warnings");
    let log = tracing_subscriber::fmt().with_writer(fs::File::create(&path).unwrap());
    log.with_max_level(LevelFilter::WARN).init();
    move || fs::read_to_string(&path).unwrap()
}

fn id(store: &Store<Tables>) -> u64 {
    store.cluster().unwrap().stats().id
}

#[test]
fn the_program_keeps_its_help_and_subcommands_need_no_settings() {
    let help = Program::command().render_long_help().to_string();
    assert!(help.starts_with("Runs jobs\n\nUsage"), "{help}");
    assert_has(&help, "Replace the state of the running service");
    let program = Program::parse_from(["jobs", "restore", "-", "--data-dir", "here"]);
    assert_matches!(program.command, Some(ServiceCommand::Restore(_)));
    assert_eq!(program.member.socket().to_str(), Some("here/admin.sock"));
}

#[test]
fn wrong_settings_are_named_and_create_no_file() {
    let site = site();
    for (flags, advice) in [
        ("--address a:1", "`--members`"),
        ("--members 7=a:1", "`--address`"),
        ("--members 7=a:1 --address b:1", "no member is at b:1"),
        ("--members 7=a:1,8=a:1 --address a:1", "two members"),
        ("--members 7=a:1 --address a:1 --force 7", "ID@CLUSTER"),
    ] {
        assert_fails(start(&site, flags), advice);
        assert!(!site.path("data").exists());
    }
}

#[test]
fn only_create_or_a_backup_bootstraps_a_cluster() {
    let (first, second) = (site(), site());
    assert!(!start(&first, FIRST).unwrap().0.view().has_state());
    // A member that has only waited takes another ID.
    let flags = "--members 8=a:1 --address a:1 --create --quota-mib 3 --force= --from-backup=";
    let (store, _admin) = start(&first, flags).unwrap();
    assert_eq!((id(&store), store.stats().quota), (8, Some(3 << 20)));
    fill(&store);
    let file = first.path("backup").display().to_string();
    run(&first.path("data/admin.sock"), &format!("backup {file}")).unwrap();
    let (restored, _admin) = start(&second, &format!("{FIRST} --from-backup {file}")).unwrap();
    assert_eq!(restored.view().digest(), store.view().digest());
    // Only the first member needs the file.
    let flags = "--members 8=b:1,7=a:1 --address b:1 --from-backup missing";
    assert_eq!(id(&start(&site(), flags).unwrap().0), 8);
}

/// After a replacement, an outdated manifest made a pod crash at its next restart.
#[test]
fn a_member_keeps_its_id_only_at_the_address_that_its_log_records() {
    let site = site();
    fill(&start(&site, &format!("{FIRST} --create")).unwrap().0);
    for outdated in ["2=a:1", "1=b:1,2=a:1", "1=b:1"] {
        let (store, _) = start(&site, &format!("--members {outdated} --address a:1")).unwrap();
        let jobs = store.view_latest().wait().unwrap().len::<Job>();
        assert_eq!((id(&store), jobs), (7, 3), "{outdated}");
    }
    for twin in [
        "7=a:1,8=b:1 --address b:1",
        "2=a:1,8=b:1 --address b:1",
        "2=a:1,7=b:1 --address a:1",
        "2=a:1,3=b:1 --address b:1",
        // After a force, new IDs keep the lost members from continuing the old cluster.
        "12=a:1 --address a:1",
    ] {
        assert_fails(
            start(&site, &format!("--members {twin}")),
            "belongs to member 7",
        );
    }
}

#[test]
fn a_force_concerns_the_stored_id() {
    let site = site();
    let created = start(&site, &format!("{FIRST} --create")).unwrap();
    let cluster = created.0.cluster().unwrap().stats().cluster_id.unwrap();
    drop(created);
    let flags = |survivor| format!("--members 2=a:1 --address a:1 --force {survivor}@{cluster}");
    assert_fails(start(&site, &flags(2)), "member 2 as the survivor");
    assert_eq!(id(&start(&site, &flags(7)).unwrap().0), 7);
}

/// Only the first member looked at the flag, so the members began empty, or with another backup, and acknowledged writes.
#[test]
fn a_backup_that_the_first_member_lacks_bootstraps_no_cluster() {
    if !in_own_process(
        "member_settings::a_backup_that_the_first_member_lacks_bootstraps_no_cluster",
        &[],
    ) {
        return;
    }
    let site = site();
    let warnings = warnings(&site);
    let [ant, bee] = ["ant", "bee"].map(|name| backup_flag(&site, name));
    for (flags, refusal) in [
        (["", &*ant], "but member 1 has none"),
        (
            ["", "--from-backup missing"],
            "member 2 may not bootstrap an empty cluster",
        ),
        ([&*bee, &*ant], "but member 1 has a backup"),
    ] {
        let members = start_two(&site, flags);
        let has_state = || members.iter().any(|(store, _)| store.view().has_state());
        wait_until(|| has_state() || warnings().contains(refusal));
        assert!(!has_state(), "{flags:?}");
    }
    assert_has(
        &warnings(),
        "only member 1 can bootstrap the cluster from the backup missing",
    );
}

#[test]
fn all_members_may_name_the_backup_that_only_the_first_has() {
    let site = site();
    let flag = backup_flag(&site, "ant");
    for second in [&*flag, "--from-backup missing", ""] {
        let members = start_two(&site, [&flag, second]);
        wait_until(|| {
            members
                .iter()
                .all(|(store, _)| store.try_view().is_ok_and(|view| view.len::<Job>() == 1))
        });
    }
}

#[test]
fn a_leftover_create_gets_a_warning() {
    if !in_own_process("member_settings::a_leftover_create_gets_a_warning", &[]) {
        return;
    }
    let (site, flags) = (site(), format!("{FIRST} --create"));
    fill(&start(&site, &flags).unwrap().0);
    let warnings = warnings(&site);
    drop(start(&site, FIRST).unwrap());
    assert!(!warnings().contains("--create"));
    drop(start(&site, &flags).unwrap());
    assert_has(&warnings(), "`--create` or CREATE is set");
}

/// `CREATE=""` or `QUOTA_MIB=""` stopped each new pod.
#[test]
fn an_empty_variable_counts_as_unset() {
    let names = "MEMBERS ADDRESS LISTEN_MEMBERS DATA_DIR TLS_DIR TLS_NAME QUOTA_MIB CREATE FORCE FROM_BACKUP";
    let empty: Vec<_> = names.split(' ').map(|name| (name, "".as_ref())).collect();
    if !in_own_process("member_settings::an_empty_variable_counts_as_unset", &empty) {
        return;
    }
    let member = Program::try_parse_from(["jobs"]).unwrap().member;
    assert_eq!(
        (member.socket(), member.quota()),
        ("/data/admin.sock".into(), 48 << 20)
    );
    assert!(!start(&site(), FIRST).unwrap().0.view().has_state());
}

#[test]
fn variables_start_a_member() {
    let variables = [
        ("MEMBERS", "7=a:1"),
        ("ADDRESS", "a:1"),
        ("QUOTA_MIB", "3"),
        ("CREATE", "1"),
    ];
    let variables = variables.map(|(name, value)| (name, value.as_ref()));
    if !in_own_process("member_settings::variables_start_a_member", &variables) {
        return;
    }
    let site = site();
    let (store, _admin) = start(&site, "").unwrap();
    fill(&store);
    assert_eq!((id(&store), store.stats().quota), (7, Some(3 << 20)));
}

#[test]
fn a_mistyped_create_is_no_permission() {
    if in_own_process(
        "member_settings::a_mistyped_create_is_no_permission",
        &[("CREATE", "fasle".as_ref())],
    ) {
        assert!(Program::try_parse_from(["jobs"]).is_err());
    }
}
