//! Starts the service on three members, in place of its journal.

use statehouse::prelude::*;

use crate::Tables;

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
    store.set_quota(Some(48 << 20));
    Ok(store)
}
