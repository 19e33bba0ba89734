//! Opens or creates the store on the chosen log.

use std::any::Any;
use std::future::poll_fn;
use std::path::Path;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::Poll;
use std::{env, fmt};

use futures_channel::oneshot;
use proposer::internal::threads;
use proposer_journal::Journal;
use store_core::{Schema, Store};

use crate::admin::{AdminServer, AdminSocket, with_settings};
use crate::place::OpenPlace;
use crate::settings::log::Log;
use crate::settings::values::line;
use crate::settings::{StoreSettings, journal};
use crate::{Result, input};

/// A store with its log and its admin socket. Keep it while the service runs, because dropping it closes the socket.
#[must_use = "the socket closes when this is dropped"]
pub struct OpenStore<S: Schema> {
    admin: AdminServer,
    store: Store<S>,
    log: Arc<dyn Any + Send + Sync>,
}

impl StoreSettings {
    /// Opens the store on the chosen log, sets its quota, and listens at its [socket](Self::socket). It never creates data.
    ///
    /// A member without data opens, but has no state until an `init`, a `member add` or a `member replace` gives it one.
    ///
    /// # Errors
    /// If the settings contradict each other, a journal or a database has no data, or the log cannot start. The text says what to do.
    ///
    /// # Blocking
    /// Blocks until the stored state is loaded. In async code, use [`open_until`](Self::open_until).
    pub fn open<S: Schema>(&self) -> Result<OpenStore<S>> {
        let (socket, place, store, log): (_, _, _, Arc<dyn Any + Send + Sync>) = match self.log()? {
            Log::Journal(dir) => {
                let (store, log) = journal::open(self, dir)?;
                (
                    AdminSocket::new(&store).journal(&log),
                    OpenPlace::directory(dir)?,
                    store,
                    log,
                )
            }
            #[cfg(feature = "postgres")]
            Log::Postgres(url) => {
                let (store, log, place) = super::postgres::open(self, url)?;
                (
                    AdminSocket::new(&store).postgres(&log),
                    OpenPlace::of(place),
                    store,
                    log,
                )
            }
            #[cfg(feature = "raft")]
            Log::Member(member) => {
                let log = Arc::new(member.open(self)?);
                let store = self.start(Arc::clone(&log))?;
                let place = OpenPlace::directory(member.dir)?;
                (AdminSocket::new(&store).member(&log), place, store, log)
            }
        };
        let advise = |error| {
            format!(
                "{error}. {} names another path",
                self.prefix.either("admin-socket")
            )
        };
        let socket = with_settings(socket, place, self.prefix.clone());
        let admin = socket.listen(self.socket_path()?).map_err(advise)?;
        Ok(OpenStore { admin, store, log })
    }

    /// Like [`open`](Self::open), in any async runtime. Returns `None` as soon as `stop` completes, such as `Shutdown::begun` on SIGTERM.
    ///
    /// After `None`, end the process: an interrupted start is as safe as a crash. If the process goes on, the start completes in its own
    /// thread, and then closes the store.
    ///
    /// # Errors
    /// Like [`open`](Self::open).
    pub async fn open_until<S: Schema>(
        &self,
        stop: impl Future<Output = ()>,
    ) -> Result<Option<OpenStore<S>>> {
        let (settings, (sender, mut opened), mut stop) =
            (self.clone(), oneshot::channel(), pin!(stop));
        let thread =
            threads::builder("store-start").spawn(move || drop(sender.send(settings.open())));
        thread.map_err(threads::not_started)?;
        let first = poll_fn(|context| match stop.as_mut().poll(context) {
            Poll::Ready(()) => Poll::Ready(None),
            Poll::Pending => Pin::new(&mut opened).poll(context).map(Some),
        });
        let opened = first.await.transpose();
        opened
            .map_err(|_| "the start of the store has panicked")?
            .transpose()
    }

    /// Returns the database for a subcommand that no other log has.
    #[cfg(feature = "postgres")]
    pub(crate) fn database(&self, command: &str) -> Result<proposer_postgres::Database> {
        let Log::Postgres(url) = self.log()? else {
            return Err(format!(
                "`{command}` is only for a log in PostgreSQL, which these settings do not choose"
            )
            .into());
        };
        super::postgres::chosen(self, url)
    }

    /// Creates the data, and returns a report for the operator.
    pub(crate) fn init<S: Schema>(&self, from: Option<&Path>) -> Result<String> {
        let log = self.log()?;
        let leftover = self.prefix.variable("from-backup");
        if from.is_none()
            && env::var_os(&leftover).is_some_and(|it| !line(&it.to_string_lossy()).is_empty())
        {
            return Err(format!(
                "nothing was created: {leftover} is set, but `init` does not read it. Run `init --from BACKUP`, or remove the variable \
                 to create an empty service"
            ).into());
        }
        if let Some(source) = from.filter(|from| input::is_dir(from))
            && !matches!(log, Log::Journal(_))
        {
            let advice = "only a journal begins from a directory; name a backup, which `export` and `import` make from one";
            return Err(format!("{}: {advice}", source.display()).into());
        }
        match log {
            Log::Journal(dir) => journal::init::<S>(self, dir, from),
            #[cfg(feature = "postgres")]
            Log::Postgres(url) => super::postgres::init::<S>(self, url, from),
            #[cfg(feature = "raft")]
            Log::Member(_) => crate::admin::init::request(&self.socket()?, from),
        }
    }
}

impl<S: Schema> OpenStore<S> {
    /// Returns the store. Call its `close` at the end, so that a leader hands over.
    #[must_use]
    pub const fn store(&self) -> &Store<S> {
        &self.store
    }

    /// Returns the log if it is a journal, for calls such as `compact_now`.
    #[must_use]
    pub fn journal(&self) -> Option<&Journal> {
        self.log.downcast_ref()
    }

    /// Returns the log if it is in PostgreSQL. Needs the feature `postgres`.
    #[cfg(feature = "postgres")]
    #[must_use]
    pub fn postgres(&self) -> Option<&proposer_postgres::Postgres> {
        self.log.downcast_ref()
    }

    /// Returns the log if it is a member. Needs the feature `raft`.
    #[cfg(feature = "raft")]
    #[must_use]
    pub fn raft(&self) -> Option<&proposer_raft::Raft> {
        self.log.downcast_ref()
    }
}

impl<S: Schema> fmt::Debug for OpenStore<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OpenStore")
            .field("admin", &self.admin)
            .finish_non_exhaustive()
    }
}
