//! The orders in a SQL database. `PostgreSQL` runs stored procedures, so that a transaction takes one round trip.

use std::path::Path;
use std::sync::{Arc, Mutex};

use anyhow::Result;
use rusqlite::types::FromSql;
use rusqlite::{Connection, Params};

use super::{CUSTOMERS, DISTRICTS, PRODUCTS, Request, WAREHOUSES, text};
use crate::transactions::VALID;
use crate::workloads::clients::{Loaded, sharing};
use crate::workloads::open_sqlite;
use crate::workloads::postgresql::connect;

const PROCEDURES: &str = "
    CREATE FUNCTION new_order(w_ int, d_ int, c_ int, products int[]) RETURNS void LANGUAGE plpgsql AS $$
    DECLARE o_ int; x int; info_ text;
    BEGIN
        SELECT tax INTO x FROM warehouse WHERE w = w_;
        SELECT discount INTO x FROM customer WHERE w = w_ AND d = d_ AND c = c_;
        UPDATE district SET next_order = next_order + 1 WHERE w = w_ AND d = d_ RETURNING next_order INTO o_;
        INSERT INTO orders VALUES (w_, d_, o_, c_, cardinality(products));
        INSERT INTO new_order VALUES (w_, d_, o_);
        FOR l IN 1..cardinality(products) LOOP
            SELECT price INTO x FROM product WHERE p = products[l];
            UPDATE stock SET quantity = quantity + CASE WHEN quantity >= 15 THEN -5 ELSE 86 END, ytd = ytd + 5, orders = orders + 1
                WHERE w = w_ AND p = products[l] RETURNING substr(districts, d_ * 24 + 1, 24) INTO info_;
            INSERT INTO line VALUES (w_, d_, o_, l, products[l], 5, 5 * x, info_);
        END LOOP;
    END $$;
    CREATE FUNCTION pay(w_ int, d_ int, c_ int) RETURNS void LANGUAGE plpgsql AS $$
    BEGIN
        UPDATE customer SET balance = balance - 100, ytd = ytd + 100, payments = payments + 1 WHERE w = w_ AND d = d_ AND c = c_;
        INSERT INTO payment VALUES (w_, d_, c_, 100, 'payment');
        UPDATE district SET ytd = ytd + 100 WHERE w = w_ AND d = d_;
        UPDATE warehouse SET ytd = ytd + 100 WHERE w = w_;
    END $$";

/// Returns the statements that create and fill the tables. `keyed` is the option of the tables with a primary key.
fn tables(keyed: &str) -> String {
    let [warehouses, districts, customers, products] = [("w", WAREHOUSES), ("d", DISTRICTS), ("c", CUSTOMERS), ("p", PRODUCTS)].map(|(name, len)| {
        format!("(WITH RECURSIVE r(n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM r WHERE n + 1 < {len}) SELECT n AS {name} FROM r) {name}s")
    });
    let [short, medium, long] = [50, 240, 400].map(text);
    format!(
        "CREATE TABLE warehouse (w int, address text, tax int, ytd bigint, PRIMARY KEY (w)) {keyed};
         CREATE TABLE district (w int, d int, address text, tax int, ytd bigint, next_order int, PRIMARY KEY (w, d)) {keyed};
         CREATE TABLE customer (w int, d int, c int, address text, discount int, balance bigint, ytd bigint, payments int, data text,
             PRIMARY KEY (w, d, c)) {keyed};
         CREATE TABLE product (p int, price int, data text, PRIMARY KEY (p)) {keyed};
         CREATE TABLE stock (w int, p int, quantity int, ytd int, orders int, districts text, data text, PRIMARY KEY (w, p)) {keyed};
         CREATE TABLE orders (w int, d int, o int, c int, lines int, PRIMARY KEY (w, d, o)) {keyed};
         CREATE TABLE new_order (w int, d int, o int, PRIMARY KEY (w, d, o)) {keyed};
         CREATE TABLE line (w int, d int, o int, l int, p int, quantity int, amount int, info text, PRIMARY KEY (w, d, o, l)) {keyed};
         CREATE TABLE payment (w int, d int, c int, amount int, data text);
         INSERT INTO warehouse SELECT w, '{short}', 5, 0 FROM {warehouses};
         INSERT INTO district SELECT w, d, '{short}', 5, 0, 0 FROM {warehouses}, {districts};
         INSERT INTO customer SELECT w, d, c, '{short}', 5, 0, 0, 0, '{long}' FROM {warehouses}, {districts}, {customers};
         INSERT INTO product SELECT p, 99, '{short}' FROM {products};
         INSERT INTO stock SELECT w, p, 50, 0, 0, '{medium}', '{short}' FROM {warehouses}, {products};"
    )
}

pub(in crate::workloads) fn postgresql(dir: &Path) -> Result<Loaded> {
    let (dir, mut db) = (dir.to_owned(), connect(dir)?);
    for step in [&tables(""), PROCEDURES, "VACUUM ANALYZE", "CHECKPOINT"] {
        db.batch_execute(step)?;
    }
    Ok(Box::new(move || {
        let mut db = connect(&dir)?;
        let order = db.prepare("SELECT new_order($1, $2, $3, $4)")?;
        let pay = db.prepare("SELECT pay($1, $2, $3)")?;
        Ok(Box::new(move || {
            let Request {
                warehouse,
                district,
                customer,
                products,
            } = &Request::random();
            if products.is_empty() {
                db.execute(&pay, &[warehouse, district, customer])?;
            } else {
                db.execute(&order, &[warehouse, district, customer, products])?;
            }
            Ok(())
        }))
    }))
}

pub(in crate::workloads) fn sqlite(dir: &Path) -> Result<Loaded> {
    let db = open_sqlite(dir)?;
    db.execute_batch(&tables("WITHOUT ROWID"))?;
    let db = Arc::new(Mutex::new(db));
    Ok(sharing(move || {
        let request = Request::random();
        let work = if request.products.is_empty() {
            pay
        } else {
            order
        };
        let db = db.lock().expect(VALID);
        execute(&db, "BEGIN", ())?;
        work(&db, &request)?;
        execute(&db, "COMMIT", ())
    }))
}

fn execute(db: &Connection, sql: &str, values: impl Params) -> Result<()> {
    Ok(db.prepare_cached(sql)?.execute(values).map(drop)?)
}

fn select<T: FromSql>(db: &Connection, sql: &str, values: impl Params) -> Result<T> {
    Ok(db
        .prepare_cached(sql)?
        .query_row(values, |row| row.get(0))?)
}

fn pay(db: &Connection, request: &Request) -> Result<()> {
    let customer @ [warehouse, district, _] =
        [request.warehouse, request.district, request.customer];
    let charge = "UPDATE customer SET balance = balance - 100, ytd = ytd + 100, payments = payments + 1 WHERE w = ? AND d = ? AND c = ?";
    execute(db, charge, customer)?;
    execute(
        db,
        "INSERT INTO payment VALUES (?, ?, ?, 100, 'payment')",
        customer,
    )?;
    execute(
        db,
        "UPDATE district SET ytd = ytd + 100 WHERE w = ? AND d = ?",
        [warehouse, district],
    )?;
    execute(
        db,
        "UPDATE warehouse SET ytd = ytd + 100 WHERE w = ?",
        [warehouse],
    )
}

fn order(db: &Connection, request: &Request) -> Result<()> {
    let &Request {
        warehouse,
        district,
        customer,
        ref products,
    } = request;
    select::<i32>(db, "SELECT tax FROM warehouse WHERE w = ?", [warehouse])?;
    select::<i32>(
        db,
        "SELECT discount FROM customer WHERE w = ? AND d = ? AND c = ?",
        [warehouse, district, customer],
    )?;
    execute(
        db,
        "UPDATE district SET next_order = next_order + 1 WHERE w = ? AND d = ?",
        [warehouse, district],
    )?;
    let order: i32 = select(
        db,
        "SELECT next_order FROM district WHERE w = ? AND d = ?",
        [warehouse, district],
    )?;
    execute(
        db,
        "INSERT INTO orders VALUES (?, ?, ?, ?, ?)",
        (warehouse, district, order, customer, products.len()),
    )?;
    execute(
        db,
        "INSERT INTO new_order VALUES (?, ?, ?)",
        [warehouse, district, order],
    )?;
    for (line, &product) in (1..).zip(products) {
        let price: i32 = select(db, "SELECT price FROM product WHERE p = ?", [product])?;
        let info = "SELECT substr(districts, ? * 24 + 1, 24) FROM stock WHERE w = ? AND p = ?";
        let info: String = select(db, info, [district, warehouse, product])?;
        let take = "UPDATE stock SET quantity = quantity + CASE WHEN quantity >= 15 THEN -5 ELSE 86 END, ytd = ytd + 5, orders = orders + 1
            WHERE w = ? AND p = ?";
        execute(db, take, [warehouse, product])?;
        execute(
            db,
            "INSERT INTO line VALUES (?, ?, ?, ?, ?, 5, ?, ?)",
            (warehouse, district, order, line, product, 5 * price, info),
        )?;
    }
    Ok(())
}
