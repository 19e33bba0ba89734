//! Passwords, several hosts, and TLS.

use std::io;
use std::net::TcpListener;
use std::sync::{Arc, Mutex};

use proposer::DatabaseProblem::{Settings, Unavailable};
use proposer_testing::Flow;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

use crate::ledger::{Ledger, write};
use crate::support::{PASSWORD, Site, assert_refused, hasty, latest, site, until};

#[test]
fn a_callback_supplies_the_password_of_each_login() {
    let site = site!();
    let (proxy, database) = site.proxied();
    let password = Arc::new(Mutex::new(Some(PASSWORD)));
    let source = Arc::clone(&password);
    let database = database.password(move || {
        source
            .lock()
            .unwrap()
            .map(str::to_owned)
            .ok_or(io::Error::other("no token"))
    });
    let store = Ledger::new(database.create()).unwrap();
    assert!(!format!("{database:?} {store:?}").contains(PASSWORD));

    site.sql(&format!("alter role {} password 'renewed'", site.name));
    assert_refused(
        Ledger::new(database.open()),
        Unavailable,
        "password authentication failed",
    );
    *password.lock().unwrap() = None;
    assert_refused(
        Ledger::new(database.open()),
        Unavailable,
        "cannot get the password: no token",
    );
    *password.lock().unwrap() = Some("renewed");
    proxy.cut();
    write(&store, "a");
}

#[test]
fn an_instance_finds_the_primary_among_several_hosts() {
    let site = site!(own_server);
    write(&site.create(), "a");
    let (standby, (refusing, _)) = (site.synchronous_standby(), site.proxied());
    // A silent proxy would open connections to the server, and those would hold up its crash for a minute.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    refusing.set(Flow::Refused);
    let url = |ports: &[u16]| {
        let hosts: Vec<_> = ports
            .iter()
            .map(|port| format!("127.0.0.1:{port}"))
            .collect();
        let hosts = hosts.join(",");
        format!(
            "postgresql://{}:{PASSWORD}@{hosts}/postgres?connect_timeout=3&target_session_attrs=primary",
            site.name
        )
    };
    let ports = [
        silent.local_addr().unwrap().port(),
        refusing.port(),
        standby.port(),
        site.server.port(),
    ];
    assert_refused(
        Ledger::new(site.database_at(&url(&ports[1..3])).open()),
        Unavailable,
        "does not allow writes",
    );
    // After a promotion, an instance may wait several leases for others.
    let database = site.database_at(&url(&ports)).options(hasty());
    let store = until("a start", || Ledger::new(database.open()).ok());
    assert_eq!(latest(&store), ["a"]);

    site.server.crash();
    standby.promote();
    assert_eq!(latest(&store), ["a"]);
}

#[test]
fn an_instance_connects_through_a_socket() {
    let site = site!();
    let (dir, port) = (site.server.dir().display(), site.server.port());
    let url = format!(
        "postgres://{}@/postgres?host={dir}&port={port}&sslmode=require",
        site.name
    );
    write(&Ledger::new(site.database_at(&url).create()).unwrap(), "a");
}

fn parameters(common_name: &str, names: &[&str], is_authority: bool) -> CertificateParams {
    let mut parameters =
        CertificateParams::new(names.iter().map(ToString::to_string).collect::<Vec<_>>()).unwrap();
    parameters
        .distinguished_name
        .push(DnType::CommonName, common_name);
    if is_authority {
        parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    }
    parameters
}

/// Restarts the server with a certificate, and lets it refuse connections without TLS.
fn serve(site: &Site, certificate: &str, key: &KeyPair, method: &str) {
    site.server.crash();
    site.server.write("server.crt", certificate);
    site.server.write("server.key", &key.serialize_pem());
    site.server.write(
        "pg_hba.conf",
        &format!("local all all trust\nhostssl all all 127.0.0.1/32 {method}\n"),
    );
    site.server.configure("ssl = on\nssl_ca_file = 'root.crt'");
    site.server.resume();
}

/// Opens the log with each host's name and query, and expects success or this text in the error. libpq must agree.
fn check(site: &Site, cases: &[(&str, &str, Option<&str>)]) {
    let (dir, port) = (site.server.dir().display(), site.server.port());
    for (host, query, refusal) in cases {
        let query = query.replace("=./", &format!("={dir}/"));
        let url = format!(
            "postgres://{}:{PASSWORD}@{host}:{port}/postgres?hostaddr=127.0.0.1&{query}",
            site.name
        );
        let mut psql = site.server.command("psql");
        let libpq = psql.args(["-Xw", "--command=", &url]).output().unwrap();
        assert_eq!(
            libpq.status.success(),
            refusal.is_none(),
            "{url}: {libpq:?}"
        );
        match (Ledger::new(site.database_at(&url).open()), refusal) {
            (Ok(_), None) => {}
            (Err(error), Some(text)) if error.to_string().contains(text) => {}
            (result, _) => panic!("{url}: {result:?}"),
        }
    }
}

#[test]
#[rustfmt::skip]
fn the_settings_of_tls_mean_what_they_mean_to_libpq() {
    let (site, key) = (site!(own_server), KeyPair::generate().unwrap());
    drop(site.create());
    let [root, _] = ["root", "other"].map(|name| {
        let issuer = CertifiedIssuer::self_signed(parameters(name, &[], true), KeyPair::generate().unwrap()).unwrap();
        site.server.write(&format!("{name}.crt"), &issuer.pem());
        issuer
    });
    check(&site, &[
        ("db.test", "sslmode=prefer", None),
        ("db.test", "sslmode=require", Some("does not support TLS")),
    ]);

    let signed = |common_name, names| parameters(common_name, names, false).signed_by(&key, &root).unwrap().pem();
    serve(&site, &signed("wrong.test", &["db.test"]), &key, "scram-sha-256");
    check(&site, &[
        ("db.test", "sslmode=disable", Some("no encryption")),
        ("wrong.test", "sslmode=allow", None),
        ("wrong.test", "sslmode=prefer", None),
        ("wrong.test", "sslmode=require&channel_binding=require", None),
        ("wrong.test", "sslmode=verify-ca&sslrootcert=./root.crt", None),
        ("db.test", "sslmode=verify-full&sslrootcert=./root.crt", None),
        ("wrong.test", "sslmode=verify-full&sslrootcert=./root.crt", Some("not valid for name \"wrong.test\"")),
        ("db.test", "sslmode=require&sslrootcert=./other.crt", Some("UnknownIssuer")),
        ("db.test", "sslmode=verify-ca&sslrootcert=./other.crt", Some("UnknownIssuer")),
        ("db.test", "sslmode=verify-full&sslrootcert=./other.crt", Some("UnknownIssuer")),
        ("db.test", "sslmode=verify-full&sslrootcert=./missing.crt", Some("missing.crt as `sslrootcert`")),
        ("db.test", "sslmode=verify-full&sslrootcert=system", Some("UnknownIssuer")),
    ]);

    let full = "sslmode=verify-full&sslrootcert=./root.crt";
    let wrong = Some("not valid for name");
    serve(&site, &signed("project:instance", &["192.0.2.1"]), &key, "scram-sha-256");
    check(&site, &[("project%3Ainstance", full, None), ("192.0.2.1", full, None), ("192.0.2.2", full, wrong), ("db.test", full, wrong)]);
    serve(&site, &signed("192.0.2.1", &["dot.test.", "*.test", "192.0.2.2."]), &key, "scram-sha-256");
    check(&site, &[
        ("dot.test.", full, None), ("DB.test", full, None), ("192.0.2.1", full, None),
        ("db.test.", full, wrong), ("a.db.test", full, wrong), ("test", full, wrong), ("192.0.2.2", full, wrong),
    ]);

    // This is the certificate of PostgreSQL's manual: its own root, with only a common name.
    serve(&site, &parameters("*.db.test", &[], true).self_signed(&key).unwrap().pem(), &key, "cert");
    site.server.write("client.crt", &signed(&site.name, &[]));
    let query = "sslmode=verify-full&sslrootcert=./server.crt&sslcert=./client.crt&sslkey=./server.key";
    check(&site, &[
        ("one.db.test", query, None),
        ("db.test", query, Some("certificate")),
        ("one.db.test", "sslmode=require", Some("client certificate")),
    ]);

    // An editor of Windows begins each file with a byte order mark.
    for name in ["server.crt", "client.crt", "server.key"] {
        let text = std::fs::read_to_string(site.server.dir().join(name)).unwrap();
        site.server.write(&format!("marked-{name}"), &format!("\u{feff}{text}"));
    }
    check(&site, &[("one.db.test", &query.replace("=./", "=./marked-"), None)]);
    assert_refused(proposer_postgres::Database::new(&(site.url() + "?sslcert=a"), "s"), Settings, "both");
}

/// Linux leads the unspecified address to this machine, but it is no loopback address.
#[cfg(target_os = "linux")]
#[test]
fn without_a_mode_a_remote_server_gets_no_password_unless_its_certificate_is_right() {
    let (site, key) = (site!(own_server), KeyPair::generate().unwrap());
    drop(site.create());
    let open = |host: &str, query: &str| {
        let url = site.url().replace("127.0.0.1", host);
        Ledger::new(
            site.database_at(&format!("{url}?hostaddr=0.0.0.0{query}"))
                .open(),
        )
    };
    let advice = "`sslrootcert=FILE` to the URL if its authority is not among the system's. `sslmode=require` encrypts without that \
        check, and `sslmode=disable`";
    assert_refused(open("db.test", ""), Unavailable, advice);
    open("db.test", "&sslmode=disable").unwrap();

    let certificate = parameters("db", &["db.test"], false)
        .self_signed(&key)
        .unwrap()
        .pem();
    site.server.write("root.crt", &certificate);
    serve(&site, &certificate, &key, "scram-sha-256");
    let root = format!("&sslrootcert={}/root.crt", site.server.dir().display());
    assert_refused(open("db.test", ""), Unavailable, advice);
    assert_refused(open("wrong.test", &root), Unavailable, advice);
    open("db.test", &root).unwrap();
    open("wrong.test", "&sslmode=require").unwrap();
}

/// The pooler gives each statement the next of its connections.
#[test]
fn writes_go_on_behind_a_pooler_that_the_url_does_not_declare() {
    let site = site!();
    let Some(pooler) = site.server.pooler(&site.name, 3) else {
        return;
    };
    let database = site.database_at(&site.url_at(pooler.port));
    let stores =
        [database.create(), database.open(), database.open()].map(|log| Ledger::new(log).unwrap());
    // Each of these reads holds a connection of the pool for a moment.
    let lock = site.begin("lock statehouse_log");
    let reads = stores.each_ref().map(Ledger::view_latest);
    until("a full pool", || {
        (site.connections("true") == 3).then_some(())
    });
    drop((lock, reads));
    for _ in 0..20 {
        write(&stores[0], "a");
    }
    assert_eq!(latest(&stores[2]).len(), 20);
}
