//! Starts members from their flags.

use std::fs;
use std::io::ErrorKind;
use std::net::{SocketAddr, TcpListener};

use proposer::{Key, StartError};
use proposer_raft::{Authority, RaftOptions};
use store_cli::{OpenStore, StoreSettings};
use store_core::Read as _;

use crate::admin::assert_fails;
use crate::settings::{init, settings};
use crate::support::{Job, Site, Tables, fill};

pub(crate) const FIRST: &str = "--members 7=a:1 --address a:1";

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

pub(crate) fn free_address() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.local_addr().unwrap()
}

/// Starts an encrypted member in `data`.
pub(crate) fn start(
    site: &Site,
    flags: &str,
) -> Result<(StoreSettings, OpenStore<Tables>), String> {
    start_with(site, flags, &store_core::StoreOptions::default())
}

pub(crate) fn start_with(
    site: &Site,
    flags: &str,
    store: &store_core::StoreOptions,
) -> Result<(StoreSettings, OpenStore<Tables>), String> {
    loop {
        let listen = free_address();
        let flags = format!("--data-dir ./data --tls-dir ./tls --listen-members {listen} {flags}");
        let options = RaftOptions {
            payload_bytes_max: 7_777,
            ..RaftOptions::default()
        };
        let settings = settings(site, &flags)
            .key(Key::from([7; 32]))
            .store_options(store.clone())
            .raft_options(options);
        match settings.open() {
            Ok(open) => return Ok((settings, open)),
            // Another test has taken the port.
            Err(error) if matches!(error.downcast_ref(), Some(StartError::Io { source, .. }) if source.kind() == ErrorKind::AddrInUse) =>
                {}
            Err(error) => return Err(error.to_string()),
        }
    }
}

/// Creates a cluster of member 7 with three jobs, and stops it. Returns its ID.
fn create(site: &Site) -> String {
    let (settings, open) = start(site, FIRST).unwrap();
    init(site, &settings, "").unwrap();
    fill(open.store());
    let cluster = open.raft().unwrap().cluster_id().unwrap();
    open.store().close();
    cluster.to_string()
}

fn id(open: &OpenStore<Tables>) -> u64 {
    open.store().cluster().unwrap().stats().id
}

#[test]
fn wrong_settings_are_named_and_create_no_file() {
    let site = site();
    for (flags, advice) in [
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
fn a_member_that_has_only_waited_takes_another_id() {
    let site = site();
    assert!(!start(&site, FIRST).unwrap().1.store().view().has_state());
    let (_, open) = start(&site, "--members 8=a:1 --address a:1").unwrap();
    assert_eq!(id(&open), 8);
}

/// After a replacement, an outdated manifest made a pod crash at its next restart.
#[test]
fn a_member_keeps_its_id_only_at_the_address_that_its_log_records() {
    let site = site();
    create(&site);
    for outdated in ["2=a:1", "1=b:1,2=a:1", "1=b:1"] {
        let (_, open) = start(&site, &format!("--members {outdated} --address a:1")).unwrap();
        let jobs = open.store().view_latest().wait().unwrap().len::<Job>();
        assert_eq!((id(&open), jobs), (7, 3), "{outdated}");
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
    let cluster = create(&site);
    let flags = |survivor| format!("--members 2=a:1 --address a:1 --force {survivor}@{cluster}");
    assert_fails(start(&site, &flags(2)), "member 2 as the survivor");
    assert_eq!(id(&start(&site, &flags(7)).unwrap().1), 7);
}
