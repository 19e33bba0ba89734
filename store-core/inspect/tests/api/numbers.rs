//! Numbers that JSON cannot represent. Pages, streams and the inspector showed them as `null`.

use axum::Router;
use axum::http::{HeaderMap, Uri};
use futures_util::StreamExt as _;
use proposer::Loopback;
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Query, Store, schema};
use store_inspect::{Feed, Inspector, query_page};

use crate::get;

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Limit {
    #[key]
    id: u64,
    meta: Meta,
    max: Option<f64>,
}

schema! { struct Limits { Limit } }

fn put(store: &Store<Limits>, id: u64, max: Option<f64>) {
    let meta = Meta::default();
    store
        .update(|tx| tx.upsert(Limit { id, meta, max }))
        .unwrap();
}

/// Only object 2 has no JSON form.
fn limits() -> Store<Limits> {
    let store = Store::new(Loopback::new()).unwrap();
    put(&store, 1, None);
    put(&store, 2, Some(f64::INFINITY));
    store
}

/// Returns the events of a stream, up to its first heartbeat or its end.
async fn events(feed: &Feed<Limit, Limits>, query: Query<Limit>, last_id: &str) -> String {
    let header = ("last-event-id".parse().unwrap(), last_id.parse().unwrap());
    let response = feed.stream(query, &HeaderMap::from_iter([header]));
    let (mut stream, mut text) = (response.into_body().into_data_stream(), String::new());
    while !text.contains("heartbeat")
        && let Some(event) = stream.next().await
    {
        text += str::from_utf8(&event.unwrap()).unwrap();
    }
    text
}

#[tokio::test]
async fn such_a_number_fails_only_the_queries_that_contain_it() {
    let (store, uri) = (limits(), Uri::default());
    let error = query_page(&store, Query::<Limit>::all(), &uri).await;
    assert!(error.unwrap_err().to_string().contains("its key is 2"));
    let whole = Feed::<Limit, _>::new(&store);
    for feed in [
        whole.clone(),
        whole.clone().public_keys().map(|it| [it.max]),
    ] {
        let error = feed.page(Query::all(), &uri).await.unwrap_err().to_string();
        assert!(
            error.starts_with("500") && error.contains("number inf"),
            "{error}"
        );
        let streamed = events(&feed, Query::all(), "").await;
        assert!(streamed.contains("number inf"), "{streamed}");
        feed.page(Query::key(&1), &uri).await.unwrap();
        assert!(events(&feed, Query::key(&1), "").await.contains("complete"));
    }
    let texts = whole.map(|it| it.max.map(|max| max.to_string()));
    texts.page(Query::all(), &uri).await.unwrap();
}

#[tokio::test]
async fn a_stream_that_resumes_recovers_once_the_object_is_corrected() {
    let store = limits();
    put(&store, 2, Some(1.5));
    let feed = Feed::new(&store).resumable(1);
    let first = events(&feed, Query::all(), "").await;
    let id = first
        .lines()
        .find_map(|it| it.strip_prefix("id: "))
        .unwrap();
    put(&store, 2, Some(f64::NAN));
    assert!(events(&feed, Query::all(), id).await.contains("number NaN"));
    put(&store, 2, Some(2.5));
    let last = events(&feed, Query::all(), id).await;
    assert!(
        last.contains(r#""max":2.5"#) && last.contains("heartbeat"),
        "{last}"
    );
}

#[tokio::test]
async fn the_inspector_shows_the_error_in_place_of_the_object() {
    let inspector = Inspector::new(&limits()).table::<Limit>().without_token();
    let router = Router::new().nest_service("/inspect", inspector.router());
    let rows = &get(&router, "/api/tables/limit").await["rows"];
    assert_eq!(rows[0]["object"]["id"], 1);
    assert!(rows[1]["object"].as_str().unwrap().contains("number inf"));
}
