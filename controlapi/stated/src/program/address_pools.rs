//! The options for the cluster's address pools, named as in `docker swarm init`.

use std::ops::RangeInclusive;

use controlapi::internal::cluster_object;
use store_core::{Query, Read as _, Store};
use store_objects::wire::{Cluster, Network};
use store_objects::{Id, Orchestration, Subnet, defaults};

use super::error::RunError;

/// The prefix lengths that subnets may have.
pub(super) const SUBNET_BITS: RangeInclusive<i64> = 8..=29;

#[derive(Clone, Debug, Default, clap::Args)]
pub(super) struct AddressPools {
    /// IPv4 ranges from which networks get their subnets, separated by commas; fixed at the first start. Default: `10.0.0.0/8`
    #[arg(long, env = "STATED_DEFAULT_ADDR_POOL", value_name = "CIDR", value_delimiter = ',', value_parser = pool)]
    pub(super) default_addr_pool: Vec<Subnet>,

    /// Prefix length of these subnets. Default: 24, which has room for 253 tasks, services and nodes
    #[arg(long, env = "STATED_DEFAULT_ADDR_POOL_MASK_LENGTH", value_name = "BITS", value_parser = clap::value_parser!(u32).range(SUBNET_BITS))]
    pub(super) default_addr_pool_mask_length: Option<u32>,
}

impl AddressPools {
    pub(super) fn check(&self) -> Result<(), String> {
        let bits = self
            .default_addr_pool_mask_length
            .unwrap_or(defaults::SUBNET_BITS);
        match self
            .default_addr_pool
            .iter()
            .find(|pool| pool.prefix_bits() > bits)
        {
            Some(pool) => Err(format!(
                "the pool {pool} is smaller than one /{bits}; choose a larger one, or raise --default-addr-pool-mask-length"
            )),
            None => Ok(()),
        }
    }

    /// Stores the pools, before the control loops give a network its subnet.
    pub(super) fn store(&self, store: &Store<Orchestration>) -> Result<(), RunError> {
        let view = store.partial_view();
        let Ok(cluster) = cluster_object(&view) else {
            return Ok(());
        };
        let stored = defaults::address_pools(cluster);
        let mut wanted = (
            stored.0.clone(),
            self.default_addr_pool_mask_length.unwrap_or(stored.1),
        );
        if !self.default_addr_pool.is_empty() {
            wanted.0 = self
                .default_addr_pool
                .iter()
                .map(Subnet::to_string)
                .collect();
        }
        if wanted == stored {
            return Ok(());
        }
        if view
            .find(Query::<Network>::all())
            .flat_map(|network| &network.ipam)
            .any(|ipam| !ipam.configs.is_empty())
        {
            return Err(RunError::AddressPools(format!(
                "{} in parts of /{}",
                stored.0.join(", "),
                stored.1
            )));
        }
        let set = |cluster: &mut Cluster| {
            (cluster.default_address_pool, cluster.subnet_size) = wanted.clone();
        };
        store
            .update(|tx| Ok(tx.modify(Id::new(&cluster.id), set)?))
            .map_err(RunError::Bootstrap)?;
        Ok(())
    }
}

pub(super) fn pool(text: &str) -> Result<Subnet, &'static str> {
    Subnet::parse(text)
        .filter(|pool| pool.address().is_ipv4())
        .ok_or("write an IPv4 range such as 10.20.0.0/16")
}
