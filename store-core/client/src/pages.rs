//! Reads a query's pages as one stream of objects.

use futures_util::stream::{self, BoxStream, StreamExt as _, TryStreamExt as _};
use reqwest::Method;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;

use crate::client::Client;
use crate::error::ClientError;
use crate::retry::Retry;

#[derive(Deserialize)]
struct Page {
    objects: Vec<Box<RawValue>>,
    /// This attribute requires the field, so that another route's list does not pass for a last page.
    #[serde(deserialize_with = "Option::deserialize")]
    next: Option<String>,
}

impl Client {
    /// Returns the objects of all pages that a `Feed` serves at `path`. The path may have a query, such as `/jobs?limit=500`.
    ///
    /// A page is requested when the previous one is used up, and is retried like a command. Each page shows the state of its own moment; for
    /// one consistent result, use a [mirror](Self::mirror). An object that does not decode is an error in its place. Any other error ends the
    /// stream.
    pub fn list<T: DeserializeOwned + 'static>(
        &self,
        path: &str,
    ) -> BoxStream<'static, Result<T, ClientError>> {
        let decode = |json: Box<RawValue>| {
            serde_json::from_str(json.get())
                .map_err(|error| ClientError::undecodable("an object", error))
        };
        self.list_json(path)
            .map(move |json| json.and_then(decode))
            .boxed()
    }

    fn list_json(&self, path: &str) -> BoxStream<'static, Result<Box<RawValue>, ClientError>> {
        let first = Some((self.clone(), path.to_owned(), None));
        let pages = stream::try_unfold(first, |rest| async move {
            let Some((client, path, after)) = rest else {
                return Ok(None);
            };
            let Page { objects, next } = client.page(&path, after).await?;
            Ok(Some((
                stream::iter(objects).map(Ok),
                next.map(|next| (client, path, Some(next))),
            )))
        });
        pages.try_flatten().boxed()
    }

    async fn page(&self, path: &str, after: Option<String>) -> Result<Page, ClientError> {
        let mut retry = Retry::new(self);
        let body = loop {
            let mut url = retry.url(path)?;
            if let Some(after) = &after {
                let others: Vec<_> = url
                    .query_pairs()
                    .into_owned()
                    .filter(|(name, _)| name != "after")
                    .collect();
                url.query_pairs_mut()
                    .clear()
                    .extend_pairs(others)
                    .append_pair("after", after);
            }
            let attempt = async {
                let request = retry.request(Method::GET, url).await?;
                retry.read_json(request).await
            };
            match attempt.await {
                Ok(body) => break body,
                Err(failed) if retry.go_on(&failed).await => {}
                Err(failed) => return Err(failed.error),
            }
        };
        let page: Page = serde_json::from_slice(&body)
            .map_err(|error| ClientError::undecodable("a page", error))?;
        if after.is_some() && page.next == after {
            return Err(ClientError::Undecodable(
                "the server has repeated a page; check that each proxy passes the query on"
                    .to_owned(),
            ));
        }
        Ok(page)
    }
}
