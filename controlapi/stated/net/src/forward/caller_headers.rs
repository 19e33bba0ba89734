//! Headers of a forwarded request that name its client.
//!
//! They contain what the leader would know if the client were connected to it. Only managers may send them: `roles.rs` removes them
//! from every request, and uses them only if a manager has sent it.

use std::net::IpAddr;
use std::sync::{Arc, OnceLock};

use controlapi_authority::Identity;
use stated_manager::peer::Peer;
use tonic::codegen::http::{HeaderMap, HeaderValue};

use crate::caller::Caller;

/// Where the client is connected: [`OWNER`] or [`REMOTE`]. Every forwarded request has this header.
const CALLER: &str = "statehouse-caller";
/// The other member's own socket.
const OWNER: &str = "owner";
/// The other member's remote port. If the client has a certificate, the other headers contain its parts.
const REMOTE: &str = "remote";

const ID: &str = "statehouse-caller-id";
const CLUSTER: &str = "statehouse-caller-cluster";
const ADDRESS: &str = "statehouse-caller-address";
/// One header for each role.
const ROLE: &str = "statehouse-caller-role";

/// Adds the headers for a client.
pub(super) fn add_caller(headers: &mut HeaderMap, caller: &Caller) {
    let mut add = |name, value: &str| {
        // Certificates of the cluster contain no control characters. With one, the client counts as one without a certificate.
        if let Ok(value) = HeaderValue::from_bytes(value.as_bytes()) {
            headers.append(name, value);
        }
    };
    let Caller::Remote(peer) = caller else {
        return add(CALLER, OWNER);
    };
    add(CALLER, REMOTE);
    let Some(Peer {
        identity, address, ..
    }) = peer.get().and_then(Option::as_deref)
    else {
        return;
    };
    add(ID, &identity.node);
    add(CLUSTER, &identity.cluster);
    add(ADDRESS, &address.to_string());
    for role in &identity.roles {
        add(ROLE, role);
    }
}

/// Removes the headers, and returns the client that they name. `None` if there are none. If they are incomplete, the client counts as
/// one without a certificate.
pub(crate) fn take_caller(headers: &mut HeaderMap) -> Option<Caller> {
    // All their names begin alike, and most requests have none.
    headers
        .keys()
        .find(|name| name.as_str().starts_with(CALLER))?;
    let text = |value: &HeaderValue| String::from_utf8(value.as_bytes().to_vec()).ok();
    let roles = headers.get_all(ROLE).iter().filter_map(text).collect();
    headers.remove(ROLE);
    let mut take = |name| headers.remove(name).as_ref().and_then(text);
    let [caller, id, cluster, address] = [CALLER, ID, CLUSTER, ADDRESS].map(&mut take);
    if caller? == OWNER {
        return Some(Caller::Local);
    }
    let node = || {
        Some(Peer {
            identity: Identity {
                node: id?,
                roles,
                cluster: cluster?,
            },
            address: address?.parse::<IpAddr>().ok()?,
            dialled: None,
        })
    };
    Some(Caller::Remote(Arc::new(OnceLock::from(
        node().map(Arc::new),
    ))))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node() -> Peer {
        Peer {
            identity: Identity {
                node: "n1".to_owned(),
                roles: vec!["swarm-worker".to_owned(), "another".to_owned()],
                cluster: "c1".to_owned(),
            },
            address: "10.0.0.7".parse().unwrap(),
            dialled: None,
        }
    }

    fn remote(peer: Option<Peer>) -> Caller {
        Caller::Remote(Arc::new(OnceLock::from(peer.map(Arc::new))))
    }

    #[test]
    fn the_leader_sees_the_same_client() {
        for caller in [Caller::Local, remote(None), remote(Some(node()))] {
            let mut headers = HeaderMap::new();
            add_caller(&mut headers, &caller);
            let taken = take_caller(&mut headers).unwrap();
            assert_eq!(format!("{taken:?}"), format!("{caller:?}"));
            assert!(headers.is_empty(), "{headers:?}");
        }
    }

    /// If they named nobody, the request would count as the manager's own.
    #[test]
    fn a_client_with_incomplete_headers_has_no_certificate() {
        for missing in [ID, CLUSTER, ADDRESS] {
            let mut headers = HeaderMap::new();
            add_caller(&mut headers, &remote(Some(node())));
            headers.remove(missing);
            let taken = take_caller(&mut headers).unwrap();
            assert_eq!(format!("{taken:?}"), format!("{:?}", remote(None)));
            assert!(headers.is_empty(), "{headers:?}");
        }
    }
}
