//! Starts lone members from their flags.

use std::fs;
use std::io::ErrorKind;
use std::net::TcpListener;

use clap::{CommandFactory as _, Parser};
use proposer::{Key, StartError};
use proposer_raft::Authority;
use store_cli::{AdminServer, MemberSettings, ServiceCommand};
use store_core::{Read as _, Store};

use crate::admin::{assert_fails, run};
use crate::support::{Job, Site, Tables, assert_has, fill};

const FIRST: &str = "--members 7=a:1 --address a:1";

/// Runs jobs
#[derive(Parser)]
struct Program {
    #[command(flatten)]
    member: MemberSettings,
    #[command(subcommand)]
    command: Option<ServiceCommand>,
}

fn site() -> Site {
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

/// Starts an encrypted member, whose log cannot be read before the program has added the key to the builder.
fn start(site: &Site, flags: &str) -> Result<(Store<Tables>, AdminServer), String> {
    loop {
        let free = TcpListener::bind("127.0.0.1:0")
            .unwrap()
            .local_addr()
            .unwrap();
        let line = format!("jobs --listen-members {free} {flags}");
        let dirs = ["data", "tls"].map(|it| format!("--{it}-dir={}", site.path(it).display()));
        let member = Program::parse_from(line.split(' ').map(str::to_owned).chain(dirs)).member;
        let builder = member.builder().map(|it| it.key(&Key::from([7; 32])));
        let error = match builder.and_then(|builder| member.start(builder)) {
            Ok(started) => return Ok(started),
            Err(error) => error,
        };
        // Another test may have taken the port.
        if !matches!(error.downcast_ref(), Some(StartError::Io { source, .. }) if source.kind() == ErrorKind::AddrInUse)
        {
            return Err(error.to_string());
        }
    }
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
    assert!(matches!(program.command, Some(ServiceCommand::Restore(_))));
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
