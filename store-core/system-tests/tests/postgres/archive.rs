//! The recipe of the guide "Coming from SQL" that moves old rows into a plain table.

use statehouse::prelude::*;
use tokio::runtime::Runtime;
use tokio_postgres::{Client, NoTls};

use crate::ledger::{Line, Tables, write};
use crate::support::{site, until};

async fn archive(store: &Store<Tables>, sql: &Client, item: Item<Line>) -> Result<Next, Failure> {
    let line = item.object;
    if !item.is_gone {
        let insert = "INSERT INTO old_line (number, text) VALUES ($1, $2) ON CONFLICT (number) DO UPDATE SET text = $2";
        sql.execute(insert, &[&i64::try_from(line.number)?, &line.text])
            .await?;
        let delete = store.update_async(|tx| match tx.get::<Line>(&line.number) {
            Some(now) if now.meta == line.meta => tx.delete::<Line>(&line.number).map(drop),
            _ => Ok(()), // It has changed, and gets another run.
        });
        delete.await?;
    }
    Ok(Next::Done)
}

#[test]
fn each_old_row_reaches_the_table_once_although_inserts_fail_or_repeat() {
    let site = site!();
    let store = site.create();
    for text in ["old 0", "new", "old 2"] {
        write(&store, text);
    }
    let runtime = Runtime::new().unwrap();
    let (sql, connection) = runtime
        .block_on(tokio_postgres::connect(&site.url(), NoTls))
        .unwrap();
    runtime.spawn(connection);
    let old = Query::<Line>::all().filter(|it| it.text.starts_with("old"));
    let reconciler = Reconciler::new(&store, old);
    let (status, own) = (reconciler.status(), store.clone());
    runtime.spawn(async move { reconciler.run(|item| archive(&own, &sql, item)).await });
    until("inserts without a table", || {
        (status.stats().runs >= 2).then_some(())
    });
    assert_eq!(store.view().len::<Line>(), 3);

    // A former leader has inserted the first row, and has then failed.
    site.sql(&format!(
        "set role {}; create table old_line (number int8 primary key, text text); insert into old_line values (0, 'old, before an edit')",
        site.name
    ));
    until("the archive", || {
        (store.view().len::<Line>() == 1).then_some(())
    });
    assert_eq!(
        site.sql("select * from old_line order by 1"),
        "0|old 0\n2|old 2"
    );
}
