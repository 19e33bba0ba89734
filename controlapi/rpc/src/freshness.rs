//! How new the state must be that answers a read.

use tonic::codegen::http::{HeaderMap, HeaderValue};
use tonic::metadata::MetadataMap;
use tonic::{Extensions, Request, Status};

/// Header of a read, a watch or `Save`.
const HEADER: &str = "statehouse-read";

/// What the answer to a read must contain. A manager that cannot give such an answer in time fails with `Unavailable`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Freshness {
    /// Every write that this manager has acknowledged.
    Acknowledged,
    /// Every write that any manager had acknowledged before the request. That needs a leader.
    #[default]
    Latest,
    /// Whatever this manager has, however old it is.
    Local,
}

impl Freshness {
    /// Returns a request that asks for this freshness.
    pub fn request<M>(self, message: M) -> Request<M> {
        let mut headers = HeaderMap::new();
        self.add_to(&mut headers);
        let headers = MetadataMap::from_headers(headers);
        Request::from_parts(headers, Extensions::new(), message)
    }

    /// Lets the request with these headers ask for this freshness.
    pub fn add_to(self, headers: &mut HeaderMap) {
        headers.insert(HEADER, HeaderValue::from_static(self.word()));
    }

    /// Returns the freshness that the request with these headers asks for.
    ///
    /// # Errors
    /// `InvalidArgument` if the header has an unknown value.
    pub fn of(headers: &HeaderMap) -> Result<Self, Status> {
        let Some(value) = headers.get(HEADER) else {
            return Ok(Self::default());
        };
        let mut all = [Self::Acknowledged, Self::Latest, Self::Local].into_iter();
        all.find(|known| value == known.word()).ok_or_else(|| {
            Status::invalid_argument(format!(
                "the header {HEADER} must be acknowledged, latest or local"
            ))
        })
    }

    const fn word(self) -> &'static str {
        match self {
            Self::Acknowledged => "acknowledged",
            Self::Latest => "latest",
            Self::Local => "local",
        }
    }
}
