//! Declares two tables, then creates, changes and finds objects.
//!
//! `cargo run -p store-core --example own_tables`

use std::error::Error;

use proposer::Loopback;
use serde::{Deserialize, Serialize};
use store_core::{CreateError, Meta, Object, Read, Store, schema};

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Service {
    #[key]
    name: String,
    meta: Meta,
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Route {
    #[key]
    path: String,
    meta: Meta,
    #[index]
    service: String,
}

schema! { struct Routing { Service, Route } }

fn main() -> Result<(), Box<dyn Error>> {
    let store = Store::<Routing>::new(Loopback::new())?;
    store.update(|tx| {
        let (name, meta) = ("shop".to_owned(), Meta::default());
        tx.create(Service { name, meta })?;
        for path in ["/", "/cart"] {
            tx.create(Route {
                path: path.to_owned(),
                meta,
                service: "shop".to_owned(),
            })?;
        }
        Ok::<_, CreateError>(())
    })?;
    store.modify::<Route>("/cart", |cart| cart.service = "checkout".into())?;

    let view = store.view();
    let routes = view.find(Route::BY_SERVICE.eq("checkout"));
    let paths: Vec<_> = routes.map(|route| &*route.path).collect();
    assert_eq!(paths, ["/cart"]);
    Ok(())
}
