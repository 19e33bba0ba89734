//! The addresses of all networks: which are taken, and which comes next.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

use store_objects::phrases::TAKEN;
use store_objects::wire::{IpamConfig, Network, NetworkAttachment, Shared};
use store_objects::{AddressRange, Annotated as _};

use super::waiting::{Lack, Wait};
use crate::counts::Counts;
use crate::runs::Runs;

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
    size: u128,
    /// The numbers of the addresses that are taken.
    taken: Runs,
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
        let ranges = configs.filter_map(range_for_manager).map(|addresses| {
            let mut taken = Runs::default();
            for address in pool.taken.keys().filter(|it| addresses.contains(**it)) {
                taken.set(number(*address), true);
            }
            Range {
                size: addresses.size(),
                taken,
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
            pool.set_taken(address, true);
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
                pool.set_taken(address, false);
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
        usize::try_from(ranges.map(Range::free).sum::<u128>()).unwrap_or(usize::MAX)
    }

    fn set_taken(&mut self, address: IpAddr, is_taken: bool) {
        for range in &mut self.ranges {
            if range.addresses.contains(address) {
                range.taken.set(number(address), is_taken);
            }
        }
    }

    /// Returns the next free address. `None` if the network has no subnet of this family.
    fn next(&mut self, family: Family) -> Result<Option<String>, Wait> {
        if !self.ranges.iter().any(|range| range.is(family)) {
            return Ok(None);
        }
        let Some(range) = self
            .ranges
            .iter_mut()
            .find(|range| range.is(family) && range.free() > 0)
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
        range.last = range.free_after(last);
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
                "address {text} is {TAKEN} in network {name}, on a node that is down; remove that node with `node rm` if it will not \
                 return, or choose another address"
            ),
            Some((address, _)) if self.taken.contains(&address) => {
                format!("address {text} is {TAKEN} in network {name}; choose another one")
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
            .map(|range| range.size)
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
            "network {} has no free {kind}: {size} of {size} are {TAKEN}{cause} on it, or use a network with a larger subnet",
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

    fn free(&self) -> u128 {
        self.size - u128::from(self.taken.len())
    }

    /// Returns the first free address after `last`, and wraps around. It passes each run of taken addresses in one step.
    fn free_after(&self, mut last: Option<IpAddr>) -> Option<IpAddr> {
        while self.free() > 0 {
            let next = self.addresses.after(last).next()?;
            let missing = self.taken.next_missing(number(next));
            if missing == number(next) {
                return Some(next);
            }
            last = Some(match next {
                IpAddr::V4(_) => Ipv4Addr::from_bits(u32::try_from(missing - 1).ok()?).into(),
                IpAddr::V6(_) => Ipv6Addr::from_bits(missing - 1).into(),
            });
        }
        None
    }

    /// Writes an address as engines need it: with the prefix length of its subnet.
    fn text(&self, address: IpAddr) -> String {
        format!("{address}/{}", self.addresses.subnet().prefix_bits())
    }
}

/// Returns the addresses that the manager may give out. An engine gets only an IPv4 address from it, and takes the first IPv6 address.
fn range_for_manager(config: &IpamConfig) -> Option<AddressRange> {
    let mut config = config.clone();
    let first = AddressRange::of(&config)?.after(None).next();
    if let Some(first) = first.filter(IpAddr::is_ipv6) {
        config.reserved.insert(first.to_string(), first.to_string());
    }
    AddressRange::of(&config)
}

pub(super) fn network_id(attachment: &NetworkAttachment) -> &str {
    attachment
        .network
        .as_ref()
        .map_or("", |network| &network.id)
}

fn number(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

/// Parses an address, with or without a prefix length.
fn parse(text: &str) -> Option<IpAddr> {
    let address: IpAddr = text.split('/').next()?.parse().ok()?;
    Some(address.to_canonical())
}
