//! Starts the service on three members, in place of its journal.

use statehouse::prelude::*;

use crate::{Failure, Tables};

/// Run this once, and copy each new directory to its machine. Keep `authority.key` secret.
fn certify() -> std::io::Result<()> {
    let authority = statehouse::raft::Authority::open("authority.key")?;
    ["data", "data-2", "data-3"]
        .iter()
        .try_for_each(|dir| authority.certify(dir))
}

/// The addresses at which the members reach each other.
const MEMBERS: [(MemberId, &str); 3] = [
    (MemberId::new(1), "127.0.0.1:7101"),
    (MemberId::new(2), "127.0.0.1:7102"),
    (MemberId::new(3), "127.0.0.1:7103"),
];

fn open_member(id: u64, dir: &str) -> Result<Store<Tables>, StartError> {
    let member = Raft::builder(MemberId::new(id))
        .members(&MEMBERS)
        .dir(dir)
        .take_over_from(MemberId::new(1));
    let store = Store::new(member.open()?)?;
    store.set_quota(Some(32 << 20));
    Ok(store)
}

/// Opens the member whose ID is the program's argument. Also returns its HTTP port.
fn open_from_argument() -> Result<(Store<Tables>, u16), Failure> {
    let (id, dir, port) = match std::env::args().nth(1).as_deref() {
        Some("1") => (1, "data", 8100),
        Some("2") => (2, "data-2", 8200),
        Some("3") => (3, "data-3", 8300),
        Some("certify") => {
            certify()?;
            std::process::exit(0)
        }
        _ => return Err("the argument must be `certify`, 1, 2 or 3".into()),
    };
    Ok((open_member(id, dir)?, port))
}
