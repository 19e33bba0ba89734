//! Finds the host that takes writes, logs in, and checks the server's settings.

use std::error::Error as _;
use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use proposer::DatabaseProblem;
use tokio::time::timeout;
use tokio_postgres::config::SslMode;

use crate::connection::address::{Address, Host};
use crate::connection::link::{Connection, Listener, MayPrepare};
use crate::connection::statement::statement;
use crate::options::PostgresOptions;
use crate::trouble::{Result, Trouble};

/// PostgreSQL would cut a longer name, and two services could then share a schema.
const SCHEMA_BYTES_MAX: usize = 63;

const SETTINGS: &str = "select current_setting('server_version_num')::int8 as version,
    current_setting('synchronous_commit') <> 'off' as commit_waits, current_setting('fsync') = 'on' as has_fsync,
    current_setting('transaction_isolation') = 'read committed' as is_read_committed";

/// Without it, each statement that is given up while it waits for a lock would leave a process in the server. It cancels no commit.
const NOTICE_CLOSE: &str = "set client_connection_check_interval = '1s'";

pub(crate) type Password = Arc<dyn Fn() -> io::Result<String> + Send + Sync>;

/// Everything that a connection needs.
#[derive(Clone)]
pub(crate) struct Target {
    address: Address,
    pub(crate) schema: String,
    pub(crate) quoted_schema: String,
    pub(crate) password: Option<Password>,
    pub(crate) password_advice: Option<String>,
    pub(crate) options: PostgresOptions,
    may_prepare: MayPrepare,
    /// The host and the address that have worked last, which are tried first.
    last_server: Arc<Mutex<(usize, Option<IpAddr>)>>,
}

async fn within<T>(limit: Duration, work: impl Future<Output = Result<T>>) -> Result<T> {
    let result = timeout(limit, work).await;
    result.unwrap_or_else(|_| Err(Trouble::timeout(limit)))
}

impl Target {
    pub(crate) fn new(url: &str, schema: &str) -> Result<Self> {
        let address = Address::parse(url)?;
        if !(1..=SCHEMA_BYTES_MAX).contains(&schema.len())
            || schema.contains('\0')
            || schema == "$user"
        {
            return Err(Trouble::settings(format!(
                "the name of the schema must have 1 to {SCHEMA_BYTES_MAX} bytes and no zero byte, and must not be `$user`"
            )));
        }
        Ok(Self {
            may_prepare: MayPrepare(Arc::new((!address.is_pooled).into())),
            address,
            schema: schema.to_owned(),
            quoted_schema: format!("\"{}\"", schema.replace('"', "\"\"")),
            password: None,
            password_advice: None,
            options: PostgresOptions::default(),
            last_server: Arc::default(),
        })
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
        let names: Vec<_> = hosts.iter().map(|host| &*host.name).collect();
        let names = names.join(",");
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

    /// Tries each address of each host once. Each has a deadline of its own, so a silent one does not hide the others.
    pub(super) async fn log_in(&self, listener: Option<&Listener>) -> Result<Connection> {
        let (hosts, (first, known)) = (&self.address.hosts, *self.last_server());
        let mut failures = Vec::new();
        for at in (first..hosts.len()).chain(0..first) {
            let (host, config) = (&hosts[at], &hosts[at].config);
            let limit = config
                .get_connect_timeout()
                .copied()
                .unwrap_or(self.options.timeout);
            let mut addresses = within(limit, host.addresses())
                .await
                .unwrap_or_else(|trouble| {
                    failures.push((host, trouble));
                    Vec::new()
                });
            addresses.sort_by_key(|address| *address != known);
            for address in addresses {
                match within(limit, self.log_in_at(host, address, listener)).await {
                    Ok(connection) => {
                        *self.last_server() = (at, address);
                        return Ok(connection);
                    }
                    Err(trouble) => failures.push((host, trouble)),
                }
            }
        }
        // A server that has answered says more than an address without one.
        let refusal = failures
            .iter()
            .find(|(_, it)| it.problem == DatabaseProblem::Settings);
        let problem = refusal.map_or(DatabaseProblem::Unavailable, |(_, it)| it.problem);
        let text = |(host, trouble): &(&Host, Trouble)| match hosts.len() {
            1 => trouble.to_string(),
            _ => format!("{}: {trouble}", host.name),
        };
        let mut texts: Vec<_> = failures.iter().map(text).collect();
        texts.dedup();
        Err(Trouble::new(problem, texts.join("; ")))
    }

    fn last_server(&self) -> MutexGuard<'_, (usize, Option<IpAddr>)> {
        self.last_server
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    async fn log_in_at(
        &self,
        host: &Host,
        address: Option<IpAddr>,
        listener: Option<&Listener>,
    ) -> Result<Connection> {
        let mut config = host.config.clone();
        if let Some(address) = address {
            config.hostaddr(address);
        }
        if let Some(source) = self.password.clone() {
            let password = tokio::task::spawn_blocking(move || source()).await;
            let password = password.map_err(io::Error::other).flatten();
            config.password(password.map_err(|error| {
                Trouble::unavailable(format!("cannot get the password: {error}"))
            })?);
        }
        let mut first_error = None;
        for &attempt in self.address.tls.attempts(host.is_socket) {
            let tls = self.address.tls.connector(attempt)?;
            match config.ssl_mode(attempt).connect(tls).await {
                Ok((client, socket)) => {
                    let connection = Connection::new(
                        client,
                        socket,
                        &self.quoted_schema,
                        &self.may_prepare,
                        listener,
                    );
                    self.check_settings(&connection).await?;
                    // Servers on some systems lack it.
                    _ = connection.run_script(NOTICE_CLOSE).await;
                    return Ok(connection);
                }
                // The attempt with TLS says more.
                Err(error) if attempt != SslMode::Disable => first_error = Some(error),
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        let error = first_error.expect("each mode has an attempt");
        // The client has no type for a missing password, but it is neither the server's error nor the network's.
        let is_own =
            error.as_db_error().is_none() && error.source().is_some_and(|it| !it.is::<io::Error>());
        let mut trouble = Trouble::from(error);
        if let Some(advice) = self
            .password_advice
            .as_ref()
            .filter(|_| is_own && config.get_password().is_none())
        {
            trouble.what = format!("{trouble}. {advice}");
        }
        Err(trouble)
    }

    async fn check_settings(&self, connection: &Connection) -> Result {
        let rows = connection.send(statement!(SETTINGS)).await?;
        let row = rows.first();
        let row = row.ok_or_else(|| Trouble::unavailable("the server shows no settings"))?;
        let what = if row.try_get::<_, i64>("version")? < 140_000 {
            "the log needs PostgreSQL 14 or later"
        } else if !row.try_get("commit_waits")? {
            "`synchronous_commit` is off, so a crash would lose acknowledged writes; run `ALTER ROLE ... SET synchronous_commit = on`"
        } else if !(row.try_get("has_fsync")? || self.options.is_durable_without_fsync) {
            "`fsync` is off, so a power loss would lose acknowledged writes; turn it on. If your provider makes commits durable in \
             another way, set the option `is_durable_without_fsync`"
        } else if !row.try_get("is_read_committed")? {
            "the log needs the default isolation level; run `ALTER ROLE ... SET default_transaction_isolation = 'read committed'`"
        } else {
            return Ok(());
        };
        Err(Trouble::settings(what))
    }
}
