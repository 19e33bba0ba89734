//! The page tokens of a mapped feed. They had the keys of the last object in hexadecimal, even if the map hid them.

use axum::body::to_bytes;
use axum::response::IntoResponse as _;
use proposer::Loopback;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use store_core::{Meta, Object, Query, Store, schema};
use store_inspect::Feed;

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Account {
    #[key]
    login: String,
    meta: Meta,
    #[unique]
    email: String,
    nick: u8,
}

schema! { struct Accounts { Account } }

type Pages = Feed<Account, Accounts>;

const SECRET: &str = "sixteen bytes or more";

/// Each call stands for another member.
fn whole() -> Pages {
    let store = Store::new(Loopback::new()).unwrap();
    for (nick, login) in (0..).zip(["ada", "bartholomew", "cy"]) {
        let account = Account {
            login: login.to_owned(),
            meta: Meta::default(),
            email: format!("{login}@example.org"),
            nick,
        };
        store.update(|tx| tx.create(account.clone())).unwrap();
    }
    Feed::new(&store)
}

fn with_login() -> Pages {
    whole().map(|it| json!({ "login": it.login, "nick": it.nick }))
}

fn without_login() -> Pages {
    whole().map(|it| json!({ "nick": it.nick }))
}

/// Returns the nick of a page's only object and the next token, or else the status.
async fn page(
    feed: &Pages,
    query: &Query<Account>,
    after: Option<&str>,
) -> Result<(u64, Option<String>), u16> {
    let after = after.map(|token| format!("&after={token}"));
    let uri = format!("/?limit=1{}", after.unwrap_or_default())
        .parse()
        .unwrap();
    let response = feed.page(query.clone(), &uri).await.into_response();
    if !response.status().is_success() {
        return Err(response.status().as_u16());
    }
    let body = to_bytes(response.into_body(), usize::MAX).await.unwrap();
    let page: Value = serde_json::from_slice(&body).unwrap();
    let next = page["next"].as_str().map(str::to_owned);
    Ok((page["objects"][0]["nick"].as_u64().unwrap(), next))
}

/// Reads the three pages from these feeds, and returns the two tokens.
async fn tokens(feeds: [Pages; 3], query: &Query<Account>) -> Vec<String> {
    let mut tokens = Vec::<String>::new();
    for (expected, feed) in (0..).zip(&feeds) {
        let after = tokens.last().map(String::as_str);
        let (nick, next) = page(feed, query, after).await.unwrap();
        assert_eq!(nick, expected);
        tokens.extend(next);
    }
    tokens
}

#[tokio::test]
async fn a_token_neither_shows_a_hidden_key_nor_lets_a_client_guess_it() {
    for (feed, query) in [
        (with_login(), Account::BY_EMAIL.all()),
        (without_login(), Query::all()),
    ] {
        let plain = tokens([whole(), whole(), whole()], &query).await;
        let sealed = tokens([feed.clone(), feed.clone(), feed.clone()], &query).await;
        let ada = "616461";
        assert!(
            plain[0].contains(ada) && !sealed[0].contains(ada),
            "{sealed:?}"
        );
        assert_eq!(sealed[0].len(), sealed[1].len());
        for forged in [&*plain[0], &sealed[0][..100], "s", ""] {
            assert_eq!(page(&feed, &query, Some(forged)).await, Err(400));
        }
    }
}

#[tokio::test]
async fn a_token_with_only_public_keys_is_plain_and_works_on_any_member() {
    let other = with_login().page_secret(SECRET);
    tokens([with_login(), other, whole()], &Query::all()).await;
    let public = || without_login().public_keys();
    tokens([public(), public(), whole()], &Account::BY_EMAIL.all()).await;
}

#[tokio::test]
async fn members_with_one_secret_share_their_tokens() {
    let (member, query) = (|| without_login().page_secret(SECRET), Query::all());
    let tokens = tokens([member(), member(), member()], &query).await;
    assert_eq!(
        tokens[0],
        include_str!("../fixtures/sealed-token-1").trim_end()
    );
    for other in [without_login(), member().page_secret([7; 16])] {
        assert_eq!(page(&other, &query, Some(&tokens[0])).await, Err(400));
    }
}
