//! The same work on hosts and machines, whose fields have either plain indexes or references.

use anyhow::{Result, bail};
use proposer::Loopback;
use proposer::testing::Random;
use serde::{Deserialize, Serialize};
use store_core::{Kind, Meta, Object, Query, Read as _, Schema, Store, WriteTx, schema};

use crate::clock::Clock;
use crate::worker;

const HOSTS: usize = 10_000;
/// Number of machines that are created in an empty table. A small table is the worst case for the ratio, because inserts are fast.
const MACHINES: usize = 10_000;

/// Why no operation fails.
const VALID: &str = "a result because the measurements request only valid operations";

/// Returns a random ID of 25 characters. The same number gives the same ID.
fn id(number: usize) -> String {
    let mut random = Random::new(number as u64);
    format!("{:016x}{:09x}", random.number(), random.number() >> 28)
}

/// Creates objects in one transaction.
fn create<S: Schema, O: Kind<S>>(store: &Store<S>, mut objects: impl Iterator<Item = O>) {
    let created = store.submit(|tx| objects.try_for_each(|object| tx.create(object).map(drop)));
    created.wait().expect(VALID);
}

macro_rules! system {
    ($name:ident, $(#[$table:meta])? { #[$field:meta] }, $delete:ident) => {
        pub(super) mod $name {
            use super::*;

            #[derive(Debug, Serialize, Deserialize, Object)]
            $(#[$table])?
            struct Host {
                #[key]
                id: String,
                meta: Meta,
                #[$field]
                parent: Option<String>,
            }

            #[derive(Debug, Serialize, Deserialize, Object)]
            $(#[$table])?
            struct Machine {
                #[key]
                id: String,
                meta: Meta,
                #[$field]
                host: String,
                note: String,
            }

            schema! { struct Tables { Host, Machine } }

            fn host(number: usize, parent: Option<usize>) -> Host {
                Host { id: id(number), meta: Meta::default(), parent: parent.map(id) }
            }

            fn machine(number: usize, host: usize) -> Machine {
                Machine { id: id(number), meta: Meta::default(), host: id(host), note: "a note".into() }
            }

            /// Deletes a host, and everything that refers to it.
            fn delete(tx: &mut WriteTx<'_, Tables>, host: &str) {
                $delete!(tx, host);
            }

            pub(crate) fn serve(clock: Clock) -> Result<()> {
                let store = Store::<Tables>::new(Loopback::new())?;
                create(&store, (0..HOSTS).map(|number| host(number, None)));
                let mut random = Random::new(0);
                let mut new_machines = || {
                    assert!(!store.delete_where(Query::<Machine>::all()).expect(VALID).more);
                    Vec::from_iter((0..MACHINES).map(|number| machine(number, random.below(HOSTS)))).into_iter()
                };
                let delete_new_host = |expected: usize| {
                    let deleted = store.update(|tx| {
                        delete(tx, &id(HOSTS));
                        Ok::<_, ()>(tx.changes().len())
                    });
                    assert_eq!(deleted.expect(VALID).value, expected);
                    expected
                };
                worker::serve(|measurement, count| {
                    Ok(match measurement {
                        "create" => clock.turn(&mut new_machines, |machines| {
                            while machines.len() > 0 {
                                create(&store, machines.take(count));
                            }
                            MACHINES
                        }),
                        "cascade" => {
                            let prepare = || {
                                create(&store, [host(HOSTS, None)].into_iter());
                                create(&store, (0..count).map(|number| machine(MACHINES + number, HOSTS)));
                            };
                            clock.turn(prepare, |()| delete_new_host(count + 1))
                        }
                        "chain" => {
                            let link = |number| host(number, (number > HOSTS).then(|| number - 1));
                            let prepare = || create(&store, (HOSTS..HOSTS + count).map(link));
                            clock.turn(prepare, |()| delete_new_host(count))
                        }
                        _ => bail!("unknown measurement `{measurement}`"),
                    })
                })
            }
        }
    };
}

/// The cascade of a program that has only indexes.
macro_rules! by_hand {
    ($tx:ident, $host:ident) => {
        let mut hosts = vec![$host.to_owned()];
        while let Some(host) = hosts.pop() {
            hosts.extend($tx.find(Host::BY_PARENT.eq(&host)).map(|it| it.id.clone()));
            for machine in Vec::from_iter($tx.find(Machine::BY_HOST.eq(&host)).cloned()) {
                $tx.delete::<Machine>(&machine.id).expect(VALID);
            }
            $tx.delete::<Host>(&host).expect(VALID);
        }
    };
}

macro_rules! by_cascade {
    ($tx:ident, $host:ident) => {
        $tx.delete::<Host>($host).expect(VALID)
    };
}

system!(index, { #[index] }, by_hand);
system!(reference, { #[references(Host, cascade)] }, by_cascade);
system!(exact_index, #[object(exact)] { #[index] }, by_hand);
system!(exact_reference, #[object(exact)] { #[references(Host, cascade)] }, by_cascade);
