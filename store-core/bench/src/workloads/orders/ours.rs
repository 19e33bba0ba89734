//! The orders in a store.

use std::hint::black_box;
use std::path::Path;

use anyhow::Result;
use serde::{Deserialize, Serialize};
use store_core::{Kind, Meta, Object, Read as _, Store, WriteError, WriteTx, schema};

use super::{CUSTOMERS, DISTRICTS, PRODUCTS, Request, WAREHOUSES, text};
use crate::transactions::VALID;
use crate::workloads::clients::{Loaded, sharing};
use crate::workloads::open_store;

macro_rules! tables {
    ($($table:ident $key:ty { $($field:ident: $type:ty),* })+) => {
        $(
            #[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
            struct $table {
                #[key]
                id: $key,
                meta: Meta,
                $($field: $type),*
            }
        )+

        schema! { struct Tables { $($table),+ } }
    };
}

tables! {
    Warehouse i32 { address: String, tax: i32, ytd: i64 }
    District (i32, i32) { address: String, tax: i32, ytd: i64, next_order: i32 }
    Customer (i32, i32, i32) { address: String, discount: i32, balance: i64, ytd: i64, payments: i32, data: String }
    Product i32 { price: i32, data: String }
    Stock (i32, i32) { quantity: i32, ytd: i32, orders: i32, districts: String, data: String }
    Order (i32, i32, i32) { customer: i32, lines: usize }
    NewOrder (i32, i32, i32) {}
    Line (i32, i32, i32, i32) { product: i32, quantity: i32, amount: i32, info: String }
    Payment u64 { customer: (i32, i32, i32), amount: i32, data: String }
}

pub(in crate::workloads) fn load(dir: &Path) -> Result<Loaded> {
    let store = open_store(dir)?;
    let district = |number| (number / DISTRICTS, number % DISTRICTS);
    fill(&store, WAREHOUSES, |id| Warehouse {
        id,
        address: text(50),
        ..Warehouse::default()
    })?;
    fill(&store, WAREHOUSES * DISTRICTS, |number| District {
        id: district(number),
        address: text(50),
        ..District::default()
    })?;
    fill(&store, WAREHOUSES * DISTRICTS * CUSTOMERS, |number| {
        let (warehouse, district) = district(number / CUSTOMERS);
        Customer {
            id: (warehouse, district, number % CUSTOMERS),
            address: text(50),
            data: text(400),
            ..Customer::default()
        }
    })?;
    fill(&store, PRODUCTS, |id| Product {
        id,
        price: 99,
        data: text(50),
        ..Product::default()
    })?;
    fill(&store, WAREHOUSES * PRODUCTS, |number| Stock {
        id: (number / PRODUCTS, number % PRODUCTS),
        quantity: 50,
        districts: text(240),
        data: text(50),
        ..Stock::default()
    })?;
    Ok(sharing(move || {
        let request = Request::random();
        let work = if request.products.is_empty() {
            pay
        } else {
            order
        };
        Ok(store.update(|tx| work(tx, &request)).map(drop)?)
    }))
}

fn fill<O: Kind<Tables>>(store: &Store<Tables>, len: i32, object: impl Fn(i32) -> O) -> Result<()> {
    for first in (0..len).step_by(1_000) {
        let numbers = first..len.min(first + 1_000);
        store.update(|tx| {
            numbers
                .clone()
                .try_for_each(|number| tx.create(object(number)).map(drop))
        })?;
    }
    Ok(())
}

fn pay(tx: &mut WriteTx<'_, Tables>, request: &Request) -> Result<(), WriteError> {
    let customer @ (warehouse, district, _) =
        (request.warehouse, request.district, request.customer);
    tx.modify::<Customer>(&customer, |it| {
        it.balance -= 100;
        it.ytd += 100;
        it.payments += 1;
    })?;
    let id = tx.len::<Payment>() as u64;
    tx.create(Payment {
        id,
        meta: Meta::default(),
        customer,
        amount: 100,
        data: "payment".into(),
    })?;
    tx.modify::<District>(&(warehouse, district), |it| it.ytd += 100)?;
    tx.modify::<Warehouse>(&warehouse, |it| it.ytd += 100)?;
    Ok(())
}

fn order(tx: &mut WriteTx<'_, Tables>, request: &Request) -> Result<(), WriteError> {
    let &Request {
        warehouse,
        district,
        customer,
        ref products,
    } = request;
    black_box(tx.get::<Warehouse>(&warehouse).expect(VALID).tax);
    black_box(
        tx.get::<Customer>(&(warehouse, district, customer))
            .expect(VALID)
            .discount,
    );
    let order = tx
        .modify::<District>(&(warehouse, district), |it| it.next_order += 1)?
        .next_order;
    let (id, meta) = ((warehouse, district, order), Meta::default());
    tx.create(Order {
        id,
        meta,
        customer,
        lines: products.len(),
    })?;
    tx.create(NewOrder { id, meta })?;
    for (line, &product) in (1..).zip(products) {
        let price = tx.get::<Product>(&product).expect(VALID).price;
        let stock = tx.modify::<Stock>(&(warehouse, product), |it| {
            it.quantity += if it.quantity >= 15 { -5 } else { 86 };
            it.ytd += 5;
            it.orders += 1;
        })?;
        let info = stock.districts[24 * usize::try_from(district).expect(VALID)..][..24].into();
        tx.create(Line {
            id: (warehouse, district, order, line),
            meta,
            product,
            quantity: 5,
            amount: 5 * price,
            info,
        })?;
    }
    Ok(())
}
