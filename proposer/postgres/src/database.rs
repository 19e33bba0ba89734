//! Says where a log is, and how to reach it.

use std::io::{self, Read};
use std::sync::Arc;
use std::{fmt, thread};

use proposer::{DatabaseProblem, Key, StartError};

use crate::connection::Target;
use crate::control::new_runtime;
use crate::driver::Plan;
use crate::error::Error;
use crate::instance::start_error;
use crate::log::Postgres;
use crate::options::{PostgresOptions, Resume};
use crate::setup::{self, Origin};

/// A schema in a PostgreSQL database, which holds the log of one service. Making this value connects to nothing.
#[derive(Clone)]
#[must_use]
pub struct Database {
    pub(crate) target: Target,
    key: Option<Key>,
}

impl Database {
    /// Takes a URL such as `postgres://jobs@db.example/app?sslmode=verify-full&sslrootcert=ca.pem`, and the name of a schema.
    ///
    /// The name is used as it is, so `Jobs` and `jobs` differ. The [crate's page](crate#the-url) lists the parameters of the URL.
    ///
    /// # Errors
    /// If the URL is malformed or has an unknown parameter, or the name is empty or longer than 63 bytes. No error quotes the URL.
    pub fn new(url: &str, schema: &str) -> Result<Self, StartError> {
        let target = Target::new(url, schema);
        let target =
            target.map_err(|error| start_error("the address of the database".to_owned(), error))?;
        Ok(Self { target, key: None })
    }

    /// Asks `password` before each login, instead of using the one in the URL. Use it for a file that is renewed, or for a provider's
    /// token.
    ///
    /// It runs on a thread of the log, and may block, but needs a timeout: after four calls that hang, no login succeeds. Its error is
    /// shown, so it must not contain the password.
    pub fn password(
        mut self,
        password: impl Fn() -> io::Result<String> + Send + Sync + 'static,
    ) -> Self {
        self.target.password = Some(Arc::new(password));
        self
    }

    /// Whether the URL contains a password.
    #[doc(hidden)]
    #[must_use]
    pub fn has_password_in_url(&self) -> bool {
        self.target.has_password_in_url()
    }

    /// Encrypts the log, the checkpoints, the forwarded commands and the store's backups. Tables are encrypted from their creation, or
    /// never.
    pub fn key(mut self, key: Key) -> Self {
        self.key = Some(key);
        self
    }

    /// Replaces the default options. The start checks them.
    pub fn options(mut self, options: PostgresOptions) -> Self {
        self.target.options = options;
        self
    }

    /// Returns the log of an instance. Its start, in `Store::new`, reads the state, and **fails if the tables do not exist**.
    ///
    /// Use it if your program has settings of its own. Otherwise, `StoreSettings` of `store-cli` calls it for you.
    #[must_use = "nothing happens until a store starts the log"]
    pub fn open(&self) -> Postgres {
        self.log(Origin::Existing)
    }

    /// Like [`open`](Self::open), but the start first creates empty tables, and **fails if they exist**. It also creates a missing schema.
    ///
    /// Call it from a command that an operator runs once. A program that fell back to it would turn a wrong URL into an empty service.
    #[must_use = "nothing happens until a store starts the log"]
    pub fn create(&self) -> Postgres {
        self.log(Origin::Empty)
    }

    /// Like [`create`](Self::create), with the state of a backup from any log. An encrypted backup must have this log's [key](Self::key).
    ///
    /// The start checks the whole backup first, and then creates everything in one transaction. A new epoch begins, and the versions and
    /// fencing tokens exceed those of the backup's history.
    #[must_use = "nothing happens until a store starts the log"]
    pub fn create_from(&self, backup: impl Read + Send + 'static) -> Postgres {
        self.log(Origin::Backup(Box::new(backup)))
    }

    /// Like [`open`](Self::open), but the start first ends a [halt](crate#halts) with the chosen state, and **fails if the log is not
    /// halted**. A new epoch begins, and the instances that wait go on by themselves.
    ///
    /// If the service still exists on another server, the start halts it there, or fails if it has newer writes there. To go on with the
    /// state of a copy, it must reach that original. It also waits three timeouts for an instance that is still rescuing its state, and then
    /// fails. Call this from a command that an operator runs, because only a person knows which state is wanted.
    #[must_use = "nothing happens until a store starts the log"]
    pub fn resume(&self, choice: Resume) -> Postgres {
        self.log(Origin::Resumed {
            choice,
            gives_up: false,
        })
    }

    /// Like [`resume`](Self::resume), but **gives up the writes that only the original of a copy has,** or only an instance whose rescue does
    /// not end in time. It neither asks nor halts the original, and marks the new epoch as unwitnessed.
    #[must_use = "nothing happens until a store starts the log"]
    pub fn resume_giving_up(&self, choice: Resume) -> Postgres {
        self.log(Origin::Resumed {
            choice,
            gives_up: true,
        })
    }

    pub(crate) fn log(&self, origin: Origin) -> Postgres {
        let key = self.key.clone();
        Postgres::new(self.target.clone(), Plan { origin, key })
    }

    /// Replaces the [key](Self::key) that opens the tables. Repeating the call is safe.
    ///
    /// Running instances go on, but their backups have the old key until you restart them with the new one. The rows are not rewritten, so
    /// the old key still reads them together with an old dump. If that matters, create other tables from a backup instead.
    ///
    /// # Errors
    /// If the tables have neither key, or the database is unavailable.
    ///
    /// # Blocking
    /// Blocks until the database has answered.
    pub fn change_key(&self, new: &Key) -> Result<(), StartError> {
        self.run(async |target| {
            let old = self.key.as_ref();
            let old =
                old.ok_or_else(|| Error::new(DatabaseProblem::Key, "give the current key, too"))?;
            setup::change_key(target, old, new).await
        })
    }

    /// Does some work without an instance, and waits for it.
    pub(crate) fn run<T: Send>(
        &self,
        work: impl AsyncFnOnce(&Arc<Target>) -> Result<T, Error> + Send,
    ) -> Result<T, StartError> {
        let run = || {
            let runtime = new_runtime().map_err(|error| Error::unavailable(error.to_string()))?;
            let result = runtime.block_on(work(&Arc::new(self.target.clone())));
            runtime.shutdown_background();
            result
        };
        // The caller's thread may belong to another runtime.
        let result = thread::scope(|scope| scope.spawn(run).join());
        let result = result.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        result.map_err(|error| start_error(self.target.place(), error))
    }
}

/// Shows neither the password nor the key.
impl fmt::Debug for Database {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Database")
            .field("place", &self.target.place())
            .field("options", &self.target.options)
            .finish_non_exhaustive()
    }
}
