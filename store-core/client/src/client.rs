//! The servers of a service, and the options for reaching them.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::time::Duration;

use reqwest::Url;
use reqwest::redirect::Policy;

use crate::error::{ClientError, place};

/// It outlasts one lost packet.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// Sends [commands](Self::send) to a service, and reads its queries as [mirrors](Self::mirror) and in [pages](Self::list).
///
/// Clones are cheap, and share their connections. All calls need a tokio runtime.
#[derive(Clone)]
pub struct Client(pub(crate) Arc<Shared>);

pub(crate) struct Shared {
    pub(crate) http: reqwest::Client,
    pub(crate) servers: Vec<Url>,
    pub(crate) options: ClientOptions,
    /// The server at which a call begins.
    pub(crate) preferred: AtomicUsize,
    /// A version that the service has reached. The first attempt of a command comes after it.
    pub(crate) version: AtomicU64,
}

/// The options of a [`Client`]. Change the fields of the default.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ClientOptions {
    /// Your own HTTP client, with your TLS, authentication and proxies. The default has none of these, and follows no redirect.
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

    fn of(servers: Vec<Url>, mut options: ClientOptions) -> Result<Self, ClientError> {
        if servers.is_empty() {
            return Err(ClientError::Invalid(
                "a client needs the URL of a server".to_owned(),
            ));
        }
        let plain = || {
            reqwest::Client::builder()
                .no_proxy()
                .redirect(Policy::none())
                .connect_timeout(CONNECT_TIMEOUT)
                .build()
        };
        Ok(Self(Arc::new(Shared {
            http: options
                .http
                .take()
                .map_or_else(plain, Ok)
                .map_err(ClientError::connection)?,
            // Many agents with the same list spread over the servers.
            preferred: fastrand::usize(..servers.len()).into(),
            servers,
            options,
            version: AtomicU64::new(0),
        })))
    }
}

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
