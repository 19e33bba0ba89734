//! Sends one request, and reads its answer within a limit. The answer may come from a proxy, so its type counts as well as its status.

use std::time::{Duration, SystemTime};

use reqwest::header::{ACCEPT, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue, RETRY_AFTER};
use reqwest::{RequestBuilder, Response};
use serde::Deserialize;
use serde_json::value::RawValue;
use store_service::internal::http_forms::{CODE, PROBLEM, Problem};
use tokio::time::timeout;

use crate::client::Client;
use crate::error::{ClientError, place, printable};

pub(crate) const JSON: &str = "application/json";
pub(crate) const EVENTS: &str = "text/event-stream";

/// The statuses with which servers and proxies turn a request down. The error page of a proxy may have one, too, after the work was done.
const REJECTIONS: [u16; 17] = [
    301, 302, 307, 308, 400, 401, 403, 404, 405, 406, 407, 411, 413, 414, 415, 422, 431,
];
const TOO_MANY_REQUESTS: u16 = 429;
/// The statuses with which a gateway reports a timeout, or a server that it cannot use.
const GATEWAY_FAILURES: [u16; 3] = [408, 502, 504];

/// The problem details of another server, such as a gateway. RFC 9457 requires no member.
#[derive(Deserialize)]
struct ForeignProblem {
    title: Option<String>,
    detail: Option<String>,
}

/// An attempt that has failed.
pub(crate) struct Failed {
    pub(crate) error: ClientError,
    /// The service's own account, if it has given one.
    pub(crate) problem: Option<Box<Problem<Box<RawValue>>>>,
    pub(crate) may_have_run: bool,
    /// Whether the status says that the request was turned down, whoever has sent it.
    pub(crate) is_turned_down: bool,
    pub(crate) prospect: Prospect,
    /// How long the server wants no further attempt.
    pub(crate) retry_after: Duration,
}

/// What may help after a failure.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Prospect {
    Waiting,
    /// Another server may run another release.
    AnotherServer,
    Nothing,
}

impl From<ClientError> for Failed {
    fn from(error: ClientError) -> Self {
        let prospect = match error {
            ClientError::Connection(_) => Prospect::Waiting,
            _ => Prospect::Nothing,
        };
        Self {
            error,
            problem: None,
            may_have_run: true,
            is_turned_down: false,
            prospect,
            retry_after: Duration::ZERO,
        }
    }
}

impl From<reqwest::Error> for Failed {
    fn from(error: reqwest::Error) -> Self {
        let may_have_run = !(error.is_connect() || error.is_builder());
        Self {
            may_have_run,
            ..ClientError::connection(error).into()
        }
    }
}

impl Client {
    /// Returns the headers of the user's callback.
    pub(crate) async fn own_headers(&self, limit: Duration) -> Result<HeaderMap, Failed> {
        let mut headers = HeaderMap::new();
        let Some(callback) = &self.1 else {
            return Ok(headers);
        };
        let unsent = |error: ClientError| Failed {
            may_have_run: false,
            ..error.into()
        };
        let late = |_| Err(std::io::ErrorKind::TimedOut.into());
        let given = timeout(limit, callback()).await.unwrap_or_else(late);
        let failed =
            |error| ClientError::Connection(printable(&format!("cannot get the headers: {error}")));
        for (name, value) in given.map_err(failed).map_err(unsent)? {
            // The error leaves out the value, which is a secret.
            let (Ok(name), Ok(mut value)) =
                (HeaderName::try_from(name), HeaderValue::try_from(value))
            else {
                return Err(unsent(ClientError::Invalid(format!(
                    "the header {name:?} has a character that HTTP does not allow; remove any line break"
                ))));
            };
            value.set_sensitive(true);
            headers.append(name, value);
        }
        Ok(headers)
    }

    /// Returns the body of a successful answer.
    pub(crate) async fn read_json(&self, request: RequestBuilder) -> Result<Vec<u8>, Failed> {
        let response = self.open(request, JSON).await?;
        Ok(self.read_body(response).await?)
    }

    /// Returns an answer that has status 200 and the `expected` media type.
    pub(crate) async fn open(
        &self,
        request: RequestBuilder,
        expected: &str,
    ) -> Result<Response, Failed> {
        let response = request
            .header(ACCEPT, format!("{expected}, {PROBLEM}"))
            .send()
            .await?;
        let kind = response
            .headers()
            .get(CONTENT_TYPE)
            .and_then(|it| it.to_str().ok()?.split(';').next());
        let (status, kind) = (
            response.status().as_u16(),
            kind.unwrap_or_default().trim().to_ascii_lowercase(),
        );
        if status == 200 && kind == expected {
            return Ok(response);
        }
        let is_of_service = response.headers().contains_key(CODE);
        let retry_after = retry_after(response.headers()).unwrap_or_default();
        let (url, phrase) = (place(response.url()), response.status().canonical_reason());
        let (mut problem, mut detail) = (
            None::<Box<Problem<_>>>,
            phrase.unwrap_or("unknown").to_owned(),
        );
        let is_of_gateway = GATEWAY_FAILURES.contains(&status);
        match &*kind {
            PROBLEM => {
                let body = match self.read_body(response).await {
                    Err(_) if is_of_gateway => Vec::new(),
                    body => body?,
                };
                problem = serde_json::from_slice(&body).ok();
                let foreign = serde_json::from_slice::<ForeignProblem>(&body).ok();
                detail = foreign
                    .and_then(|it| it.detail.or(it.title))
                    .unwrap_or(detail);
            }
            _ if status == 200 => {
                detail = format!(
                    "its content is `{kind}`, and not `{expected}`; check the path and the proxy"
                );
            }
            "text/plain" => {
                let text = self.read_body(response).await;
                detail = text.map_or(detail, |text| String::from_utf8_lossy(&text).into_owned());
            }
            _ => {}
        }
        let code = problem.as_ref().map(|it| printable(&it.code));
        // A gateway's problem may have members with our names. The service has such a status only if a command's refusal chooses it.
        problem.take_if(|it| is_of_gateway && !it.is_refusal());
        let is_rejected = REJECTIONS.contains(&status);
        let prospect = match (status, &problem) {
            (503, _) => Prospect::Waiting,
            (_, Some(problem)) if problem.outcome.is_some() => Prospect::Nothing,
            (TOO_MANY_REQUESTS, _) => Prospect::Waiting,
            // The path names a page in place of a stream, or the reverse.
            (200, _) if [JSON, EVENTS].contains(&&*kind) => Prospect::AnotherServer,
            (_, None) if !is_rejected => Prospect::Waiting,
            _ => Prospect::AnotherServer,
        };
        let detail = printable(&detail);
        let is_turned_down = is_rejected || status == TOO_MANY_REQUESTS;
        Err(Failed {
            error: ClientError::Status {
                url,
                status,
                code,
                detail,
            },
            problem,
            may_have_run: !(is_turned_down && is_of_service),
            is_turned_down,
            prospect,
            retry_after,
        })
    }

    pub(crate) async fn read_body(&self, mut response: Response) -> Result<Vec<u8>, ClientError> {
        let (mut body, option, max) = (
            Vec::new(),
            "reply_bytes_max",
            self.0.options.reply_bytes_max,
        );
        while let Some(piece) = response.chunk().await.map_err(ClientError::connection)? {
            if body.len() + piece.len() > max {
                return Err(ClientError::TooLarge { option, max });
            }
            body.extend_from_slice(&piece);
        }
        Ok(body)
    }
}

/// The header has a number of seconds, or a date.
fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let text = headers.get(RETRY_AFTER)?.to_str().ok()?;
    let date = || {
        httpdate::parse_http_date(text)
            .ok()?
            .duration_since(SystemTime::now())
            .ok()
    };
    text.parse().ok().map(Duration::from_secs).or_else(date)
}
