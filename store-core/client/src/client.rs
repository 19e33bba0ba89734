//! The servers of a service, and the options for reaching them.

use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use std::{fmt, io};

use futures_util::future::BoxFuture;
use reqwest::Url;
use reqwest::redirect::Policy;
use tokio::time::Instant;

use crate::error::{ClientError, place};
use crate::search::LeaderSearch;

/// The server at which a client begins, and to which its mirrors return.
pub(crate) const HOME: usize = 0;
/// It outlasts one lost packet.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// A command asks for a newer version than one of this age. A mirror's heartbeats come twice as often.
const VERSION_AGE_MAX: Duration = Duration::from_secs(10);

/// Sends [commands](Self::send) to a service, and reads its queries as [mirrors](Self::mirror) and in [pages](Self::list).
///
/// Clones are cheap, and share their connections. All calls need a tokio runtime.
#[derive(Clone)]
pub struct Client(pub(crate) Arc<Shared>, pub(crate) Option<Arc<Headers>>);

/// Supplies the further headers of an attempt.
pub(crate) type Headers =
    dyn Fn() -> BoxFuture<'static, io::Result<Vec<(&'static str, String)>>> + Send + Sync;

pub(crate) struct Shared {
    pub(crate) http: reqwest::Client,
    pub(crate) servers: Vec<Url>,
    pub(crate) options: ClientOptions,
    /// The server at which a read begins.
    pub(crate) preferred: AtomicUsize,
    pub(crate) search: LeaderSearch,
    /// A version that the service has reached, and when the client has learned it.
    version: Mutex<Option<(u64, Instant)>>,
}

/// The options of a [`Client`]. Change the fields of the default.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ClientOptions {
    /// Your own HTTP client, with your TLS and proxies. The default has neither, and follows no redirect.
    ///
    /// Give it a `connect_timeout`, because a command that times out in any other way may have been sent. Give it
    /// `redirect(Policy::none())` and no retries, because a second request would hide what the first has done.
    pub http: Option<reqwest::Client>,
    /// How long a command or a page may take with its retries, and how long a new mirror retries. Default: 30 s.
    pub timeout: Duration,
    /// How long one server may take for a command or a page. Keep it above the server's own timeout for commands. Default: 12 s.
    pub attempt_timeout: Duration,
    /// Maximum size of the JSON of a reply, a refusal or a page, in bytes. Default: 32 MiB.
    pub reply_bytes_max: usize,
    /// Maximum size of one event of a stream, in bytes. Default: 32 MiB.
    pub event_bytes_max: usize,
    /// Maximum size of each mirror in bytes. An object counts with its JSON, its key and 128 bytes. Default: 256 MiB.
    pub mirror_bytes_max: usize,
}

impl Default for ClientOptions {
    fn default() -> Self {
        Self {
            http: None,
            timeout: Duration::from_secs(30),
            attempt_timeout: Duration::from_secs(12),
            reply_bytes_max: 32 << 20,
            event_bytes_max: 32 << 20,
            mirror_bytes_max: 256 << 20,
        }
    }
}

impl Client {
    /// Takes the base URLs of one service, such as `http://10.0.0.1:8100` or `http://proxy/jobs`. Connects to nothing.
    ///
    /// # Errors
    /// If there is no URL, or one is malformed. `https` needs [your own HTTP client](ClientOptions::http).
    pub fn new(servers: impl IntoIterator<Item = impl AsRef<str>>) -> Result<Self, ClientError> {
        Self::with_options(servers, ClientOptions::default())
    }

    /// Like [`new`](Self::new), with options.
    ///
    /// # Errors
    /// Like [`new`](Self::new).
    pub fn with_options(
        servers: impl IntoIterator<Item = impl AsRef<str>>,
        options: ClientOptions,
    ) -> Result<Self, ClientError> {
        let mut urls = Vec::new();
        for server in servers {
            // The error does not quote the URL, which may have a password.
            let invalid =
                |why| ClientError::Invalid(format!("the URL of server {}: {why}", urls.len() + 1));
            urls.push(base_url(server.as_ref(), &options).map_err(invalid)?);
        }
        Self::of(urls, options)
    }

    /// Calls `headers` before each attempt, and adds its names and values to the request. So a token can change while the client runs.
    ///
    /// An error fails that attempt, which is repeated like one whose server is down. The error is shown, so it must not contain the token.
    /// Earlier clones and their mirrors keep their callback.
    #[must_use]
    pub fn headers<F, H>(self, headers: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = io::Result<H>> + Send + 'static,
        H: IntoIterator<Item = (&'static str, String)>,
    {
        let headers: Arc<Headers> = Arc::new(move || {
            let headers = headers();
            Box::pin(async { Ok(headers.await?.into_iter().collect()) })
        });
        Self(self.0, Some(headers))
    }

    fn of(mut servers: Vec<Url>, mut options: ClientOptions) -> Result<Self, ClientError> {
        if servers.is_empty() {
            return Err(ClientError::Invalid(
                "a client needs the URL of a server".to_owned(),
            ));
        }
        // Many agents with the same list spread over the servers, also when they leave one.
        fastrand::shuffle(&mut servers);
        let plain = || {
            reqwest::Client::builder()
                .no_proxy()
                .tls_certs_only([])
                .redirect(Policy::none())
                .connect_timeout(CONNECT_TIMEOUT)
                .build()
        };
        Ok(Self(
            Arc::new(Shared {
                http: options
                    .http
                    .take()
                    .map_or_else(plain, Ok)
                    .map_err(ClientError::connection)?,
                preferred: HOME.into(),
                search: LeaderSearch::at(HOME),
                servers,
                options,
                version: Mutex::default(),
            }),
            None,
        ))
    }
}

impl Shared {
    /// Returns the URL of a path, which may have a query, on a server.
    pub(crate) fn url(&self, server: usize, path: &str) -> Result<Url, ClientError> {
        let base = self.servers[server].as_str().trim_end_matches('/');
        // A URL would drop these parts in silence.
        let is_plain = path.starts_with('/') && !path.contains(['#', '\t', '\r', '\n']);
        let url = Url::parse(&format!("{base}{path}"))
            .ok()
            .filter(|_| is_plain);
        url.ok_or_else(|| {
            ClientError::Invalid(format!(
                "the path {path:?} must begin with `/`, and its parts must be percent-encoded"
            ))
        })
    }

    /// Not the maximum, because the versions of a service that was created anew may be lower.
    pub(crate) fn note_version(&self, version: u64) {
        *self.version.lock().unwrap_or_else(PoisonError::into_inner) =
            Some((version, Instant::now()));
    }

    /// Returns the last known version, and whether it is recent.
    pub(crate) fn version(&self) -> (u64, bool) {
        let known = *self.version.lock().unwrap_or_else(PoisonError::into_inner);
        known.map_or((0, false), |(version, time)| {
            (version, time.elapsed() < VERSION_AGE_MAX)
        })
    }
}

/// If any crate of the program enables TLS in `reqwest`, a client would load the system's certificates, and fail without them. The builder
/// then has a method of this name, which takes precedence over this one.
#[allow(dead_code, reason = "that depends on the features of `reqwest`")]
trait WithoutTls: Sized {
    fn tls_certs_only(self, _: [(); 0]) -> Self {
        self
    }
}

impl WithoutTls for reqwest::ClientBuilder {}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let servers: Vec<_> = self.0.servers.iter().map(place).collect();
        f.debug_struct("Client")
            .field("servers", &servers)
            .finish_non_exhaustive()
    }
}

fn base_url(text: &str, options: &ClientOptions) -> Result<Url, &'static str> {
    const FORM: &str = "write it as http://HOST:PORT, with an optional path and no query";
    let url = Url::parse(text)
        .ok()
        .filter(|url| url.query().is_none() && url.fragment().is_none())
        .ok_or(FORM)?;
    match url.scheme() {
        "https" if options.http.is_none() => {
            Err("for https, put a `reqwest::Client` with TLS into the option `http`")
        }
        "http" | "https" => Ok(url),
        _ => Err(FORM),
    }
}
