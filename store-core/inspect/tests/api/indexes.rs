//! Filters by an index, and the links of references.

use store_core::{Index, Key};

use super::*;

#[derive(Clone, Debug, Serialize, Deserialize, Key)]
enum State {
    Waiting,
    Done,
}

#[derive(Debug, Key)]
enum Unreadable {
    Key,
}

const BY_PARITY: Index<Job, bool> =
    Index::non_unique("is_even", |job, keys| keys.push(&job.id.is_multiple_of(2)));
const BY_UNREADABLE: Index<Job, Unreadable> =
    Index::non_unique("unreadable", |_, keys| keys.push(&Unreadable::Key));

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
#[object(index = BY_PARITY, index = BY_UNREADABLE)]
struct Job {
    #[key]
    id: u64,
    #[references(User)]
    owners: Vec<String>,
    #[index]
    state: State,
    meta: Meta,
}

schema! { struct Jobs { User, Job } }

/// The user `1` owns all six jobs, and `a/b` also owns the last four. The first three are done.
fn inspector() -> Inspector<Jobs, store_inspect::AccessChosen> {
    let store = Store::in_memory().unwrap();
    for name in ["1", "a/b"] {
        store.update(|tx| tx.create(user(name))).unwrap();
    }
    for id in 1..=6 {
        let job = Job {
            id,
            owners: ["1", "a/b"].map(String::from)[..if id > 2 { 2 } else { 1 }].to_vec(),
            state: if id > 3 { State::Waiting } else { State::Done },
            meta: Meta::default(),
        };
        store.update(|tx| tx.create(job.clone())).unwrap();
    }
    Inspector::new(&store).without_token()
}

fn nested(routes: Router) -> Router {
    Router::new().nest_service("/inspect", routes)
}

async fn keys(router: &Router, path: &str) -> (String, Value) {
    let page = get(router, &format!("/api/tables/{path}")).await;
    let rows = page["rows"].as_array().unwrap().iter();
    let keys = rows.map(|row| row["key"].as_str().unwrap()).collect();
    (keys, page["next"].clone())
}

#[tokio::test]
async fn each_index_filters_a_table_in_pages() {
    let router = nested(inspector().table::<Job>().router());
    assert_eq!(
        get(&router, "/api/overview").await["tables"][0]["indexes"],
        json!(["owners", "state", "is_even"])
    );
    for (query, expected, next) in [
        ("index=state&value=Done", "123", None),
        ("index=is_even&value=true", "246", None),
        ("index=owners&value=1&limit=2", "12", Some("2")),
        ("index=owners&value=a%2Fb&limit=2&after=3", "45", Some("5")),
        ("index=owners&value=", "", None),
    ] {
        let found = keys(&router, &format!("job?{query}")).await;
        assert_eq!(found, (expected.to_owned(), json!(next)), "{query}");
    }
    for (query, expected) in [
        ("index=state&value=done", "expected `Waiting` or `Done`"),
        ("index=unreadable&value=Key", r#"there are ["owners", "#),
        ("index=state", "together"),
        ("value=Done", "together"),
        ("index=state&value=Done&key=1", "either"),
    ] {
        let text = text(&router, &format!("/api/tables/job?{query}"), 400).await;
        assert!(text.contains(expected), "{text}");
    }
}

#[tokio::test]
async fn a_reference_has_a_link_in_both_directions() {
    let router = nested(inspector().table::<Job>().table::<User>().router());
    let link = |key| json!({ "index": "owners", "table": "user", "key": key });
    assert_eq!(
        get(&router, "/api/tables/job?key=3").await["rows"][0]["references"],
        json!([link("1"), link("a/b")])
    );
    assert_eq!(
        get(&router, "/api/tables/user").await["referrers"],
        json!([{ "table": "job", "index": "owners" }])
    );
}

/// A filter would let a reader test guesses of a hidden field.
#[tokio::test]
async fn a_table_with_chosen_fields_has_only_the_chosen_indexes() {
    let chosen = inspector().table::<User>().index(Job::BY_STATE);
    let chosen = chosen.table_with(|_: &User| json!({}));
    let router = nested(chosen.table_with(|_: &Job| json!({})).router());
    text(&router, "/api/tables/user?index=password&value=hidden", 400).await;
    text(&router, "/api/tables/job?index=owners&value=1", 400).await;
    assert_eq!(keys(&router, "job?index=state&value=Done").await.0, "123");
    let page = text(&router, "/api/tables/job", 200).await;
    assert!(!page.contains("a/b"), "{page}");

    let router = nested(inspector().table::<Job>().router());
    let page = get(&router, "/api/tables/job").await;
    assert_eq!(page["rows"][0].get("references"), None);
}
