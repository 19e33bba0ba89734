//! Logs in at one address, and checks the server's settings.

use std::error::Error as _;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant, SystemTime};

use tokio::task::spawn_blocking;
use tokio::time::timeout;
use tokio_postgres::Config;
use tokio_postgres::config::SslMode;

use crate::connection::address::{Address, Host};
use crate::connection::link::{Connection, Listener};
use crate::connection::location::Location;
use crate::connection::prepared::MayPrepare;
use crate::connection::statement::statement;
use crate::connection::tls::Handshake;
use crate::error::{Error, Result};
use crate::options::PostgresOptions;

/// PostgreSQL would cut a longer name, and two services could then share a schema.
const SCHEMA_BYTES_MAX: usize = 63;

const SETTINGS: &str = "select current_setting('server_version_num')::int8 as version,
    current_setting('synchronous_commit') <> 'off' as commit_waits, current_setting('fsync') = 'on' as has_fsync,
    current_setting('transaction_isolation') = 'read committed' as is_read_committed,
    current_setting('transaction_read_only') = 'on' as is_read_only, pg_postmaster_start_time() as server_start";

/// Without it, each statement that is given up while it waits for a lock would leave a process in the server. It cancels no commit.
const NOTICE_CLOSE: &str = "set client_connection_check_interval = '1s'";

type PasswordSource = Arc<dyn Fn() -> io::Result<String> + Send + Sync>;

/// The answer of the program's callback, if it has one.
pub(super) struct Password(Option<String>);

/// Everything that a connection needs.
#[derive(Clone)]
pub(crate) struct Target {
    address: Address,
    pub(crate) schema: String,
    pub(crate) quoted_schema: String,
    pub(crate) password: Option<PasswordSource>,
    pub(crate) password_advice: Option<String>,
    pub(crate) options: PostgresOptions,
    may_prepare: MayPrepare,
    has_warned_of_plain_text: Arc<AtomicBool>,
}

pub(super) async fn within<T>(limit: Duration, work: impl Future<Output = Result<T>>) -> Result<T> {
    let result = timeout(limit, work).await;
    result.unwrap_or_else(|_| Err(Error::timeout(limit)))
}

fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

impl Target {
    pub(crate) fn new(url: &str, schema: &str) -> Result<Self> {
        let address = Address::parse(url)?;
        if !(1..=SCHEMA_BYTES_MAX).contains(&schema.len())
            || schema.contains('\0')
            || schema == "$user"
        {
            return Err(Error::settings(format!(
                "the name of the schema must have 1 to {SCHEMA_BYTES_MAX} bytes and no zero byte, and must not be `$user`"
            )));
        }
        Ok(Self {
            may_prepare: MayPrepare(Arc::new((!address.is_pooled).into())),
            address,
            schema: schema.to_owned(),
            quoted_schema: quoted(schema),
            password: None,
            password_advice: None,
            options: PostgresOptions::default(),
            has_warned_of_plain_text: Arc::default(),
        })
    }

    /// Returns the same login for a log in another place.
    pub(crate) fn at(&self, location: &Location) -> Result<Self> {
        Ok(Self {
            address: self.address.at(location)?,
            schema: location.schema.clone(),
            quoted_schema: quoted(&location.schema),
            ..self.clone()
        })
    }

    /// Returns each host as `HOST:PORT`.
    pub(crate) fn host_names(&self) -> Vec<String> {
        self.hosts().iter().map(|it| it.name.clone()).collect()
    }

    pub(crate) fn has_password_in_url(&self) -> bool {
        let mut hosts = self.address.hosts.iter();
        hosts.any(|host| host.config.get_password().is_some())
    }

    /// Names the schema, the database and the hosts.
    pub(crate) fn place(&self) -> String {
        let hosts = &self.address.hosts;
        let database = hosts[0].config.get_dbname();
        let database = database.map_or("the role's database".to_owned(), |it| {
            format!("database {it:?}")
        });
        let names = self.host_names().join(",");
        format!("schema {:?} of {database} at {names}", self.schema)
    }

    /// Returns the name of the database, and the servers to which the connections go.
    pub(crate) fn location(&self) -> (String, Vec<String>) {
        let hosts = &self.address.hosts;
        let config = &hosts[0].config;
        let database = config.get_dbname().or(config.get_user());
        // The client's default role, and the server's default database for it.
        let database =
            database.map_or_else(|| whoami::username().unwrap_or_default(), str::to_owned);
        let server = |host: &Host| match host.config.get_hostaddrs() {
            [address] => format!("{address}:{}", host.config.get_ports()[0]),
            _ => host.name.clone(),
        };
        (database, hosts.iter().map(server).collect())
    }

    /// Whether notifications reach a connection.
    pub(crate) const fn can_listen(&self) -> bool {
        !self.address.is_pooled
    }

    /// Gives up on a statement after the timeout.
    pub(crate) async fn in_time<T>(&self, answer: impl Future<Output = Result<T>>) -> Result<T> {
        within(self.options.timeout, answer).await
    }

    pub(super) fn hosts(&self) -> &[Host] {
        &self.address.hosts
    }

    /// Returns the time for a lookup or a login at the host with this place in the URL.
    pub(super) fn login_time(&self, host: usize) -> Duration {
        let own = self.hosts()[host].config.get_connect_timeout();
        own.copied().unwrap_or(self.options.timeout)
    }

    /// Asks the program's callback.
    pub(super) async fn password(&self) -> Result<Password> {
        let Some(source) = self.password.clone() else {
            return Ok(Password(None));
        };
        let answer = timeout(self.options.timeout, spawn_blocking(move || source())).await;
        let answer = answer.map(|it| it.map_err(io::Error::other).flatten());
        match answer.map_err(io::Error::from).flatten() {
            Ok(password) => Ok(Password(Some(password))),
            Err(error) => Err(Error::unavailable(format!(
                "cannot get the password: {error}"
            ))),
        }
    }

    /// The caller sets the deadline.
    pub(super) async fn log_in(
        &self,
        host: usize,
        address: Option<IpAddr>,
        password: &Password,
        listener: Option<&Listener>,
    ) -> Result<Connection> {
        let host = &self.hosts()[host];
        let mut config = host.config.clone();
        if let Some(address) = address {
            config.hostaddr(address);
        }
        if let Password(Some(password)) = password {
            config.password(password);
        }
        let handshake = Handshake::default();
        let mut first_error = None;
        for &attempt in self.address.tls.attempts(host.route) {
            let tls = self.address.tls.connector(
                (host.certified_name(), host.route),
                attempt,
                &handshake,
            )?;
            match config.ssl_mode(attempt).connect(tls).await {
                Ok((client, socket)) => {
                    let mut connection = Connection::new(
                        client,
                        socket,
                        &self.quoted_schema,
                        &self.may_prepare,
                        listener,
                    );
                    connection.host.clone_from(&host.name);
                    connection.server_start = self.check_settings(&connection).await?;
                    // Servers on some systems lack it.
                    _ = connection.run_script(NOTICE_CLOSE).await;
                    if let Some(Listener { channel, .. }) = listener {
                        connection.run_script(&format!("listen {channel}")).await?;
                    }
                    if let Some(error) = first_error.filter(|_| attempt == SslMode::Disable) {
                        self.warn_of_plain_text(error);
                    }
                    connection.opened = Instant::now();
                    return Ok(connection);
                }
                // The attempt with TLS says more.
                Err(error) if attempt != SslMode::Disable => first_error = Some(error),
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        let error = first_error.expect("each mode has an attempt");
        let advice = self.advice(&error, host, &config, &handshake);
        let mut error = Error::from(error);
        if let Some(advice) = advice {
            error.what = format!("{error}. {advice}");
        }
        Err(error)
    }

    /// The client has no types for its own errors, but they are neither the server's nor the network's.
    fn advice(
        &self,
        error: &tokio_postgres::Error,
        host: &Host,
        config: &Config,
        handshake: &Handshake,
    ) -> Option<&str> {
        let cause = error.source().filter(|_| error.as_db_error().is_none())?;
        let of_network = cause.downcast_ref::<io::Error>();
        let is_of_tls = of_network
            .and_then(io::Error::get_ref)
            .and_then(|it| it.downcast_ref::<rustls::Error>())
            .is_some();
        if of_network.is_some() && !is_of_tls {
            return None;
        }
        let of_tls = self.address.tls.advice(host.route, handshake, config);
        let lacks_password = !is_of_tls && config.get_password().is_none();
        of_tls.or(self.password_advice.as_deref().filter(|_| lacks_password))
    }

    fn warn_of_plain_text(&self, error: tokio_postgres::Error) {
        if !self.has_warned_of_plain_text.swap(true, Relaxed) {
            tracing::warn!(
                "{}: the connection is in plain text, because the login with TLS has failed: {}. Add `sslmode=require` to forbid that",
                self.place(),
                Error::from(error)
            );
        }
    }

    /// Returns when the server has started.
    async fn check_settings(&self, connection: &Connection) -> Result<SystemTime> {
        let rows = connection.send(statement!(SETTINGS)).await?;
        let row = rows.first();
        let row = row.ok_or_else(|| Error::unavailable("the server shows no settings"))?;
        if row.try_get("is_read_only")? {
            return Err(Error::read_only());
        }
        let what = if row.try_get::<_, i64>("version")? < 140_000 {
            "the log needs PostgreSQL 14 or later"
        } else if !row.try_get("commit_waits")? {
            "`synchronous_commit` is off, so a crash would lose acknowledged writes; run `ALTER ROLE ... SET synchronous_commit = on`"
        } else if !(row.try_get("has_fsync")?
            || self.options.is_durable_without_fsync
            || self.address.is_durable_without_fsync)
        {
            "`fsync` is off, so a power loss would lose acknowledged writes; turn it on. If your provider makes commits durable in \
             another way, add `durable_without_fsync=true` to the URL, or set the option `is_durable_without_fsync`"
        } else if !row.try_get("is_read_committed")? {
            "the log needs the default isolation level; run `ALTER ROLE ... SET default_transaction_isolation = 'read committed'`"
        } else {
            return Ok(row.try_get("server_start")?);
        };
        Err(Error::settings(what))
    }
}
