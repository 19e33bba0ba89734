//! Serves a query of the program's own routes in pages.

use std::sync::Arc;

use axum::extract;
use axum::http::Uri;
use axum::response::Response;
use serde::{Deserialize, Serialize};
use store_core::{Kind, PageError, Query, Read as _, Schema, Snapshot, Store};

use crate::error::HttpError;
use crate::limits::{self, PAGE_BYTES, require_state};
use crate::output::{self, Show};
use crate::page_token::{Seal, is_sealed};

#[derive(Deserialize)]
struct Parameters {
    after: Option<String>,
    limit: Option<usize>,
}

/// Serves a page of a query's result as JSON: `{"objects": [...], "next": TOKEN}`. On the last page, `next` is `null`.
///
/// The client asks for the next page with `?after=TOKEN`, on any member. `?limit=N` sets the number of objects: 50 by default, at most
/// 1 000, and fewer if they exceed about 4 MiB. Other parameters are left to the handler. Each page is a linearizable read.
///
/// Objects come in the order of their primary keys, so all pages together have each lasting object exactly once. A query that scans a
/// range or a prefix of an index keeps the order of that index. An object whose indexed value changes may then be missed or repeated.
///
/// A token is valid only for the same query. So a moving bound, as in `range(now..)`, must stay the same for all pages: let the client send it.
///
/// # Errors
/// Status 400 for a bad token or limit, and 503 if this member has no state or reaches no leader. Status 500 if an object has no JSON
/// form. Status 501 on a read replica.
pub async fn query_page<S: Schema, O: Kind<S> + Serialize>(
    store: &Store<S>,
    query: Query<O>,
    uri: &Uri,
) -> Result<Response, HttpError> {
    let request = PageRequest::new(store, uri).await?;
    request.answer(&query, &output::whole, None)
}

/// What keeps the tokens of a mapped feed from showing more than its objects do.
pub(crate) struct Secrecy<O> {
    pub(crate) seal: Arc<Seal>,
    /// Whether the JSON that the map has made of an object shows its primary key.
    pub(crate) shows_key: fn(&O, &str) -> bool,
}

/// The parameters of a page, and the newest state.
pub(crate) struct PageRequest<S: Schema> {
    view: Snapshot<S>,
    rows: usize,
    after: Option<String>,
}

impl<S: Schema> PageRequest<S> {
    pub(crate) async fn new(store: &Store<S>, uri: &Uri) -> Result<Self, HttpError> {
        let given = extract::Query::<Parameters>::try_from_uri(uri);
        let given = given.map_err(|error| HttpError::bad_request(error.body_text()))?;
        let (rows, after) = (limits::rows(given.limit)?, given.0.after);
        // `view_latest` would wait for a state.
        require_state(&store.view())?;
        let view = store.view_latest().await?;
        Ok(Self { view, rows, after })
    }

    pub(crate) fn answer<O: Kind<S>>(
        &self,
        query: &Query<O>,
        show: &Show<O>,
        secrecy: Option<&Secrecy<O>>,
    ) -> Result<Response, HttpError> {
        let page = self.answer_within(usize::MAX, query, show, secrecy)?;
        Ok(page.expect("a page is smaller than the memory"))
    }

    /// Gives up as soon as the JSON exceeds `bytes_max`.
    pub(crate) fn answer_within<O: Kind<S>>(
        &self,
        bytes_max: usize,
        query: &Query<O>,
        show: &Show<O>,
        secrecy: Option<&Secrecy<O>>,
    ) -> Result<Option<Response>, HttpError> {
        let view = &self.view;
        let after = match (&self.after, secrecy) {
            // A client can forge a plain token, and would learn a hidden key from where the pages of its guesses begin.
            (Some(token), Some(secrecy))
                if is_sealed(token) || !self.has_public_order(query, show, secrecy) =>
            {
                Some(secrecy.seal.open(token)?)
            }
            (after, _) => after.clone(),
        };
        let after = after.as_deref();
        let read = |rows| match view.page_after(query.clone(), rows, after) {
            Err(PageError::IndexOrder { .. }) => view.page_by_index(query.clone(), rows, after),
            page => page,
        };
        let mut page = read(self.rows)?;
        let (mut body, mut shown, mut rows) = (String::from(r#"{"objects":["#), String::new(), 0);
        for object in &page.objects {
            if body.len() >= PAGE_BYTES {
                break;
            }
            shown = show(object)?;
            body.extend([if rows == 0 { "" } else { "," }, &shown]);
            rows += 1;
            if body.len() > bytes_max {
                return Ok(None);
            }
        }
        if rows < page.objects.len() {
            page = read(rows)?;
        }
        let last = page.objects.last().map(|object| (object, &shown));
        let next = page.next.map(|token| match (secrecy, last) {
            (Some(secrecy), Some((object, shown)))
                if !((secrecy.shows_key)(object, shown)
                    && self.has_public_order(query, show, secrecy)) =>
            {
                secrecy.seal.close(token)
            }
            _ => token,
        });
        body.extend([r#"],"next":"#, &serde_json::json!(next).to_string(), "}"]);
        Ok(Some(output::response("application/json", body.into())))
    }

    /// Whether the pages follow the primary key, and the map shows it. The first object decides, so that no token affects the answer.
    fn has_public_order<O: Kind<S>>(
        &self,
        query: &Query<O>,
        show: &Show<O>,
        secrecy: &Secrecy<O>,
    ) -> bool {
        let shows_key =
            |first: &Arc<O>| show(first).is_ok_and(|it| (secrecy.shows_key)(first, &it));
        let page = self.view.page_after(query.clone(), 1, None);
        page.is_ok_and(|page| page.objects.iter().all(shows_key))
    }
}
