//! The addresses of all networks: which are taken, and which comes next.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;

use store_objects::wire::{Network, NetworkAttachment, Shared};
use store_objects::{AddressRange, Annotated as _};

use super::waiting::{Lack, Wait};

/// Things that are taken, each with the number of its holders.
#[derive(Debug)]
pub(super) struct Counts<K>(BTreeMap<K, usize>);

impl<K> Default for Counts<K> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Ord> Counts<K> {
    /// Adds a holder. Returns whether it is the first.
    pub(super) fn add(&mut self, key: K) -> bool {
        let count = self.0.entry(key).or_default();
        *count += 1;
        *count == 1
    }

    /// Removes a holder. Returns whether it was the last.
    pub(super) fn remove(&mut self, key: K) -> bool {
        let Entry::Occupied(mut count) = self.0.entry(key) else {
            return false;
        };
        *count.get_mut() -= 1;
        *count.get() == 0 && count.remove() == 0
    }

    pub(super) fn contains(&self, key: &K) -> bool {
        self.0.contains_key(key)
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &K> {
        self.0.keys()
    }

    /// Returns the first key that is not less than `start`.
    pub(super) fn first_from(&self, start: &K) -> Option<&K> {
        self.0.range(start..).next().map(|(key, _)| key)
    }
}

/// Who holds an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Holder {
    /// A task that has no node yet. Its node may need an address, too.
    Unplaced,
    /// A node that can get tasks.
    Engine,
    /// A node that is down, or one of its tasks. It may still use the address.
    Lost,
    Other,
}

/// An address that is held until [`Pools::release`] gets it.
#[derive(Debug)]
pub(super) struct Lease {
    pub(super) network: Arc<str>,
    address: IpAddr,
    holder: Holder,
}

/// The addresses of all networks.
#[derive(Debug, Default)]
pub(super) struct Pools {
    by_network: BTreeMap<Arc<str>, Pool>,
    /// Number of nodes that can get tasks.
    pub(super) engines: usize,
    /// What was released or changed since the last plan.
    pub(super) released: BTreeSet<Lack>,
}

#[derive(Debug)]
struct Pool {
    id: Arc<str>,
    /// The allocated network, which all attachments share.
    network: Result<Shared<Network>, Wait>,
    ranges: Vec<Range>,
    taken: Counts<IpAddr>,
    /// The addresses of [`Holder::Lost`].
    lost: Counts<IpAddr>,
    /// Number of addresses by [`Holder`]. Those of unplaced tasks count only if they are IPv4.
    held: [usize; 4],
}

#[derive(Debug)]
struct Range {
    addresses: AddressRange,
    free: u128,
    /// The address chosen last. A released one rests as long as possible, because caches and connections may still know it.
    last: Option<IpAddr>,
}

impl Pools {
    /// Sets a network, or why it is not allocated. Leases stay.
    pub(super) fn set_network(&mut self, id: &str, network: Result<&Network, Wait>) {
        self.released.insert(Lack::Address(id.into()));
        let pool = self.pool(id);
        let configs = network
            .iter()
            .flat_map(|network| &network.ipam)
            .flat_map(|ipam| &ipam.configs);
        let ranges = configs.filter_map(AddressRange::of).map(|addresses| {
            let taken = pool
                .taken
                .keys()
                .filter(|address| addresses.contains(**address))
                .count();
            Range {
                free: addresses.size() - taken as u128,
                addresses,
                last: None,
            }
        });
        pool.ranges = ranges.collect();
        pool.network = network.map(|network| Shared::new(network.clone()));
    }

    /// Forgets a deleted network, once its last address is released.
    pub(super) fn remove_network(&mut self, id: &str) {
        self.set_network(id, Err(Wait::NextPlan));
        if self.pool(id).is_unused() {
            self.by_network.remove(id);
        }
    }

    /// Notes that fewer addresses are kept for nodes, on every network.
    pub(super) fn release_reserves(&mut self) {
        let networks = self.by_network.keys().cloned();
        self.released.extend(networks.map(Lack::Address));
    }

    /// Returns an allocated network.
    pub(super) fn network(&self, id: &str) -> Result<Shared<Network>, Wait> {
        self.by_network
            .get(id)
            .ok_or(Wait::NextPlan)?
            .network
            .clone()
    }

    /// Returns the number of free IPv4 addresses.
    pub(super) fn free(&self, id: &str) -> usize {
        self.by_network.get(id).map_or(0, Pool::free)
    }

    /// Chooses a free IPv4 address, but does not hold it. `None` if the nodes manage the network's addresses.
    ///
    /// Tasks and services leave enough for the nodes that the unplaced tasks may get: no task starts on a node without an address.
    pub(super) fn choose(&mut self, id: &str, holder: Holder) -> Result<Option<String>, Wait> {
        let pool = self.by_network.get_mut(id).ok_or(Wait::NextPlan)?;
        pool.network.as_ref().map_err(Wait::clone)?;
        let [unplaced, attached, ..] = pool.held;
        let unplaced = match holder {
            Holder::Unplaced => unplaced + 1,
            Holder::Lost | Holder::Other => unplaced,
            Holder::Engine => 0,
        };
        if !pool.ranges.is_empty()
            && pool.free() <= unplaced.min(self.engines.saturating_sub(attached))
        {
            return Err(pool.exhausted(IpAddr::is_ipv4));
        }
        pool.next(IpAddr::is_ipv4)
    }

    /// Chooses the addresses of a task: those that it wishes, and one of each other family that the network has.
    pub(super) fn choose_for_task(
        &mut self,
        id: &str,
        wished: &[String],
    ) -> Result<Vec<String>, Wait> {
        let pool = self.by_network.get_mut(id).ok_or(Wait::NextPlan)?;
        let wished = if pool.ranges.is_empty() { &[] } else { wished };
        let mut addresses = Vec::with_capacity(1);
        for text in wished.iter().filter(|text| !text.is_empty()) {
            addresses.push(pool.wish(text)?);
        }
        let has_ipv6 = pool
            .network
            .iter()
            .flat_map(|network| &network.spec)
            .any(|spec| spec.ipv6_enabled);
        if has_ipv6 && !addresses.iter().any(|address| address.contains(':')) {
            addresses.extend(pool.next(IpAddr::is_ipv6)?);
        }
        if addresses.iter().all(|address| address.contains(':')) {
            addresses.splice(..0, self.choose(id, Holder::Unplaced)?);
        }
        Ok(addresses)
    }

    /// Holds an address. `None` if the text is none.
    pub(super) fn hold(&mut self, network: &str, text: &str, holder: Holder) -> Option<Lease> {
        let address = parse(text)?;
        let holder = if address.is_ipv4() || holder == Holder::Lost {
            holder
        } else {
            Holder::Other
        };
        let pool = self.pool(network);
        pool.held[holder as usize] += 1;
        if holder == Holder::Lost {
            pool.lost.add(address);
        }
        if pool.taken.add(address) {
            pool.ranges_of(address).for_each(|range| range.free -= 1);
        }
        Some(Lease {
            network: Arc::clone(&pool.id),
            address,
            holder,
        })
    }

    /// Holds all addresses of attachments.
    pub(super) fn hold_all(
        &mut self,
        attachments: &[NetworkAttachment],
        holder: Holder,
    ) -> Vec<Lease> {
        let mut leases = Vec::with_capacity(attachments.len());
        for attachment in attachments {
            leases.extend(
                attachment
                    .addresses
                    .iter()
                    .filter_map(|text| self.hold(network_id(attachment), text, holder)),
            );
        }
        leases
    }

    pub(super) fn release(&mut self, leases: Vec<Lease>) {
        for Lease {
            network,
            address,
            holder,
        } in leases
        {
            self.released.insert(Lack::Address(Arc::clone(&network)));
            let pool = self.pool(&network);
            pool.held[holder as usize] -= 1;
            if holder == Holder::Lost {
                pool.lost.remove(address);
            }
            if pool.taken.remove(address) {
                pool.ranges_of(address).for_each(|range| range.free += 1);
            }
            if pool.is_unused() {
                self.by_network.remove(&network);
            }
        }
    }

    fn pool(&mut self, id: &str) -> &mut Pool {
        let id = self
            .by_network
            .get(id)
            .map_or_else(|| id.into(), |pool| Arc::clone(&pool.id));
        self.by_network.entry(id).or_insert_with_key(|id| Pool {
            id: Arc::clone(id),
            network: Err(Wait::NextPlan),
            ranges: Vec::new(),
            taken: Counts::default(),
            lost: Counts::default(),
            held: [0; 4],
        })
    }
}

/// Selects the IPv4 or the IPv6 addresses.
type Family = fn(&IpAddr) -> bool;

impl Pool {
    fn is_unused(&self) -> bool {
        self.held == [0; 4] && matches!(self.network, Err(Wait::NextPlan))
    }

    fn free(&self) -> usize {
        let ranges = self.ranges.iter().filter(|range| range.is(IpAddr::is_ipv4));
        usize::try_from(ranges.map(|range| range.free).sum::<u128>()).unwrap_or(usize::MAX)
    }

    fn ranges_of(&mut self, address: IpAddr) -> impl Iterator<Item = &mut Range> {
        self.ranges
            .iter_mut()
            .filter(move |range| range.addresses.contains(address))
    }

    /// Returns the next free address. `None` if the network has no subnet of this family.
    fn next(&mut self, family: Family) -> Result<Option<String>, Wait> {
        if !self.ranges.iter().any(|range| range.is(family)) {
            return Ok(None);
        }
        let Some(range) = self
            .ranges
            .iter_mut()
            .find(|range| range.is(family) && range.free > 0)
        else {
            return Err(self.exhausted(family));
        };
        // A new leader continues after the highest address.
        let last = range.last.or_else(|| {
            self.taken
                .keys()
                .copied()
                .filter(|address| range.addresses.contains(*address))
                .max()
        });
        range.last = range
            .addresses
            .after(last)
            .find(|address| !self.taken.contains(address));
        Ok(range.last.map(|address| range.text(address)))
    }

    fn wish(&self, text: &str) -> Result<String, Wait> {
        let found = parse(text).and_then(|address| {
            Some((
                address,
                self.ranges
                    .iter()
                    .find(|range| range.addresses.allows(address))?,
            ))
        });
        let name = self.name();
        Err(self.lacks_address(match found {
            Some((address, _)) if self.lost.contains(&address) => format!(
                "address {text} is taken in network {name}, on a node that is down; remove that node with `node rm` if it will not \
                 return, or choose another address"
            ),
            Some((address, _)) if self.taken.contains(&address) => {
                format!("address {text} is taken in network {name}; choose another one")
            }
            Some((address, range)) => return Ok(range.text(address)),
            None => format!(
                "address {text} is not one for containers of network {name}; choose another one"
            ),
        }))
    }

    /// The text has no number that changes, because each new text is written to all waiting tasks.
    fn exhausted(&self, family: Family) -> Wait {
        let size: u128 = self
            .ranges
            .iter()
            .filter(|range| range.is(family))
            .map(|range| range.addresses.size())
            .sum();
        // IPv4 addresses sort before all others.
        let first_ipv6 = IpAddr::from(Ipv6Addr::UNSPECIFIED);
        let (kind, lost) = if family(&first_ipv6) {
            ("IPv6 address", self.lost.first_from(&first_ipv6))
        } else {
            ("address", self.lost.keys().next())
        };
        let cause = if lost.is_some_and(family) {
            ", some by nodes that are down and their tasks; remove the nodes that will not return with `node rm`, run fewer tasks"
        } else {
            " by tasks, services and their nodes; run fewer tasks"
        };
        self.lacks_address(format!(
            "network {} has no free {kind}: {size} of {size} are taken{cause} on it, or use a network with a larger subnet",
            self.name()
        ))
    }

    fn lacks_address(&self, reason: String) -> Wait {
        Wait::because(Lack::Address(Arc::clone(&self.id)), reason)
    }

    fn name(&self) -> &str {
        self.network
            .as_ref()
            .map_or(&*self.id, |network| network.name())
    }
}

impl Range {
    fn is(&self, family: Family) -> bool {
        family(&self.addresses.subnet().address())
    }

    /// Writes an address as engines need it: with the prefix length of its subnet.
    fn text(&self, address: IpAddr) -> String {
        format!("{address}/{}", self.addresses.subnet().prefix_bits())
    }
}

pub(super) fn network_id(attachment: &NetworkAttachment) -> &str {
    attachment
        .network
        .as_ref()
        .map_or("", |network| &network.id)
}

/// Parses an address, with or without a prefix length.
fn parse(text: &str) -> Option<IpAddr> {
    let address: IpAddr = text.split('/').next()?.parse().ok()?;
    Some(address.to_canonical())
}
