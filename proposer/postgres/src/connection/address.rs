//! Reads the settings of a URL as libpq does. The client's own parser lacks most settings of TLS, and tries several hosts without a deadline.

use std::fmt::Write as _;
use std::net::IpAddr;

use tokio::net::lookup_host;
use tokio_postgres::Config;
use tokio_postgres::config::Host::Tcp;

use crate::connection::keywords::{Settings, malformed, split};
use crate::connection::location::Location;
use crate::connection::tls::{Route, Tls};
use crate::error::{Error, Result, with_causes};

/// A gateway forgets an idle connection after minutes, and the system's first keepalive comes after two hours.
const DEFAULTS: [(&str, &str); 4] = [
    ("application_name", "statehouse"),
    ("keepalives_idle", "30"),
    ("keepalives_interval", "10"),
    ("keepalives_retries", "3"),
];

/// Settings of libpq, with the values that allow what the log does anyway.
const HARMLESS: [(&str, &[&str]); 9] = [
    ("load_balance_hosts", &["disable"]),
    ("target_session_attrs", &["any", "read-write", "primary"]),
    ("gssencmode", &["disable", "prefer"]),
    ("gssdelegation", &["0"]),
    (
        "client_encoding",
        &["UTF8", "utf8", "UTF-8", "utf-8", "auto"],
    ),
    ("sslcompression", &["0"]),
    ("sslsni", &["1"]),
    ("sslcertmode", &["allow"]),
    ("ssl_min_protocol_version", &["TLSv1", "TLSv1.1", "TLSv1.2"]),
];

/// The settings that the client takes as they are.
const PASSED: [&str; 15] = [
    "application_name",
    "channel_binding",
    "connect_timeout",
    "dbname",
    "host",
    "hostaddr",
    "keepalives",
    "keepalives_idle",
    "keepalives_interval",
    "options",
    "password",
    "port",
    "sslnegotiation",
    "tcp_user_timeout",
    "user",
];

#[derive(Clone)]
pub(crate) struct Address {
    /// In the order of the URL.
    pub(crate) hosts: Vec<Host>,
    /// Those from which the hosts were made.
    settings: Settings,
    pub(crate) tls: Tls,
    /// Whether a pooler lends connections by the transaction, so that `LISTEN` does not work.
    pub(crate) is_pooled: bool,
    pub(crate) is_durable_without_fsync: bool,
}

#[derive(Clone)]
pub(crate) struct Host {
    /// For messages.
    pub(crate) name: String,
    pub(crate) route: Route,
    pub(crate) config: Config,
}

impl Host {
    /// Returns the name that its certificate must have. A socket has none.
    pub(super) fn certified_name(&self) -> &str {
        match self.config.get_hosts() {
            [Tcp(name)] => name,
            _ => "",
        }
    }

    /// Looks its name up. `None` stands for a socket, or for the address in the URL.
    pub(crate) async fn addresses(&self) -> Result<Vec<Option<IpAddr>>> {
        let ([Tcp(name)], []) = (self.config.get_hosts(), self.config.get_hostaddrs()) else {
            return Ok(vec![None]);
        };
        let found = lookup_host((&**name, 0)).await;
        let found = found
            .map_err(|error| Error::unavailable(format!("cannot look up the host: {error}")))?;
        Ok(found.map(|it| Some(it.ip())).collect())
    }
}

impl Address {
    pub(crate) fn parse(url: &str) -> Result<Self> {
        let mut settings = split(url.trim())?;
        let tls = Tls::new(&mut settings)?;
        let mut choose = |key: &str, allowed: &[&str]| match settings.remove(key) {
            Some(value) if !allowed.contains(&&*value) => Err(Error::settings(format!(
                "`{key}` must be one of: {}",
                allowed.join(", ")
            ))),
            value => Ok(value),
        };
        for (key, allowed) in HARMLESS {
            choose(key, allowed)?;
        }
        let mut is_set =
            |key| choose(key, &["true", "false"]).map(|it| it.as_deref() == Some("true"));
        let is_pooled = is_set("pgbouncer")?;
        let is_durable_without_fsync = is_set("durable_without_fsync")?;
        let count = settings.remove("keepalives_count");
        let fallback_name = settings.remove("fallback_application_name");
        check_keywords(&settings, url)?;
        if let Some(count) = count.filter(|it| it != "0") {
            settings.insert("keepalives_retries".to_owned(), count);
        }
        if let Some(name) = fallback_name {
            settings
                .entry("application_name".to_owned())
                .or_insert(name);
        }
        for (key, value) in DEFAULTS {
            settings
                .entry(key.to_owned())
                .or_insert_with(|| value.to_owned());
        }
        Ok(Self {
            hosts: hosts(settings.clone())?,
            settings,
            tls,
            is_pooled,
            is_durable_without_fsync,
        })
    }

    /// Returns the same settings for another database.
    pub(crate) fn at(&self, location: &Location) -> Result<Self> {
        let servers = location.hosts.iter().filter_map(|it| it.rsplit_once(':'));
        let (names, ports): (Vec<_>, Vec<_>) = servers.unzip();
        let mut settings = self.settings.clone();
        settings.remove("hostaddr");
        settings.insert("host".to_owned(), names.join(","));
        settings.insert("port".to_owned(), ports.join(","));
        settings.insert("dbname".to_owned(), location.database.clone());
        // A mode for a proxy on this machine says nothing about other machines.
        let is_local = self.hosts.iter().all(|it| it.route != Route::Remote);
        Ok(Self {
            hosts: hosts(settings)?,
            tls: if is_local {
                self.tls.without_weak_mode()
            } else {
                self.tls.clone()
            },
            ..self.clone()
        })
    }
}

/// An unknown keyword after a password may be the rest of that password, so the error then leaves it out.
fn check_keywords(settings: &Settings, url: &str) -> Result {
    let Some(key) = settings.keys().find(|it| !PASSED.contains(&it.as_str())) else {
        return Ok(());
    };
    let may_be_secret = url
        .split_once("password")
        .is_some_and(|(_, rest)| rest.contains(key));
    Err(Error::settings(if may_be_secret {
        "the log does not support a parameter after `password`; remove it, or escape the special characters of the password".to_owned()
    } else {
        format!("the log does not support the parameter `{key}`; remove it")
    }))
}

fn route(name: &str, address: &str) -> Route {
    match if address.is_empty() { name } else { address } {
        place if place.starts_with('/') => Route::Socket,
        place if place.eq_ignore_ascii_case("localhost") => Route::Loopback,
        place
            if place
                .parse()
                .is_ok_and(|it: IpAddr| it.to_canonical().is_loopback()) =>
        {
            Route::Loopback
        }
        _ => Route::Remote,
    }
}

/// Returns a configuration for each host. The client checks the remaining settings.
fn hosts(mut settings: Settings) -> Result<Vec<Host>> {
    let lists = ["host", "hostaddr", "port"].map(|key| settings.remove(key).unwrap_or_default());
    let [names, addresses, ports] = lists.each_ref().map(|it| it.split(',').collect::<Vec<_>>());
    let count = names.len().max(addresses.len());
    let fits = |list: &[&str]| list.len() == count || list == [""];
    if !(fits(&names) && fits(&addresses) && (ports.len() == 1 || fits(&ports))) {
        return Err(malformed("the lists of hosts and ports differ in length"));
    }
    let host = |at: usize| {
        let [name, address, port] = [&names, &addresses, &ports].map(|it| it[at % it.len()]);
        let name = if name.is_empty() { address } else { name };
        let port = if port.is_empty() { "5432" } else { port };
        if name.is_empty() {
            return Err(malformed("it names no host"));
        }
        let own = [("host", name), ("hostaddr", address), ("port", port)];
        let common = settings.iter().map(|(key, value)| (&**key, &**value));
        let mut text = String::new();
        for (key, value) in common.chain(own).filter(|(_, value)| !value.is_empty()) {
            let value = value.replace('\\', r"\\").replace('\'', r"\'");
            _ = write!(text, "{key}='{value}' ");
        }
        let config = text.parse::<Config>();
        let config = config.map_err(|error| Error::settings(with_causes(&error)))?;
        Ok(Host {
            name: format!("{name}:{port}"),
            route: route(name, address),
            config,
        })
    };
    (0..count).map(host).collect()
}

#[cfg(test)]
mod tests {
    use tokio_postgres::config::SslMode;

    use super::*;

    fn names(url: &str) -> Vec<String> {
        let hosts = Address::parse(url).unwrap().hosts;
        hosts.into_iter().map(|host| host.name).collect()
    }

    #[test]
    fn hosts_and_ports_pair_up() {
        for (url, expected) in [
            ("postgres://a/db", &["a:5432"][..]),
            (
                "postgresql://u@a:1,b,[::1]:3/db",
                &["a:1", "b:5432", "::1:3"],
            ),
            ("postgres://[::1]", &["::1:5432"]),
            ("host=a,b  port = '1,2' dbname=db\n", &["a:1", "b:2"]),
            (
                "postgres://a/db?ssl=true&client_encoding=UTF8&sslsni=1",
                &["a:5432"],
            ),
            ("postgres://a,b/db?port=7", &["a:7", "b:7"]),
            ("postgres://u:p@/db?host=/run/pg", &["/run/pg:5432"]),
            ("postgres://%2Frun%2Fpg/db", &["/run/pg:5432"]),
            ("postgres:///db?hostaddr=192.0.2.1", &["192.0.2.1:5432"]),
            (
                "postgres://a/db?sslmode=require&channel_binding=require\n",
                &["a:5432"],
            ),
        ] {
            assert_eq!(names(url), expected, "{url}");
        }
    }

    #[test]
    fn only_a_host_on_this_machine_may_fall_back_to_plain_text() {
        for (url, may_be_plain) in [
            ("postgres://db.example/db", false),
            ("postgres://192.0.2.1/db", false),
            ("postgres://localhost.example/db", false),
            ("postgres://localhost/db?hostaddr=192.0.2.1", false),
            ("postgres://localhost/db?sslnegotiation=direct", false),
            ("postgres://localhost/db?sslrootcert=ca.crt", false),
            ("postgres://db.example/db?sslmode=prefer", true),
            ("postgres://db.example/db?hostaddr=127.0.0.1", true),
            ("postgres://LocalHost/db", true),
            ("postgres://127.8.0.1/db", true),
            ("postgres://[::1]/db", true),
            ("host=/run/pg options=-csearch_path=a", true),
            ("host=/run/pg options=endpoint=a", true),
        ] {
            let address = Address::parse(url).unwrap();
            let attempts = address.tls.attempts(address.hosts[0].route);
            let is_strict = attempts == [SslMode::Require];
            assert_eq!(!is_strict, may_be_plain, "{url}");
        }
    }

    #[test]
    fn the_mode_for_a_local_proxy_does_not_apply_to_the_former_server() {
        let former = Location {
            hosts: vec!["old.example:5432".to_owned()],
            ..Location::default()
        };
        for (host, attempt) in [
            ("localhost", SslMode::Require),
            ("new.example", SslMode::Disable),
        ] {
            let address = Address::parse(&format!("postgres://{host}/db?sslmode=disable")).unwrap();
            let address = address.at(&former).unwrap();
            assert_eq!(address.tls.attempts(address.hosts[0].route), [attempt]);
        }
    }

    #[test]
    fn a_login_keeps_each_character() {
        for url in [
            r"postgres://me@corp:a%2Fb'\ ?:%40@host/my%20db",
            r"host=host user=me@corp password='a/b\'\\ ?:@' dbname=my\ db",
        ] {
            let config = &Address::parse(url).unwrap().hosts[0].config;
            assert_eq!(config.get_user(), Some("me@corp"));
            assert_eq!(config.get_password(), Some(&br"a/b'\ ?:@"[..]));
            assert_eq!(config.get_dbname(), Some("my db"));
        }
    }

    #[test]
    fn the_url_overrides_the_defaults() {
        for (parameters, idle, count, name) in [
            ("", 30, 3, "statehouse"),
            (
                "keepalives_idle=5&keepalives_count=7&fallback_application_name=a",
                5,
                7,
                "a",
            ),
            ("application_name=b&fallback_application_name=a", 30, 3, "b"),
        ] {
            let address = Address::parse(&format!("postgres://a/db?{parameters}")).unwrap();
            let config = &address.hosts[0].config;
            assert_eq!(config.get_keepalives_idle().as_secs(), idle);
            assert_eq!(config.get_keepalives_retries(), Some(count));
            assert_eq!(config.get_application_name(), Some(name));
        }
    }

    #[test]
    fn an_error_says_what_is_wrong_and_quotes_no_password() {
        for (url, expected) in [
            ("mysql://u:secret@a/db?x=1", "no URL"),
            ("host=a password='secret", "closing quote"),
            ("host=a password=my secret", "not KEY=VALUE"),
            ("user=u password=secret", "no host"),
            ("host=a dbname= password=secret", "is empty"),
            ("host= password=secret", "is empty"),
            ("host=a options= password=secret", "is empty"),
            ("host=a;user=u;password=secret", "is empty"),
            ("host=a password=my secret=1", "after `password`"),
            ("postgres://a/db?password=my&secret=1", "after `password`"),
            (
                "postgres://a/db?sslrootcert=a;password=secret",
                "out of place",
            ),
            ("postgres://a/db?load_balance_hosts=random", "disable"),
            ("postgres://a/db?sslcrl=", "`sslcrl`"),
            (
                "postgres://a/db?sslnegotiation=direct&sslmode=prefer",
                "stronger",
            ),
            ("postgres://a/db?client_encoding=secret", "UTF8"),
            ("postgres://u:secret/secret@a/db", "out of place"),
            ("postgres://a?user=me@corp&password=secret", "out of place"),
            ("postgres://a:1?password=p@secret", "out of place"),
            ("postgres://a/db&password=secret", "out of place"),
            ("postgres://u:1/?secret@a/db?x=1", "not KEY=VALUE"),
            ("postgres://u:secret", "`port`"),
            ("postgres://u:secret@/db", "no host"),
            ("postgres://u:secret@[::1/db", "IPv6"),
            ("postgres://u:secret@a,b,c/db?port=1,2", "differ in length"),
            ("postgres://u:secret@a/db?sslcrl=secret", "`sslcrl`"),
            ("postgres://u:secret@a/db?sslmode=secret", "`sslmode`"),
            ("postgres://a/db?target_session_attrs=standby", "read-write"),
            (
                "postgres://a/db?sslrootcert=system&sslmode=require",
                "verify-full",
            ),
        ] {
            let error = Address::parse(url).err().unwrap().what;
            assert!(
                error.contains(expected) && !error.contains("secret"),
                "{url}: {error}"
            );
        }
    }
}
